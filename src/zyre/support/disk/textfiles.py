"""Reads text files in the encodings that editors and shells write.

On Windows, text files may be UTF-16, or begin with a byte-order mark. If the mark were taken for text, it would change
a secret, or the name of the first setting.
"""

from __future__ import annotations

import codecs
import errno
import io
import logging
import os
from functools import cache
from typing import IO, Final

__all__ = [
    "MAX_TEXT_FILE_BYTES",
    "decode_text",
    "home_advice",
    "make_folder_of",
    "not_utf8",
    "read_bytes",
    "read_limited",
    "read_text",
    "user_path",
]

#: Maximum size of a text file in bytes. Hand-written files are far shorter, and a wrong path must not fill the memory.
MAX_TEXT_FILE_BYTES: Final = 4 << 20


def user_path(path: str | os.PathLike[str]) -> str:
    """Replace ``~`` in a path, as shells do. Paths from systemd, Docker and .env files may still contain it."""
    expanded = os.path.expanduser(os.fspath(path))
    if expanded[:2] in ("~", "~/"):
        _warn_of_missing_home()
    return expanded


@cache  # once for each process
def _warn_of_missing_home() -> None:
    """Warn that ``~`` cannot be expanded.

    This happens in a container that runs with a user id that has neither HOME nor an entry in /etc/passwd. ``~`` is
    then an ordinary folder in the working directory. We keep using it, because earlier versions stored the data of such
    users there.
    """
    logging.getLogger("zyre").warning(
        "this user has no home folder, so '~' is a folder of that name in the working directory; set HOME to the "
        "folder that is to keep zyre's files"
    )


def home_advice(error: BaseException | None) -> str:
    """Return advice to append to an error message if ``error``, or an exception that caused it, means that zyre cannot
    create its files in the home folder. Otherwise return an empty string.
    """
    home = os.path.abspath(os.path.expanduser("~"))
    own_files = (os.path.join(home, ".zyre"), os.path.join(home, "Zyre"))
    while error is not None and not os.access(home, os.W_OK):
        if isinstance(error, OSError) and isinstance(error.filename, str | os.PathLike):
            path = os.path.abspath(error.filename)
            # If the home folder is missing, the error names the first folder above it that cannot be created.
            if path.startswith(own_files) or os.path.join(home, "").startswith(os.path.join(path, "")):
                return "; set HOME to a folder in which this user may write, such as a container's volume"
        error = error.__context__
    return ""


def make_folder_of(path: str | os.PathLike[str]) -> None:
    """Create the folder for a file, readable only by its owner. Raises OSError."""
    folder = os.path.dirname(os.fspath(path))
    if folder:
        try:
            os.makedirs(folder, mode=0o700, exist_ok=True)
        except FileExistsError as error:
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), error.filename) from None


def read_bytes(path: str | os.PathLike[str]) -> bytes:
    """Read a whole file, after expanding ``~`` in its path. Raises OSError, also if the file is longer than
    ``MAX_TEXT_FILE_BYTES``.
    """
    with open(user_path(path), "rb") as file:
        return read_limited(file, path)


def read_limited(file: IO[bytes], path: str | os.PathLike[str]) -> bytes:
    """Like ``read_bytes``, for a file that is already open. ``path`` is its name in an error."""
    data = file.read(MAX_TEXT_FILE_BYTES + 1)
    if len(data) > MAX_TEXT_FILE_BYTES:
        raise OSError(errno.EFBIG, f"Longer than {MAX_TEXT_FILE_BYTES} bytes", os.fspath(path))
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
