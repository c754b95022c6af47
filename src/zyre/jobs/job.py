"""The object with which a program does a job."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING
from weakref import ref

from zyre.errors import DecodeError, UsageError
from zyre.jobs.contents import Content, encode
from zyre.jobs.nested_jobs import begun
from zyre.jobs.takers import Taker, current_taker
from zyre.jobs.unreported import outcome_of
from zyre.jobs.values import id_of, reason_of, with_details
from zyre.jobs.wire import Outcome, unpack_with_forms
from zyre.payload import Codec
from zyre.support.plain_text import safe

if TYPE_CHECKING:
    from zyre.jobs.service import GroupJobs
    from zyre.jobs.worker import Task

__all__ = ["Job", "begin_job"]

_log = logging.getLogger("zyre")


class Job(Content):
    """A job that this program does: ``value``, ``text``, ``content``. End it with ``done`` or ``fail``.

    If the program drops this object without calling either method, the job counts as failed. The exception is a program
    that is ending, or a task that was cancelled: then the job goes to another worker.
    """

    __slots__ = (
        "__weakref__",
        "_group",
        "_kept_node",
        "_refusal",
        "_task",
        "_was_dropped",
        "id",
        "name",
        "peer",
        "tries",
    )

    def __init__(self, group: GroupJobs, task: Task, taker: Taker | None = None) -> None:
        self._kept_node = group.service.host.owner()
        self._group = group
        self._refusal: UsageError | None = None
        """The error with which ``done`` has rejected the latest result, for example for its size. Another try would
        probably produce the same result, so the job is then not retried."""
        self._was_dropped = False
        self.content, self._forms = unpack_with_forms(task.content)
        self._task = task
        self.id = id_of(task.queue, task.number)
        """Identifies the job in all tries, on all nodes."""
        self.peer = task.peer
        """The node that has put the job."""
        self.name = task.name
        """Name of the node that has put the job."""
        self.tries = task.tries
        """Number of earlier tries."""
        self.pass_to(taker or current_taker())

    @property
    def cancelled(self) -> bool:
        """Whether the result is not needed any more, because the job was cancelled, was done by another worker, or has
        passed its time limit. A long job should look at this from time to time."""
        return self._task.is_cancelled

    def done(self, *result: object, codec: str | Codec | None = None) -> bool:
        """Report that the job is done. ``result`` may be any value that ``node.publish`` takes, or several.

        Returns False if the job was cancelled, or has already ended. Raises InvalidPayload, InvalidConfig.
        """
        return self.finish(lambda: encode(result, codec, "result"))

    def finish(self, pack: Callable[[], bytes]) -> bool:
        """Like ``done``. ``pack`` returns the encoded result, or raises a UsageError."""
        try:
            content = pack()
        except UsageError as error:
            self._refusal = error
            raise
        self._group.service.host.note_handled(self.id)  # another try has made up for the earlier failures
        return self._end(Outcome.DONE, content)

    def fail(self, reason: object, *, retry: bool = True) -> bool:
        """Report that the job has failed. ``reason`` is a text or an exception. Returns False if the job was cancelled,
        or has already ended.

        The job is tried again until it reaches its limit of failures. It is not tried again with ``retry=False``, or if
        ``reason`` is the error with which ``done`` has rejected its result.

        If ``reason`` is an exception with a traceback, it is logged on this node. The traceback is not sent to the
        issuer.
        """
        if self._refusal is not None and (reason is self._refusal or reason == str(self._refusal)):
            retry = False
        text = reason_of(reason)
        if isinstance(reason, BaseException) and reason.__traceback__ is not None:
            _log_exception(f"the job {self.id} has failed", reason)
        return self._end(Outcome.FAILED if retry else Outcome.FINAL, text.encode("utf-8", "replace"))

    def give_back(self) -> bool:
        """Return the job at once, so that another worker does it. Use this if the problem is this worker's, for example
        if it is shutting down or lacks a program. It does not count as a failure. Returns False if the job was
        cancelled, or has already ended."""
        return self._end(Outcome.RETURNED, b"")

    def progress(self, *content: object, codec: str | Codec | None = None) -> bool:
        """Send a progress report to the node that has put the job. Only the latest report counts, and it can be lost.
        Returns False if the job was cancelled, or has already ended."""
        data = encode(content, codec, "progress report")
        return not self._task.is_over and self._group.report_progress(self._task, data)

    def _end(self, outcome: int, content: bytes) -> bool:
        if self._task.is_over:
            return False
        self._task.is_over = True
        return self._group.finish(self._task, outcome, content)

    @property
    def ended(self) -> bool:
        """Whether the job needs no further report: the program has reported its outcome, or the job was cancelled."""
        return self._task.is_over or self._task.is_cancelled

    @property
    def group(self) -> GroupJobs:
        """The jobs of the group on this node."""
        return self._group

    @property
    def task(self) -> Task:
        """The worker's record of this job."""
        return self._task

    @property
    def refusal(self) -> UsageError | None:
        """Why ``done`` has refused the result, if it has."""
        return self._refusal

    # -- for the other modules of this package -----------------------------------------------------------------------

    def finish_later(self, content: bytes) -> list[tuple[Task, bytes]]:
        """Like ``finish``, but return what the caller must pass to ``GroupJobs.finish_all``."""
        self._group.service.host.note_handled(self.id)
        was_over, self._task.is_over = self._task.is_over, True
        return [] if was_over else [(self._task, content)]

    def fail_as_expected(self, reason: str, details: bytes) -> None:
        """Fail without another try, because the function has raised an exception that the issuer expects."""
        self._end(Outcome.FINAL, with_details(reason_of(reason), details).encode("utf-8", "replace"))

    def pass_to(self, taker: Taker) -> None:
        """Note that the calling thread or task, ``taker``, does the job."""
        self._task.taker, self._task.turn = taker, taker.turn
        reference = ref(self)
        # ``taker.latest`` is the job that this thread or task is doing. If it is already set, the new job runs nested
        # inside that job, which waits for its result, and the outer job stays in ``latest``.
        taker.latest = taker.latest or reference
        begun.set(reference)

    @property
    def was_signalled(self) -> bool:
        """Whether the program has got Ctrl-C or SIGTERM since it asked for this job."""
        return self._task.taker is not None and self._task.taker.was_signalled

    def interrupt(self, error: BaseException | None = None) -> None:
        """Give the job back, because the worker ends. ``error`` is the exception that ends it."""
        # The worker is shutting down, so an ordinary exception is probably caused by the shutdown. Don't count it as a
        # failure of the job.
        if error is None or isinstance(error, Exception):
            outcome, reason = Outcome.INTERRUPTED, ""
        else:
            outcome, reason = outcome_of(self._task, error)
        self._end(outcome, reason.encode("utf-8", "replace"))
        self._task.is_cancelled = True

    def lose_task(self, error: BaseException | None) -> None:
        """Report the job as interrupted or failed, because the asyncio task that took it was cancelled or has raised
        ``error``. That task may have handed the job to another one, so a later ``done`` is still accepted."""
        is_open = not self.ended
        if isinstance(error, Exception) and (is_open or self._was_dropped) and not self._group.is_over:
            # asyncio itself logs the exception only when the program drops the task, which may be never.
            _log_exception(f"the task that took the job {self.id} has failed", error)
            # If the exception has ended an ``async for`` over the jobs, that loop has already queued a failure report
            # for this job, without knowing the cause. Withdraw that report, so that we can send one that names the
            # exception.
            is_open = is_open or self._group.unreported.withdraw(self._task)
        if not is_open:
            return
        outcome, reason = outcome_of(self._task, error)
        if self._refusal is not None:
            outcome, reason = Outcome.FINAL, reason_of(self._refusal)
        self._task.takes_late_result = self._group.finish(self._task, outcome, reason.encode("utf-8", "replace"))

    def time_out(self, limit: float) -> None:
        """Let the job fail, because its function has not returned within ``limit`` seconds."""
        task = self._task
        if task.is_cancelled:
            # A cancelled job needs no failure report. If its function keeps running, ``stuck_jobs`` warns about it.
            return
        place = None if task.taker is None else task.taker.place(task.turn)
        reason = f"took longer than {limit:g} s" + (f", in {place}" if place else "")
        if self._end(Outcome.FAILED, reason.encode("utf-8", "replace")):
            _log.warning("the job %s has failed: %s. That call runs on until it returns", self.id, reason)
        task.is_cancelled = True

    def drop(self) -> None:
        """Called when the program has let go of the job. If it has reported no outcome, ``Unreported`` chooses one."""
        is_open, self._task.is_over = not self.ended, True
        if is_open:
            self._was_dropped = True
            self._group.unreported.add(self._task, None if self._refusal is None else reason_of(self._refusal))

    def __del__(self) -> None:
        if hasattr(self, "_task"):  # missing if ``__init__`` could not decode the content
            self.drop()

    def __repr__(self) -> str:
        return f"<Job {self.id} {self.text[:60]!r} of {safe(self.name)}>"


def _log_exception(text: str, error: BaseException) -> None:
    with suppress(Exception):  # ``logging`` raises ValueError if the program has closed standard error
        _log.error("%s: %s", text, reason_of(error), exc_info=error)


def begin_job(group: GroupJobs, task: Task | None, taker: Taker) -> Job | None:
    """Create the ``Job`` for a task, or return None if there is no task.

    If the job's content is damaged, report it as failed for good, and return None. We don't raise an exception for it,
    because that would end this worker, and then in turn each worker that gets the job next.
    """
    try:
        return None if task is None else Job(group, task, taker)
    except DecodeError as error:
        assert task is not None
        _log.warning("a job of %s is damaged: %s", task.name, error)
        group.finish(task, Outcome.FINAL, f"the stored job is damaged: {error}".encode())
        return None
