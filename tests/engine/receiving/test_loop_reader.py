"""The event loop reads the inbox while a task waits for events. If the loop is busy, the engine reads again."""

import asyncio
import os
import signal
import threading
from functools import partial
from unittest.mock import Mock

import pytest

import zyre
from tests.engine.helpers import has_waiting_reader
from tests.peers.harness import unused_port
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from zyre import AsyncNode, Enter, Event, Whisper
from zyre.engine.receiving import loop_reader
from zyre.engine.receiving.inbox_reader import InboxReader
from zyre.engine.receiving.loop_reader import is_loop_running, watch_in_running_loop

pytestmark = pytest.mark.lan
loop_reads = pytest.mark.not_on_windows("its event loops cannot watch the descriptors of libzmq")


def readers_of(node):
    """Record the threads that read the node's inbox from now on."""
    inbox_reader, readers = node._host.event_reader, []
    take_in = inbox_reader._take_in
    node._host._intake._take_in = inbox_reader._take_in = lambda limit: (
        readers.append(threading.current_thread()),
        take_in(limit),
    )[1]
    return readers


async def take(node):
    """The first frame of the next whisper."""
    return (await loops.expect(node, Whisper)).content[0]


@pytest.mark.parametrize("loop", LOOPS)
class TestLoops:
    @loop_reads
    async def test_the_loop_reads_while_a_task_waits(self, loop):
        async with loops.meeting() as (alice, bob):
            readers = readers_of(bob)

            def ask():
                for _ in range(20):
                    until(lambda: has_waiting_reader(bob), "the task waits")
                    alice.whisper(bob, "again")
                    expect(alice, Whisper)

            asking = threading.Thread(target=ask)
            asking.start()
            for _ in range(20):
                await bob.whisper((await loops.expect(bob, Whisper)).peer, "again")
            asking.join(PATIENCE)
            assert threading.current_thread() in readers

    async def test_the_engine_reads_when_the_loop_is_busy(self, loop):
        async with loops.meeting() as (alice, bob):
            alice.whisper(bob, "read by the loop")
            await loops.expect(bob, Whisper)
            before = bob.statistics().messages_received
            alice.whisper(bob, "while the loop is blocked")
            until(lambda: bob.statistics().messages_received > before)  # blocks the loop
            assert (await loops.expect(bob, Whisper)).content == (b"while the loop is blocked",)

    @pytest.mark.slow
    async def test_the_engine_reads_when_the_queue_is_full(self, loop):
        limits = zyre.Limits(mailbox_messages=5, mailbox_patience=0.05)
        async with loops.meeting(config=zyre.NodeConfig(limits=limits)) as (alice, bob):
            alice.whisper(bob, "first")
            await loops.expect(bob, Whisper)
            before = bob.statistics().messages_received
            for number in range(20):
                alice.whisper(bob, str(number))
            while bob.statistics().messages_received < before + 20:
                await loop.pause(0.005)
            assert (await loops.expect(bob, Whisper)).content == (b"0",)

    async def test_each_waiting_task_gets_an_event(self, loop):
        """The first task waits for the socket itself, the others for the event queue."""
        async with loops.meeting() as (alice, bob):

            async def send():
                await loop.pause(0.01)
                for number in range(3):
                    alice.whisper(bob, str(number))
                return b""

            for _ in range(20):
                assert sorted(await loop.together(*[partial(take, bob)] * 3, send)) == [b"", b"0", b"1", b"2"]

    @loop_reads
    async def test_a_task_that_begins_to_wait_later_displaces_no_other(self, loop):
        """When the first task has waited for a while, the engine reads. The second task then lets the loop read."""
        async with loops.meeting() as (alice, bob):
            event_reader = bob._host.event_reader

            async def take_later():
                while not has_waiting_reader(bob) or event_reader._loop_reader is not None:
                    await loop.pause(0.002)
                return await take(bob)

            async def send():
                while not has_waiting_reader(bob) or event_reader._loop_reader is not None:
                    await loop.pause(0.002)
                await loop.pause(0.02)
                alice.whisper(bob, "1")
                alice.whisper(bob, "2")
                return b""

            assert sorted(await loop.together(partial(take, bob), take_later, send)) == [b"", b"1", b"2"]

    @loop_reads
    async def test_no_event_is_lost_if_the_waiting_task_is_cancelled(self, loop):
        async with loops.meeting() as (alice, bob):
            for number in range(20):
                taken = list[Event]()

                def sends(text=str(number)):
                    waits = has_waiting_reader(bob)
                    if waits:
                        alice.whisper(bob, text)
                    return waits

                async def wait(taken=taken):
                    while True:
                        taken.append(await bob.recv())

                await loop.cancelled_when(wait, sends)
                # if a sign of life has woken the task before it was cancelled, the task has taken the message
                whispers = [event for event in taken if isinstance(event, Whisper)] or [
                    await loops.expect(bob, Whisper)
                ]
                assert [event.content for event in whispers] == [(str(number).encode(),)]

    @loop_reads
    async def test_a_service_gets_messages_while_a_task_waits_for_events(self, loop):
        """The service begins when the task has already borrowed the descriptor."""
        async with loops.meeting() as (alice, bob):

            async def serve():
                while not has_waiting_reader(bob):
                    await loop.pause(0.001)
                bob.service("double")(lambda request: 2 * request.content[0])
                answers = []
                ask = partial(alice.request, bob, "double", b"x", timeout=PATIENCE)
                asking = threading.Thread(target=lambda: answers.append(ask()))
                asking.start()
                while not answers:
                    await loop.pause(0.001)
                asking.join()
                alice.whisper(bob, "end")
                return bytes(answers[0].content[0])

            assert await loop.together(partial(take, bob), serve) == [b"end", b"xx"]

    def test_a_second_loop_of_the_thread_gets_events(self, port, loop, monkeypatch):
        """The reader of the first loop still exists when the second one begins."""
        bob = AsyncNode("bob", port=port, interface="lo")

        async def meet():
            await bob.start()
            await loops.expect(bob, Enter)

        with zyre.Node("alice", port=port, interface="lo") as alice:
            loop.run(meet)
            monkeypatch.setattr(bob._host.event_reader.alarm, "callback", lambda: None)
            expect(alice, Enter)
            for text in (b"1", b"2"):
                alice.whisper(bob, text)
                assert loop.run(partial(loops.expect, bob, Whisper)).content == (text,)
            loop.run(bob.stop)

    @pytest.mark.only_on_linux("has no /proc")
    async def test_the_loops_descriptor_is_closed(self, loop):
        async with loops.meeting(extensions=()) as (alice, bob):  # a direct connection takes a descriptor, too
            before = len(os.listdir("/proc/self/fd"))
            for _ in range(3):
                alice.whisper(bob, "hello")
                await loops.expect(bob, Whisper)
                while bob._host.event_reader._loop_reader is not None:
                    await loop.pause(0.002)
            while len(os.listdir("/proc/self/fd")) > before:
                await loop.pause(0.002)


