"""Keeps the result of a page in a CSV file that spreadsheets open."""

from __future__ import annotations

import json
import logging
import os
import re
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final, TypeAlias

from zyre.errors import InvalidConfig, StoreError
from zyre.files.names import free_name
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.support.disk.syncing import write_file
from zyre.support.disk.textfiles import user_path
from zyre.support.disk.user_files import read_user_file
from zyre.web.digest import digest_of
from zyre.web.site.page import Page

__all__ = [
    "RESULT_NOTE",
    "Rows",
    "as_csv",
    "home_folder",
    "make_home_folder",
    "recent_result",
    "replace_file",
    "save_results",
]

Rows: TypeAlias = Sequence[Sequence[object]]

#: The file in the folder of a round that names the round's CSV file.
RESULT_NOTE: Final = "last.result"
_NOTE_TITLE: Final = "zyre result 1"
#: The default folder for users' files, such as photos and results.
_HOME: Final = "~/Zyre"
#: Seconds between two checks whether the result has changed and must be saved. If the program is killed, at most the
#: changes of this interval are lost.
_SAVE_INTERVAL: Final = 1.0
#: Matches the places at which a spreadsheet could take a guest's text for a formula (CSV injection); we insert an
#: apostrophe there. The start of the text is not the only such place: a spreadsheet that splits at another separator
#: than the comma ignores our quotes, so each possible separator can begin a cell. Ordinary text such as "a - b" is not
#: changed.
_FORMULA: Final = re.compile(
    r"""(?:\A|(?<=[;|\t\r\n\v\f\x85\u2028\u2029]))
        (?=[ "\0-\x08\x0e-\x1f\xa0\u2000-\u200f\u202f\u3000\ufeff]*[-=+@\uff0d\uff1d\uff0b\uff20])
      | (?<=[,:\s])(?="*(?:=\S|[-+@]\w+[(|]))
      | (?<=,)(?="*[-=+@])""",
    re.VERBOSE,
)
_NEEDS_QUOTES: Final = re.compile(r'[,;|\t\r\n"]|[ :][-=+@]')

_log = logging.getLogger("zyre")


def home_folder(name: str) -> Path:
    """Return the default path, below ~/Zyre, of a file or folder such as "Photos"."""
    return Path(user_path(_HOME), name)


def make_home_folder(name: str) -> Path:
    """Create and return the default folder of a page. Raises StoreError if that fails; a home page then starts without
    this page."""
    folder = home_folder(name)
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise StoreError(f"{folder} cannot be made ({error.strerror}); allow that, or name another folder") from None
    return folder


def recent_result(page: Page, seconds: float) -> Path | None:
    """Return the newest result of a page in the default folder, if it is younger than ``seconds``."""
    try:
        times = {path.stat().st_mtime: path for path in home_folder("Results").glob(f"{page.name} *.csv")}
    except OSError:
        return None
    return times[max(times)] if times and time.time() - max(times) < seconds else None


def replace_file(path: Path, data: bytes) -> None:
    """Write a file in one step, so that it is never incomplete. Raises OSError."""
    path = path.resolve()  # replace the target of a symbolic link, not the link
    path.parent.mkdir(parents=True, exist_ok=True)
    write_file(path, data, private=False)


def _cell(value: object) -> str:
    if isinstance(value, int | float):
        return str(value)
    text = _FORMULA.sub("'", "" if value is None else str(value))
    return '"' + text.replace('"', '""') + '"' if _NEEDS_QUOTES.search(text) else text


def as_csv(rows: Rows) -> bytes:
    """Return the rows as a CSV file. Texts are escaped so that no spreadsheet runs them as formulas, whichever
    separator it assumes."""
    text = "".join(",".join(map(_cell, row)) + "\r\n" for row in rows)
    return text.encode("utf-8-sig", "replace")  # Excel needs the byte order mark to detect UTF-8


def _digest(data: bytes) -> str:
    return digest_of(data).hex()[:32]


