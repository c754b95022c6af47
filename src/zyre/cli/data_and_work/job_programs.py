"""Runs a program for each job; for ``zyre jobs work``.

If no temporary folder is writable, the input and output of a job stay in memory.
"""

from __future__ import annotations

import os
import signal
import subprocess
import threading
import time
from contextlib import suppress
from subprocess import PIPE
from typing import IO, Final

import zyre
from zyre.cli.common.errors_and_exit_codes import SystemFailure
from zyre.cli.common.output import Output
from zyre.cli.common.sending import forget_events
from zyre.cli.common.terminal import warn
from zyre.cli.common.waiting import deadline_after
from zyre.cli.data_and_work.job_results import MAX_BYTES
from zyre.jobs import Job, Jobs
from zyre.jobs.values import reason_of
from zyre.support.disk.temporary import temporary_file
from zyre.support.plain_text import safe_join
from zyre.support.system.processes import UserProgram
from zyre.triggers.program import runnable, signal_name

__all__ = ["JobPrograms"]

#: Seconds between two checks whether the job of a running program was cancelled.
_CANCEL_POLL_INTERVAL: Final = 0.5
#: Seconds that a program has to end after SIGTERM.
_TERMINATE_TIMEOUT: Final = 5.0
#: Seconds to wait before a failed program is reported. When systemd stops a service, it sends SIGTERM to all its
#: processes, and the program may die before this command has handled the signal. The job must then count as
#: interrupted, not as failed. The longer delay applies if the exit code indicates SIGTERM or SIGINT.
_FAILURE_DELAY: Final = 0.05
_SIGNAL_DELAY: Final = 1.0
_SIGNAL_CODES: Final = (-signal.SIGTERM, -signal.SIGINT, 128 + signal.SIGTERM, 128 + signal.SIGINT)
#: Maximum length, in characters, of the job's first frame for it to be passed in the variable ZYRE_JOB.
_MAX_VARIABLE_CHARS: Final = 32_000
#: Number of bytes to keep from the end of a program's standard error. If the program fails, the last line of these
#: bytes is reported as the reason.
_STDERR_TAIL_BYTES: Final = 500


