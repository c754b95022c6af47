"""A wall of photos. Photos are uploaded and downloaded as originals, except that their GPS location is removed.

After an upload, the page keeps a summary such as "17 sent, 1 was already there, 1 failed", and names each failure. When
a guest saves pictures, Chrome's share sheet takes ten at a time, and a file of over 200 MB is always a download.
"""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache
from pathlib import Path, PurePosixPath
from typing import Final

from starlette.responses import Response, StreamingResponse

from zyre.state.shared import blind
from zyre.support.folders.litter import remove_if_empty
from zyre.support.folders.walk import files_in
from zyre.support.plain_text import counted, safe
from zyre.web.files.media.archive import archive
from zyre.web.files.media.endings import FILMS, PICTURES, RARE_PICTURES
from zyre.web.files.media.previews import Previews
from zyre.web.files.shared_folder import SharedFolder, Sharing
from zyre.web.files.twins import files_of
from zyre.web.pages.films.conversion import format_of, serve_streams
from zyre.web.pages.folder_obstacle import folder_obstacle
from zyre.web.pages.photos.arrivals import Arrivals
from zyre.web.pages.photos.bylines import Bylines
from zyre.web.pages.photos.chronology import Chronology
from zyre.web.pages.photos.first_screen import first_files
from zyre.web.pages.photos.hearts import Hearts
from zyre.web.pages.photos.looks import damage_in, key_of
from zyre.web.pages.photos.other_computers import share_with_paired
from zyre.web.pages.preview_call import preview_answer
from zyre.web.pages.related_sites import RelatedSites
from zyre.web.pages.removed_photos import RemovedPhotos
from zyre.web.pages.results import home_folder, make_home_folder, save_results
from zyre.web.site.page import Caller, Page, Refusal
from zyre.web.site.page_trash import new_ticket

__all__ = ["start"]

#: Folders in which cameras and programs keep thumbnails, or pictures that their users have hidden or deleted.
_INTERNAL_FOLDERS: Final = re.compile(
    r"THMBNL|AVCHDTN|@eaDir|@Recycle|\#recycle|\#snapshot|__MACOSX|.*\.(photoslibrary|lrdata|lrlibrary)", re.IGNORECASE
)
#: Number of subfolders for which we cache whether guests may see them.
_MAX_CACHED_FOLDERS: Final = 4096
#: Number of subfolders that the terminal names at the start.
_MAX_NAMED_FOLDERS: Final = 10
#: The folder in which version 1.1 kept removed pictures for a few seconds. After a crash, they stayed there.
_FORMER_TRASH: Final = ".zyre-removed"
#: Seconds between two short periods in which we read capture times before any page asks for them.
_READ_AHEAD_INTERVAL: Final = 2.0
#: A damaged file is named in the terminal only after this many seconds without a change. A camera may still write it.
_QUIET_PERIOD: Final = 2.0


def start(
    page: Page,
    folder: Path | None = None,
    group: str = "PHOTOS",
    hearts: bool = False,
    out: Path | None = None,
    inbox: Path | None = None,
) -> None:
    """Show the pictures in ``folder`` and its subfolders, but not the phones' private folders in ``inbox``. With
    ``hearts``, guests can vote for pictures, and the folder is synchronized with paired computers that use the same
    ``group``. Raises InvalidConfig."""
    page.group, page.stores_state = group, True
    folder = folder or make_home_folder("Photos")
    sharing = Sharing(
        is_deep=True,
        skips=_skipped_folders(folder, inbox or home_folder("Inbox")),
        endings=(*PICTURES, *RARE_PICTURES, *FILMS),
        shows_lone_raws=True,
        hides_place=True,
        keeps_one_copy=True,
        may_be_locked=not hearts,
    )
    files = page.share(folder, sharing)
    files.look()
    # The link to a party's wall must not open the owner's other walls, unless the options say that they are one.
    RelatedSites(page, "Photos" if hearts or group != "PHOTOS" else files.folder.resolve().name)
    wall = _Wall(page, files, sharing, hearts)
    for function in (wall.about, wall.preview, wall.film, wall.all, wall.remove, wall.restore):
        page.call(function)
    for call in (wall.bylines.sign, wall.chronology.times, wall.removed.removed, wall.removed.removed_preview):
        page.call(call)
    serve_streams(page)
    page.every(_READ_AHEAD_INTERVAL, wall.read_ahead)
    # The note of a picture is its guest's right to remove it, so it is stored before the upload is confirmed.
    page.on_file, files.before_answer = wall.bylines.add, wall.bylines.write
    page.status = lambda: counted(wall.count, "picture") if wall.count else ""
    page.obstacle = lambda: folder_obstacle(files.folder)
    page.on_link = lambda url: _name_subfolders(page, files)
    page.keep(Arrivals(page.node, group, files))
    page.node.join(group)
    if hearts:
        share_with_paired(page, files)
        save_results(page, out, ("picture", "hearts"), lambda: wall.hearts.counts().most_common())