def test_a_thread_without_a_loop_has_no_loop_reader():
    assert watch_in_running_loop(0, lambda: False) is None


@pytest.mark.parametrize("kind", loop_reader.LoopReader.__subclasses__())
def test_an_unfinished_loop_reader_is_collected_silently(kind):
    """Ctrl-C can interrupt the constructor. Python would print an exception of the finalizer."""
    kind.__new__(kind).__del__()


@pytest.mark.not_on_windows("has no SIGUSR1")
def test_a_signal_handler_that_stops_the_node_ends_the_wait():
    """The handler runs in the loop's own thread while the loop sleeps, and has to wake it."""

    async def main():
        async with AsyncNode("bob", port=unused_port(), interface="lo") as bob:
            before = signal.signal(signal.SIGUSR1, lambda *_: bob._host.stop(0.5))
            try:
                threading.Timer(0.05, os.kill, (os.getpid(), signal.SIGUSR1)).start()
                with pytest.raises(zyre.NodeStopped):
                    await asyncio.wait_for(bob.recv(), PATIENCE)
            finally:
                signal.signal(signal.SIGUSR1, before)

    asyncio.run(main())
    assert not loop_reader.READING


@loop_reads
def test_ending_a_reader_of_a_closed_loop_is_no_error():
    reader, writer = os.pipe()

    async def lend():
        return watch_in_running_loop(reader, lambda: False)

    lent = asyncio.run(lend())
    assert not lent.is_here
    lent.end()
    os.close(reader)
    os.close(writer)


@loop_reads
async def test_the_loop_reads_again_if_there_is_more():
    reader, writer = os.pipe()
    left = [True, True, False]
    lent = watch_in_running_loop(reader, lambda: left.pop(0) if left else False)
    while left:
        await asyncio.sleep(0.001)
    lent.end()
    await asyncio.sleep(0)
    os.close(reader)
    os.close(writer)


def test_a_thread_without_an_event_loop_is_recognised():
    assert not is_loop_running()


def test_the_engine_may_stop_the_loop_reader_while_the_loop_looks_at_it():
    """Without the GIL, the engine's thread can clear the attribute between any two looks."""
    looks = iter([Mock(is_here=True)])

    class Stopped(InboxReader):
        _loop_reader = property(lambda self: next(looks, None), lambda self, reader: None)

    reader = Stopped(Mock(full=False), Mock(), Mock(), 1, before_wait=Mock())
    read = Mock(return_value=False)
    reader.open(Mock(), -1, read)
    assert not reader._on_loop_readable()
    assert not reader._on_loop_readable()
    read.assert_called_once_with()