class _ResultFile:
    """The CSV file of a page. The file ``note`` has its path, the hash of its content and its number of records, for
    the next run. Records are lines, unless ``count`` is given."""

    def __init__(self, note: Path, given: Path | None, default: Path, count: Callable[[], int] | None = None) -> None:
        self._note, self._wanted, self._count = note, given or default, count
        self._given = given and str(given.absolute())
        self._digest = ""
        self._earlier = b""
        """The content that earlier runs have written to a log."""
        self.path: Path | None = None

    def resume(self, data: bytes, is_log: bool = False) -> None:
        """Continue the file of the last run, if that loses nothing. ``data``, the result that the page has restored,
        must have at least as many records, unless the file is a log. A file that a person has changed is left alone."""
        loss, remedy = "the result continues in a new file", "Use the newer file"
        with suppress(OSError):
            if text := read_or_give_up(self._note, _NOTE_TITLE, loss=loss, remedy=remedy):
                given, path, digests, records = json.loads(text)
                former = read_user_file(Path(path)) if given == self._given else b""
                if _digest(former) in digests and (is_log or records <= self._records(data)):
                    self.path, self._digest = Path(path), _digest(former)
                    self._earlier = former if is_log else b""

    def write(self, data: bytes) -> None:
        """Replace the rows of this run. ``data`` begins with a line of headings. Raises OSError."""
        if self._earlier:
            data = self._earlier + data.partition(b"\r\n")[2]
        if (digest := _digest(data)) == self._digest:
            return
        path = self.path or free_name(self._wanted)
        # The note has both hashes, so it fits the file if the program is killed between the two writes. Without the
        # note, the next run only begins another file.
        with suppress(OSError):
            fields = [self._given, str(path.absolute()), [self._digest, digest], self._records(data)]
            write_checked(self._note, _NOTE_TITLE, json.dumps(fields))
        replace_file(path, data)
        self.path, self._digest = path, digest

    def _records(self, data: bytes) -> int:
        return self._count() if self._count else data.count(b"\r\n")


def save_results(
    page: Page,
    given: Path | None,
    head: Sequence[str],
    rows: Callable[[], Rows],
    *,
    is_log: bool = False,
    count: Callable[[], int] | None = None,
) -> Callable[[], Path | None]:
    """Keep a CSV file up to date with the result of ``rows()``, and print its path when the page ends.

    The file is created when the first row appears. If ``rows()`` has the rows of the last run already, that run's file
    is continued. With ``is_log``, ``rows()`` has only this run's rows, which follow those of earlier runs with the same
    link. No other file is ever replaced.

    If rows can vanish without a loss, ``count`` must return the number of records from which they are made, such as
    answers. The file is then continued unless that number has fallen.

    Returns a function that saves the result at once, and gives the file's path, or None while there is no file. Raises
    InvalidConfig.
    """
    if given is not None and not os.access(given.absolute().parent, os.W_OK):
        raise InvalidConfig(f"the result cannot be saved as {given}: its folder is missing, or cannot be written")
    default = home_folder("Results") / f"{page.name} {datetime.now():%Y-%m-%d %H.%M}.csv"
    if page.round_folder is None:
        note = page.data / f"{digest_of(page.surroundings.key, page.group).hex()[:16]}.result"
    else:
        note = page.round_folder / RESULT_NOTE
    file, guard = _ResultFile(note, given, default, count), threading.Lock()
    file.resume(as_csv([head, *rows()]), is_log)
    saved: Rows = []

    def save() -> Path | None:
        nonlocal saved
        with guard:
            if (now := rows()) != saved and (now or saved):
                file.write(as_csv([head, *now]))
                saved = now
            return file.path

    def finish() -> None:
        try:
            save()
        except OSError as error:
            _log.warning("the result cannot be saved as %s: %s", file.path or given or default, error.strerror)
        if file.path is not None:
            page.report("saved", f"Saved: {file.path}", page=page.name, path=str(file.path))

    page.on_end(finish)
    page.every(_SAVE_INTERVAL, save)
    return save
