"""Finds the films that a stranger's computer has, too, so that its tablets can continue them here."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from zyre.web.access.ties import PAGE, Standing, digest_of
from zyre.web.files.digests import FileDigests, file_item
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.site.page import Page

__all__ = ["Copies"]

#: Number of films that are read before other computers are told, so that a large library does not delay the end.
_AT_ONCE: Final = 20
#: Seconds between two looks at the folder: at least ``_LOOK``, and ``_REST`` times the processor time of a look.
_LOOK: Final = 1.0
_REST: Final = 20


class Copies:
    """Offers the films of a page for comparison. ``beside`` returns further files of a film, by the call that reads
    them. Only films of which a stranger has the size are read."""

    def __init__(self, page: Page, files: SharedFolder, beside: Callable[[Path], Mapping[str, list[Path]]]) -> None:
        self._page, self._files, self._beside = page, files, beside
        self._digests = FileDigests()
        self._most = 0
        self._strangers: list[Standing] = []
        self._next_look = 0.0

    def item_of_call(self, call: str, arguments: Mapping[str, Any]) -> str:
        """Return the item that a call needs. Subtitles and posters are files of their own."""
        with suppress(OSError):
            if (path := self._files.find(arguments["name"])) is not None:
                return file_item(path, *self._beside(path).get(call, ()))
        return ""

    def compare(self) -> None:
        """Update the contents of the page, if that is due. Raises OSError."""
        strangers, began = self._page.strangers(), time.thread_time()
        if not strangers:
            self._page.set_contents({})  # they would be outdated when the next one comes
        elif strangers != self._strangers or time.monotonic() >= self._next_look:
            self._strangers = strangers
            self._look(strangers)
            self._next_look = time.monotonic() + max(_LOOK, _REST * (time.thread_time() - began))

    def _look(self, strangers: list[Standing]) -> None:
        page = self._page
        sizes = {film["name"]: f"size {film['size']}" for film in self._files.files() if film["size"]}
        contents: dict[bytes, tuple[str, ...]] = {digest_of(size): (size,) for size in sizes.values()}
        alike = [name for name, size in sizes.items() if any(one.has(page.group, size) for one in strangers)]
        self._most = min(len(alike), self._most + _AT_ONCE)
        for name in alike[: self._most]:
            with suppress(OSError):  # it was deleted a moment ago, or cannot be read
                path = self._files.folder / name
                for beside in ([], *self._beside(path).values()):
                    item = file_item(path, *beside)
                    contents[digest_of(name, *map(self._digests.of, (path, *beside)))] = (PAGE, item)
        page.set_contents(contents)
