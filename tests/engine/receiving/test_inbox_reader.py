"""The thread that waits in ``recv`` reads the inbox. Without such a thread, the engine does."""

import os
import signal
import socket
import threading
import time
from contextlib import suppress
from unittest.mock import Mock

import pytest

import zyre
from tests.engine.helpers import has_waiting_reader, instant_engine
from tests.peers.harness import unused_port
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE, tolerance
from zyre.core.host import Empty
from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.receiving import inbox_reader
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.receiving.held_events import HeldEvents
from zyre.engine.receiving.inbox_reader import InboxReader

pytestmark = pytest.mark.not_on_windows("has no select.poll, so only the engine's thread reads")


def whispers(node):
    return next(node.stream().of(zyre.Whisper).timeout(PATIENCE))


def test_the_waiting_thread_reads_the_inbox(alice, bob):
    readers = []
    take_in = alice._host.event_reader._take_in
    alice._host.event_reader._take_in = lambda limit: readers.append(threading.current_thread()) or take_in(limit)

    def send():  # the engine reads messages that arrive before a thread waits
        until(lambda: has_waiting_reader(alice), "the thread waits")
        bob.whisper(alice, "hello")

    for _ in range(20):
        sending = threading.Thread(target=send)
        sending.start()
        while not isinstance(alice.recv(PATIENCE), zyre.Whisper):
            pass
        sending.join(PATIENCE)
    assert threading.current_thread() in readers


def test_the_engine_takes_the_inbox_back_when_the_reader_does_not_return(alice, bob):
    _drain(alice, 0.05)
    before = alice.statistics().messages_received
    bob.whisper(alice, "nobody waits for this")
    until(lambda: alice.statistics().messages_received > before)
    assert whispers(alice).content == (b"nobody waits for this",)


def test_the_last_message_of_a_peer_is_read_while_the_program_is_busy():
    """A regression: the peer was removed during a long lease, in which no thread read its message."""
    timing = zyre.Timing(farewell=tolerance(0.5), verify=tolerance(0.5))
    with meeting("alice", "bob", config=zyre.NodeConfig(timing=timing)) as (alice, bob):
        reader = alice._host.event_reader
        until(lambda: reader.alarm.deadline == NEVER, "the end of the first lease")
        reader.alarm.set(clock.now() + PATIENCE)  # as after many reads
        _drain(alice, 0.05)
        bob.whisper(alice, "last words", mode="best_effort")  # so that the end waits for no acknowledgement
        bob.stop()
        until(lambda: not alice.peers)
        assert [type(alice.recv(PATIENCE)) for _ in range(2)] == [zyre.Whisper, zyre.Exit]


def test_the_engine_reads_too_only_while_an_object_follows_the_events(alice, bob):
    """Otherwise a program that has once waited for a peer would take twice the time for each message."""
    reader = alice._host.event_reader
    with alice.group("G").changes():
        assert alice.wait_for("bob", PATIENCE) == alice.peers[bob]
        assert reader.is_shared
    assert not reader.is_shared
    alice.service("echo")(lambda request: request.content)
    alice.wait_for("bob", PATIENCE)
    assert reader.is_shared


@pytest.mark.slow
def test_heartbeats_are_answered_while_a_reader_waits():
    timing = zyre.Timing(evasive=0.1, silent=0.2, expired=tolerance(2.0), beacon=60, ping=0.1)
    with meeting("alice", "bob", config=zyre.NodeConfig(timing=timing)) as (alice, bob):
        waiting = threading.Thread(target=_drain, args=(alice, tolerance(3.0)))
        waiting.start()
        with pytest.raises(StopIteration):
            next(bob.stream().of(zyre.Exit).until(tolerance(3.0)))
        waiting.join(PATIENCE)
        assert not waiting.is_alive()


def _drain(node, seconds):
    """Read all events for some seconds."""
    end = time.monotonic() + seconds
    with suppress(zyre.RecvTimeout):
        while True:
            node.recv(max(0.0, end - time.monotonic()))


