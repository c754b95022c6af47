"""Small private files with three lines: a title, one line of text, and the CRC-32 of this line."""

from __future__ import annotations

import zlib
from pathlib import Path

from zyre.support.damage import give_up
from zyre.support.syncing import make_private, write_file

__all__ = ["read_checked", "read_or_give_up", "write_checked"]


def write_checked(path: Path, title: str, text: str) -> None:
    """Write a file that has no other writer. After a crash, it has either the old text or the new one. Raises
    OSError."""
    write_file(path, f"{title}\n{text}\n{_checksum(text)}", draft=path.with_suffix(".new"))


def read_checked(path: Path, title: str, *, unchecked_title: str | None = None) -> str:
    """Return the text of a file, and make the file private. A file with ``unchecked_title`` is of an earlier format, in
    which the checksum may be missing. Raises OSError, and ValueError with the reason if the file is damaged."""
    data = path.read_bytes()
    make_private(path)
    if not data:
        raise ValueError("it is empty")
    try:  # earlier versions wrote CRLF on Windows
        found, _, rest = data.decode("utf-8").replace("\r\n", "\n").partition("\n")
    except UnicodeDecodeError:
        raise ValueError("it is not text") from None
    if found not in (title, unchecked_title):
        raise ValueError(f"it does not begin with {title!r}")
    text, _, checksum = rest.partition("\n")
    if not checksum and found != unchecked_title:
        raise ValueError("its end is missing")
    if checksum and checksum != _checksum(text):
        raise ValueError("its checksum is wrong")
    return text


def read_or_give_up(path: Path, title: str, *, loss: str, remedy: str) -> str | None:
    """Return the text of a file, or None if it is missing or damaged. A damaged file is set aside and reported; see
    zyre.support.damage. Raises OSError."""
    try:
        return read_checked(path, title)
    except FileNotFoundError:
        return None
    except ValueError as error:
        give_up(path, error, loss=loss, remedy=remedy)
        return None


def _checksum(text: str) -> str:
    return f"{zlib.crc32(text.encode()):08x}\n"
