"""Schedules the backup: which files to copy next, when to retry, and when to check that the copies still exist.

If a cloud limits the rate of requests, all copies pause with backoff, and the page says "The cloud is busy". If a
single file fails, the others go on.

The periodic check of existing copies is called a *survey*. It compares only the size and date of each copy, and also
runs at the start. When no file is waiting, the ``Scrub`` also compares the content of some copies. While the target is
out of reach, verified copies still count as safe. A copy keeps the date that its file had when it was copied.

Only the target of ``--to`` counts as a backup. Copies that ``zyre share`` makes on another computer are not "Safe".
"""

from __future__ import annotations

import logging
import math
import posixpath
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, NamedTuple

from zyre.support.folders.changes import State
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.folders.settling import Settling
from zyre.support.plain_text import counted
from zyre.web.pages.inbox.backup.batch import Batch, has_other_name
from zyre.web.pages.inbox.backup.cable import Cable
from zyre.web.pages.inbox.backup.destination import open_target
from zyre.web.pages.inbox.backup.ledger import Copy
from zyre.web.pages.inbox.backup.scrub import Scrub
from zyre.web.pages.inbox.backup.target import BATCH_BYTES, BATCH_FILES, Interrupted, Problem, Throttled
from zyre.web.pages.inbox.contents import Contents

__all__ = ["Copier"]

#: Seconds between two checks for work while the copier is idle, and between two checks of the cable.
_POLL_INTERVAL: Final = 0.25
#: A file is copied only after it has stayed unchanged for this many seconds, because clients set its date or rename it
#: right after the upload.
_QUIET_PERIOD: Final = 2.0
#: If a batch has at least this many files and all of them fail, we blame the target, and delay all other files, too.
_MIN_OUTAGE_FAILURES: Final = 50
#: The first retry delay in seconds. It doubles with each failure, up to the two limits below. The limit for a file is
#: higher, because checking the target is cheap, while retrying a file may mean a long upload.
_FIRST_RETRY_DELAY: Final = 2.0
_MAX_TARGET_RETRY_DELAY: Final = 60.0
_MAX_FILE_RETRY_DELAY: Final = 3600.0
#: Seconds between two checks that the copies still exist: while a phone shows the page, and while none does. The second
#: interval is long because providers charge for listings.
_WATCHED_SURVEY_INTERVAL: Final = 15.0
_IDLE_SURVEY_INTERVAL: Final = 3600.0
#: The interval between two checks of the copies is at least this many times the duration of the last check, so that
#: most of the time is left for copying.
_SURVEY_FACTOR: Final = 20
#: Seconds for which ``close`` waits for the thread. A network drive that has vanished can block the thread
#: indefinitely.
_CLOSE_TIMEOUT: Final = 3.0

_log = logging.getLogger("zyre")


class Retry(NamedTuple):
    """A failure, the delay after it in seconds, and the time of the next attempt."""

    problem: Problem
    delay: float
    due: float


def _as_problem(error: Exception) -> Problem:
    if isinstance(error, OSError):
        return Problem(f"Copying fails: {reason_of(error)}.", str(error.filename or ""))
    return error if isinstance(error, Problem) else Problem("Copying fails.", repr(error))


