"""Streams and the loop over a node's events. Their counterparts are ``queue.Queue`` for several readers, and ``map``
for a function that raises an exception: the iterator goes on with the next item."""

import os
import signal
import sys
import threading
import time

import pytest

import zyre
from tests.lifecycle.programs import Program
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import expect, in_threads, meeting, until
from tests.support.patience import PATIENCE
from zyre import Whisper
from zyre.streams import Stream


def numbers(node):
    return node.stream().of(Whisper).map(lambda event: int(event.text))


def send(node, peer, count):
    for number in range(count):
        node.whisper(peer, str(number), mode="reliable")


def add_slowly(total, number):
    time.sleep(0.001)  # lets another thread run
    return total + 1


def whisper_during_pause(program):
    """Stop a program for longer than its timeout, after it has begun to wait."""
    there = program.met()
    assert program.line() == "ready"
    time.sleep(0.1)
    os.kill(program.pid, signal.SIGSTOP)
    program.node.whisper(there, "sent in time")
    time.sleep(1.5)
    os.kill(program.pid, signal.SIGCONT)


class TestSeveralReaders:
    def test_threads_share_the_items_and_all_end_with_the_stream(self):
        with meeting("alice", "bob") as (alice, bob):
            stream = numbers(bob).take(200)
            *parts, _ = in_threads(*[lambda: list(stream)] * 3, lambda: send(alice, bob, 200))
            assert sorted(number for part in parts for number in part) == list(range(200))

    @pytest.mark.parametrize("loop", LOOPS)
    async def test_tasks_share_the_items_and_all_end_with_the_stream(self, loop):
        async with loops.meeting() as (alice, bob):
            stream = numbers(bob).take(5)

            async def read():
                return [number async for number in stream]

            first, second, _ = await loop.together(read, read, lambda: loop.later(lambda: send(alice, bob, 5)))
            assert sorted(first + second) == list(range(5))

    def test_scan_counts_each_item(self):
        with meeting("alice", "bob") as (alice, bob):
            stream = numbers(bob).scan(add_slowly, 0).take(50)
            first, second, _ = in_threads(lambda: list(stream), lambda: list(stream), lambda: send(alice, bob, 50))
            assert sorted(first + second) == list(range(1, 51))

    def test_threads_share_the_loop_over_a_node(self):
        with meeting("alice", "bob") as (alice, bob):
            seen = []

            def read():
                seen.extend(int(event.text) for event in bob)

            def write():
                send(alice, bob, 200)
                until(lambda: len(seen) == 200)
                bob.stop()

            in_threads(read, read, write)
            assert sorted(seen) == list(range(200))

    def test_a_step_that_hangs_holds_up_only_its_thread(self):
        with meeting("alice", "bob") as (alice, bob):
            is_last_seen = threading.Event()
            steps = {0: lambda: is_last_seen.wait(PATIENCE), 4: is_last_seen.set}
            stream = numbers(bob).tap(lambda number: steps.get(number, bool)()).take(5)
            send(alice, bob, 5)
            assert sorted(in_threads(lambda: list(stream), lambda: list(stream))) == [[0], [1, 2, 3, 4]]


class TestErrors:
    def test_an_exception_costs_only_its_own_item(self):
        with meeting("alice", "bob") as (alice, bob):
            stream = numbers(bob).transform(lambda number: [number, number + 2]).map(lambda number: 6 // number)
            send(alice, bob, 2)
            with pytest.raises(ZeroDivisionError):
                next(stream)
            assert [next(stream) for _ in range(3)] == [3, 6, 2]

    def test_stop_iteration_does_not_end_the_loop_in_silence(self):
        with meeting("alice", "bob") as (alice, bob):
            send(alice, bob, 1)
            with pytest.raises(RuntimeError, match="raised StopIteration"):
                list(numbers(bob).map(lambda number: next(iter(()))))

    def test_a_merged_stream_that_keeps_failing_does_not_hold_up_the_others(self):
        with meeting("alice", "bob") as (alice, bob):
            send(alice, bob, 2)
            send(bob, alice, 1)
            until(lambda: len(alice._host.event_queue) == 1 and len(bob._host.event_queue) == 2)
            stream = Stream.merge(numbers(bob).map(lambda number: 1 // 0), numbers(alice))
            with pytest.raises(ZeroDivisionError):
                next(stream)
            assert next(stream) == 0

    def test_sys_exit_in_a_step_reaches_the_reader(self):
        with meeting("alice", "bob") as (alice, bob):
            send(alice, bob, 1)
            with pytest.raises(SystemExit):
                next(numbers(bob).tap(sys.exit))

    @pytest.mark.parametrize("loop", LOOPS)
    async def test_a_cancelled_reader_leaves_the_items_to_the_next(self, loop):
        async with loops.meeting() as (alice, bob):
            stream = numbers(bob).take(2)
            await loop.cancelled_when(stream.__anext__, lambda: bob._host.event_queue.is_waited_for)
            send(alice, bob, 2)
            assert [number async for number in stream] == [0, 1]


@pytest.mark.slow
@pytest.mark.not_on_windows("has no SIGSTOP")
def test_a_pause_is_no_silence_and_causes_no_burst_of_ticks():
    code = """
        from zyre.streams import Stream
        with node() as there:
            there.wait_for("here")
            ticks = Stream.every(0.05)
            messages = there.stream().of(zyre.Whisper).timeout(1.0)
            next(ticks)
            say("ready")
            say(next(messages).text)
            began = time.monotonic()
            for _ in range(3): next(ticks)
            say(time.monotonic() - began > 0.04)
    """
    with Program(code) as program:
        whisper_during_pause(program)
        assert (program.line(), program.line()) == ("sent in time", "True")
        assert expect(program.node, zyre.Exit).reason == "left"


@pytest.mark.slow
@pytest.mark.not_on_windows("has no SIGSTOP")
@pytest.mark.parametrize("kind", ["thread", "asyncio", "trio"])
def test_a_message_that_arrives_during_a_pause_is_no_timeout_of_recv(kind):
    thread = """
        with node() as there:
            there.recv()
            say("ready")
            say(there.recv(timeout=1.0).text)
    """
    task = f"""
        import {kind}
        async def main():
            async with node(kind=zyre.AsyncNode) as there:
                await there.recv()
                say("ready")
                say((await there.recv(timeout=1.0)).text)
        {kind}.run({"main()" if kind == "asyncio" else "main"})
    """
    with Program(thread if kind == "thread" else task) as program:
        whisper_during_pause(program)
        assert program.line() == "sent in time"