class JobPrograms:
    """Takes jobs in several threads, and runs a program for each. Ends after ``count`` jobs."""

    def __init__(
        self, program: tuple[str, ...], jobs: Jobs, output: Output, limit: float | None, count: int | None
    ) -> None:
        self._command = runnable(program)
        self._jobs = jobs
        self._output = output
        self._limit = limit
        self._left = count
        self._guard = threading.Lock()
        """Lock for the output, for ``_left`` and for ``_running``."""
        self._running: set[UserProgram] = set()
        self._over = threading.Event()
        self._error: OSError | SystemFailure | None = None
        """The error that has ended a thread, such as a closed output, a full disk or a missing program."""

    def run(self, node: zyre.Node, at_once: int) -> None:
        """Run jobs in ``at_once`` threads, until ``count`` jobs have ended or the user presses Ctrl-C."""
        threads = [threading.Thread(target=self._work, daemon=True) for _ in range(at_once)]
        for thread in threads:
            thread.start()
        try:
            while self._error is None and any(thread.is_alive() for thread in threads):
                for thread in threads:
                    thread.join(1.0 / at_once)
                forget_events(node)
            if self._error:
                raise self._error
        finally:
            self._end_all()

    def _work(self) -> None:
        try:
            while self._may_begin():
                self._do(self._jobs.get())
        except zyre.NodeStopped:
            pass
        except (OSError, SystemFailure) as error:
            self._error = error

    def _may_begin(self) -> bool:
        with self._guard:
            if self._left is None:
                return not self._over.is_set()
            self._left -= 1
            return self._left >= 0 and not self._over.is_set()

    def _do(self, job: Job) -> None:
        """Run the program for a job, and report the outcome."""
        # The program's input and output are temporary files, not pipes, so that large data neither blocks the program
        # nor takes memory.
        with temporary_file() as given, temporary_file() as result:
            given.write(job.content[-1] if job.content else b"")
            given.seek(0)
            try:
                process = self._start(job, given, result)
            except (FileNotFoundError, PermissionError) as error:
                # The program existed when this command started, but was removed or changed since. That is not the job's
                # fault, so another worker gets the job.
                job.give_back()
                raise SystemFailure(f"{self._command[0]} cannot be started any more: {error.strerror}") from None
            except OSError as error:
                job.fail(reason_of(error))
                return
            errors = _Errors(process)
            deadline = deadline_after(self._limit)
            code = self._wait(process, job, deadline, result)
            reason = errors.end()
            if code and deadline is not None and time.monotonic() > deadline:
                reason = f"took longer than {self._limit:g} s"
            elif code and not job.cancelled:
                self._over.wait(_SIGNAL_DELAY if code in _SIGNAL_CODES else _FAILURE_DELAY)
            # A program that was told to stop may exit with code 0 although its output is incomplete.
            if self._over.is_set() or job.was_signalled:
                job.interrupt()
                return
            self._report(job, code, reason, result)

    def _start(self, job: Job, given: IO[bytes], result: IO[bytes]) -> UserProgram:
        text = job.text if len(job.text) <= _MAX_VARIABLE_CHARS else None
        variables = {"JOB": text, "JOB_ID": job.id, "JOB_TRIES": str(job.tries), "JOB_FROM": job.name}
        # Start and register the program under the lock. Otherwise ``_end_all`` could run between these two steps, and
        # would leave the program running.
        with self._guard:
            if self._over.is_set():
                raise zyre.NodeStopped("jobs")
            process = UserProgram(self._command, variables, stdin=given, stdout=result, stderr=PIPE)
            self._running.add(process)
        return process

    def _wait(self, process: UserProgram, job: Job, deadline: float | None, result: IO[bytes]) -> int:
        is_too_long = False
        while True:
            try:
                left = (
                    _CANCEL_POLL_INTERVAL
                    if deadline is None
                    else max(0.0, min(_CANCEL_POLL_INTERVAL, deadline - time.monotonic()))
                )
                code = process.wait(left)
                break
            except subprocess.TimeoutExpired:
                is_late = deadline is not None and time.monotonic() > deadline
                # A result above the size limit cannot be sent anyway, and a program that never stops printing would
                # fill the disk. So end the program as soon as its output exceeds the limit.
                is_too_long = os.fstat(result.fileno()).st_size > MAX_BYTES
                if job.cancelled:
                    job.drop()  # the program may take some seconds to end, but it is not stuck
                if job.cancelled or self._over.is_set() or is_late or is_too_long:
                    _end(process)
        with self._guard:
            self._running.discard(process)
        # If we have killed the program for its long output, return 0: ``_report`` then names the size as the reason of
        # the failure, instead of our signal.
        return 0 if is_too_long else code

    def _report(self, job: Job, code: int, reason: str, result: IO[bytes]) -> None:
        if job.cancelled:
            state, reason = "cancelled", ""
        elif code:
            ending = f"exit code {code}" if code > 0 else f"ended by {signal_name(-code)}"
            state, reason = "failed", f"{ending}: {reason}" if reason else ending
            job.fail(reason)
        else:
            state, reason = "done", ""
            result.seek(0)
            output = result.read(MAX_BYTES + 1)
            if len(output) <= MAX_BYTES:
                job.done(output)
            else:
                state, reason = "failed", f"a result has at most {MAX_BYTES >> 20} MiB: share larger ones as files"
                job.fail(reason, retry=False)  # another try would print as much
        with self._guard:
            self._output.result(
                "job",
                f"{state:<9}  {job.text[:200]}  {reason}".rstrip(),
                id=job.id, state=state, text=job.text[:200], reason=reason, peer=str(job.peer), name=job.name,
            )  # fmt: skip

    def _end_all(self) -> None:
        with self._guard:
            self._over.set()
            running = list(self._running)
        for process in running:
            _end(process)


def _end(process: UserProgram) -> None:
    """End a program and the processes that it has started: first with SIGTERM, then with SIGKILL."""
    if os.name != "posix":
        process.kill_all()
        return
    for number in (signal.SIGTERM, signal.SIGKILL):
        try:
            os.killpg(process.pid, number)
            process.wait(_TERMINATE_TIMEOUT)
            return
        except ProcessLookupError, PermissionError:
            # All processes of the group have ended. macOS reports this as PermissionError.
            return
        except subprocess.TimeoutExpired:
            pass


class _Errors:
    """Copies the standard error of a program to that of this command, and keeps the last bytes."""

    def __init__(self, process: UserProgram) -> None:
        assert process.stderr is not None
        self._stream = process.stderr
        self._tail = b""
        self._thread = threading.Thread(target=self._copy, daemon=True)
        self._thread.start()

    def _copy(self) -> None:
        for line in iter(lambda: self._stream.readline(1 << 16), b""):
            self._tail = (self._tail + line)[-_STDERR_TAIL_BYTES:]
            with suppress(OSError):  # such as a full disk; continue to read, or the program would block
                warn(safe_join(part.decode("utf-8", "replace").expandtabs() for part in line.splitlines()))
        self._stream.close()

    def end(self) -> str:
        """Return the last non-empty line that the program wrote to standard error.

        This waits only briefly for the end of the stream, because a background process of the program may keep it open.
        """
        self._thread.join(_CANCEL_POLL_INTERVAL)
        lines = self._tail.decode("utf-8", "replace").split("\n")
        return next((line.strip() for line in reversed(lines) if line.strip()), "")
