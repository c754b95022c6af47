"""Lets guests rate, rotate, crop and delete photos, also while a camera is writing more into the folder.

Each change is applied to the folder at once. The originals are kept until the changes are confirmed, even across a
restart.

The shared state has a key for each photo that has stars or an original; its value is called the photo's *marks*. The
key ``/unshown`` lists any pictures in formats that we cannot show.

A call that changes a photo can name the ``version`` that the guest sees: ``changed`` and ``size`` of its listing.
"""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from zyre.state.shared import blind
from zyre.support.folders.left_out import reason_of
from zyre.support.plain_text import counted
from zyre.web.files.media.endings import RAWS
from zyre.web.files.media.previews import PICTURES, Previews
from zyre.web.files.shared_folder import SharedFolder, Sharing
from zyre.web.files.shared_listing import OTHER_KIND
from zyre.web.pages.folder_obstacle import folder_obstacle
from zyre.web.pages.preview_call import serve_previews
from zyre.web.pages.removed_photos import RemovedPhotos
from zyre.web.pages.results import make_home_folder
from zyre.web.pages.review.edits import edited
from zyre.web.pages.review.originals import OWNER, Originals
from zyre.web.pages.review.outside_changes import OutsideChanges
from zyre.web.pages.review.rated_photos import stars_of_this_photo
from zyre.web.pages.review.stars import write_stars
from zyre.web.pages.review.xmp import REJECTED
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["start"]

#: Star ratings are read in slices of this many seconds, with an equally long pause after each, so that a large folder
#: does not delay the page.
_READ_SLICE_SECONDS: Final = 0.25
#: Number of photos of which we read the stars in one go while holding the lock. A guest's edit has to wait for that
#: lock.
_PHOTOS_PER_BATCH: Final = 8
_SHARING: Final = Sharing(
    is_deep=True,
    endings=PICTURES,
    companions=(".xmp",),
    may_be_locked=True,
    keeps_one_copy=True,
    hides_place=True,
    stores_place=True,
)
#: Endings of picture formats that the page cannot show. Guests are told about these files, because they would miss
#: them. Only the host learns the names of other skipped files.
_UNSHOWN: Final = (*RAWS, ".hif", ".psd", ".xcf", ".jxl", ".jp2", ".jfif", ".exr", ".tga", ".ppm", ".pgm")
#: Number of a photo's latest versions that a call may name, if only guests have changed it. The listing of a large
#: folder takes seconds to follow.
_MAX_OWN_VERSIONS: Final = 20

type _Version = list[Any] | None


def start(page: Page, folder: Path | None = None) -> None:
    """Show the photos in ``folder`` and its subfolders. Raises InvalidConfig, OSError."""
    page.keep_private()
    folder = folder or make_home_folder("Review")
    folder.mkdir(parents=True, exist_ok=True)
    files = page.share(folder, _SHARING)
    files.files()
    review = _Review(page, files)
    review.follow()
    page.every(_READ_SLICE_SECONDS, review.follow)
    page.every(1, lambda: review.name_unshown(files.unlisted.reasons))
    for function in (review.turn, review.crop, review.rate, review.delete, review.restore, review.revert):
        page.call(function)
    for call in (review.confirm, review.removed.removed, review.removed.removed_preview):
        page.call(call)
    serve_previews(page)
    page.status = lambda: counted(len(files.latest), "photo") if files.latest else ""
    page.obstacle = lambda: folder_obstacle(folder)
    page.on_end(review.report)


def _version_of(path: Path) -> _Version:
    try:
        about = path.stat()
    except FileNotFoundError:
        return None
    return [about.st_ctime, about.st_size]


def _is_among(version: list[Any], own: list[_Version]) -> bool:
    """Whether a version is one of a series of our own changes. A listing can also see a file in the middle of a change,
    because making a hard link to it renews its ``st_ctime``."""
    match own[0], version, own[-1]:
        case [first, _], [int() | float() as changed, _], [last, _] if first < changed < last:
            return True
    return version in own


