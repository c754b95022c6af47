"""A wall of photos. Photos are uploaded and downloaded as originals, except that their GPS location is removed.

After an upload, the page keeps a summary such as "17 sent, 1 was already there, 1 failed", and names each failure. When
a guest saves pictures, Chrome's share sheet takes ten at a time, and a file of over 200 MB is always a download.
"""

from __future__ import annotations

import os
import shutil
import threading
import time
from collections import Counter
from pathlib import Path
from typing import Final, NamedTuple

from starlette.responses import Response, StreamingResponse

from zyre.files.landing import take_name
from zyre.state.shared import blind
from zyre.support.disk.busy_files import rename_file
from zyre.support.plain_text import counted
from zyre.web.files.media.archive import archive
from zyre.web.files.media.place_removal.any_file import SIDECAR
from zyre.web.files.shared_folder import SharedFolder, Sharing
from zyre.web.pages.films.conversion import format_of, serve_streams
from zyre.web.pages.folder_obstacle import folder_obstacle
from zyre.web.pages.photos.arrivals import Arrivals
from zyre.web.pages.photos.bylines import Bylines
from zyre.web.pages.photos.chronology import Chronology
from zyre.web.pages.photos.first_screen import first_files
from zyre.web.pages.photos.other_computers import share_with_paired
from zyre.web.pages.preview_call import serve_previews
from zyre.web.pages.related_sites import RelatedSites
from zyre.web.pages.results import make_home_folder, save_results
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["start"]

#: The folder for removed pictures. It is deleted when the page ends, so it must differ from the trash that FILEMQ or
#: ``zyre receive`` may keep in the same folder.
_TRASH: Final = ".zyre-removed"
#: Seconds for which the removal of a picture can be undone. Pages offer "undo" for ten seconds; the rest allows for a
#: slow network.
_UNDO_TIMEOUT: Final = 20.0
#: Seconds between two writes of the queued bylines (author and time). A new picture takes about as long to load.
_BYLINE_DELAY: Final = 0.5
#: Seconds between two short periods in which we read capture times before any page asks for them.
_READ_AHEAD_INTERVAL: Final = 2.0


def start(
    page: Page, folder: Path | None = None, group: str = "PHOTOS", hearts: bool = False, out: Path | None = None
) -> None:
    """Show the files in ``folder``. With ``hearts``, guests can vote for pictures, and the folder is synchronized with
    paired computers that use the same ``group``. Raises InvalidConfig."""
    page.group, page.stores_state = group, True
    sharing = Sharing(hides_place=True, keeps_one_copy=True, may_be_locked=not hearts)
    files = page.share(folder or make_home_folder("Photos"), sharing)
    files.look()
    # The link to a party's wall must not open the owner's other walls, unless the options say that they are one.
    RelatedSites(page, "Photos" if hearts or group != "PHOTOS" else files.folder.resolve().name)
    since = max((file["changed"] for file in files.latest), default=0.0)
    bylines = Bylines(blind(page.state), files.folder)
    page.on_end(bylines.write)
    page.every(_BYLINE_DELAY, bylines.write)
    wall = _Wall(page, files.folder, bylines)
    chronology = Chronology(files)
    page.every(_READ_AHEAD_INTERVAL, chronology.update)
    for function in (wall.remove, wall.restore, wall.all, bylines.sign, chronology.times):
        page.call(function)
    serve_previews(page)
    serve_streams(page)

    @page.call
    def about(guest: Caller) -> dict[str, object]:
        moments, has_all_times = chronology.update()
        first = first_files(files.latest, moments, _count_hearts(page) if hearts else {}, since)
        return {
            "hasHearts": hearts,
            "own": wall.added_by(guest),
            "count": len(files.latest),
            "since": since,
            "first": first,
            "hasAllTimes": has_all_times,
        }

    @page.call
    def film(guest: Caller, name: str) -> dict[str, bool]:
        return format_of(page.file(name))

    page.on_file = wall.on_file
    page.status = lambda: counted(len(files.latest), "picture") if files.latest else ""
    page.obstacle = lambda: folder_obstacle(files.folder)
    page.keep(Arrivals(page.node, group, files))
    page.node.join(group)
    page.on_end(lambda: shutil.rmtree(files.folder / _TRASH, ignore_errors=True))
    page.every(1, wall.empty_trash)
    if hearts:
        _start_hearts(page, files, out)


