"""An asyncio event loop in virtual time.

The loop runs in one task of the simulation. Where a real loop waits for its sockets, this one gives control back to the
scheduler. It has no sockets, subprocesses or signals.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Coroutine
from concurrent.futures import Executor, Future
from contextlib import suppress
from itertools import count
from typing import Any, Final
from weakref import WeakValueDictionary

from zyre.errors import UsageError
from zyre.sim.tasks import Home, Killed, SimParker, TaskScheduler
from zyre.support.event_loop import simulated_process

__all__ = ["SimLoop"]

#: A loop that always has work would stop the virtual time, as in ``while not done: await asyncio.sleep(0)``. So this
#: many turns without a wait take ``_BUSY_SECONDS``.
_MAX_BUSY_TURNS: Final = 1000
_BUSY_SECONDS: Final = 0.001
#: When the process ends, its tasks are cancelled up to this many times, because their cleanup may wait again.
_MAX_CANCELLATIONS: Final = 100


class SimLoop(asyncio.BaseEventLoop):
    """The event loop of the simulated process ``home``. It starts at once, and pauses and ends with that process."""

    def __init__(self, scheduler: TaskScheduler, name: str, home: Home | None) -> None:
        super().__init__()
        self._scheduler, self._name, self._home = scheduler, name, home
        self._selector = self
        self._parker: SimParker | None = None
        self._busy_turns = 0
        self._is_ending = False
        self._numbers = count()
        self._tasks: WeakValueDictionary[int, asyncio.Task[Any]] = WeakValueDictionary()
        """The tasks in the order of their creation. The order of ``asyncio.all_tasks`` differs between runs."""
        self.set_exception_handler(lambda loop, context: self._on_exception(context))
        self._runner = scheduler.spawn(f"{name}-loop", self._run, home=home)

    def __del__(self) -> None:
        """Do not warn: a loop that was killed before its first turn is not closed, but holds no resources."""

    # -- for the simulation ------------------------------------------------------------------------------------------

    def run_program(self, program: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine in this loop, and return its result. Another task of the simulation calls this, and waits."""
        parker = self._scheduler.new_parker()
        started: list[asyncio.Task[Any]] = []

        def start() -> None:
            started.append(self.create_task(program))
            started[0].add_done_callback(lambda task: parker.wake())

        try:
            handle = self.call_soon_threadsafe(start)
            try:
                parker.park(None)
            except Killed:
                handle.cancel()
                if started and not self.is_closed():
                    self.call_soon_threadsafe(started[0].cancel)
                raise
        finally:
            if not started:
                program.close()
        return None if started[0].cancelled() else started[0].result()

    def report_failed_tasks(self) -> None:
        """Report the exceptions that no code has retrieved. asyncio does so only when it frees a task."""
        for task in list(self._tasks.values()):
            if getattr(task, "_log_traceback", False) and (error := task.exception()) is not None:
                self._on_exception({"exception": error, "message": ""})

    def _on_exception(self, context: dict[str, Any]) -> None:
        error = context.get("exception")
        if self._is_ending or self._runner.killed:  # errors during the cleanup of a killed program are ignored
            return
        if error is None:
            self.default_exception_handler(context)
        else:
            self._scheduler.unhandled.add(error, f"an asyncio task or callback of {self._name!r}")

    def _run(self) -> None:
        simulated_process.spawn = self._spawn
        try:
            self.run_forever()
        finally:
            self._end()

    def _end(self) -> None:
        """Let the ``finally`` blocks of all tasks run, without any wait, as those of a killed thread do."""
        for task in list(self._tasks.values()):
            if getattr(task, "_log_traceback", False) and not isinstance(error := task.exception(), Killed | None):
                self._scheduler.unhandled.add(error, f"an asyncio task of {self._name!r}")
        self._is_ending = True
        self._cancel_tasks()
        self.create_task(self.shutdown_asyncgens())
        self._turn()
        self._turn()
        self._cancel_tasks()
        self.close()

    def _cancel_tasks(self) -> None:
        for _ in range(_MAX_CANCELLATIONS):
            if not (running := [task for task in list(self._tasks.values()) if not task.done()]):
                return
            for task in running:
                task.cancel()
            self._turn()

    def _turn(self) -> None:
        self.stop()
        with suppress(SystemExit, KeyboardInterrupt):
            self.run_forever()

    def _spawn(self, job: Callable[[], object]) -> bool:
        if not self._is_ending:
            self._scheduler.spawn(f"{self._name}-thread", job, home=self._home)
        return True

    # -- what asyncio needs ------------------------------------------------------------------------------------------

    def time(self) -> float:
        return self._scheduler.agenda.now()

    def select(self, timeout: float | None) -> list[Any]:
        """Wait until the loop has work. ``BaseEventLoop`` calls this method of its selector in each turn."""
        if self._is_ending:
            return []
        self._scheduler.leave_if_killed()
        if timeout == 0:
            self._busy_turns += 1
            if self._busy_turns >= _MAX_BUSY_TURNS:
                self._busy_turns = 0
                self._scheduler.new_parker().park(_BUSY_SECONDS)
        else:
            self._busy_turns = 0
            self._parker = self._scheduler.new_parker()
            # Rounding must not swallow a tiny timeout, or the timer would never be due.
            self._parker.park(None if timeout is None else max(timeout, math.ulp(self.time())))
        return []

    def _process_events(self, events: list[Any]) -> None:
        """Do nothing, because there are no sockets."""

    def _write_to_self(self) -> None:
        if self._parker is not None:
            self._parker.wake()

    def _call_soon(self, callback: Callable[..., object], args: tuple[Any, ...], context: Any) -> Any:
        # A test may set an asyncio.Event or cancel a task from its own thread, while the loop waits.
        self._write_to_self()
        return super()._call_soon(callback, args, context)  # type: ignore[misc]

    def create_task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        task = self._tasks[next(self._numbers)] = super().create_task(coro, **options)
        return task

    def run_in_executor[*A, T](
        self, executor: Executor | None, func: Callable[[*A], T], *args: *A
    ) -> asyncio.Future[T]:
        """Call a function in a task of the simulation. A real thread of ``executor`` would run in real time."""
        outcome: Future[T] = Future()

        def call() -> None:
            if outcome.set_running_or_notify_cancel():
                try:
                    outcome.set_result(func(*args))
                except Killed:
                    raise
                except BaseException as error:
                    outcome.set_exception(error)

        self._spawn(call)
        return asyncio.wrap_future(outcome, loop=self)

    def _refuse(self, *arguments: Any, **options: Any) -> Any:
        raise UsageError("a simulated program has no real sockets or subprocesses: replace them by a mock in this test")

    create_connection = create_server = create_datagram_endpoint = subprocess_exec = subprocess_shell = _refuse
