"""Shows the pages of a PDF as slides. Each page is rendered when it is first needed, and cached on disk.

If a page is damaged, or takes over 10 s to render, an error message is shown in its place.
"""

from __future__ import annotations

import shutil
import tempfile
import threading
import time
from contextlib import suppress
from hashlib import file_digest
from pathlib import Path
from typing import Final

from zyre.support.disk.holes import copy_content
from zyre.support.folders.left_out import reason_of
from zyre.support.markup import html
from zyre.web.files.media.reading import Unreadable, read_apart
from zyre.web.pages.talk.pdf_reader import PageText, count_pages, draw_page
from zyre.web.pages.talk.slides import MAX_SLIDES, Slide
from zyre.web.site.page import Page, Refusal

__all__ = ["PdfPages"]

#: Size limit of a PDF in bytes. A larger one takes more than a few seconds to copy.
_MAX_PDF_BYTES: Final = 1 << 30
#: Number of pages after the current one that are rendered in advance, so that a fast speaker does not have to wait.
_PREFETCH_PAGES: Final = 2
#: Seconds until a page that has failed is tried again. The computer may only have been busy.
_RETRY_DELAY: Final = 30


class PdfPages:
    """One saved version of a PDF. It works on a copy in ``cache``, so the talk continues while the original is exported
    again. Thread-safe. Raises OSError, Unreadable."""

    def __init__(self, page: Page, path: Path, cache: Path) -> None:
        if path.stat().st_size > _MAX_PDF_BYTES:
            raise Unreadable(f"it has over {_MAX_PDF_BYTES >> 30} GiB; export it with smaller pictures")
        self._page, self._path = page, path
        self._folder = Path(tempfile.mkdtemp(dir=cache))
        self._copy = self._folder / "slides.pdf"
        try:
            copy_content(path, self._copy)
            self.count: int = read_apart(count_pages, self._copy)
            if self.count > MAX_SLIDES:
                raise Unreadable(f"it has {self.count} pages, and a talk can have {MAX_SLIDES}")
            with self._copy.open("rb") as file:
                self.digest = file_digest(file, "blake2b").digest()
        except BaseException:
            self.close()
            raise
        self.version = self._folder.name
        self._guards = [threading.Lock() for _ in range(self.count)]
        self._texts: dict[int, PageText] = {}
        self._failures: dict[int, tuple[float, str]] = {}

    def slides(self) -> list[Slide]:
        """Return a placeholder slide for each page. Its HTML has only the page's index; the browser fetches the picture
        separately."""
        title = self._path.stem.encode("utf-8", "replace").decode()
        pictures = (
            html('<p><img data-page="{index}" alt="Page {number}"></p>', index=str(index), number=str(index + 1))
            for index in range(self.count)
        )
        return [Slide(title, picture, None, [], "", []) for picture in pictures]

    def text(self, index: int) -> PageText:
        """Return the text of a page. Raises Refusal."""
        with self._guards[index]:
            if index not in self._texts:
                self._texts[index] = self._draw(index)
            return self._texts[index]

    def picture(self, index: int, is_large: bool) -> bytes:
        """Return a page as a JPEG. Raises Refusal, OSError."""
        self.text(index)
        return self._file(index, is_large).read_bytes()

    def prepare(self, current: int) -> None:
        """Draw one of the pages that are needed next."""
        for index in range(current, min(current + _PREFETCH_PAGES + 1, self.count)):
            if index not in self._texts and index not in self._failures:
                with suppress(Refusal):
                    self.text(index)
                return

    def close(self) -> None:
        """Delete the copy and the pictures."""
        shutil.rmtree(self._folder, ignore_errors=True)

    def _file(self, index: int, is_large: bool) -> Path:
        return self._folder / f"{index}-{'large' if is_large else 'small'}.jpg"

    def _draw(self, index: int) -> PageText:
        name = f"{self._path.name}, page {index + 1}"
        if (failure := self._failures.get(index)) and time.monotonic() < failure[0]:
            raise Refusal(failure[1], code="bad-page", number=index + 1)
        try:
            text, small, large = read_apart(draw_page, self._copy, index)
            self._file(index, False).write_bytes(small)
            self._file(index, True).write_bytes(large)
        except (Unreadable, OSError) as error:
            if not self._copy.exists():
                raise Refusal("The slides have changed.", code="slides-changed") from None
            sentence = self._page.unreadable(name, reason_of(error))
            self._failures[index] = time.monotonic() + _RETRY_DELAY, sentence
            raise Refusal(sentence, code="bad-page", number=index + 1) from None
        if text.has_film:
            sentence = self._page.unreadable(f"The film in {name}", "films play only on slides in Markdown")
            return text._replace(notes=f"{sentence}\n{text.notes}")
        return text
