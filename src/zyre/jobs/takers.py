"""Tracks the thread or task that has taken a job (its *taker*). This lets us report which line a stuck job is
executing, and why the program has given a job up."""

from __future__ import annotations

import sys
import threading
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from zyre.support.signals import count_end_signals
from zyre.support.system.callers import current_task, has_ended
from zyre.support.system.stuck_functions import place_of_task, place_of_thread

if TYPE_CHECKING:
    from zyre.jobs.job import Job

__all__ = ["Taker", "asking_taker", "current_taker"]

_current: Final[ContextVar[Taker | None]] = ContextVar("zyre_taker", default=None)


class Taker:
    """A thread, or a task of asyncio or trio, that takes jobs."""

    def __init__(self, task: Any) -> None:
        self.thread = threading.get_ident()
        self.turn = 0
        """Counts the taker's requests for a job; each begins a new *turn*. A taker that asks again has finished its
        previous job, or handed it to another thread or task."""
        self.latest: ref[Job] | None = None
        """The job that the taker got for its latest request, or None while it is waiting for one."""
        self._task = None if task is None else ref(task)
        self._signals = count_end_signals()
        self._cancellations = 0
        """An asyncio task's ``cancelling()`` count when it last asked for a job. Only later cancellations concern that
        job."""
        self._has_ended_cancelled = False
        self._trio_scopes: list[Any] = []
        if hasattr(task, "add_done_callback"):
            task.add_done_callback(self._on_task_done)

    def is_running_here(self, task: Any) -> bool:
        """Whether this taker is the calling thread with its current ``task``. The check is needed because a new task
        inherits its parent's context, and with it the parent's taker."""
        return self.thread == threading.get_ident() and task is (None if self._task is None else self._task())

    def begin_turn(self) -> None:
        """Note that the thread or task asks for its next job."""
        self.turn += 1
        self.latest = None
        self._signals = count_end_signals()
        if self._task is not None:
            self._cancellations = self._count_cancellations()
            # trio has no public way to ask whether another task is cancelled, or was before it ended. So we keep its
            # private cancel scopes, for ``was_cancelled`` to inspect.
            self._trio_scopes = []
            status = getattr(self._task(), "_cancel_status", None)
            while status is not None:
                self._trio_scopes.append(status)
                status = getattr(status, "parent", None)

    @property
    def was_signalled(self) -> bool:
        """Whether the process has received Ctrl-C or SIGTERM since this taker last asked for a job."""
        return count_end_signals() != self._signals

    @property
    def was_cancelled(self) -> bool:
        """Whether this is a task, and it was cancelled."""
        if self._has_ended_cancelled or self._count_cancellations() > self._cancellations:
            return True
        return any(getattr(status, "effectively_cancelled", False) for status in self._trio_scopes)

    def _count_cancellations(self) -> int:
        cancelling = getattr(self._task and self._task(), "cancelling", None)
        return 0 if cancelling is None else int(cancelling())

    def handled_exception(self) -> BaseException | None:
        """The exception that the thread handles at this moment, in an ``except``, ``finally`` or ``with``."""
        return sys._current_exceptions().get(self.thread)

    def place(self, turn: int) -> str | None:
        """Return the source line at which this thread or task is working on a job.

        ``turn`` identifies the job: it counts the jobs that the thread or task had asked for. Returns None if it has
        since asked for another job, or has ended.
        """
        if turn != self.turn:
            return None
        if self._task is None:
            return place_of_thread(self.thread) if self.thread in sys._current_frames() else None
        task = self._task()
        return None if task is None or has_ended(task) else place_of_task(task, self.thread)

    def _on_task_done(self, task: Any) -> None:
        """Report the job of an asyncio task that was cancelled or has raised. We cannot wait for Python to free the
        job: the task keeps its exception, and the traceback keeps the job, as long as the program refers to the
        task."""
        self._has_ended_cancelled = task.cancelled() or self.was_cancelled
        job = None if self.latest is None else self.latest()
        # ``task.exception()`` would silence asyncio's report of an exception that the program never retrieves.
        error = getattr(task, "_exception", None)
        if job is not None and (self._has_ended_cancelled or error is not None):
            job.lose_task(error)


def current_taker() -> Taker:
    """Return the taker for the calling thread or task."""
    task = current_task()
    taker = _current.get()
    if taker is None or not taker.is_running_here(task):
        taker = Taker(task)
        _current.set(taker)
    return taker


def asking_taker() -> Taker:
    """Return the caller's taker, and note that it asks for its next job."""
    taker = current_taker()
    taker.begin_turn()
    return taker
