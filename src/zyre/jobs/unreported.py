"""Decides the outcome of a job that the program has given up without ``job.done()`` or ``job.fail()``.

The rule is that a fault of the program counts as a failed try, but an orderly shutdown of the worker does not.

Python does not tell an iterator why its loop has ended, nor an object why it is freed. The cause becomes visible a
moment later, when the thread handles SystemExit or the node stops. So we wait for a moment before we report a dropped
job.

Ctrl-C, a signal handler, ``node.stop()`` and the cancellation of a task are orderly shutdowns. If the program calls
``sys.exit`` itself, that counts as a crash, because the job may be the cause. In a thread other than the main thread,
``sys.exit`` does not end the program, and counts like any other exception.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.jobs.values import reason_of
from zyre.jobs.wire import Outcome
from zyre.support.signals import is_from_handler

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.jobs.worker import Task

__all__ = ["Unreported", "outcome_of"]

#: If the program drops a job without reporting an outcome, we wait this many seconds to see whether the program is
#: shutting down. If it is not, we report the job as failed.
_GRACE_PERIOD: Final = 1.0
_POLL_INTERVAL: Final = 0.05
_DROPPED: Final = "the program ended its work on the job without job.done() or job.fail()"


class _Dropped(NamedTuple):
    outcome: int
    """The outcome to report at the time ``due``, unless the program turns out to be ending."""
    reason: str
    due: float


def outcome_of(task: Task, error: BaseException | None) -> tuple[int, str]:
    """Choose the outcome and the reason for a job that was cut short because its program or task is ending. ``error``
    is the exception that ends it, if that is known."""
    if _is_interrupted(task) or isinstance(error, KeyboardInterrupt):
        return Outcome.INTERRUPTED, ""
    if isinstance(error, Exception):
        return Outcome.FAILED, f"{_DROPPED}: {reason_of(error)}"
    if error is not None and is_from_handler(error):  # such as sys.exit after SIGHUP
        return Outcome.INTERRUPTED, ""
    return Outcome.EXITED, reason_of(error).removesuffix(": ") if isinstance(error, SystemExit) else ""


def _is_interrupted(task: Task) -> bool:
    return task.taker is not None and (task.taker.was_signalled or task.taker.was_cancelled)


class Unreported:
    """The jobs of one group that the program has dropped without an outcome, until we have chosen one.

    The callback ``finish`` reports a job's outcome to its issuer.
    """

    def __init__(self, host: Host, finish: Callable[[Task, int, bytes], object]) -> None:
        self._host = host
        self._finish = finish
        self._dropped: dict[Task, _Dropped] = {}
        self._watching = threading.Lock()
        """Held by the thread that polls the dropped jobs, so that only one thread does."""

    def add(self, task: Task, refusal: str | None) -> None:
        """Note that the program has dropped a job. ``refusal`` is the reason why its result was rejected, if it was.

        This is called from ``__del__``, which can run while the current thread holds the node's lock. So another thread
        reports the outcome.
        """
        if self._host.lifecycle.over:
            return
        now = self._host.now()
        if refusal is not None:
            self._dropped[task] = _Dropped(Outcome.FINAL, refusal, now)
        elif _is_interrupted(task):
            self._dropped[task] = _Dropped(Outcome.INTERRUPTED, "", now)
        else:
            self._dropped[task] = _Dropped(Outcome.FAILED, _DROPPED, now + _GRACE_PERIOD)
        self._host.spawn(self._watch)

    def withdraw(self, task: Task) -> bool:
        """Remove a dropped job, so that the caller, which knows the cause, can report it instead. Returns False if it
        was already reported."""
        return self._dropped.pop(task, None) is not None

    def _watch(self) -> None:
        # ``add`` may queue a job after our last check, but before we release the lock. The thread that it spawns then
        # finds the lock taken, and exits. So we check again after releasing the lock.
        while self._dropped and self._watching.acquire(blocking=False):
            try:
                while self._dropped:
                    self._report_decided()
                    self._host.new_parker().park(_POLL_INTERVAL)
            finally:
                self._watching.release()

    def _report_decided(self) -> None:
        for task, (outcome, reason, due) in self._dropped.copy().items():
            # Only SystemExit and KeyboardInterrupt show that the program is ending. Any other exception that the thread
            # is handling by now may have nothing to do with the job.
            error = None if task.taker is None else task.taker.handled_exception()
            if outcome == Outcome.FAILED and isinstance(error, SystemExit | KeyboardInterrupt):
                outcome, reason = outcome_of(task, error)
            elif self._host.now() < due and not self._host.lifecycle.over:
                continue
            self._report(task, outcome, reason)

    def on_stop(self, running: Iterable[Task], error: BaseException | None) -> None:
        """Called when the node stops.

        Reports the running jobs that may be to blame for the end of the program. ``error`` is the exception that has
        stopped the node, if any. The other jobs need no report, because the node's goodbye tells their issuers that the
        shutdown was orderly.
        """
        if error is None and not threading.main_thread().is_alive():
            # The main thread has ended. Python keeps an uncaught exception in ``sys.last_value``; without one, we
            # assume a normal exit.
            error = getattr(sys, "last_value", SystemExit())
        for task in running:
            outcome, reason = self._outcome_at_stop(task, error)
            if outcome != Outcome.INTERRUPTED:
                self._report(task, outcome, reason)
            self._dropped.pop(task, None)

    def _outcome_at_stop(self, task: Task, error: BaseException | None) -> tuple[int, str]:
        dropped = self._dropped.get(task)
        if dropped is not None:
            return outcome_of(task, error) if dropped.outcome == Outcome.FAILED else dropped[:2]
        if error is None or task.taker is None or task.taker.thread != threading.main_thread().ident:
            return Outcome.INTERRUPTED, ""
        if isinstance(error, Exception) and not task.taker.was_signalled:
            # An exception is ending the program, but the program still holds the job, so the job may not be the cause.
            # Report EXITED, which unlike FAILED uses up a try only if the worker has no other job.
            return Outcome.EXITED, reason_of(error)
        return outcome_of(task, error)

    def _report(self, task: Task, outcome: int, reason: str) -> None:
        self._finish(task, outcome, reason.encode("utf-8", "replace"))
        self._dropped.pop(task, None)
