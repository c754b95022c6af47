"""Moves complete uploads to their final names, without ever losing an earlier file.

If an app replaces or deletes a file, the old one goes to the trash, because a backup must survive mistakes that are
made on the phone.

Empty files, and the Finder's ``._*`` and ``.DS_Store``, are not kept there. The Finder's files stay in the inbox until
the Finder deletes them, but are neither shown nor copied.
"""

from __future__ import annotations

import errno
import os
import re
import stat
import threading
from collections.abc import Callable
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Final

from zyre.files.names import free_name, numbered
from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.file_attributes import move_file
from zyre.support.disk.modes import narrow_to_replaced
from zyre.support.disk.syncing import sync_folder
from zyre.support.disk.user_files import have_same_content
from zyre.support.folders.in_use import is_in_use, must_wait
from zyre.support.folders.names import is_litter
from zyre.support.folders.walk import Walk
from zyre.web.pages.inbox.contents import Contents
from zyre.web.site.page_trash import PageTrash

__all__ = ["Storage", "refuse_if_in_use"]

#: Random file names that a browser invents for a chosen photo. The same photo gets a different name each time.
_MADE_UP: Final = re.compile(r"tempImage\w{6}|(trim\.)?[0-9A-F]{8}(-[0-9A-F]{4}){3}-[0-9A-F]{12}")


def _is_same(one: Path, other: Path) -> bool:
    return one.is_file() and have_same_content(one, other)


def refuse_if_in_use(place: Path) -> None:
    """Raise FileBusy if a program on this computer uses a file, or any file in a folder."""
    files = (place / name for name, _ in Walk(place)) if place.is_dir() else (place,)
    if used := next(filter(is_in_use, files), None):
        raise must_wait(used)


class Storage:
    """The ``folder`` of one account. ``on_file`` is called after a file has arrived. All calls raise OSError, and
    FileBusy instead of replacing or removing a file that a program uses.
    """

    def __init__(self, folder: Path, contents: Contents, trash: PageTrash, on_file: Callable[[], None]) -> None:
        self.folder, self.contents, self._trash, self._on_file = folder, contents, trash, on_file
        self._user = "the host" if folder == contents.folder else folder.name
        self._guard = threading.RLock()

    def put(self, source: Path, place: Path) -> None:
        """Move ``source`` to ``place``. If a different file is there, it goes to the trash."""
        with self._guard:
            was_complete = self.contents.note(source)
            narrow_to_replaced(source, place)
            if place.exists() and not _is_same(place, source):
                self.remove(place)
            else:
                refuse_if_in_use(place)
            move_file(source, place)
            self.contents.note(source)
            if self.contents.note(place) and not was_complete:
                self._on_file()
        with suppress(OSError):  # some network drives cannot sync folders
            sync_folder(place.parent)

    def add(self, source: Path, place: Path) -> bool:
        """Like ``put``, but if the name is taken, choose a numbered one, because phones call many photos "image.jpg".
        If the same content has arrived before, do nothing and return False."""
        with self._guard:
            earlier = list(map(Path, takewhile(os.path.lexists, numbered(str(place)))))
            if _MADE_UP.fullmatch(place.stem):
                size, files = source.stat().st_size, self.contents.files()
                earlier += [self.contents.folder / name for name, state in files.items() if state[0] == size]
            if any(path.parent == place.parent and _is_same(path, source) for path in earlier):
                return False
            self.contents.take_as_final(place := free_name(place))
            self.put(source, place)
            return True

    def remove(self, place: Path) -> None:
        """Move a file, or each file of a folder, to the trash. Empty files and the metadata of file managers are
        deleted instead."""
        with self._guard:
            refuse_if_in_use(place)
            entries = {place: place.lstat()}
            if is_folder := place.is_dir():
                walk = Walk(place)
                entries |= {place / name: about for name, about in walk}
                if walk.left_out:
                    raise OSError(errno.EPERM, "the folder holds links or other entries that the trash cannot keep")
            files = {path: about for path, about in entries.items() if stat.S_ISREG(about.st_mode)}
            worthless = {path for path, about in files.items() if is_litter(path.name) or not about.st_size}
            try:
                self._trash.remove(*(path for path in files if path not in worthless), by=self._user)
                for path in worthless:
                    remove_file(path)
            finally:
                for path in files:
                    self.contents.note(path)
            if is_folder:
                for path in reversed(entries):  # each folder after its subfolders
                    if path not in files:
                        path.rmdir()