def _skipped_folders(folder: Path, inbox: Path) -> Callable[[str], bool]:
    root, private = folder.resolve(), inbox.resolve()
    has_inbox = private.is_relative_to(root)

    @lru_cache(_MAX_CACHED_FOLDERS)
    def skips(subfolder: str) -> bool:
        is_internal = any(map(_INTERNAL_FOLDERS.fullmatch, PurePosixPath(subfolder).parts))
        # Ignore the case of letters, as many disks do.
        return is_internal or (has_inbox and Path(str(root / subfolder).lower()).is_relative_to(str(private).lower()))

    return skips


def _name_subfolders(page: Page, files: SharedFolder) -> None:
    """Tell the host that guests see more than a file manager shows of the folder."""
    if folders := sorted({file["name"].partition("/")[0] for file in files.latest if "/" in file["name"]}):
        names = ", ".join(folders[:_MAX_NAMED_FOLDERS]) + ", ..." * (len(folders) > _MAX_NAMED_FOLDERS)
        page.report("subfolders", f"Guests also see the pictures in {safe(names)}", folders=folders)


class _Wall:
    """The calls of the page."""

    def __init__(self, page: Page, files: SharedFolder, sharing: Sharing, has_hearts: bool) -> None:
        self._page, self._files, self._folder, self._has_hearts = page, files, files.folder, has_hearts
        self._since = max((file["changed"] for file in files.latest), default=0.0)
        self._previews, self._trash = Previews(page.data / "previews"), page.trash(files.folder)
        self._guard = threading.Lock()
        self.chronology = Chronology(files)
        self.bylines, self.hearts = Bylines(blind(page.state), files.folder), Hearts(blind(page.state), files)
        self.removed = RemovedPhotos(self._trash, sharing, self._previews, lambda guest: guest.uuid)
        self.bylines.upgrade()
        self.hearts.upgrade()
        with suppress(OSError):  # a write-protected memory card can still be viewed
            self._empty_former_trash()

    def _empty_former_trash(self) -> None:
        for path in files_in(self._folder / _FORMER_TRASH, is_deep=True):
            self._trash.adopt(path, path.name, ticket=new_ticket(""))
            remove_if_empty(path.parent)
        remove_if_empty(self._folder / _FORMER_TRASH)

    @property
    def count(self) -> int:
        """The number of pictures on the wall."""
        return max(0, len(self._files.latest) - len(self.chronology.damaged))

    def read_ahead(self) -> None:
        """Read some of the new files, and name the damaged ones in the terminal."""
        self.chronology.update()
        damaged, settled = self.chronology.damaged, time.time() - _QUIET_PERIOD
        for file in self._files.latest if damaged else ():
            if file["name"] in damaged and file["changed"] < settled:
                self._page.unreadable(file["name"], damaged[file["name"]].cause)

    def about(self, guest: Caller) -> dict[str, object]:
        """Return what a page needs for its first screen."""
        moments, has_all_times = self.chronology.update()
        first = first_files(self._files.latest, moments, self.hearts.counts() if self._has_hearts else {}, self._since)
        return {
            "hasHearts": self._has_hearts,
            "first": self.chronology.with_looks(first),
            "count": self.count,
            "since": self._since,
            "hasAllTimes": has_all_times,
        }

    def preview(self, guest: Caller, name: str, large: bool = False) -> Response:
        """Return a small picture. If the file turns out to be damaged, it leaves the wall."""
        try:
            return preview_answer(self._page, self._previews, self._page.file(name), name, large)
        except Refusal as refusal:
            if refusal.code == "unreadable" and (damage := damage_in(refusal.values["cause"])):
                self.chronology.set_damaged(name, damage)
            raise

    def film(self, guest: Caller, name: str) -> dict[str, bool]:
        """Return what a page must know to choose between a film and its conversion."""
        return format_of(self._page.file(name))

    def all(self, guest: Caller) -> Response:
        """Return all files as an archive."""
        pieces = archive(self._folder, [file["name"] for file in self._files.files()], self._files.withheld.add)
        headers = {"Content-Disposition": 'attachment; filename="photos.zip"'}
        return StreamingResponse(pieces, media_type="application/zip", headers=headers)

    def remove(self, guest: Caller, name: str, key: str = "") -> str:
        """Move a picture to the trash, and return a ticket with which ``restore`` brings it back. ``key`` is that of
        the picture that the guest sees."""
        with self._guard:
            path, present, ticket = self._page.file(name), key_of(self._folder, name), new_ticket(guest.uuid)
            if key and key != present:
                raise Refusal("This file is not there any more.", code="file-gone")
            if not guest.is_host and not self.bylines.is_author(guest, present):
                raise Refusal("You can remove only pictures that you have added.", code="not-your-picture")
            # Guests cannot add raw files, so one with the stem of a guest's picture is the host's.
            self._trash.remove_together(files_of(path, has_raw=guest.is_host), by=guest.name, ticket=ticket)
            return ticket

    def restore(self, guest: Caller, ticket: str) -> str:
        """Bring a picture back from the trash, and return its name."""
        with self._guard:
            former, name = self.removed.restore(guest, ticket)
            if name != former and (key := key_of(self._folder, name)):
                former_key = key.removesuffix(name) + former
                self.bylines.copy(former_key, key)
                self.hearts.copy(former_key, key)
            return name