class _Review:
    """Applies the guests' changes to the photos in one folder, one change at a time."""

    def __init__(self, page: Page, files: SharedFolder) -> None:
        self._page, self._folder, self._state = page, files.folder, blind(page.state)
        trash = page.trash(files.folder)
        self._originals = Originals(trash)
        self.removed = RemovedPhotos(trash, _SHARING, Previews(page.data / "previews"), lambda guest: OWNER)
        self._changes = OutsideChanges(files, self.marked)
        self._own_versions: dict[str, list[_Version]] = {}
        self._guard = threading.Lock()

    @property
    def marked(self) -> list[str]:
        """The photos with marks in the state."""
        return [name for name in self._state.copy() if not name.startswith("/")]

    def follow(self) -> None:
        """Update the shared state for photos that other programs have changed. Stops after ``_READ_SLICE_SECONDS``; the
        next call continues."""
        end = time.monotonic() + _READ_SLICE_SECONDS
        while time.monotonic() < end and (names := self._changes.take(_PHOTOS_PER_BATCH)):
            with self._guard:
                self._show(names)

    def name_unshown(self, reasons: dict[str, str]) -> None:
        """List the pictures that we cannot show, because of their format, under ``/unshown`` in the shared state."""
        others = (name for name, reason in reasons.copy().items() if reason == OTHER_KIND)
        names = sorted(name for name in others if name.lower().endswith(_UNSHOWN))
        if names != self._state.get("/unshown", []):
            self._state["/unshown"] = names

    def _show(self, names: list[str]) -> None:
        """Update the shared state with the stars and originals of these photos."""
        for name in names:
            marks = self._marks_of(name)
            if not any(marks.values()):
                self._state.pop(name, None)
            elif marks != self._state.get(name):
                self._state[name] = marks

    def _marks_of(self, name: str) -> dict[str, object]:
        path, former = self._folder / name, self._state.get(name)
        rated = former.get("rated") if former else None
        of_raw = [self._folder / sidecar for sidecar in self._changes.sidecars_of_raw(name)]
        try:
            stars, rated = stars_of_this_photo(path, of_raw, rated)
        except OSError as error:
            stars = 0
            self._page.unreadable(f"the stars of {name}", reason_of(error))
        has_original = os.path.exists(path) and self._originals.has(name)
        marks: dict[str, object] = {"stars": max(0, stars), "hasOriginal": has_original, "rated": rated}
        return marks | {"isRejected": True} if stars == REJECTED else marks

    def turn(self, guest: Caller, name: str, version: _Version = None) -> None:
        """Turn a photo to the right."""
        with self._changing(name, version):
            self._originals.edit(name, lambda data: edited(data, None))

    def crop(self, guest: Caller, name: str, box: list[Any], version: _Version = None) -> None:
        """Crop a photo; see ``edited``."""
        are_parts = len(box) == 4 and all(isinstance(part, int | float) and 0 <= part <= 1 for part in box)
        if not are_parts or box[0] >= box[2] or box[1] >= box[3]:
            raise Refusal("The frame must lie within the photo.", code="frame-outside")
        # The frame fits only the version on which it was drawn.
        with self._changing(name, version, is_exact=True):
            self._originals.edit(name, lambda data: edited(data, tuple(box)))

    @contextmanager
    def _changing(self, name: str, version: _Version, *, is_exact: bool = False) -> Iterator[Path]:
        """Wrap a change of one photo: take the lock, yield the photo's path, and then update its entry in the shared
        state. The update also follows a Refusal, because a refused change may have moved the photo's original."""
        with self._guard:
            path = self._page.file(name)
            if path != self._folder / name:
                raise Refusal("This file is not there any more.", code="file-gone")
            versions, present = self._own_versions.get(name, []), _version_of(path)
            if is_exact or versions[-1:] != [present]:
                versions = [present]
            if version is not None and not _is_among(version, versions):
                raise Refusal("This photo has just changed. Look at it again.", code="photo-changed")
            try:
                yield path
                if (new := _version_of(path)) != present:
                    self._own_versions[name] = [*versions, new][-_MAX_OWN_VERSIONS:]
            finally:
                self._show([name])

    def revert(self, guest: Caller, name: str, version: _Version = None) -> None:
        """Put the original in the place of a changed photo."""
        with self._changing(name, version):
            self._originals.revert(name, guest.name)

    def rate(self, guest: Caller, name: str, stars: int, version: _Version = None) -> None:
        """Give a photo 0 to 5 stars."""
        with self._changing(name, version) as path:
            write_stars(path, min(5, max(0, stars)))
            if (marks := self._state.get(name)) and marks.get("rated"):
                self._state[name] = marks | {"rated": None}  # the sidecars are about this photo now

    def delete(self, guest: Caller, name: str, version: _Version = None) -> str:
        """Move a photo to the trash, and return a ticket with which ``restore`` brings it back."""
        with self._changing(name, version):
            return self._originals.delete(name, guest.name)

    def restore(self, guest: Caller, ticket: str) -> str:
        """Bring a photo back from the trash, and return its name."""
        with self._guard:
            _, name = self.removed.restore(guest, ticket)
            self._originals.on_restored(name)
            self._show([name])
            return name

    def confirm(self, guest: Caller) -> None:
        """Move the originals to the trash."""
        with self._guard:
            try:
                self._originals.confirm(guest.name)
            finally:
                self._show([name for name in self.marked if self._state[name].get("hasOriginal")])

    def report(self) -> None:
        """If there are originals of unconfirmed changes, print their number and their folder."""
        if count := len(self._originals.edited):
            place = str(self._originals.root)
            sentence = f"{counted(count, 'original')} kept in {place}"
            self._page.report("originals", sentence, count=count, path=place)
