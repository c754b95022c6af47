"""A lock of real nodes behaves like ``threading.RLock``, and like ``asyncio.Lock`` in tasks."""

import asyncio
import gc
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import zyre
from tests.lifecycle.programs import Program
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.lan

#: So long that a busy computer loses no lock, and that only a release can free one during a test.
LEASE = 600.0


def door(node, size=None):
    """A lock that need not wait for the node's first vote."""
    node._host.machine.leases._started_at -= LEASE
    return node.group("G").lock("door", size=size, lease=LEASE)


def waiting(lock):
    return sum(turn.waits for queue in list(lock._table.queues.values()) for turn in queue.turns)


@pytest.mark.parametrize("style", ["with", "acquire", "with a lock of threading"])
def test_threads_of_two_nodes_lose_no_update(style):
    total = [0]

    def add():
        before = total[0]
        time.sleep(0.001)
        total[0] = before + 1

    def work(node, guard):
        for _ in range(5):
            lock = door(node, size=2)
            if style == "with":
                with lock:
                    add()
            elif style == "acquire":
                lock.acquire(PATIENCE)
                add()
                lock.release()
            else:
                with guard, lock:
                    add()

    with meeting("alice", "bob", groups=["G"]) as nodes:
        pairs = [(node, threading.Lock()) for node in nodes]
        in_threads(*(lambda pair=pair: work(*pair) for pair in pairs * 5), timeout=3 * PATIENCE)
    assert total == [50]


@pytest.mark.parametrize("loop", LOOPS)
def test_tasks_take_turns_in_order_and_may_enter_again(loop, port):
    arrived, steps = [], []

    async def main():
        async with zyre.AsyncNode("alice", port=port, interface="lo") as node:

            async def work(number):
                arrived.append(number)
                async with door(node) as token:
                    steps.append(number)
                    async with door(node) as again:
                        await loop.pause(0.001)
                    assert (again, door(node).held) == (token, True)
                    await loop.pause(0.001)
                    steps.append(number)

            await loop.together(*(lambda number=number: work(number) for number in range(8)))

    loop.run(main)
    assert steps == [number for number in arrived for _ in range(2)]


@pytest.mark.parametrize("loop", LOOPS)
def test_a_cancelled_task_leaves_the_queue_and_the_lock(loop, port):
    async def main():
        async with zyre.AsyncNode("alice", port=port, interface="lo") as node:
            lock = door(node)

            async def hold():
                async with lock:
                    await loop.pause(PATIENCE)

            async with lock as token:
                await loop.cancelled_when(hold, lambda: waiting(lock))
                assert (lock.token, waiting(lock)) == (token, 0)
            await loop.cancelled_when(hold, lambda: lock.held)
            assert not lock._table.queues

    loop.run(main)


async def test_a_lock_from_asyncio_wait_for_excludes_and_is_released(port):
    inside = []

    async def work(lock):
        await asyncio.wait_for(lock.acquire(), PATIENCE)
        inside.append(lock)
        await asyncio.sleep(0.001)
        assert inside == [lock]
        inside.clear()
        lock.release()

    async with zyre.AsyncNode("alice", port=port, interface="lo") as node:
        await asyncio.gather(*(work(door(node)) for _ in range(5)))
        assert not door(node).held


async def test_a_task_that_has_lost_its_lock_raises_at_the_end_of_the_block(port):
    async with zyre.AsyncNode("alice", port=port, interface="lo") as node:
        with pytest.raises(zyre.LockLost):
            async with door(node):
                node.leave("G")


async def test_a_blocking_lock_refuses_a_second_task_of_its_thread(port):
    async def enter(lock):
        with lock:
            pass

    with zyre.Node("alice", port=port, interface="lo") as node, door(node) as token:
        with pytest.raises(zyre.UsageError, match=r"use zyre\.AsyncNode"):
            await asyncio.create_task(enter(door(node)))
        assert door(node).token == token