def test_other_kinds_of_readers_do_not_wait_for_a_lease(alice, bob):
    for number in range(50):
        bob.whisper(alice, f"{number}a")
        while not isinstance(event := alice.recv(PATIENCE), zyre.Whisper):
            pass
        assert event.content == (f"{number}a".encode(),)
        bob.whisper(alice, f"{number}b")  # within the lease of the recv before
        assert whispers(alice).content == (f"{number}b".encode(),)


def test_several_readers_share_the_events(alice, bob):
    got = []

    def read():
        with suppress(zyre.NodeStopped):
            while True:
                if isinstance(event := alice.recv(PATIENCE), zyre.Whisper):
                    got.append(event.content[0])

    def write():
        for number in range(2000):
            bob.whisper(alice, str(number))
        until(lambda: len(got) == 2000)
        alice.stop()

    in_threads(*[read] * 4, write)
    assert sorted(got, key=int) == [str(number).encode() for number in range(2000)]


def test_stopping_from_a_signal_handler_while_leading():
    node = zyre.Node(interface="lo", port=unused_port())
    node.start()
    previous = signal.signal(signal.SIGUSR1, lambda *_: node.stop())
    try:
        timer = threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGUSR1))
        timer.start()
        with pytest.raises(zyre.NodeStopped):
            node.recv(PATIENCE)
        timer.join()
    finally:
        signal.signal(signal.SIGUSR1, previous)


def test_a_reader_that_returns_before_the_engine_stopped_watching(alice, bob):
    """The engine has the request to take the inbox back before the request to leave it."""
    inbox_reader, access_control = bob._host.event_reader, threading.Event()
    bob._host.attend()
    until(lambda: not inbox_reader._engine_paused)
    bob._host._engine.call_soon(lambda: access_control.wait(PATIENCE))
    bob._host._engine.call_soon(inbox_reader._return_to_engine)
    with pytest.raises(zyre.RecvTimeout):
        bob.recv(0.001)
    access_control.set()
    alice.whisper(bob, "still read")
    until(lambda: bob.statistics().unread == 1)


def test_a_thread_without_an_event_loop_does_not_take_the_lock(monkeypatch):
    """The background thread found the lock taken by a service that started, and left messages unread. The node then
    heard nothing more, and a view of its log lines stayed empty."""
    with zyre.Node("alice", interface="lo", port=0) as alice:
        tried = []
        monkeypatch.setattr(inbox_reader, "watch_in_running_loop", lambda *arguments: tried.append(arguments))
        alice._host.attend()
        assert tried == []


class Station:
    """A reader of a socket pair in virtual time. Each byte is a message, and a wait takes all its time."""

    def __init__(self, time, inbox, mouth):
        self.time, self.inbox, self.mouth, self.waits, self.limits = time, inbox, mouth, [], []
        self.queue, self.engine = EventQueue(zyre.Limits(), print), instant_engine()
        self.reader = InboxReader(self.queue, self.take_in, lambda: False, 10, before_wait=lambda: None)
        self.reader.open(self.engine, inbox.fileno(), lambda: False)

    def take_in(self, limit):
        self.limits.append(limit)
        with suppress(BlockingIOError):
            return len(self.inbox.recv(limit))
        return 0

    def wait(self, poll, milliseconds):
        self.waits.append(milliseconds)
        if not (ready := poll(0)):
            self.time.sleep(int(milliseconds - 1) / 1000)
        return ready

    def read(self, **place):
        return self.reader.read_for(Mock(**place), 1 / 64)


@pytest.fixture
def station(virtual, monkeypatch):
    inbox, mouth = socket.socketpair()
    with inbox, mouth:
        inbox.setblocking(False)
        made = Station(virtual(inbox_reader), inbox, mouth)
        monkeypatch.setattr(inbox_reader, "interruptible", made.wait)
        yield made
        made.reader.close()
        made.reader.release()


def test_a_thread_of_a_service_waits_only_if_nothing_is_there(station):
    station.mouth.send(b"x")
    assert (station.read(), station.read(park=lambda waker: False), station.waits) == (True, True, [])
    assert (station.read(), station.waits) == (False, [1000 / 64 + 1]), "rounded up"
    assert station.read(park=lambda waker: waker() or True), "its service has woken it"
    with station.reader.reading:
        assert station.read() is None


