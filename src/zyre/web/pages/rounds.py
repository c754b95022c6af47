"""Decides whether a restarted vote, talk or game keeps its answers, or begins a new *round* without them. The rules for
users are in docs/reference/situations.md.

A round belongs to one topic (the question or the file of slides), and ends if its link is replaced or expires. Its
folder holds the shared state in ``answers.state``, and a ``Record`` in ``last.round``.

The shared state has the number of the round under the key ``round SERIES``. When that number changes, open pages don't
bring their old answers into the new round, but ask their guests to answer again.

The folders of all rounds are in ``~/.zyre-pages/.rounds``.
"""

from __future__ import annotations

import json
import logging
import secrets
import shutil
import time
from collections.abc import Callable
from contextlib import suppress
from hashlib import blake2b
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.support.disk.filelock import lock
from zyre.support.plain_text import safe_join
from zyre.web.digest import digest_of
from zyre.web.edition import Edition
from zyre.web.pages.results import RESULT_NOTE, recent_result
from zyre.web.site.page import Page
from zyre.web.site.page_trash import PageTrash

__all__ = ["Record", "Round", "read_record", "write_record"]

#: After Ctrl-C, a restart within this many seconds continues the round. That is long enough for an upgrade, and short
#: enough that a teacher's next class starts a new round.
_RESUME_AFTER_STOP_SECONDS: Final = 600
#: After a crash, a restart within this many seconds continues the round. A vote on the next day starts a new one.
_RESUME_AFTER_CRASH_SECONDS: Final = 12 * 3600
#: Seconds after which the stored answers of individual guests are deleted. The totals stay in the CSV file.
_RETENTION_SECONDS: Final = 30 * 86400
#: Seconds between two checks whether the round's record has changed and must be saved.
_SAVE_INTERVAL: Final = 1.0
#: The deadline in the record advances in steps of this many seconds, so an unchanged round is rarely written.
_DEADLINE_STEP_SECONDS: Final = 600
_TITLE: Final = "zyre round 1"
_RECORD: Final = "last.round"

_log = logging.getLogger("zyre")


class Record(NamedTuple):
    """The last round of a topic."""

    series: str
    """A random id that all rounds of this topic on this computer share."""
    number: int = 1
    until: float | None = None
    """The time until which the round can continue. None if it has ended."""
    result: str = ""
    """The path of its CSV file."""
    has_answers: bool = False
    link: str = ""
    """The key of the link with which the round ends."""


def read_record(folder: Path) -> Record | None:
    """Return the record in a folder, unless it is missing or damaged. Raises OSError."""
    loss, remedy = "the last vote or talk continues, even if it has ended", "To begin a new one, add --fresh"
    text = read_or_give_up(folder / _RECORD, _TITLE, loss=loss, remedy=remedy)
    return None if text is None else Record(**json.loads(text))


def write_record(folder: Path, record: Record) -> None:
    """Replace the record in a folder. Raises OSError."""
    write_checked(folder / _RECORD, _TITLE, json.dumps(record._asdict()))


