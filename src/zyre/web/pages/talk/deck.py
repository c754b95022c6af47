"""Loads the slides from a Markdown or PDF file, and reloads them whenever the file is saved."""

from __future__ import annotations

import os
import shutil
from functools import partial
from pathlib import Path
from typing import Final

from zyre.errors import InvalidConfig
from zyre.support.disk.textfiles import read_bytes
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import file_state
from zyre.support.folders.left_out import reason_of
from zyre.web.digest import digest_of
from zyre.web.files.media.encodings import decode_any
from zyre.web.files.media.reading import Unreadable
from zyre.web.pages.talk.pdf_pages import PdfPages
from zyre.web.pages.talk.slide_files import SlideFiles
from zyre.web.pages.talk.slides import Slide, read_talk
from zyre.web.pages.talk.written_questions import WrittenQuestions
from zyre.web.site.page import Page

__all__ = ["EXAMPLE", "Deck"]

EXAMPLE: Final = Path(__file__).with_name("example.md")

#: The endings and the first bytes of the files of office programs.
_OFFICE_ENDINGS: Final = (".pptx", ".ppt", ".ppsx", ".pps", ".key", ".odp", ".fodp", ".gslides", ".docx", ".odt")
_OFFICE_MARKS: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"{\\rtf")


class Deck:
    """The slides in the file ``path``. One thread calls ``update``. Raises InvalidConfig, OSError."""

    def __init__(self, page: Page, path: Path) -> None:
        self._page, self._path, self._cache = page, path, page.data.absolute() / "cache"
        clear = partial(shutil.rmtree, self._cache, ignore_errors=True)
        clear()  # a crashed run may have left files
        self._cache.mkdir(mode=0o700, exist_ok=True)
        page.on_end(clear)
        self._seen = self._loaded = file_state(path)
        self.name = digest_of(os.fsencode(path.resolve())).hex()[:16]
        """Begins the names of the files that the page keeps for this talk."""
        self.written = WrittenQuestions(page, page.data / f"{self.name}-written.questions")
        self.slides: list[Slide] = []
        self.digest = b""
        """A digest of the slides and their notes."""
        self.pdf: PdfPages | None = None
        self.files = SlideFiles(page, path, self._cache)
        self.problem = ""
        """If the last saved file could not be loaded, a sentence that tells the speaker why. The former slides then
        stay in use."""
        try:
            self._load()
        except (Unreadable, OSError) as error:
            raise InvalidConfig(f"{path} cannot be read: {reason_of(error)}") from None

    @property
    def is_example(self) -> bool:
        """Whether these are zyre's own slides, which pages translate."""
        return self._path == EXAMPLE

    def update(self) -> None:
        """Read the file and its pictures again if they have changed."""
        before, self._seen = self._seen, file_state(self._path)
        # Exporting a PDF takes seconds, so wait until the file is the same in two checks in a row.
        is_being_written = self.pdf is not None and before != self._seen
        if self._seen != self._loaded and not is_being_written:
            self._loaded = self._seen
            try:
                self._load()
            except (Unreadable, OSError) as error:
                self.problem = self._page.unreadable(self._path.name, reason_of(error))
        self._update_files(self.slides)
        self.written.save()

    def _load(self) -> None:
        pdf = PdfPages(self._page, self._path, self._cache) if _is_pdf(self._path) else None
        slides = pdf.slides() if pdf else _read_markdown(self._path)
        digest = digest_of("talk", pdf.digest) if pdf else digest_of(ascii(slides))
        self.written.adopt(slides)
        self._update_files(slides)
        former = self.pdf
        self.slides, self.pdf, self.digest, self.problem = slides, pdf, digest, ""
        if former:
            former.close()

    def _update_files(self, slides: list[Slide]) -> None:
        self.files.update([name for slide in slides for name in slide.pictures])


def _is_pdf(path: Path) -> bool:
    """Whether the file is a PDF. Raises Unreadable if it comes from an office program such as PowerPoint, and
    OSError."""
    with open_user_file(path) as file:
        begin = file.read(len(b"%PDF-"))
    if begin == b"%PDF-":
        return True
    if begin.startswith(_OFFICE_MARKS) or path.suffix.lower() in _OFFICE_ENDINGS:
        raise Unreadable("slides are PDF or Markdown; open it in its program, and export it as PDF")
    return path.suffix.lower() == ".pdf"


def _read_markdown(path: Path) -> list[Slide]:
    try:
        slides = read_talk(decode_any(read_bytes(path)))
    except Unreadable as error:
        raise Unreadable(f"{error}; slides are PDF or Markdown") from None
    except ValueError as error:
        raise Unreadable(str(error)) from None
    if not slides:
        raise Unreadable("it is empty; write a slide such as '# Hello', and '---' before the next one")
    return slides
