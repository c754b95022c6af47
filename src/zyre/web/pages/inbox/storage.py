"""Moves complete uploads to their final names, without ever losing an earlier file.

If an app replaces or deletes a file, we keep the old one in ``.zyre-replaced``, because a backup must survive mistakes
that are made on the phone.

Empty files, and the Finder's ``._*`` and ``.DS_Store``, are not kept there. The Finder's files stay in the inbox until
the Finder deletes them, but are neither shown nor copied.
"""

from __future__ import annotations

import os
import re
import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import date
from itertools import takewhile
from pathlib import Path
from typing import Final

from zyre.files.names import free_name, numbered
from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.file_attributes import move_file
from zyre.support.disk.modes import folder_modes, make_folders, narrow, narrow_to_replaced
from zyre.support.disk.syncing import sync_folder
from zyre.support.disk.user_files import have_same_content
from zyre.support.folders.in_use import is_in_use, must_wait
from zyre.support.folders.names import is_litter
from zyre.support.folders.walk import Walk
from zyre.web.pages.inbox.contents import Contents

__all__ = ["Storage", "refuse_if_in_use"]

_REPLACED: Final = ".zyre-replaced"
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

    def __init__(self, folder: Path, contents: Contents, on_file: Callable[[], None]) -> None:
        self.folder, self.contents, self._on_file = folder, contents, on_file
        self._guard = threading.RLock()

    def put(self, source: Path, place: Path) -> None:
        """Move ``source`` to ``place``. If a different file is there, it is kept among the replaced files."""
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
            self.put(source, free_name(place))
            return True

    def remove(self, place: Path) -> None:
        """Move a file or folder to ``.zyre-replaced``. Empty ones, and the metadata files of file managers, are deleted
        instead."""
        inbox = self.contents.folder
        with self._guard:
            refuse_if_in_use(place)
            if is_folder := place.is_dir():
                with suppress(OSError):  # fails if the folder is not empty
                    place.rmdir()
                    return
            if not is_folder and (is_litter(place.name) or not place.stat().st_size):
                remove_file(place)
            else:
                kept = inbox / _REPLACED / date.today().isoformat()
                folders = place.parent.relative_to(inbox).parts
                # A file that was deleted earlier today may occupy the name of one of these folders.
                for part in folders:
                    kept = free_name(kept / part, is_folder=True)
                narrow(place, make_folders(kept, folder_modes(inbox, folders)))
                move_file(place, free_name(kept / place.name))
            self.contents.note(place)
            if is_folder:
                self.contents.expire()