class Round:
    """Gives a page a stored state, which either continues the last round or begins a new one. Create it before the
    first use of ``page.state``. ``kept`` is the word for its content in notices. Raises StoreError."""

    def __init__(self, page: Page, topic: str, is_fresh: bool, *, kept: str = "answers") -> None:
        self._page, self._kept = page, kept
        self._record = Record(secrets.token_hex(8), until=time.time() + _RESUME_AFTER_CRASH_SECONDS)
        self._has_answers: Callable[[], object] = lambda: self._record.has_answers
        self._is_over: Callable[[], bool] = bool
        self._result: Callable[[], Path | None] = lambda: None
        if (rounds := page.surroundings.rounds) is None:
            return
        try:
            if not is_fresh and not any(rounds.glob(f"{page.name}-*")):
                self._name_unstored()
            self._folder = self._lock(rounds, topic)
            self._begin(is_fresh)
            _delete_old(rounds)
        except OSError as error:
            _log.warning("%s cannot be used (%s), so a restart loses the answers", rounds, error.strerror)
            return
        page.round_folder = self._folder
        page.state = page.node.state(page.group, store=self._folder / "answers.state")
        page.state[f"round {self._record.series}"] = self._record.number
        page.on_end(self._end)
        page.every(_SAVE_INTERVAL, self._save_progress)

    def follow(
        self, has_answers: Callable[[], object], is_over: Callable[[], bool], result: Callable[[], Path | None]
    ) -> None:
        """Register the functions that report the round's progress for its record. If the round continues with earlier
        answers, print a notice."""
        self._has_answers, self._is_over, self._result = has_answers, is_over, result
        if self._record.has_answers or has_answers():
            self._say(f"The {self._page.name} continues with its earlier {self._kept}. --fresh begins a new one.")

    def _name_unstored(self) -> None:
        """If a recent CSV result exists, warn that its round cannot be continued. Version 0.3 stored only
        these totals, and not each guest's answer."""
        if path := recent_result(self._page, _RESUME_AFTER_CRASH_SECONDS):
            loss = f"The last {self._page.name} was not stored: {self._kept} of its closed pages do not count here."
            self._say(loss, f"Its result: {path}")

    def _lock(self, rounds: Path, topic: str) -> Path:
        """Lock and return a folder for the round. If another server on this computer has locked the first folder, take
        the next number."""
        rounds.mkdir(mode=0o700, exist_ok=True)
        name = f"{self._page.name}-{digest_of(topic).hex()[:16]}"
        # Before 2.0, the name of the folder also depended on the link.
        former = blake2b(ascii((self._page.surroundings.key, topic)).encode(), digest_size=8).hexdigest()
        with suppress(OSError):
            (rounds / f"{self._page.name}-{former}-1").rename(rounds / f"{name}-1")
        for number in count(1):
            (folder := rounds / f"{name}-{number}").mkdir(mode=0o700, exist_ok=True)
            with suppress(BlockingIOError):
                lock(self._page.keep((folder / ".lock").open("ab")).fileno())
                return folder
        raise AssertionError("the numbers have no end")

    def _begin(self, is_fresh: bool) -> None:
        last = self._record = read_record(self._folder) or self._record
        surroundings, trash = self._page.surroundings, PageTrash(self._folder)
        trash.expire()
        is_new = is_fresh or last.until is None or time.time() > last.until or surroundings.has_ended(last.link)
        if is_new:
            if last.has_answers:
                trash.remove(self._folder / "answers.state", by=f"a new {self._page.name}")
            for name in ("answers.state", RESULT_NOTE):
                remove_file(self._folder / name)
            if is_fresh or last.has_answers:
                self._begin_next(last)
        link = surroundings.key if is_new else surroundings.key_for(last.link)
        self._record = self._record._replace(until=time.time() + _RESUME_AFTER_CRASH_SECONDS, link=link)
        try:
            write_record(self._folder, self._record)
        except OSError:
            if is_new:  # a round that continues can read its answers from a full disk
                raise

    def _begin_next(self, last: Record) -> None:
        self._record = Record(last.series, last.number + 1)
        if self._page.surroundings.is_direct:
            # A new edition of the site's data, as after --fresh, makes open pages discard their unsent writes. That
            # affects the whole site, so we skip it behind a home page: the other pages would lose their writes, too.
            edition = Edition(self._page.surroundings.data)
            edition.renew()
            # Start it now. Otherwise, the gateway would mistake the first values that this program writes for data of
            # the old edition.
            edition.start()
        if last.has_answers:
            saved = [f"Its result: {last.result}"] if last.result else []
            self._say(f"A new {self._page.name} begins, without the {self._kept} of the last one.", *saved)

    def _say(self, *lines: str) -> None:
        self._page.rules.report("round", safe_join(lines), self._page.name)

    def _save_progress(self) -> None:
        step = time.time() // _DEADLINE_STEP_SECONDS * _DEADLINE_STEP_SECONDS
        self._save(step + _RESUME_AFTER_CRASH_SECONDS)

    def _save(self, until: float | None) -> None:
        """Record that the round can continue until this time, unless it is over. Raises OSError."""
        is_over, has_answers = self._is_over(), bool(self._has_answers())
        # This call saves the result. It comes after ``is_over``, so the file is complete before the round can end.
        result = str(path.absolute()) if (path := self._result()) else self._record.result
        until = None if is_over else until
        # A link that no guest has answered with stays, because its code may be on a handout already.
        self._page.surroundings.end_link_at(0.0 if is_over else until if has_answers else None)
        record = self._record._replace(until=until, result=result, has_answers=has_answers)
        if record != self._record:
            write_record(self._folder, record)
            self._record = record

    def _end(self) -> None:
        try:
            self._save(time.time() + _RESUME_AFTER_STOP_SECONDS if self._has_answers() else None)
        except OSError as error:
            _log.warning("%s cannot be written (%s): begin the next round with --fresh", self._folder, error.strerror)


def _delete_old(rounds: Path) -> None:
    for folder in rounds.iterdir():
        with suppress(OSError):
            if time.time() - (folder / _RECORD).stat().st_mtime > _RETENTION_SECONDS:
                with (folder / ".lock").open("ab") as file:
                    lock(file.fileno())
                shutil.rmtree(folder)
