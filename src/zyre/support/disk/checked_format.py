"""The format of a file with one checked text. It has three lines: a title, the text, and the CRC-32 of the text.

``checked_text`` reads and writes such files. The format is separate because every node needs it at its start, and
should not have to import ``pathlib``.
"""

from __future__ import annotations

import zlib

__all__ = ["checksum_of", "format_checked", "parse_checked"]


def format_checked(title: str, text: str) -> str:
    return f"{title}\n{text}\n{checksum_of(text)}\n"


def parse_checked(data: bytes, title: str, unchecked_title: str | None = None) -> str:
    """Return the text in the content of a file. Raises ValueError with the reason if the file is damaged.

    If the file begins with ``unchecked_title``, it has an older format and may lack the checksum.
    """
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
    if checksum and checksum != f"{checksum_of(text)}\n":
        raise ValueError("its checksum is wrong")
    return text


def checksum_of(text: str | bytes) -> str:
    """Return the CRC-32 as eight hexadecimal digits."""
    data = text.encode("utf-8", "surrogateescape") if isinstance(text, str) else text
    return f"{zlib.crc32(data):08x}"
