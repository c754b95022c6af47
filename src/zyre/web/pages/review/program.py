"""Lets guests rate, rotate, crop and delete photos, also while a camera is writing more into the folder.

Each change is applied to the folder at once. The originals are kept until the changes are confirmed, even across a
restart.

The shared state has a key for each photo that has stars or an original; its value is called the photo's *marks*. The
key ``/deleted`` has the number of deleted photos, and ``/unshown`` lists any pictures in formats that we cannot show.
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
from zyre.web.files.media.previews import PICTURES
from zyre.web.files.shared_folder import Sharing
from zyre.web.files.shared_listing import OTHER_KIND
from zyre.web.pages.folder_obstacle import folder_obstacle
from zyre.web.pages.preview_call import serve_previews
from zyre.web.pages.results import make_home_folder
from zyre.web.pages.review.edits import edited
from zyre.web.pages.review.originals import Originals
from zyre.web.pages.review.outside_changes import OutsideChanges
from zyre.web.pages.review.stars import read_stars, write_stars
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
_UNSHOWN: Final = (
    *(".dng", ".cr2", ".cr3", ".nef", ".arw", ".orf", ".raf", ".rw2", ".pef", ".hif"),
    *(".psd", ".xcf", ".jxl", ".jp2", ".jfif", ".exr", ".tga", ".ppm", ".pgm"),
)


def start(page: Page, folder: Path | None = None) -> None:
    """Show the photos in ``folder`` and its subfolders. Raises InvalidConfig, OSError."""
    page.keep_private()
    folder = folder or make_home_folder("Review")
    folder.mkdir(parents=True, exist_ok=True)
    files = page.share(folder, _SHARING)
    files.files()
    review = _Review(page, folder)
    review.show_all([])
    changes = OutsideChanges(files, review.marked)
    review.follow(changes)
    page.every(_READ_SLICE_SECONDS, lambda: review.follow(changes))
    page.every(1, lambda: review.name_unshown(files.unlisted.reasons))
    for function in (
        review.turn,
        review.crop,
        review.rate,
        review.delete,
        review.restore,
        review.revert,
        review.confirm,
    ):
        page.call(function)
    serve_previews(page)
    page.status = lambda: counted(len(files.latest), "photo") if files.latest else ""
    page.obstacle = lambda: folder_obstacle(folder)
    page.on_end(review.report)


class _Review:
    """Applies the guests' changes to the photos in one folder, one change at a time."""

    def __init__(self, page: Page, folder: Path) -> None:
        self._page, self._folder, self._state = page, folder, blind(page.state)
        self._originals = Originals(folder)
        self._guard = threading.Lock()

    @property
    def marked(self) -> list[str]:
        """The photos with marks in the state."""
        return [name for name in self._state.copy() if not name.startswith("/")]

    def follow(self, changes: OutsideChanges) -> None:
        """Update the shared state for photos that other programs have changed. Stops after ``_READ_SLICE_SECONDS``; the
        next call continues."""
        end = time.monotonic() + _READ_SLICE_SECONDS
        while time.monotonic() < end and (names := changes.take(_PHOTOS_PER_BATCH)):
            with self._guard:
                self._show(names)

    def name_unshown(self, reasons: dict[str, str]) -> None:
        """List the pictures that we cannot show, because of their format, under ``/unshown`` in the shared state."""
        others = (name for name, reason in reasons.copy().items() if reason == OTHER_KIND)
        names = sorted(name for name in others if name.lower().endswith(_UNSHOWN))
        if names != self._state.get("/unshown", []):
            self._state["/unshown"] = names

    def show_all(self, names: list[str]) -> None:
        """Update the shared state with the stars and originals of these photos, and with the number of deleted
        photos."""
        self._show(names)
        self._state["/deleted"] = len(self._originals.deleted)

    def _show(self, names: list[str]) -> None:
        for name in names:
            marks = self._marks_of(name) if os.path.exists(self._folder / name) else {}
            if not any(marks.values()):
                self._state.pop(name, None)
            elif marks != self._state.get(name):
                self._state[name] = marks

    def _marks_of(self, name: str) -> dict[str, int]:
        try:
            stars = read_stars(self._folder / name)
        except OSError as error:
            stars = 0
            self._page.unreadable(f"the stars of {name}", reason_of(error))
        marks = {"stars": max(0, stars), "hasOriginal": self._originals.has(name)}
        return marks | {"isRejected": True} if stars == REJECTED else marks

    def turn(self, guest: Caller, name: str) -> None:
        """Turn a photo to the right."""
        self._edit(name, None)

    def crop(self, guest: Caller, name: str, box: list[Any]) -> None:
        """Crop a photo; see ``edited``."""
        are_parts = len(box) == 4 and all(isinstance(part, int | float) and 0 <= part <= 1 for part in box)
        if not are_parts or box[0] >= box[2] or box[1] >= box[3]:
            raise Refusal("The frame must lie within the photo.", code="frame-outside")
        self._edit(name, tuple(box))

    @contextmanager
    def _changing(self, name: str) -> Iterator[Path]:
        """Wrap a change of one photo: take the lock, yield the photo's path, and then update its entry in the shared
        state. The update also follows a Refusal, because a refused change may have moved the photo's original."""
        with self._guard:
            path = self._page.file(name)
            if path != self._folder / name:
                raise Refusal("This file is not there any more.", code="file-gone")
            try:
                yield path
            finally:
                self.show_all([name])

    def _edit(self, name: str, box: tuple[float, ...] | None) -> None:
        with self._changing(name):
            self._originals.edit(name, lambda data: edited(data, box))

    def revert(self, guest: Caller, name: str) -> None:
        """Put the original in the place of a changed photo."""
        with self._changing(name):
            self._originals.revert(name)

    def rate(self, guest: Caller, name: str, stars: int) -> None:
        """Give a photo 0 to 5 stars."""
        with self._changing(name) as path:
            write_stars(path, min(5, max(0, stars)))

    def delete(self, guest: Caller, name: str) -> str:
        """Move a photo out of the folder, and return a ticket with which ``restore`` brings it back."""
        with self._changing(name):
            return self._originals.delete(name)

    def restore(self, guest: Caller, ticket: str = "") -> list[str]:
        """Bring back a deleted photo, or without a ticket all of them. Returns their names."""
        with self._guard:
            names, damaged = self._originals.restore(ticket)
            self.show_all(names)
        if damaged:
            folder, listed = self._originals.root.name, ", ".join(damaged)
            sentence = f"Damaged, and kept in {folder}: {listed}."
            raise Refusal(sentence, code="deleted-damaged", folder=folder, names=listed)
        if not names:
            raise Refusal("Too late: the originals were deleted.", code="originals-deleted")
        return names

    def confirm(self, guest: Caller) -> None:
        """Delete the originals."""
        with self._guard:
            self._originals.confirm()
            self.show_all([name for name in self.marked if self._state[name].get("hasOriginal")])

    def report(self) -> None:
        """If there are originals of unconfirmed changes, print their number and their folder."""
        if count := len(self._originals.edited + self._originals.deleted):
            place = str(self._originals.root)
            sentence = f"{counted(count, 'original')} kept in {place}"
            self._page.report("originals", sentence, count=count, path=place)
