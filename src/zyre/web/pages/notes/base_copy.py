"""Stores the *base* of the notes: their text at the last time when the file and the shared document were equal. It is
the common ancestor when changes of the file are merged into the document."""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from pathlib import Path
from typing import Final, NamedTuple

from zyre.support.disk.checked_text import read_or_give_up, write_checked

__all__ = ["Base", "read_base", "write_base"]

_TITLE: Final = "zyre notes 1"


class Base(NamedTuple):
    """The content of a base copy."""

    text: str
    document: bytes = b""
    """The state of the shared document at that time. It repairs a damaged document store, which would otherwise
    overwrite the file with an older text."""
    matches: tuple[str, ...] = ()
    """The digests of the texts by which another site's file was recognized as a copy. With them, the two sites
    recognize each other after a restart, even if their texts differ by then."""


def read_base(path: Path) -> Base | None:
    """Return the base copy, or None if it is missing or damaged. Raises OSError."""
    loss = "changes that had not reached the file of the notes are lost"
    stored = read_or_give_up(path, _TITLE, loss=loss, remedy="The notes continue with the text of their file")
    if stored is not None:
        text, document, *rest = json.loads(stored)  # earlier versions have stored a further field before the last
        return Base(text, b64decode(document), tuple(rest[-1]) if rest else ())
    plain = path.with_suffix(".txt")  # a base that an earlier version has stored is plain text
    return Base(plain.read_bytes().decode("utf-8", "replace")) if plain.exists() else None


def write_base(path: Path, base: Base) -> None:
    """Replace the base copy. Raises OSError."""
    write_checked(path, _TITLE, json.dumps([base.text, b64encode(base.document).decode(), base.matches]))
    path.with_suffix(".txt").unlink(missing_ok=True)
