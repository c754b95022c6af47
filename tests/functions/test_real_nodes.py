"""Functions between real nodes, with threads, asyncio and trio."""

import asyncio
import threading
import weakref
from collections.abc import AsyncIterator
from dataclasses import dataclass

import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE

PATIENT = zyre.NodeConfig(timing=zyre.Timing(request=PATIENCE))


@dataclass
class Line:
    number: int


def add(x: int, y: int) -> int:
    return x + y


@pytest.mark.parametrize("secret", [False, "a long secret of this cluster"])
def test_a_new_caller_needs_no_wait(port, secret):
    provider = zyre.Node(port=port, interface="lo", secret=secret)
    provider.function(add)
    with provider, zyre.Node(port=port, interface="lo", secret=secret, config=PATIENT) as caller:
        assert caller.call("add", 1, y=2) == 3


def test_threads_share_a_remote_function():
    with meeting("a", "b", "boss", config=PATIENT) as (a, b, boss):
        a.function(add)
        b.function(add)
        remote, results = boss.remote(add), []
        in_threads(*[lambda: results.append([remote(number, 1) for number in range(100)])] * 4)
        assert results == [list(range(1, 101))] * 4


def test_a_call_needs_a_running_node(port):
    node = zyre.Node(port=port, interface="lo")
    remote = node.remote(node.function(add))
    with pytest.raises(zyre.NodeNotStarted):
        remote(1, 2)
    with node:
        assert remote(1, 2) == 3
    with pytest.raises(zyre.NodeStopped):
        remote(1, 2)


def test_only_a_remote_function_keeps_its_node(port):
    node = zyre.Node(port=port, interface="lo")
    node.start()
    remote, reference = node.remote(node.function(add)), weakref.ref(node)
    host = node._host
    del node
    assert remote(1, 2) == 3
    del remote
    assert reference() is None
    until(lambda: host.lifecycle.over, "the stop")


@pytest.mark.parametrize("loop", LOOPS)
def test_tasks_call_and_serve(loop):
    async def main():
        async with loops.meeting(config=PATIENT) as (alice, bob):
            alice.function(add)

            @bob.function
            async def next_line(line: Line) -> Line:
                return Line(await bob.call("add", line.number, 1))

            assert await bob.remote(next_line)(Line(1)) == Line(2)
            assert await loop.together(lambda: bob.call("add", 1, 2), lambda: bob.call("add", 3, 4)) == [3, 7]
            assert await bob.remote(add, all=True)(1, 2) == {"alice": 3}
            with pytest.raises(zyre.InvalidArguments, match="y must be int"):
                await bob.call("add", 1, "2")
            with pytest.raises(zyre.InvalidType, match="no generator"):
                await anext(bob.call("add", 1, 2))
            with pytest.raises(zyre.InvalidType, match="async for"):
                list(bob.call("add", 1, 2))

    loop.run(main)


def test_a_call_can_be_a_task_of_asyncio():
    async def main():
        async with loops.meeting(config=PATIENT) as (alice, bob):
            alice.function(add)
            assert await asyncio.gather(asyncio.create_task(bob.call("add", 1, 2)), bob.call("add", 3, 4)) == [3, 7]

    asyncio.run(main())


@pytest.mark.parametrize("loop", LOOPS)
def test_a_cancelled_call_cancels_its_function(loop):
    async def main():
        async with loops.meeting(config=PATIENT) as (_, bob):
            steps = []

            @bob.function
            async def wait():
                try:
                    steps.append("began")
                    await loop.pause(10 * PATIENCE)
                finally:
                    steps.append("ended")

            await loop.cancelled_when(lambda: bob.call("wait"), lambda: steps)
            while steps != ["began", "ended"]:
                await loop.pause(0.01)

    loop.run(main)


@pytest.mark.parametrize("loop", LOOPS)
def test_generators_stream_to_tasks(loop):
    async def main():
        async with loops.meeting(config=PATIENT) as (alice, bob):
            ended = threading.Event()

            @alice.function
            def endless():
                try:
                    while True:
                        yield "again"
                finally:
                    ended.set()

            @bob.function
            async def tail(count: int) -> AsyncIterator[Line]:
                for number in range(count):
                    yield Line(number)

            assert [line async for line in bob.remote(tail)(2)] == [Line(0), Line(1)]
            assert [line async for line in await bob.call("tail", 1)] == [{"number": 0}]
            async for word in bob.call("endless"):
                assert word == "again"
                break
            while not ended.is_set():
                await loop.pause(0.01)

    loop.run(main)


@pytest.mark.parametrize("count", [5, 100, 5000])
def test_the_items_of_a_fast_generator_arrive_before_it_blocks_or_raises(count):
    has_read = threading.Event()
    items = [number if number % 1000 != 50 else "x" * 10_000 for number in range(count)]

    def burst():
        yield from items
        assert has_read.wait(PATIENCE)
        yield from items
        raise ValueError("empty")

    with meeting("bench", "desk") as (bench, desk):
        bench.function(burst)
        stream = desk.remote("burst", timeout=PATIENCE)()
        assert [next(stream) for _ in items] == items
        has_read.set()
        assert [next(stream) for _ in items] == items
        with pytest.raises(zyre.ServiceError, match="empty"):
            next(stream)
