"""An error in the background reaches the program: from ``run``, or else at the end of the node."""

import threading

import pytest

import zyre
from tests.support.loops import Asyncio, Trio
from tests.support.patience import PATIENCE
from zyre.services.callbacks import Callback
from zyre.services.feed import Feed
from zyre.services.runtime import runtime_of

ALONE = {"interface": "lo", "port": 0}


def test_run_raises_the_first_failure_at_once_and_only_once(lan):
    node = lan.node("display")

    def fail():
        lan.sleep(3)
        runtime_of(node).report_failure(zyre.PeerError("first"))
        runtime_of(node).report_failure(zyre.PeerError("second"))

    lan.spawn(fail)
    with pytest.raises(zyre.PeerError, match="first"):
        node.run(60)
    assert lan.now == pytest.approx(3)
    node.run(1)
    node.stop()


def test_the_losses_of_each_subscription_and_sender_are_summed_up_and_raised(lan):
    node = lan.node("display")
    for pattern, sender, count in (("a", "x", 1), ("b", "x", 2), ("a", "y", 4), ("a", "y", 8), ("a", "x", None)):
        runtime_of(node).report_failure(zyre.MessagesLost(pattern, sender, sender, count))
    with pytest.raises(zyre.MessagesLost, match="'b' has lost 2"):
        node.run(1)
    with pytest.raises(zyre.MessagesLost, match="'a' has lost 12 of the messages of 'y'") as raised:
        node.stop()
    assert "'a' may have lost messages of 'x'" in raised.value.__notes__[0]


def test_a_thread_with_the_lock_of_the_node_wakes_run():
    with zyre.Node(**ALONE) as node:

        def fail():
            with node._host.calling("test"):
                runtime_of(node).report_failure(zyre.PeerError("lost"))

        threading.Timer(0.05, fail).start()
        with pytest.raises(zyre.PeerError, match="lost"):
            node.run()


@pytest.mark.parametrize("loop", [Asyncio(), Trio()], ids=lambda loop: loop.name)
async def test_a_failure_wakes_a_task_in_run(loop):
    async with zyre.AsyncNode(**ALONE) as node:
        threading.Timer(0.05, runtime_of(node).report_failure, [zyre.PeerError("lost")]).start()
        with pytest.raises(zyre.PeerError, match="lost"):
            await node.run()


def test_without_run_the_end_of_the_block_raises_the_failure(lan):
    with pytest.raises(zyre.PeerError, match="lost"), lan.node("display") as node:
        runtime_of(node).report_failure(zyre.PeerError("lost"))


def test_a_failure_does_not_hide_the_exception_that_ends_the_block(lan, caplog):
    node = lan.node("display")
    runtime_of(node).report_failure(zyre.PeerError("lost"))
    with pytest.raises(KeyError), node:
        raise KeyError
    assert "lost" in caplog.text


def test_a_callback_without_a_thread_is_reported(monkeypatch):
    with zyre.Node(**ALONE) as node:
        node.subscribe("rooms", lambda value: None)
        with monkeypatch.context() as patch:
            patch.setattr(node._host, "spawn", lambda job: False)
            node.publish("rooms", 20)
        with pytest.raises(zyre.ResourceError, match="cannot start another thread"):
            node.run(PATIENCE)
        node.stop(0)


class Holes(Feed):
    def get_nowait(self):
        if isinstance(item := super().get_nowait(), Exception):
            raise item
        return item


def test_a_callback_reads_on_after_an_error_of_its_feed(lan):
    node, got = lan.node("display"), []
    feed = Holes(node._host)
    Callback(runtime_of(node), feed, got.append, "the numbers")
    feed.put(1, zyre.PeerError("a hole"), 2)
    with pytest.raises(zyre.PeerError, match="a hole"):
        node.run(10)
    assert got == [1, 2]


def test_a_callback_ends_with_a_feed_that_was_closed_by_an_error(lan):
    node = lan.node("display")
    feed = Feed(node._host)
    Callback(runtime_of(node), feed, print, "the numbers")
    feed.close(lambda: zyre.InternalError("broken"))
    with pytest.raises(zyre.InternalError):
        node.run(10)
    node.run(10)
