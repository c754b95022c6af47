"""Prevents edits of a file while a camera or another program is still writing it."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.disk.file_attributes import copy_attributes, if_supported
from zyre.support.disk.syncing import set_owner, write_file
from zyre.support.disk.user_files import read_user_file
from zyre.support.folders.changes import file_state
from zyre.support.folders.writers import OpenFiles
from zyre.web.site.page import Refusal

__all__ = ["read_settled", "replace_unchanged"]

#: A file must have been unchanged for this many seconds before we edit it. This catches writers that the operating
#: system does not list.
_QUIET_PERIOD: Final = 0.3
_BUSY: Final = "The camera or another program still writes {}. Try again in a moment."


def read_settled(path: Path) -> bytes:
    """Return the content of a file. Raises Refusal if another program is still writing it, and OSError."""
    before, data = file_state(path), read_user_file(path)
    if 0 <= (age := time.time() - path.stat().st_mtime) < _QUIET_PERIOD:
        time.sleep(_QUIET_PERIOD - age)
    if _has_writer(path) or file_state(path) != before:
        raise Refusal(_BUSY.format(path.name), code="photo-busy", name=path.name)
    return data


def replace_unchanged(path: Path, old: bytes, new: bytes, *, keeps_time: bool = True) -> None:
    """Replace a file that still has the content ``old``. Its owner, permissions and attributes stay. Raises OSError,
    Refusal."""
    path = path.resolve()  # replace the target of a symbolic link, not the link
    draft, about = path.with_name(f".zyre-{os.urandom(6).hex()}.part"), path.stat()
    try:
        write_file(draft, new)
        with suppress(OSError):
            copy_attributes(path, draft)
        if not keeps_time:
            with if_supported():
                os.utime(draft)
        set_owner(draft, about.st_uid, about.st_gid)
        if _has_writer(path) or read_user_file(path) != old:
            raise Refusal(_BUSY.format(path.name), code="photo-busy", name=path.name)
        replace_file(draft, path)
    finally:
        remove_file(draft)


def _has_writer(path: Path) -> bool:
    """Whether a process has the file open for writing. Windows does not tell, but itself refuses to replace such a
    file."""
    return bool(OpenFiles().has_writer(path))