class Copier:
    """Copies ``contents`` to the target ``to``, in a thread of its own. ``report`` is ``Page.report``.
    Other threads may read the attributes. Raises InvalidConfig, OSError."""

    def __init__(
        self,
        contents: Contents,
        to: str,
        data: Path,
        report: Callable[..., None],
        cable: Cable | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.target, self.ledger = open_target(to, contents.folder, data, self._proceed)
        self.version = 0
        """A counter that increases when files become safe, fail, or lose their copies."""
        self.no_cable = ""
        """The reason why the copies wait for a cable, or "" if they don't."""
        self.outage: Retry | None = None
        """The present failure of the target as a whole, if there is one."""
        self.failures: dict[str, Retry] = {}
        self._contents, self._report, self._cable, self._clock = contents, report, cable, clock
        self._settling, self._left_out = Settling(_QUIET_PERIOD), LeftOut("not copied yet")
        self._unsurveyed = LeftOut("earlier copies cannot be compared")
        self._scrub = Scrub(contents, self.target, self.ledger, self._prepare)
        self._unsafe: dict[str, State] = {}
        self._unsafe_version = (-1, -1)
        self._surveyed = self._cable_seen = -math.inf
        self._survey_seconds = 0.0
        self._is_watched = self._is_hurried = False
        self._was_separate = True
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run, name="zyre web inbox copies", daemon=True)

    @property
    def is_separate(self) -> bool:
        """Whether the copies are in a cloud, or on other disks than the inbox. Only then may the page call them
        "safe"."""
        return all(disk.is_separate for disk in self.target.disks)

    def other_name(self, name: str) -> str:
        """Return the name of a file's copy if another file has taken its own name at the target, or an empty text."""
        copy = self.ledger.copies.get(name)
        return posixpath.basename(copy.name) if copy is not None and has_other_name(name, copy) else ""

    def start(self) -> None:
        """Start the thread, unless it runs."""
        if self._thread.ident is None:
            self._report("target", f"Copies go to {self.target.label}", to=self.target.label)
            self._thread.start()

    def close(self) -> None:
        """Stop, also in the middle of a copy."""
        self._end.set()
        if self._thread.is_alive():
            self._thread.join(_CLOSE_TIMEOUT)

    def watch(self) -> None:
        """Note that a phone is showing which files are safe, so that the copies are checked more often."""
        self._is_watched = True

    def hurry(self) -> None:
        """Cancel the backoff, so that everything that has failed is retried at the next step."""
        self._is_hurried = True

    def _run(self) -> None:
        while not self._end.wait(0 if self.step() else _POLL_INTERVAL):
            pass

    def step(self) -> bool:
        """Do the work that is due, with at most one batch. Returns whether there was a batch."""
        try:
            if self._cable is not None:
                self._cable.aim_at(self.target.host)
            self._proceed()
            return self._work()
        except Interrupted:
            # Recent failures may have the same cause as the interruption, such as a pulled cable, so reset their
            # backoff.
            self.hurry()
        except Exception as error:
            # Catch every error, so that the thread survives: phones must be shown the failure, and the next attempt may
            # succeed.
            self.outage = self._retry(_as_problem(error), self.outage, _MAX_TARGET_RETRY_DELAY)
        return False

    def _proceed(self) -> None:
        if self._cable is not None and self._clock() >= self._cable_seen + _POLL_INTERVAL:
            self._cable_seen, reason = self._clock(), self._cable.why_not()
            if reason != self.no_cable:
                self.no_cable = reason
                sentence = f"The copies wait for a cable. {reason}" if reason else "The cable is connected."
                self._report("cable", sentence, connected=not reason, why=reason)
        if self.no_cable or self._end.is_set():
            raise Interrupted

    def _retry(self, problem: Problem, last: Retry | None, longest: float) -> Retry:
        delay = _FIRST_RETRY_DELAY if last is None else min(2 * last.delay, longest)
        if last is not None and last.problem.cause == problem.cause:
            # Keep the first problem. Its details differ at each attempt, so the terminal would print the same failure
            # again and again.
            problem = last.problem
        return Retry(problem, delay, self._clock() + delay)

    def _work(self) -> bool:
        if self._is_hurried:
            self._is_hurried = False
            self.failures = {
                name: Retry(one.problem, _FIRST_RETRY_DELAY, -math.inf) for name, one in self.failures.items()
            }
            self.outage = self.outage and Retry(self.outage.problem, _FIRST_RETRY_DELAY, -math.inf)
        if self.outage is not None and self._clock() < self.outage.due:
            return False
        if any(not disk.is_separate and disk.has_appeared() for disk in self.target.disks):
            self._prepare()
        pause = max(
            _WATCHED_SURVEY_INTERVAL if self._is_watched else _IDLE_SURVEY_INTERVAL,
            _SURVEY_FACTOR * self._survey_seconds,
        )
        if is_survey_due := self._clock() >= self._surveyed + pause:
            self._survey()
        files = self._next_batch()
        if files or is_survey_due or self.outage:
            self._prepare()
        # If files have failed, only a successful batch can show that the outage is over.
        if not self.failures:
            self.outage = None
        if files:
            try:
                self._conclude(files, self._copy(files))
            finally:
                self.version += 1
        if is_scrubbing := not files and self._scrub.has_work(self._clock()):
            self._doubt(self._scrub.read_batch(), f"damaged in {self.target.label}")
        self.outage = None
        return bool(files) or is_scrubbing

    def _prepare(self) -> None:
        self.target.prepare(self._forget_copies)
        if self.is_separate != self._was_separate:
            self._was_separate, to = self.is_separate, self.target.label
            place = "a separate disk now" if self.is_separate else "no separate disk, so its copies are not safe"
            self._report("disk", f"{to} is on {place}.", to=to, separate=self.is_separate)

    def _forget_copies(self) -> None:
        try:
            self.ledger.update(dict.fromkeys(self.ledger.copies))
        finally:
            self.version += 1

    def _survey(self) -> None:
        """Mark each copy that has vanished or changed at the target, so that it is checked or sent again."""
        began, copies = self._clock(), self.ledger.copies
        doubted = {name: copy for name, copy in copies.items() if copy.is_checked and name in self._contents}
        try:
            # First use the fast listing, then ask for each doubtful name, because a listing may be out of date or spell
            # a name differently.
            for fetch_stamps in (self.target.survey, self.target.stamps):
                stamps = fetch_stamps({copy.name for copy in doubted.values()})
                doubted = {name: copy for name, copy in doubted.items() if stamps.get(copy.name) != copy.stamp}
        except (Problem, OSError) as error:
            # Skip this check of the copies: one unreadable folder must not hold up the backup of new files.
            self._prepare()
            self._unsurveyed.add(self.target.label, _as_problem(error).cause)
            doubted = {}
        self._surveyed, self._survey_seconds, self._is_watched = self._clock(), self._clock() - began, False
        self._doubt(doubted, f"missing in {self.target.label}, or with another size or date")

    def _doubt(self, doubted: Mapping[str, Copy], reason: str) -> None:
        """Stop calling these files safe, so that a later batch verifies or repairs their copies."""
        if doubted:
            try:
                self.ledger.update(
                    {name: copy._replace(is_checked=False, has_changed=True) for name, copy in doubted.items()}
                )
            finally:
                self.version += 1
            # If the whole folder is missing, this raises, so that the user gets that one error instead of the warning
            # below.
            self._prepare()
            _log.warning("checking %s again: %s", counted(len(doubted), "file"), reason)

    def _next_batch(self) -> dict[str, State]:
        if (version := (self._contents.version, self.version)) != self._unsafe_version:
            files, before = self._contents.files(), self._unsafe
            self._unsafe = {name: state for name, state in files.items() if not self.ledger.is_safe(name, state)}
            self.failures = {name: one for name, one in self.failures.items() if self._unsafe.get(name) == before[name]}
            self._unsafe_version = version
        now = self._clock()
        settled = self._settling.settled(self._unsafe, now)
        # Files that have failed before are retried only when no other file is waiting.
        names = [name for name in settled if name not in self.failures]
        names = names or [name for name in settled if self.failures[name].due <= now]
        batch, bytes_left = dict[str, State](), BATCH_BYTES
        for name in names[:BATCH_FILES]:
            bytes_left -= self._unsafe[name][0]
            if batch and bytes_left < 0:
                break
            batch[name] = self._unsafe[name]
        return batch

    def _copy(self, files: Mapping[str, State]) -> dict[str, Problem]:
        """Copy a batch, and return the problem of each file that failed. If the batch fails as a whole, split it in
        halves recursively to find the file that causes the error."""
        try:
            return Batch(self._contents, self.target, self.ledger, self._proceed).copy(files)
        except Interrupted:
            raise
        except Throttled as problem:
            return dict.fromkeys(files, problem)
        except Exception as error:
            # Unexpected errors are caught, too. They need the long backoff for files, because each attempt may download
            # data.
            self._prepare()
            if len(files) == 1:
                return dict.fromkeys(files, _as_problem(error))
        items, half = list(files.items()), len(files) // 2
        return self._copy(dict(items[:half])) | self._copy(dict(items[half:]))

    def _conclude(self, files: Mapping[str, State], problems: Mapping[str, Problem]) -> None:
        failures = {name: one for name, one in self.failures.items() if name not in files}
        for name, problem in problems.items():
            failures[name] = self._retry(problem, self.failures.get(name), _MAX_FILE_RETRY_DELAY)
        self.failures = failures
        if len(problems) == len(files) >= _MIN_OUTAGE_FAILURES:
            raise next(iter(problems.values()))
        self._left_out.update({name: str(one.problem) for name, one in failures.items()})
        if safe := [name for name, state in files.items() if self.ledger.is_safe(name, state)]:
            self._report("copied", "", files=safe, to=self.target.label, separate=self.is_separate)
        for problem in problems.values():
            if isinstance(problem, Throttled):
                # Raising makes this an outage of the target, so that the next batch waits, too.
                raise problem