def test_the_engine_stays_away_longer_while_a_thread_comes_back_to_read(station):
    alarm, time = station.reader.alarm, station.time
    station.read()
    for lease in (0.01, 0.02, 0.04, 0.08, 0.08):
        assert alarm.deadline == time.at + lease
        station.read(park=lambda waker: False)
        time.ring(alarm)
    assert (station.engine.unwatch.call_count, station.engine.watch.call_count) == (1, 1)
    station.reader.end_lease()
    assert (station.engine.watch.call_count, alarm.deadline) == (2, time.at + 0.01)


def test_the_engine_reads_again_at_once_if_another_reader_waits(station):
    station.queue.park(print)
    station.read()
    assert station.engine.watch.call_count == 2


def test_a_reader_waits_for_its_timeout_and_no_longer(station, monkeypatch):
    monkeypatch.setattr(inbox_reader, "first_piece", lambda thread: 60.0)
    with pytest.raises(Empty):
        station.reader.get(0.5)
    assert station.waits == [501]
    monkeypatch.setattr(station.queue, "get", lambda timeout: timeout)
    with station.reader.reading:
        assert station.reader.get(0.5) == 0.5


def test_the_wait_of_a_reader_ends_just_before_a_held_event(station, monkeypatch):
    monkeypatch.setattr(inbox_reader, "first_piece", lambda thread: 60.0)
    monkeypatch.setattr(inbox_reader, "interruptible", lambda poll, limit: station.time.sleep((limit + 5) / 1000))
    station.queue.held = HeldEvents(station.time.now)
    station.queue.hold(101.0, event := zyre.Whisper(zyre.PeerId("1" * 32), "peer", ()))
    assert (station.reader.get(5.0), station.time.at) == (event, pytest.approx(101.001))


async def test_a_task_skips_most_attempts_after_one_in_vain(station):
    assert [station.reader.read_now() for _ in range(17)] == [None] * 17
    assert (len(station.limits), station.reader.alarm.deadline) == (2, 100.01)
    station.reader.close()


def test_the_socket_may_be_closed_only_while_no_other_thread_reads(station):
    with station.reader.reading:
        assert not station.reader.lock_out(threading.get_ident())
    assert station.reader.lock_out(threading.get_ident())


def test_a_waiting_program_does_not_wake_an_engine_that_reads_already(station):
    station.engine.call_soon = Mock()
    station.reader.on_wait()
    assert not station.engine.call_soon.called


def test_a_wake_up_cannot_overlap_the_closing_of_its_descriptor(station, monkeypatch):
    """A regression: at a stop, the thread of a service wrote to the closed descriptor."""
    _, wake_up = station.reader._make_poll()
    was_locked = {}

    def watch(name):
        method = getattr(type(wake_up), name)

        def call(self):
            if self is wake_up:
                was_locked[name] = station.queue.mutex.locked()
            method(self)

        monkeypatch.setattr(type(wake_up), name, call)

    watch("set")
    watch("close")
    station.reader._wake_leader()
    station.reader.release()
    station.reader._wake_leader()
    assert was_locked == {"set": True, "close": True}


def test_a_reader_without_a_descriptor_for_its_wait_keeps_its_timeout(station, monkeypatch):
    monkeypatch.setattr(inbox_reader, "Signal", Mock(side_effect=OSError))
    monkeypatch.setattr(station.queue, "get", lambda timeout: timeout)
    assert [station.reader.get(timeout) for timeout in (0.5, None)] == [0.5, None]


@pytest.mark.parametrize(("arrived", "has_unread"), [(b"", True), (b"x", False), (b"x", True)])
def test_a_task_reads_on_only_after_progress_and_not_beside_another_reader(station, arrived, has_unread):
    station.reader._has_unread = lambda: has_unread
    station.mouth.send(arrived)
    with station.reader.reading:
        assert not station.reader._read_event()
    assert station.reader._read_event() == bool(arrived and has_unread)
