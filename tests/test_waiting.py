"""Parkers: wake-ups from any thread, before, during and after the wait."""

import asyncio
import subprocess
import sys
import threading

import pytest

from tests.support.loops import LOOPS
from tests.support.patience import PATIENCE
from zyre.engine.threads import ThreadParker
from zyre.errors import UsageError
from zyre.waiting.waits import checkpoint, new_async_parker


class TestThreadParker:
    def test_woken_before_and_during_the_wait(self):
        early, late = ThreadParker(), ThreadParker()
        early.wake()
        assert early.park(None)
        threading.Timer(0.01, late.wake).start()
        assert late.park(PATIENCE)

    def test_wait_times_out(self):
        for timeout in (0.0, 0.001):
            assert not ThreadParker().park(timeout)

    def test_very_long_timeouts_work(self):
        parker = ThreadParker()
        parker.wake()
        assert parker.park(float("inf"))


@pytest.mark.parametrize("loop", LOOPS)
class TestAsyncParker:
    async def test_woken_before_the_wait(self, loop):
        parker = new_async_parker()
        parker.wake()
        assert await parker.park(None)

    @pytest.mark.parametrize("timeout", [PATIENCE, float("inf")])
    async def test_woken_from_another_thread(self, loop, timeout):
        parker = new_async_parker()
        threading.Timer(0.01, parker.wake).start()
        assert await parker.park(timeout)

    @pytest.mark.parametrize("timeout", [0.0, 0.001])
    async def test_wait_times_out(self, loop, timeout):
        assert not await new_async_parker().park(timeout)

    def test_wake_up_after_the_loop_has_ended(self, loop):
        async def main():
            return new_async_parker()

        loop.run(main).wake()

    async def test_loop_runs_other_tasks_during_a_wait(self, loop):
        """The wake-up comes from another task of the same event loop, which must get a turn."""
        parker = new_async_parker()

        async def wake():
            await loop.pause()
            parker.wake()

        assert await loop.together(lambda: parker.park(PATIENCE), wake) == [True, None]

    async def test_checkpoint_runs_other_tasks(self, loop):
        turns = []

        async def task(name):
            for _ in range(3):
                turns.append(name)
                await checkpoint()

        await loop.together(lambda: task("a"), lambda: task("b"))
        assert sorted(turns[:2]) == sorted(turns[2:4]) == ["a", "b"]


async def test_a_callback_of_asyncio_continues_the_waiting_task_at_once():
    """An ordinary future continues its task only in the next pass of the loop."""
    steps = []
    parker = new_async_parker()

    def wake():
        parker.proceed()
        steps.append("callback")

    asyncio.get_running_loop().call_soon(wake)
    assert not await parker.park(PATIENCE)
    steps.append("task")
    await asyncio.sleep(0)
    assert steps == ["task", "callback"]


def test_missing_event_loop_is_explained():
    with pytest.raises(UsageError, match=r"use zyre\.Node in threads"):
        new_async_parker()


async def test_asyncio_is_asyncio_although_trio_is_imported():
    assert "Asyncio" in type(new_async_parker()).__name__


@pytest.mark.full
@pytest.mark.parametrize("loop", ["asyncio", "trio"])
def test_an_older_trio_does_no_harm(loop):
    """trio 0.28 lacks ``in_trio_run`` and ``in_trio_task``."""
    program = f"""
import asyncio, trio, zyre
for name in ("in_trio_run", "in_trio_task"):
    if hasattr(trio.lowlevel, name):
        delattr(trio.lowlevel, name)
async def meet():
    async with zyre.AsyncNode("one", interface="lo") as one, zyre.AsyncNode("two", interface="lo"):
        print((await one.recv(timeout={PATIENCE})).name)
{"asyncio.run(meet())" if loop == "asyncio" else "trio.run(meet)"}
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert result.stdout == "two\n", result.stderr
