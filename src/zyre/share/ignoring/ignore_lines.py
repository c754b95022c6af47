"""Other readings of the lines in ``.zyreignore``.

People write a folder as their system shows it: ``private\\``, ``./private/``, ``"private"``, or with its whole path.
Such a line is a valid pattern, but matches nothing, and private files would be shared. So a line that matches nothing
is also read as its author may have meant it.
"""

from __future__ import annotations

import codecs
import os
import re
import unicodedata
from collections.abc import Iterator
from typing import Final

from zyre.support.disk.textfiles import decode_text

__all__ = ["decode_lines", "intended", "loosely"]

_QUOTES: Final = "\"'`\u201c\u201d\u201e\u2018\u2019\u00ab\u00bb"
_REMARK: Final = re.compile(r"\s+(#|//).*")
#: The beginning of a path that is absolute on some computer, but not necessarily on this one.
_ABSOLUTE: Final = re.compile(r"(?i)(file:/*)?(\.\./|[a-z]:/|//|~/|/(home|users|media|mnt|volumes|run/media)/)")
#: Encodings of editors on Windows and older Macs, for all languages that have one.
_ENCODINGS: Final = (
    *("cp1252", "cp1250", "cp1251", "cp1253", "cp1254", "cp1255", "cp1256", "cp1257", "cp1258"),
    *("cp932", "cp936", "cp949", "cp950", "mac-roman", "cp437", "cp850", "cp852", "cp866"),
)


def intended(line: str, root: str) -> str:
    """Return the pattern that the author of a line probably meant. ``root`` is the shared folder."""
    text = _REMARK.sub("", line.strip()).strip(_QUOTES + " ").replace("\\", "/")
    for folder in (root, os.path.realpath(root)):
        start = folder.replace("\\", "/").rstrip("/") + "/"
        full = os.path.expanduser(text).replace("\\", "/")
        if full.casefold().startswith(start.casefold()):
            return "/" + full[len(start) :]
    if _ABSOLUTE.match(text):  # the folder has another place on the computer where the line was written
        return text.rstrip("/").rpartition("/")[2] + "/" * text.endswith("/")
    text = re.sub(r"/(\./|/)+", "/", text)
    return text[1:] if text.startswith("./") else text


def loosely(text: str) -> str:
    """Return a pattern or a path without accents, and in lower case."""
    letters = unicodedata.normalize("NFKD", text)
    return "".join(letter for letter in letters if not unicodedata.combining(letter)).casefold()


def decode_lines(data: bytes) -> Iterator[list[str]]:
    """Yield the lines of a text file that any common editor has written. Each line is a list, with one text for each
    encoding in which the line can be read. UTF-8 and UTF-16 are certain; otherwise the first is Windows-1252."""
    if not data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) and b"\0" in data[:200]:
        data = (codecs.BOM_UTF16_BE if data[:1] == b"\0" else codecs.BOM_UTF16_LE) + data
    try:
        text = decode_text(data, lenient=data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)))
        yield from ([line] for line in text.splitlines())
    except UnicodeDecodeError:
        for line in data.splitlines():
            try:
                yield [line.decode()]
            except UnicodeDecodeError:
                yield list(dict.fromkeys(line.decode(encoding, "replace") for encoding in _ENCODINGS))