@pytest.mark.parametrize("error", [ValueError, SystemExit, KeyboardInterrupt])
def test_an_exception_releases_the_lock(error):
    with meeting("alice", "bob", groups=["G"]) as (alice, bob):
        first, second = door(alice), door(bob)
        with pytest.raises(error), first:
            raise error
        assert second.acquire(PATIENCE)


def test_a_stop_ends_the_waits_behind_a_holder_that_hangs():
    with meeting("alice") as node, (lock := door(node)):

        def wait():
            with pytest.raises(zyre.NodeStopped):
                lock.acquire()

        in_threads(wait, wait, wait, lambda: (until(lambda: waiting(lock) == 3), node.stop()))


def test_a_lock_keeps_its_node_and_stays_held_without_its_object(port):
    node = zyre.Node("alice", port=port, interface="lo")
    node.start()
    token = door(node).acquire(PATIENCE)
    gc.collect()
    lock = door(node)
    del node
    gc.collect()
    assert lock.token == token
    lock._kept_node.stop()


HOLDER = f"""
    import signal, threading
    signal.signal(signal.SIGINT, signal.default_int_handler)
    there = node(groups=["G"])
    there.start()
    there._host.machine.leases._started_at -= {LEASE}
    met(there)
    lock = there.group("G").lock("door", size=2, lease={LEASE})
"""


@pytest.mark.slow
@pytest.mark.parametrize("body", ["with lock: sys.exit(3)", "lock.acquire(); sys.exit(3)"])
def test_a_program_that_exits_frees_its_lock(body):
    with Program(f"{HOLDER}    {body}") as program:
        lock = door(program.node, size=2)
        program.node.join("G")
        program.let_go()
        assert program.end() == 3
        with zyre.Node("next", port=program.port, interface="lo", groups=["G"]) as other:
            door(other)
            assert lock.acquire(PATIENCE)


@pytest.mark.slow
@pytest.mark.skipif(os.name == "nt", reason="Windows has no SIGSTOP")
def test_a_paused_holder_learns_of_its_loss_and_waits_for_the_new_holder():
    code = """
        with node(groups=["G"]) as there:
            met(there)
            lock = there.group("G").lock("door", size=3, lease=1.5)
            say(lock.acquire())
            while lock.held: pass
            say("lost")
            say(lock.acquire())
    """
    with Program(code) as program, zyre.Node("third", port=program.port, interface="lo", groups=["G"]):
        program.node.join("G")
        program.let_go()
        first = int(program.line())
        os.kill(program.pid, signal.SIGSTOP)
        with program.node.group("G").lock("door", size=3, lease=1.5) as second:
            os.kill(program.pid, signal.SIGCONT)
            assert program.line() == "lost"
        assert first < second < int(program.line())


def test_two_calls_in_one_thread_of_a_pool_are_two_callers():
    with meeting("alice") as node, ThreadPoolExecutor(1) as pool:
        lock = door(node)
        first = pool.submit(lock.acquire).result(PATIENCE)
        with pytest.raises(zyre.Timeout, match=r"a call in a pool of threads \(which has ended\)"):
            pool.submit(lock.acquire, 0.05).result(PATIENCE)
        pool.submit(lock.release).result(PATIENCE)
        assert pool.submit(lock.acquire).result(PATIENCE) > first


async def test_a_task_that_gives_up_in_wait_for_does_not_release_the_lock_of_another():
    async def try_in_vain():
        try:
            await asyncio.wait_for(lock.acquire(), 0.05)
        finally:
            lock.release()

    async with zyre.AsyncNode(port=0, interface="lo") as node:
        lock = door(node)
        token = await asyncio.wait_for(lock.acquire(), PATIENCE)
        with pytest.raises(TimeoutError):
            await asyncio.create_task(try_in_vain())
        async with lock as same_token:
            assert same_token == token
