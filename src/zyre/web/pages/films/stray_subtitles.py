"""Keeps a subtitle file with its film if the host renames or moves only the film.

We store for each subtitle file the size and the modification time of its film, which a rename does not change. A file
is *stray* if no film has its name any more. If its film is unknown, the terminal names the file.
"""

from __future__ import annotations

import os
import threading
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Any, Final

from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.folders.left_out import LeftOut
from zyre.web.digest import digest_of
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.pages.films.subtitles import ENDINGS, Namesakes, Stray

__all__ = ["StraySubtitles"]

_TITLE: Final = "zyre subtitles 1"
_NO_FILM: Final = "no film has this name, so rename the subtitles like their film"


class StraySubtitles:
    """Follows the listings of ``files``, and stores its knowledge in the folder ``data``. Any thread may use it. Raises
    OSError."""

    def __init__(self, files: SharedFolder, data: Path) -> None:
        self._files = files
        self._path = data / f"{digest_of(ascii(os.path.realpath(files.folder)))[:6].hex()}.owners"
        loss, remedy = "renamed films may lack their subtitles", "Rename the subtitles like their films"
        self._owners: dict[str, Any] = read_records(self._path, _TITLE, loss=loss, remedy=remedy) or {}
        """For each subtitle file: its label, and the size and the time of its film."""
        self._strays: dict[Path, Stray] = {}
        self._listing: object = None
        self._unused = LeftOut(f"subtitles not shown from {files.folder}")
        self._guard = threading.Lock()

    def update(self) -> dict[Path, Stray]:
        """Examine the latest listing, if it is new. Returns the stray files of which the film is known."""
        with self._guard:
            films = self._files.latest
            if films and films is not self._listing:  # without films, the drive may be missing
                self._listing = films
                self._assign({film["name"]: [film["size"], film["time"]] for film in films})
            return self._strays

    def _assign(self, marks: dict[str, list[float]]) -> None:
        folder, namesakes = self._files.folder, Namesakes(marks)
        film_with = {tuple(mark): name for name, mark in marks.items()}
        owners, strays, unused = {}, {}, {}
        for name in (name for name in self._files.companions if name.lower().endswith(ENDINGS)):
            label, *mark = known = self._owners.get(name, [""])
            if named := namesakes.film_of(name):
                owners[name] = [named[1], *marks[named[0]]]
            elif film := film_with.get(tuple(mark)):
                owners[name], strays[folder / name] = known, Stray(folder / film, label)
            elif name.lower().endswith(".txt"):  # it may be no subtitles at all
                continue
            elif film := namesakes.only_film_near(name):
                owners[name] = [PurePosixPath(name).stem, *marks[film]]
            else:
                unused[name] = _NO_FILM
                owners |= {name: known} if mark else {}  # the film may be on its way to another folder
        self._strays = strays
        self._unused.update(unused)
        if owners != self._owners:
            self._owners = owners
            with suppress(OSError):  # if the disk is full, the knowledge lasts until the end of this run
                write_records(self._path, _TITLE, owners)
