"""The trash of a folder from which people remove files on a page."""

from __future__ import annotations

import errno
import os
import posixpath
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from zyre.files.names import numbered
from zyre.files.trash.batches import GROUP, TrashedFile
from zyre.files.trash.nesting import own_batches
from zyre.files.trash.restoring import Trash
from zyre.files.trash.trash_bin import TrashBin, place_of_trash

__all__ = ["PageTrash", "Removal", "new_ticket"]


class Removal(NamedTuple):
    """Files that have gone into the trash together. Their names begin with the same stem."""

    ticket: str
    files: list[TrashedFile]

    @property
    def owner(self) -> str:
        """The argument of ``new_ticket``. It is empty if no page has removed the files."""
        return self.ticket.rpartition(" ")[0]


def new_ticket(owner: str) -> str:
    """Return the name for a new removal. From ``owner``, a page can tell later which guests may restore it."""
    return f"{owner} {os.urandom(8).hex()}"


class PageTrash:
    """Moves removed files into the trash that ``zyre trash FOLDER`` shows. Any thread may use it.

    The files stay for their whole time even if the disk is full, as a camera's card often is.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder.absolute()
        self._bin = TrashBin(self.folder, place_of_trash(self.folder), loses_nothing=True)

    @property
    def contents(self) -> Trash:
        """Lists and restores the files."""
        return Trash(self.folder)

    def remove(self, *files: Path, by: str) -> None:
        """Move files into the trash, in the name of a guest. Raises FileBusy if a program uses one, and OSError."""
        try:
            for file in files:
                self._bin.delete(file.absolute(), by)
        finally:
            self._bin.sync_and_evict()

    def remove_together(self, files: Sequence[Path], *, by: str, ticket: str) -> None:
        """Like ``remove``, for files that are restored together. If one cannot be moved, the others come back."""
        try:
            for file in files:
                self._bin.delete(file.absolute(), by, group=ticket)
        except OSError:
            with suppress(OSError):
                if removal := self.find(ticket):
                    self.restore(removal)
            raise
        finally:
            self._bin.sync_and_evict()

    def adopt(self, file: Path, name: str, *, kind: str = "deleted", by: str = "", ticket: str) -> None:
        """Move a file into the trash as a version of the file ``name``. Raises OSError."""
        try:
            self._bin.adopt(file.absolute(), name, kind, by, ticket)
        finally:
            self._bin.sync_and_evict()

    def removals(self) -> list[Removal]:
        """Return the contents of this folder's own trash, the latest first."""
        groups: dict[str, list[TrashedFile]] = {}
        for batch in own_batches(self.folder):
            notes = batch.notes()
            for file, is_here in batch.read():
                if is_here and file.kind != "renamed":
                    ticket = notes.get((file.content.name, GROUP), batch.folder.name + file.content.name)
                    groups.setdefault(ticket, []).append(file)
        return sorted(map(Removal._make, groups.items()), key=lambda removal: removal.files[0].time)[::-1]

    def find(self, ticket: str) -> Removal | None:
        """Return a removal, unless it has left the trash."""
        return next((removal for removal in self.removals() if removal.ticket == ticket), None)

    def restore(self, removal: Removal) -> dict[str, str]:
        """Bring files back, and return the new name for each former one. Nothing is replaced: if one of the names is
        taken, all files get the same number. Raises OSError."""
        names = self._free_names([file.path for file in removal.files])
        # Restore the main file last, so that pages still list the removal if we are interrupted.
        for file in reversed(removal.files):
            for problem in self.contents.restore(file._replace(path=names[file.path])).problems.values():
                raise OSError(errno.EIO, problem)
        return names

    def _free_names(self, paths: list[str]) -> dict[str, str]:
        parts = {path: posixpath.split(path) for path in paths}
        stem = min((posixpath.splitext(name)[0] for _, name in parts.values()), key=len)
        # Number a name with the longest of the endings, so that a shortened stem leaves room for each of them.
        ending = "." + "x" * (max(len(name) for _, name in parts.values()) - len(stem) - 1)
        stems = (name.removesuffix(ending) for name in numbered(stem + ending))
        choices = (
            {path: posixpath.join(folder, new + name[len(stem) :]) for path, (folder, name) in parts.items()}
            for new in stems
        )
        return next(names for names in choices if not any(os.path.lexists(self.folder / one) for one in names.values()))

    def expire(self) -> None:
        """Delete the files that have been in the trash for their whole time."""
        self._bin.expire()
