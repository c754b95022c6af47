"""Reviews photos while a camera writes them into a folder.

Changes arrive in the folder at once. Until they are confirmed, the originals stay in it, also after a restart:

    .zyre-originals/edited/NAME             the photo before its first change
    .zyre-originals/deleted/TICKET/NAME     a deleted photo

The state has a key for each photo with stars or an original, and ``/deleted`` with the number of deleted ones.
"""

from __future__ import annotations

import os
import shutil
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from zyre.files.landing import take_name
from zyre.support.plain_text import counted, safe
from zyre.web.media.previews import PICTURES, serve_previews
from zyre.web.page import Caller, Page, Refusal
from zyre.web.page_files import Sharing
from zyre.web.pages.review.edits import edited, read_stars, write_stars
from zyre.web.results import home_folder, replace_file

__all__ = ["start"]

_ORIGINALS: Final = ".zyre-originals"


def start(page: Page, folder: Path | None = None) -> None:
    """Show the photos in ``folder`` and its subfolders. Raises InvalidConfig, OSError."""
    page.keep_private()
    folder = folder or home_folder("Review")
    folder.mkdir(parents=True, exist_ok=True)
    files = page.share(folder, Sharing(is_deep=True, endings=PICTURES, has_uploads=False))
    review = _Review(page, folder)
    review.show_all([file["name"] for file in files.files()])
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
    page.on_end(review.report)


def _files_in(folder: Path) -> list[Path]:
    return [path for path in sorted(folder.rglob("*")) if path.is_file()]


class _Review:
    """The changes in one folder. One is made at a time."""

    def __init__(self, page: Page, folder: Path) -> None:
        self._page, self._folder, self._state = page, folder, page.state
        self._edited, self._deleted = folder / _ORIGINALS / "edited", folder / _ORIGINALS / "deleted"
        self._guard = threading.Lock()

    def show_all(self, names: list[str]) -> None:
        """Write the marks of photos to the state."""
        for name in names:
            with suppress(OSError):
                marks = {"stars": read_stars(self._folder / name), "hasOriginal": (self._edited / name).exists()}
                if any(marks.values()) and (self._folder / name).exists():
                    self._state[name] = marks
                else:
                    self._state.pop(name, None)
        self._state["/deleted"] = len(_files_in(self._deleted))

    def turn(self, guest: Caller, name: str) -> None:
        """Turn a photo to the right."""
        self._edit(name, None)

    def crop(self, guest: Caller, name: str, box: list[Any]) -> None:
        """Crop a photo; see ``edited``."""
        are_parts = len(box) == 4 and all(isinstance(part, int | float) and 0 <= part <= 1 for part in box)
        if not are_parts or box[0] >= box[2] or box[1] >= box[3]:
            raise Refusal("The frame must lie within the photo.")
        self._edit(name, tuple(box))

    def _edit(self, name: str, box: tuple[float, ...] | None) -> None:
        with self._guard:
            path, original = self._page.file(name), self._edited / name
            data, about = edited(path, box), path.stat()
            for target, content in [(original, path.read_bytes())] * (not original.exists()) + [(path, data)]:
                replace_file(target, content)
                os.utime(target, ns=(about.st_atime_ns, about.st_mtime_ns))
            self.show_all([name])

    def revert(self, guest: Caller, name: str) -> None:
        """Put the original in the place of a changed photo."""
        with self._guard:
            path = self._page.file(name)
            if not (self._edited / name).is_file():
                raise Refusal("This photo has no earlier version.")
            (self._edited / name).replace(path)
            self.show_all([name])

    def rate(self, guest: Caller, name: str, stars: int) -> None:
        """Give a photo 0 to 5 stars."""
        with self._guard:
            write_stars(self._page.file(name), min(5, max(0, stars)))
            self.show_all([name])

    def delete(self, guest: Caller, name: str) -> str:
        """Take a photo out of the folder, and return the text with which it is restored."""
        with self._guard:
            path, ticket = self._page.file(name), f"{time.time_ns():x}"
            (self._deleted / ticket / name).parent.mkdir(parents=True)
            shutil.move(path, self._deleted / ticket / name)
            self.show_all([name])
            return ticket

    def restore(self, guest: Caller, ticket: str = "") -> list[str]:
        """Bring back a deleted photo, or without a ticket all of them. Returns their names."""
        names = []
        with self._guard:
            for path in _files_in(self._deleted):
                own, *parts = path.relative_to(self._deleted).parts
                if ticket in ("", own):
                    (target := self._folder.joinpath(*parts)).parent.mkdir(parents=True, exist_ok=True)
                    names.append(Path(take_name(str(path), str(target))).relative_to(self._folder).as_posix())
            self.show_all(names)
        if not names:
            raise Refusal("Too late: the deletion was confirmed.")
        return names

    def confirm(self, guest: Caller) -> None:
        """Delete all originals."""
        with self._guard:
            with suppress(FileNotFoundError):
                shutil.rmtree(self._folder / _ORIGINALS)
            self.show_all([name for name in self._state.copy() if name != "/deleted"])

    def report(self) -> None:
        """Say where originals still wait."""
        if count := len(_files_in(place := self._folder / _ORIGINALS)):
            sentence = f"Not confirmed: {counted(count, 'original')} kept in {safe(str(place))}"
            self._page.report("originals", sentence, count=count, path=str(place))