def _start_hearts(page: Page, files: SharedFolder, out: Path | None) -> None:
    # Open the map now, so that other computers receive the stored hearts even before a phone opens the page.
    page.state.map("hearts")
    share_with_paired(page, files)

    def rows() -> list[tuple[str, int]]:
        names = {file["name"] for file in files.latest}
        return [(name, count) for name, count in _count_hearts(page).most_common() if name in names]

    save_results(page, out, ("picture", "hearts"), rows)


def _count_hearts(page: Page) -> Counter[str]:
    return Counter(key.partition(" ")[2] for key in sorted(page.state.map("hearts")))


class _Removed(NamedTuple):
    """A file in the trash."""

    path: Path
    owner: str
    until: float
    byline: object


class _Wall:
    """Removes and restores pictures. It records which guest added each file, because a guest may remove only its
    own."""

    def __init__(self, page: Page, folder: Path, bylines: Bylines | None = None) -> None:
        self._page, self._folder = page, folder
        self._bylines = bylines or Bylines({}, folder)
        self._owners: dict[str, str] = {}
        self._removed: dict[str, _Removed] = {}
        self._guard = threading.Lock()

    def on_file(self, guest: Caller, name: str) -> None:
        """Note the owner of a new file."""
        self._owners[name] = guest.uuid
        self._bylines.add(guest, name)

    def added_by(self, guest: Caller) -> list[str]:
        """Return the files that a guest has added."""
        return [name for name, owner in tuple(self._owners.items()) if owner == guest.uuid]

    def all(self, guest: Caller) -> Response:
        """Return all files as an archive."""
        assert self._page.files is not None
        paths = [self._folder / file["name"] for file in self._page.files.files()]
        # The archive lists the files that were left out. List only sidecar files, because guests must not learn the
        # names of private files and subfolders.
        sidecars = {name: why for name, why in self._page.files.unlisted.reasons.items() if why == SIDECAR}
        pieces = archive(paths, sidecars, self._page.files.withheld.add)
        headers = {"Content-Disposition": 'attachment; filename="photos.zip"'}
        return StreamingResponse(pieces, media_type="application/zip", headers=headers)

    def remove(self, guest: Caller, name: str) -> str:
        """Move a file to the trash, and return a ticket with which ``restore`` can bring it back."""
        with self._guard:
            path, ticket = self._page.file(name), os.urandom(8).hex()
            if not guest.is_host and self._owners.get(name) != guest.uuid:
                raise Refusal("You can remove only pictures that you have added.", code="not-your-picture")
            # Other users of this computer must not read the trash, because the picture may come from a private album.
            (trash := self._folder / _TRASH / ticket).mkdir(0o700, parents=True)
            byline = self._bylines.note_of(name)
            rename_file(path, moved := trash / path.name)
            self._removed[ticket] = _Removed(
                moved, self._owners.pop(name, ""), time.monotonic() + _UNDO_TIMEOUT, byline
            )
            self._bylines.replace(name, None)
            return ticket

    def restore(self, guest: Caller, ticket: str) -> str:
        """Bring a file back, and return its name."""
        with self._guard:
            if (removed := self._removed.get(ticket)) is None or not removed.path.exists():
                raise Refusal("Too late: this picture is deleted.", code="picture-deleted")
            name = os.path.basename(take_name(str(removed.path), str(self._folder / removed.path.name)))
            self._owners[name] = removed.owner
            self._bylines.replace(name, removed.byline)
            return name

    def empty_trash(self) -> None:
        """Delete the files that were not brought back in time."""
        with self._guard:
            for ticket, removed in tuple(self._removed.items()):
                if removed.until < time.monotonic():
                    shutil.rmtree(self._removed.pop(ticket).path.parent, ignore_errors=True)
