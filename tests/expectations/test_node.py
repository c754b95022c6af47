"""What programmers expect of a node's own calls. Sending is like ``Queue.put``, ``recv`` like ``Queue.get``, a receipt
like a ``Future``, and ``wait_for`` like ``Event.wait``. The senders here are new, because their calls wait."""

import asyncio
import logging
import threading
from functools import partial

import pytest

import zyre
from tests.process.programs import run
from tests.support.loops import LOOPS
from tests.support.nodes import drain, expect, in_threads, repeat, until
from tests.support.patience import PATIENCE

each_loop = pytest.mark.parametrize("loop", LOOPS)


@pytest.fixture
def make(port):
    return partial(zyre.Node, port=port, interface="lo")


@pytest.fixture
def make_async(port):
    return partial(zyre.AsyncNode, port=port, interface="lo")


@pytest.fixture
def member(make):
    with make("member", groups=["G"]) as node:
        yield node


def heard(member):
    """The texts that arrive until their sender is gone."""
    texts = []
    while not isinstance(event := member.recv(PATIENCE), zyre.Exit):
        if isinstance(event, zyre.Shout | zyre.Whisper):
            texts.append(event.text)
    return texts


def test_two_threads_each_keep_their_order(make, member):
    with make() as node:
        in_threads(*repeat(2, lambda thread: [node.shout("G", f"{thread}{number}") for number in range(5)]))
    assert sorted(heard(member), key=lambda text: text[0]) == [f"{one}{n}" for one in range(2) for n in range(5)]


def test_two_threads_get_the_same_peer_and_fate_but_different_events(make, member):
    with make() as node:
        assert {peer.uuid for peer in in_threads(*[partial(node.wait_for, "member", PATIENCE)] * 2)} == {member.uuid}
        receipt = node.whisper("member", "go", mode="reliable")
        assert in_threads(receipt.wait, receipt.wait) == [zyre.Fate.DELIVERED] * 2
        assert {type(event) for event in in_threads(node.recv, node.recv)} == {zyre.Enter, zyre.Join}


def test_a_stop_in_another_thread_lets_a_waiting_shout_leave(make, member):
    with make() as node:
        shouting = threading.Thread(target=node.shout, args=("G", "go"))
        shouting.start()
        until(lambda: not shouting.is_alive() or node._node_runtime.last_messages._first._callers)
    shouting.join()
    assert heard(member) == ["go"]


def test_tasks_send_in_the_order_of_their_calls(make_async, member):
    async def main():
        async with make_async() as node:
            node.shout_nowait("G", "0")
            await asyncio.gather(*(node.shout("G", str(number)) for number in range(1, 20)))

    asyncio.run(main())
    assert heard(member) == list(map(str, range(20)))


@each_loop
async def test_two_tasks_get_the_same_peer_and_fate(make_async, member, loop):
    async with make_async() as node:
        receipt = node.whisper_nowait("member", "go", mode="reliable")

        async def wait():
            return (await node.wait_for("member")).uuid, await receipt

        assert await loop.together(wait, wait) == [(member.uuid, zyre.Fate.DELIVERED)] * 2


@each_loop
@pytest.mark.parametrize("call", ["shout", "whisper", "wait_for"])
async def test_a_cancelled_task_sends_nothing_and_holds_up_no_other(make, make_async, loop, call):
    async with make_async() as node:
        begun = []

        async def cancelled():
            begun.append(True)
            await {
                "shout": partial(node.shout, "G", "cancelled"),
                "whisper": partial(node.whisper, "member", "cancelled"),
                "wait_for": partial(node.wait_for, "member"),
            }[call]()

        await loop.cancelled_when(cancelled, lambda: begun)
        with make("member", groups=["G"]) as member:
            await node.wait_for("member")
            assert await node.shout("G", "next") == 1
            assert expect(member, zyre.Shout | zyre.Whisper).text == "next"


@each_loop
async def test_a_cancelled_wait_for_a_receipt_does_not_take_the_message_back(make_async, member, loop):
    async with make_async() as node:
        receipt = node.whisper_nowait("member", "go", mode="reliable")
        await loop.cancelled_when(lambda: receipt, lambda: receipt._wakers)
        assert await receipt is zyre.Fate.DELIVERED


def test_a_kept_message_is_a_copy_and_its_errors_reach_the_caller(make, member):
    with make() as node:
        with pytest.raises(zyre.InvalidPayload):
            node.shout_nowait("G", object(), codec="json")
        node.shout_nowait("G", values := [1], codec="json")
        values.append(2)
    assert heard(member) == ["[1]"]


def test_a_handler_that_hangs_does_not_hold_up_its_kept_shout(make, member):
    with make() as node:

        @node.on(zyre.Enter)
        def greet(event):
            node.shout("G", "hello")
            expect(member, zyre.Shout)
            raise KeyError("heard")

        with pytest.raises(KeyError, match="heard"):
            node.run(PATIENCE)


def test_the_thread_of_the_engine_keeps_its_shout(make, member):
    with make() as node:
        node._host._engine.call(partial(node.shout, "G", "go"))
    assert heard(member) == ["go"]


@pytest.mark.slow
@pytest.mark.parametrize("end", ["pass", "sys.exit()", "del sender", "sender.stop()"])
def test_every_orderly_end_sends_the_kept_messages(port, member, end):
    run("sender = node(); sender.start(); sender.shout_nowait('G', 'a'); sender.whisper_nowait('member', 'b')", end,
        port=port)  # fmt: skip
    assert heard(member) == ["a", "b"]


@pytest.mark.slow
@pytest.mark.not_on_windows("has no SIGSTOP")
def test_a_pause_during_the_first_shout_does_not_lose_it(port, member):
    program = """
    import subprocess
    with node() as sender:
        sender.shout_nowait("G", "go")
        subprocess.run(f"kill -STOP {os.getpid()}; sleep 1.5; kill -CONT {os.getpid()}", shell=True)
    """
    run(program, port=port)
    assert heard(member) == ["go"]


def test_namesakes_are_told_once(make, caplog):
    with make("arm") as first, make("arm") as second, make("arm") as third, make(), make():
        until(lambda: all(len(node.peers) == 4 for node in (first, second, third)))
        first._host._engine.call(lambda: None)  # the engine's thread has logged the warnings
        assert sum(isinstance(event, zyre.Enter) for event in drain(first)) == 4
    told = [record for record in caplog.records if "another node is also named 'arm'" in record.message]
    assert [(record.name, record.levelno) for record in told] == [("zyre.names", logging.WARNING)] * 3
    assert len(caplog.records) == 3
