"""Splits an ignore file into numbered lines."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final, NamedTuple

from zyre.support.disk.plain_files import not_plain, utf16_of
from zyre.support.disk.textfiles import read_limited
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.names import composed, is_utf8, readable

__all__ = ["MARK", "Line", "read_lines"]

#: The byte-order mark, with which some editors begin a file.
MARK: Final = "\ufeff"


class Line(NamedTuple):
    place: str
    """Where a user finds the line, such as "line 3"."""
    text: str

    def __str__(self) -> str:
        return f"{self.place}, {readable(self.text)!r},"

    def refusal(self, cause: str) -> ValueError:
        """Return the error for a line that cannot be taken literally."""
        return ValueError(f"{self} {cause}")

    def require_utf8(self) -> None:
        """Raise ValueError if the line is in a legacy encoding, whose bytes could stand for many different names."""
        if not is_utf8(self.text):
            raise self.refusal("is not in UTF-8; save the file as UTF-8")


def read_lines(path: Path, *, is_included: bool = False, keeps_mark: bool = False) -> list[Line]:
    """Return the lines of a file in UTF-8 or UTF-16. Raises OSError, and ValueError if it is not plain text.

    Other bytes become surrogates, because they do no harm in a comment.
    """
    with open_user_file(path) as file:
        data = read_limited(file, path)
    if why := not_plain(data):
        raise ValueError(f"{why} (in {path.name!r})" if is_included else why)
    encoding = utf16_of(data)
    text = data.decode(encoding, "replace") if encoding else data.decode(errors="surrogateescape")
    # A carriage return alone ends a line only in the files of old Macs. Elsewhere, it can be a part of a name.
    texts = re.split(r"\r?\n" if "\n" in text else r"\r", text if keeps_mark else text.removeprefix(MARK))
    source = f" of {path.name!r}" if is_included else ""
    lines = [Line(f"line {number}{source}", composed(one)) for number, one in enumerate(texts, 1)]
    for line in lines:
        if "\0" in line.text:
            raise ValueError(f"{line.place} contains zero bytes; type it again, and save the file as UTF-8")
    # If a shell has appended an ASCII pattern to a UTF-16 file, those bytes decode as Chinese characters.
    if encoding and re.fullmatch(rb"[ -~]+", texts[-1].encode(encoding)):
        raise lines[-1].refusal("may mix UTF-16 with another encoding; check it, and save the file as UTF-8")
    return lines
