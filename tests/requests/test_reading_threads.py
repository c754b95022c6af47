"""A thread that waits for a reply or a request reads the network itself. No other message may wait for that thread."""

import asyncio
import signal
import threading

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE
from zyre.engine.receiving import inbox_reader, reading_parker
from zyre.engine.receiving.intake import Intake
from zyre.requests import dispatcher

pytestmark = pytest.mark.only_on_linux("lets only the background thread read")

PATIENT = zyre.NodeConfig(timing=zyre.Timing(request=PATIENCE))


@pytest.fixture
def port():
    return unused_port()


@pytest.fixture
def pair(monkeypatch, port):
    """Two nodes with a direct connection. A lease would keep messages unread for the whole test."""
    monkeypatch.setattr(inbox_reader, "_INITIAL_LEASE_SECONDS", 10 * PATIENCE)
    with meeting("alice", "bob", port=port, config=PATIENT) as (alice, bob):
        bob.service("echo")(lambda request: request.content)
        assert alice.request(bob, "echo", b"1").content == (b"1",)
        yield alice, bob


@pytest.fixture
def long_reading(monkeypatch):
    """Lets a thread read until it is woken, however slow the computer is."""
    monkeypatch.setattr(reading_parker, "_MAX_READING_SECONDS", 10 * PATIENCE)


def test_caller_and_service_read_their_own_messages(long_reading, pair, monkeypatch):
    alice, bob = pair
    readers, take_in = set(), Intake._take_in_from
    monkeypatch.setattr(
        Intake, "_take_in_from", lambda *arguments: readers.add(threading.current_thread().name) or take_in(*arguments)
    )
    until(lambda: alice.request(bob, "echo") and {"MainThread", "zyre-service"} <= readers)


def test_a_function_that_blocks_the_reading_thread_holds_up_no_other(long_reading, pair):
    alice, bob = pair
    has_begun, may_end = threading.Event(), threading.Event()
    bob.service("scan")(lambda request: has_begun.set() or str(may_end.wait(PATIENCE)))
    bob.service("halt")(lambda request: may_end.set())
    scan, _ = in_threads(
        lambda: alice.request(bob, "scan"), lambda: has_begun.wait(PATIENCE) and alice.request(bob, "halt")
    )
    assert scan.text == "True"


def burst(alice, bob, *contents):
    """Requests to the service "work" that bob reads together."""
    bob.join("WORK")
    until(lambda: bob in alice.peers_in("WORK"))
    with bob._host.sending._lock:
        asked = [alice.ask("WORK", "work", content, timeout=PATIENCE) for content in contents]
    return [answers.all()[0].text for answers in asked]


def test_a_quick_function_that_blocks_in_a_burst_holds_up_no_other_call(long_reading, pair, monkeypatch):
    alice, bob = pair
    monkeypatch.setattr(dispatcher, "_MAX_QUICK_SECONDS", PATIENCE)
    monkeypatch.setattr(
        dispatcher.Calls, "_check", lambda calls, elapsed: None
    )  # the watchdog would start threads, too
    barrier = threading.Barrier(4, timeout=PATIENCE)
    bob.service("work")(lambda request: str(barrier.wait()) if request.text == "meet" else "quick")
    for _ in range(5):
        assert sorted(burst(alice, bob, *["quick"] * 8, *["meet"] * 4)) == [*"0123", *["quick"] * 8]


def test_the_background_thread_reads_again_after_a_burst(pair):
    alice, bob = pair
    in_threads(*[lambda: [alice.request(bob, "echo") for _ in range(100)]] * 8)
    bob.join("LATER")
    until(lambda: bob in alice.peers_in("LATER"))


def test_a_caller_that_does_something_else_still_answers(long_reading, pair):
    alice, bob = pair
    alice.service("ping")(lambda request: "pong")
    for _ in range(20):
        alice.request(bob, "echo")
        assert bob.request(alice, "ping").text == "pong"


def test_another_thread_wakes_the_reading_one(long_reading, pair):
    """A request of a node to itself does not pass the socket."""
    _, bob = pair
    for number in range(50):
        assert bob.request(bob, "echo", str(number)).text == str(number)


def test_a_signal_handler_can_call_while_the_main_thread_waits_for_a_reply(pair):
    alice, bob = pair
    replies, main = [], threading.get_ident()
    bob.service("ring")(lambda request: signal.pthread_kill(main, signal.SIGUSR1) or until(lambda: replies))
    before = signal.signal(signal.SIGUSR1, lambda *_: replies.append(alice.request(bob, "echo", "inner").text))
    try:
        alice.request(bob, "ring")
    finally:
        signal.signal(signal.SIGUSR1, before)
    assert replies == ["inner"]


def test_a_coroutine_that_blocks_its_loop_holds_up_no_plain_function(port):
    has_begun, may_end = threading.Event(), threading.Event()

    async def echo(request):
        return request.content

    async def scan(request):
        has_begun.set()
        return str(may_end.wait(PATIENCE))

    def call_both(alice):
        alice.wait_for("carol", PATIENCE)
        for _ in range(20):
            alice.request("carol", "echo")
        return in_threads(
            lambda: alice.request("carol", "scan"), lambda: has_begun.wait(PATIENCE) and alice.request("carol", "halt")
        )

    async def main(alice):
        async with zyre.AsyncNode("carol", port=port, interface="lo") as carol:
            carol.service("echo")(echo)
            carol.service("scan")(scan)
            carol.service("halt")(lambda request: may_end.set())
            return await asyncio.to_thread(call_both, alice)

    with meeting("alice", port=port, config=PATIENT) as alice:
        assert asyncio.run(main(alice))[0].text == "True"
