"""Keeps the result of a page in a CSV file that spreadsheets open."""

from __future__ import annotations

import logging
import os
import re
import time
from collections.abc import Callable, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final, TypeAlias

from zyre.errors import InvalidConfig, StoreError
from zyre.files.names import free_name
from zyre.support.disk.syncing import write_file
from zyre.support.disk.textfiles import user_path
from zyre.web.site.page import Page

__all__ = ["Rows", "as_csv", "home_folder", "make_home_folder", "recent_result", "replace_file", "save_results"]

Rows: TypeAlias = Sequence[Sequence[object]]

#: The folder for the files of people, unless they name another one.
_HOME: Final = "~/Zyre"
#: Seconds between two checks for a new result. A killed program loses at most this time.
_PAUSE: Final = 1.0
#: The places in a text at which a formula could begin. A spreadsheet that divides at another sign than the comma does
#: not recognize the quotes around the text, so each such sign begins a cell. A sentence such as "a - b" stays.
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
    """Return the default place of a file or folder, such as "Photos"."""
    return Path(user_path(_HOME), name)


def make_home_folder(name: str) -> Path:
    """Create the default folder of a page. Raises StoreError, with which a home page starts without that page."""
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
    path = path.resolve()  # a link stays a link
    path.parent.mkdir(parents=True, exist_ok=True)
    write_file(path, data, private=False)


def _cell(value: object) -> str:
    if isinstance(value, int | float):
        return str(value)
    text = _FORMULA.sub("'", "" if value is None else str(value))
    return '"' + text.replace('"', '""') + '"' if _NEEDS_QUOTES.search(text) else text


def as_csv(rows: Rows) -> bytes:
    """Return a CSV file in which no text is a formula, with any separator that a spreadsheet may assume."""
    text = "".join(",".join(map(_cell, row)) + "\r\n" for row in rows)
    return text.encode("utf-8-sig", "replace")  # Excel needs the mark


def save_results(
    page: Page, given: Path | None, head: Sequence[str], rows: Callable[[], Rows]
) -> Callable[[], Path | None]:
    """Write ``rows`` to a file whenever they have changed, and name the file at the end. It is made with the first row,
    and never replaces the file of an earlier run. Returns a function that tells its path. Raises InvalidConfig."""
    wanted = given or home_folder("Results") / f"{page.name} {datetime.now():%Y-%m-%d %H.%M}.csv"
    if given is not None and not os.access(given.absolute().parent, os.W_OK):
        raise InvalidConfig(f"the result cannot be saved as {given}: its folder is missing, or cannot be written")
    path: Path | None = None
    saved: Rows = []

    def save() -> None:
        nonlocal path, saved
        if (now := rows()) and now != saved:
            path = path or free_name(wanted)
            replace_file(path, as_csv([head, *now]))
            saved = now

    def finish() -> None:
        try:
            save()
        except OSError as error:
            _log.warning("the result cannot be saved as %s: %s", wanted, error.strerror)
        if path is not None and saved:
            page.report("saved", f"Saved: {path}", page=page.name, path=str(path))

    page.on_end(finish)
    page.every(_PAUSE, save)
    return lambda: path
