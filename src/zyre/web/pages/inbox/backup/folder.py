"""A backup target that is a local folder, often on a disk that is not always connected."""

from __future__ import annotations

import errno
import os
import re
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.files.names import forbids_characters
from zyre.support.disk.file_attributes import move_file
from zyre.support.disk.holes import SparseFile
from zyre.support.disk.modes import file_mode, folder_modes, make_folders, mode_of, prepare_copy
from zyre.support.disk.syncing import publish, sync, sync_folder
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import state_of
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.names import OWN
from zyre.support.system.identifiers import lasting_host_id
from zyre.web.pages.inbox.backup.disk import Disk
from zyre.web.pages.inbox.backup.target import (
    UNREADABLE,
    Problem,
    Proceed,
    Stamp,
    Upload,
    blocks_of,
    digest_of,
    escaped,
    overlap,
    part_of,
)

__all__ = ["FolderTarget"]

_NOT_ON_FAT: Final = re.compile('[<>:"|?*\\\\\0-\x1f\ud800-\udfff]|[. ](?=/|$)')


class FolderTarget:
    """Implements ``Target`` for a local folder. The mount point of its disk is remembered in the folder ``data``."""

    host: str | None = None

    def __init__(self, folder: Path, inbox: Path, data: Path, proceed: Proceed) -> None:
        self._folder, self._inbox, self._disk, self._proceed = folder, inbox, Disk(folder, inbox, data), proceed
        self.disks = [self._disk]
        self.label, self.folder_name = str(folder), self._disk.folder_name
        # The temporary file has the same name in each run, so crashes leave at most one behind in a folder.
        writer = blake2b(ascii((lasting_host_id(), data)).encode(), digest_size=8).hexdigest()
        self._draft_name = f"{OWN}{writer}.part"
        self._is_fat: bool | None = None

    @property
    def mount(self) -> str:
        """The mount point of the disk. Empty before its first use."""
        return self._disk.mount

    def prepare(self, forget_copies: Callable[[], None] = lambda: None) -> None:
        """Check the disk and the folder."""
        if self._disk.check().mount != self.mount:
            self._is_fat = None
        if overlap(self._folder, self._inbox):
            raise Problem("The folder for the copies leads into the inbox.", "Name another one with --to.")
        self._disk.prepare(forget_copies)
        if not os.access(self._folder, os.W_OK):
            raise Problem("The folder for the copies is read-only.", f"Allow writing to {self._folder}.")

    def usable_name(self, name: str) -> str:
        """Escape characters only on a disk that forbids them."""
        if self._is_fat is None and _NOT_ON_FAT.search(name):
            self._is_fat = forbids_characters(self._folder)
        return escaped(name, _NOT_ON_FAT) if self._is_fat else name

    def survey(self, names: Collection[str]) -> dict[str, Stamp]:
        """The same as ``stamps``, because a local folder has no faster way to check many names."""
        return self.stamps(names)

    def stamps(self, names: Collection[str]) -> dict[str, Stamp]:
        """Return the size and times of each name that exists in the folder."""
        found = {}
        for name in names:
            self._proceed()
            with suppress(FileNotFoundError, NotADirectoryError):
                size, modified, changed = state_of(os.lstat(os.path.join(self._folder, name)))
                found[name] = size, f"{modified} {changed}"
        # If the disk was unplugged during the loop, raise. Otherwise, the caller would take the copies for lost.
        self._disk.check()
        return found

    def digests(self, names: Collection[str]) -> dict[str, str]:
        """Read the copies back, and return the SHA-256 of each. A link gets "", because it may point to the
        original."""
        return {name: self._digest(self._folder / name) for name in names}

    def _digest(self, path: Path) -> str:
        try:
            if not self._is_copy(path):
                return ""
            if hasattr(os, "posix_fadvise"):
                # Drop the file from the page cache, so that we read the disk.
                with open_user_file(path) as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            return digest_of(path, self._proceed)
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            return UNREADABLE  # a bad sector, or a wrong checksum of the file system

    def _is_copy(self, path: Path) -> bool:
        return path.is_file() and not path.is_symlink() and not path.resolve().is_relative_to(self._inbox)

    def part(self, name: str, offset: int, size: int) -> bytes:
        """Read a part of a copy."""
        return part_of(self._folder / name, offset, size)

    def reserve(self, digests: Mapping[str, str]) -> set[str]:
        """Reserve nothing. A local folder needs no reservation, because ``publish`` fails if the name is taken."""
        return set()

    def release(self) -> None:
        """Do nothing."""

    def move(self, name: str, new_name: str) -> None:
        """Rename a file. New folders get no more permissions than the folders that it leaves."""
        self._disk.check()
        old, new = self._place(name), self._place(new_name)
        make_folders(new.parent, folder_modes(self._folder, name.split("/")[:-1]))
        move_file(old, new)

    def _place(self, name: str) -> Path:
        place = self._folder / name
        if place.parent.resolve().is_relative_to(self._inbox):
            raise OSError(errno.ELOOP, "a link leads back into the inbox")
        return place

    def send(self, uploads: Sequence[Upload]) -> dict[str, Problem]:
        """Write the copies, and return the problem of each that failed. A copy gets its final name only when it is
        complete."""
        problems = {}
        for upload in uploads:
            self._disk.check()
            try:
                self._write(upload)
            except OSError as error:
                is_full = error.errno == errno.ENOSPC
                cause = "The disk for the copies is full." if is_full else f"Writing fails: {reason_of(error)}."
                problems[upload.name] = Problem(cause)
        for folder in {(self._folder / upload.name).parent for upload in uploads}:
            with suppress(OSError):  # some network drives cannot sync folders
                sync_folder(folder)
        return problems

    def _write(self, upload: Upload) -> None:
        place = self._place(upload.name)
        folders = upload.source.parents[: upload.name.count("/")]
        modes = [mode_of(path) for path in (*reversed(folders), upload.source)]
        mode = prepare_copy(place, upload.name, modes) & file_mode(mode_of(place))
        draft = place.with_name(self._draft_name)
        draft.unlink(missing_ok=True)
        try:
            with SparseFile(draft, mode) as file:
                if sys.platform == "darwin":
                    # The verification must read the disk. macOS cannot drop a file from its cache afterwards, so bypass
                    # the cache while writing.
                    import fcntl

                    with suppress(OSError):
                        fcntl.fcntl(file, fcntl.F_NOCACHE, 1)
                file.writelines(blocks_of(upload.source, self._proceed))
                sync(file.fileno())
            with suppress(OSError):  # some network drives keep no dates
                date = upload.source.stat().st_mtime
                os.utime(draft, (date, date))
            if upload.is_repair:
                draft.replace(place)
            else:
                publish(draft, place)
        finally:
            draft.unlink(missing_ok=True)
