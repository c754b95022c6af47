"""The trash of a folder from which people remove files on a page."""

from __future__ import annotations

from pathlib import Path

from zyre.files.trash.restoring import Trash
from zyre.files.trash.trash_bin import TrashBin, place_of_trash

__all__ = ["PageTrash"]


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

    def expire(self) -> None:
        """Delete the files that have been in the trash for their whole time."""
        self._bin.expire()
