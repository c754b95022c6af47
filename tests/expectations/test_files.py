"""A transfer behaves like a future, and no offer waits in silence. A node's stop frees its shared folders."""

import threading

import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, repeat, until
from tests.support.patience import PATIENCE


@pytest.fixture
def pair(monkeypatch):
    monkeypatch.setattr("zyre.files.undecided._UNSEEN_OFFER_TIMEOUT", 0.1)
    monkeypatch.setattr("zyre.files.values.SILENCE", 0.1)
    with meeting("desk", "laptop") as nodes:
        yield nodes


@pytest.fixture
def report(tmp_path):
    (path := tmp_path / "report.txt").write_text("figures")
    return path


def test_both_sides_learn_of_an_offer_that_no_code_decides(pair, report, tmp_path, caplog):
    desk, laptop = pair
    laptop.files.receive(tmp_path / "in")
    transfer = desk.files.send("laptop", report)
    until(lambda: "accept='always'" in caplog.text and "without accept=" in caplog.text)
    assert transfer.results == {"laptop": "waiting"}
    laptop.files.accept_offer(laptop.files.offers[0])
    assert transfer.wait(PATIENCE)
    assert transfer.results == {"laptop": "done"}


def test_a_later_rule_decides_the_waiting_offers(pair, report, tmp_path):
    desk, laptop = pair
    laptop.files.receive(tmp_path / "in")
    transfer = desk.files.send("laptop", report)
    until(lambda: laptop.files.offers)
    laptop.files.receive(tmp_path / "in", accept="always")
    assert transfer.wait(PATIENCE)
    assert (tmp_path / "in" / "report.txt").read_text() == "figures"


def test_two_threads_that_accept_one_offer_get_one_transfer(pair, report, tmp_path):
    desk, laptop = pair
    laptop.files.receive(tmp_path / "in")
    transfer = desk.files.send("laptop", report)
    until(lambda: laptop.files.offers)
    (offer,) = laptop.files.offers
    first, second = in_threads(*repeat(2, lambda _: laptop.files.accept_offer(offer)))
    assert first is second
    assert in_threads(transfer.wait, transfer.wait, first.wait) == [True] * 3


def test_a_rule_that_hangs_holds_up_no_other_offer_and_the_sender_is_told(pair, report, tmp_path, caplog):
    desk, laptop = pair
    (other := tmp_path / "other.txt").write_text("more")
    may_answer = threading.Event()
    laptop.files.receive(tmp_path / "in", lambda offer: offer.names == ("other.txt",) or may_answer.wait(PATIENCE))
    held = desk.files.send("laptop", report)
    assert desk.files.send("laptop", other).wait(PATIENCE)
    until(lambda: "still waiting: laptop has not accepted" in caplog.text)
    may_answer.set()
    assert held.wait(PATIENCE)


@pytest.mark.parametrize("error", [ValueError, SystemExit])
def test_a_rule_that_raises_refuses(pair, report, tmp_path, error, caplog):
    def rule(offer):
        raise error

    pair[1].files.receive(tmp_path / "in", rule)
    transfer = pair[0].files.send("laptop", report)
    assert transfer.wait(PATIENCE)
    assert (transfer.results, error.__name__ in caplog.text) == ({"laptop": "refused"}, True)


def test_the_sender_is_told_if_the_receiver_ends_before_its_decision(pair, report, tmp_path, caplog):
    desk, laptop = pair
    laptop.files.receive(tmp_path / "in")
    desk.files.send("laptop", report)
    until(lambda: laptop.files.offers)
    laptop.stop()
    until(lambda: "still paused: laptop cannot be reached" in caplog.text)
    desk.stop(timeout=0)


@pytest.mark.parametrize("loop", LOOPS)
async def test_a_cancelled_wait_leaves_the_transfer_running(loop, report, tmp_path):
    async with loops.meeting() as (alice, bob):
        alice.files.receive(tmp_path / "in")
        transfer = bob.files.send("alice", report)
        await loop.cancelled_when(transfer.wait_async, lambda: alice.files.offers)
        alice.files.accept_offer(alice.files.offers[0])
        assert await loop.together(transfer.wait_async, transfer.wait_async) == [True, True]
        assert transfer.results == {"alice": "done"}


@pytest.mark.lan
def test_a_sender_of_localsend_is_told_of_an_unanswered_offer(report, tmp_path, monkeypatch, caplog):
    localsend = pytest.importorskip("zyre.localsend", reason="needs the extra localsend")
    monkeypatch.setattr("zyre.files.values.SILENCE", 0.1)
    may_answer = threading.Event()
    options = {"port": 0, "encrypted": False, "interface": "lo"}
    with localsend.Device("desk", **options) as desk, localsend.Device("phone", **options) as phone:
        phone.receive(tmp_path / "in", lambda offer: may_answer.wait(PATIENCE))
        transfer = desk.send(f"127.0.0.1:{phone.port}", report)
        until(lambda: transfer.wait(0.1) or "phone has not accepted" in caplog.text)
        may_answer.set()
        assert transfer.wait(PATIENCE)
        assert transfer.progress[3:] == ("done", "")


def test_a_folder_can_be_shared_again_after_a_stop(tmp_path):
    for _ in range(5):
        with zyre.Node("laptop", interface="lo", port=0) as node:
            folder = node.files.share(tmp_path, "photos")
        assert list(folder.changes()) == []


@pytest.mark.parametrize("loop", LOOPS)
async def test_a_folder_can_be_shared_again_after_the_stop_of_an_async_node(tmp_path, loop):
    for _ in range(3):
        async with zyre.AsyncNode("laptop", interface="lo", port=0) as node:
            assert node.files.share(tmp_path, "photos").path == tmp_path


def test_threads_close_a_folder_together_and_all_its_loops_end(tmp_path):
    with zyre.Node("laptop", interface="lo", port=0) as node:
        folder = node.files.share(tmp_path, "photos")
        results = in_threads(*repeat(2, lambda _: list(folder.changes())), folder.close, folder.close)
        assert results == [[], [], None, None]
        node.files.share(tmp_path, "photos").close()
