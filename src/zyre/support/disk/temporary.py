"""Finds a place for temporary files, even in a container with a read-only root file system and no writable ``/tmp``."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Final

from zyre.errors import StoreError
from zyre.support.system.memory_files import new_memory_file

__all__ = ["path_with", "system_folder", "temporary_file", "temporary_place"]

#: Name of the folder for temporary files that we create inside a user's folder if the system has none. Shared folders
#: and web pages skip names that begin with ``.zyre-``.
_SPARE: Final = ".zyre-temporary"
#: Docker mounts a small file system in memory here, even with ``--read-only``.
_SHARED_MEMORY: Final = "/dev/shm"
_VARIABLES: Final = ("TMPDIR", "TEMP", "TMP")
_USUAL: Final = ("/tmp", "/var/tmp", "/usr/tmp")


def system_folder() -> Path | None:
    """Return the system's folder for temporary files, or None if there is none in which this user may write."""
    try:
        folder = tempfile.gettempdir()
    except FileNotFoundError:
        return None
    # If no other folder is writable, ``gettempdir`` falls back to the working directory. We must not use that: it may
    # be shared with peers or served to browsers, and our temporary files can contain keys.
    named = (os.path.abspath(path) for path in (*filter(None, map(os.environ.get, _VARIABLES)), *_USUAL))
    with suppress(OSError):  # the working directory was deleted
        if folder == os.getcwd() and folder not in named:
            return None
    return Path(folder)


def temporary_place(*others: Path) -> Path:
    """Return a folder in which temporary files and folders can be created. If the system has none, it is a hidden
    folder within one of ``others``, the home folder or the working directory. Raises StoreError."""
    if folder := system_folder():
        return folder
    for parent in (*others, Path(os.path.expanduser("~")), Path()):
        with suppress(OSError):
            folder = parent.absolute() / _SPARE
            folder.mkdir(mode=0o700, exist_ok=True)
            if os.access(folder, os.W_OK):
                return folder
    if os.access(_SHARED_MEMORY, os.W_OK):
        return Path(_SHARED_MEMORY)
    raise StoreError(
        "there is no folder for temporary files; set TMPDIR or HOME to a folder in which this user may write"
    )


def temporary_file(*, is_small: bool = False) -> IO[bytes]:
    """Open an anonymous temporary file, which a child process can use for its input or output. On Linux, the file is
    kept in memory if ``is_small`` is true or if the system has no temporary folder. Raises OSError.
    """
    if is_small or system_folder() is None:
        with suppress(OSError):
            return open(new_memory_file("zyre-temporary"), "w+b")
    return tempfile.TemporaryFile(dir=temporary_place())


@contextmanager
def path_with(data: bytes) -> Iterator[Path]:
    """Yield the path of a private file that contains ``data``, for the module ``ssl``, which reads keys only from
    files. Raises OSError."""
    if system_folder() is None and os.path.isdir("/proc/self/fd"):
        with temporary_file() as file:
            file.write(data)
            file.flush()
            yield Path(f"/proc/self/fd/{file.fileno()}")
        return
    with tempfile.TemporaryDirectory(prefix="zyre-", dir=temporary_place()) as folder:
        path = Path(folder, "key.pem")
        path.write_bytes(data)
        yield path
