"""Keeps the result of a page in a CSV file that spreadsheets open."""

from __future__ import annotations

import csv
import io
import logging
import os
from collections.abc import Callable, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final, TypeAlias

from zyre.errors import InvalidConfig
from zyre.files.names import free_name
from zyre.support.plain_text import safe
from zyre.support.syncing import sync
from zyre.support.textfiles import user_path
from zyre.web.page import Page

__all__ = ["Rows", "home_folder", "replace_file", "save_results"]

Rows: TypeAlias = Sequence[Sequence[object]]

#: The folder for the files of people, unless they name another one.
_HOME: Final = "~/Zyre"
#: Seconds between two checks for a new result. A killed program loses at most this time.
_PAUSE: Final = 1.0

_log = logging.getLogger("zyre")


def home_folder(name: str) -> Path:
    """Return the default place of a file or folder, such as "Photos"."""
    return Path(user_path(_HOME), name)


def replace_file(path: Path, data: bytes) -> None:
    """Write a file in one step, so that it is never incomplete. Raises OSError."""
    path = path.resolve()  # a link stays a link
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f".zyre-{os.urandom(6).hex()}.part")
    try:
        with draft.open("xb") as file:
            file.write(data)
            file.flush()
            sync(file.fileno())
        if path.exists():
            draft.chmod(path.stat().st_mode)
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)


def _cell(value: object) -> object:
    """Spreadsheets run a text that begins like a formula."""
    return f"'{value}" if isinstance(value, str) and value.lstrip().startswith(("=", "+", "-", "@")) else value


def save_results(page: Page, given: Path | None, head: Sequence[str], rows: Callable[[], Rows]) -> None:
    """Write ``rows`` to a file whenever they have changed, and name the file at the end. It is made with the first row,
    and never replaces the file of an earlier run. Raises InvalidConfig."""
    wanted = given or home_folder("Results") / f"{page.name} {datetime.now():%Y-%m-%d %H.%M}.csv"
    if given is not None and not os.access(given.absolute().parent, os.W_OK):
        raise InvalidConfig(f"the result cannot be saved as {given}: its folder is missing, or cannot be written")
    path: Path | None = None
    saved: Rows = []

    def save() -> None:
        nonlocal path, saved
        if (now := rows()) and now != saved:
            text = io.StringIO()
            csv.writer(text).writerows([head, *([_cell(value) for value in row] for row in now)])
            path = path or free_name(wanted)
            replace_file(path, text.getvalue().encode("utf-8-sig", "replace"))  # Excel needs the mark
            saved = now

    def finish() -> None:
        try:
            save()
        except OSError as error:
            _log.warning("the result cannot be saved as %s: %s", wanted, error.strerror)
        if path is not None and saved:
            page.report("saved", f"Saved: {safe(str(path))}", page=page.name, path=str(path))

    page.on_end(finish)
    page.every(_PAUSE, save)
