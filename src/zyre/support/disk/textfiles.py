"""Reads text files in the encodings that editors and shells write.

On Windows, text files may be UTF-16, or begin with a byte-order mark. If the mark were taken for text, it would change
a secret, or the name of the first setting.
"""

from __future__ import annotations

import codecs
import errno
import io
import os
from typing import Final

__all__ = ["LONGEST_TEXT", "decode_text", "make_folder_of", "not_utf8", "read_bytes", "read_text", "user_path"]

#: Maximum size of a text file in bytes. Hand-written files are far shorter, and a wrong path must not fill the memory.
LONGEST_TEXT: Final = 4 << 20


def user_path(path: str | os.PathLike[str]) -> str:
    """Replace ``~`` in a path, as shells do. Paths from systemd, Docker and .env files may still contain it."""
    return os.path.expanduser(os.fspath(path))


def make_folder_of(path: str | os.PathLike[str]) -> None:
    """Create the folder for a file, readable only by its owner. Raises OSError."""
    folder = os.path.dirname(os.fspath(path))
    if folder:
        try:
            os.makedirs(folder, mode=0o700, exist_ok=True)
        except FileExistsError as error:
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), error.filename) from None


def read_bytes(path: str | os.PathLike[str]) -> bytes:
    """Read a whole file; ``~`` in the path is replaced. Raises OSError, also if the file is longer than
    ``LONGEST_TEXT``.
    """
    with open(user_path(path), "rb") as file:
        data = file.read(LONGEST_TEXT + 1)
    if len(data) > LONGEST_TEXT:
        raise OSError(errno.EFBIG, f"Longer than {LONGEST_TEXT} bytes", os.fspath(path))
    return data


def decode_text(data: bytes, *, lenient: bool = False) -> str:
    """Decode UTF-8, or UTF-16 with a byte-order mark, and remove the mark. Raises UnicodeDecodeError. With ``lenient``,
    invalid bytes are kept in a form that can be encoded again (PEP 383)."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return data.decode("utf-16", "replace" if lenient else "strict")
    return data.decode("utf-8-sig", "surrogateescape" if lenient else "strict")


def read_text(path: str | os.PathLike[str]) -> str:
    """Read a whole text file and convert all line ends to ``\\n``. Raises OSError, UnicodeDecodeError."""
    return io.StringIO(decode_text(read_bytes(path)), newline=None).read()


def not_utf8(error: UnicodeDecodeError) -> tuple[int, str]:
    """Line number and message for an error of ``read_text``. The message does not quote the file, which may contain
    secrets."""
    return error.object.count(b"\n", 0, error.start) + 1, "is not UTF-8 text; save the file as UTF-8"
