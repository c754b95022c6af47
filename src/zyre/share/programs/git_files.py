"""Reads and writes the files of a git repository while git may be using it.

zyre never runs git itself, because that would execute any hooks and filters that a peer has configured.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.disk.modes import narrow_to_replaced
from zyre.support.disk.syncing import sync
from zyre.support.system.dates import set_file_time

__all__ = ["NotReady", "RefLocks", "format_of_refs", "read_text", "write_file"]

#: The content of our lock files, by which they are told from those of git.
_OUR_LOCK: Final = b"zyre is updating this repository\n"
_REF_STORAGE: Final = re.compile(r"^\s*refstorage\s*=\s*\"?([^\s\"]+)", re.IGNORECASE | re.MULTILINE)


class NotReady(Exception):
    """A repository cannot be updated now, and nothing was changed. The message tells the user why."""


def read_text(file: Path) -> str:
    """Return the content of a file, or an empty string if it cannot be read."""
    try:
        return file.read_text("utf-8", "surrogateescape")
    except OSError:
        return ""


def format_of_refs(config: Path) -> str:
    """Return how the repository with this file ``config`` stores its refs, usually "files" or "reftable"."""
    found = _REF_STORAGE.search(read_text(config))
    return found[1] if found else "files"


def write_file(file: Path, data: bytes, *, like: Path | None = None, mtime_ns: int = 0) -> None:
    """Replace or create a file atomically. It gets no more permissions than it had, or than the file ``like`` has."""
    file.parent.mkdir(parents=True, exist_ok=True)
    # The temporary name ends in ".lock". If a crash leaves it behind, zyre does not share it, and git does not take it
    # for a branch.
    remove_file(draft := file.with_name(f"{file.name}.zyre.lock"))
    with draft.open("xb") as opened:
        narrow_to_replaced(draft, like or file)
        opened.write(data)
        opened.flush()
        sync(opened.fileno())
    if mtime_ns:
        set_file_time(draft, mtime_ns)
    replace_file(draft, file)


class RefLocks:
    """Locks refs as git does, by creating ``NAME.lock``. Otherwise git could commit just before we replace a branch.

    The file ``journal`` lists the locks that we hold, so that those which a crash has left can be removed.
    """

    def __init__(self, journal: Path) -> None:
        self._journal = journal

    @contextmanager
    def holding(self, files: Sequence[str]) -> Iterator[None]:
        """Lock the files with these absolute paths. Raises NotReady if git holds one of the locks, and OSError."""
        locks = [f"{file}.lock" for file in files]
        self._journal.write_text(json.dumps([os.path.relpath(lock, self._journal.parent) for lock in locks]), "ascii")
        try:
            for lock in locks:
                _create(Path(lock))
            yield
        finally:
            self.release()

    def release(self) -> None:
        """Remove our locks, also those of an earlier run."""
        with suppress(OSError, ValueError):
            for name in json.loads(self._journal.read_bytes()):
                if read_text(lock := self._journal.parent / name) == _OUR_LOCK.decode():
                    remove_file(lock)
            remove_file(self._journal)


def _create(lock: Path) -> None:
    try:
        with lock.open("xb") as file:
            file.write(_OUR_LOCK)
    except FileNotFoundError, NotADirectoryError:
        pass  # the file has no folder, so git is not about to change it
    except FileExistsError:
        raise NotReady(f"git is using it. If git has crashed, delete {lock}") from None
