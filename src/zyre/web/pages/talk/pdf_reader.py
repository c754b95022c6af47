"""Reads a PDF with PDFium. Call these functions through ``read_apart``: a damaged file may crash or hang them."""

from __future__ import annotations

import ctypes
import io
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from zyre.web.files.media.reading import Unreadable

if TYPE_CHECKING:
    from PIL.Image import Image

__all__ = ["PageText", "count_pages", "draw_page"]

#: The boxes, as width and height in pixels, into which a page is scaled: one for 4K screens, and one for all others.
_LARGE: Final = (3840, 2160)
_SMALL: Final = (1920, 1920)
#: Maximum number of characters that we keep of a page's text, and of its notes. A full page of a book has fewer.
_MAX_TEXT_CHARS: Final = 8000
#: LaTeX Beamer can put the speaker's notes to the right of each slide, on a page of double width. We assume that if the
#: ratio of width to height reaches this value. The narrowest case, two slides of 5:4, has 2.5.
_MIN_TWO_SCREEN_RATIO: Final = 2.45


class PageText(NamedTuple):
    """The text of a page for the room, and its comments for the speaker."""

    text: str
    notes: str
    has_film: bool


def count_pages(path: Path) -> int:
    """Return the number of pages. Raises Unreadable."""
    with _open(path) as document:
        return len(document)


def draw_page(path: Path, index: int) -> tuple[PageText, bytes, bytes]:
    """Return the text of a page, and a small and a large JPEG without its notes. Raises Unreadable."""
    import pypdfium2

    with _open(path) as document:
        try:
            page = document[index]
            notes, has_film = _take_comments(page)
            if "beamer" in document.get_metadata_value("Creator").lower():
                notes.append(_take_second_screen(page))
            text = page.get_textpage().get_text_bounded()
            width, height = page.get_size()
            picture = page.render(scale=min(_LARGE[0] / width, _LARGE[1] / height)).to_pil()
        except pypdfium2.PdfiumError, ValueError, ZeroDivisionError:
            raise Unreadable("it is damaged") from None
        large = _jpeg(picture)
        picture.thumbnail(_SMALL)
        return PageText(_tidy(text), _tidy("\n".join(notes)), has_film), _jpeg(picture), large


def _open(path: Path) -> Any:
    import pypdfium2
    from pypdfium2 import raw

    try:
        return pypdfium2.PdfDocument(path)
    except pypdfium2.PdfiumError as error:
        if error.err_code in (raw.FPDF_ERR_PASSWORD, raw.FPDF_ERR_SECURITY):
            raise Unreadable("it has a password; export it again without one") from None
        raise Unreadable("it is damaged, or has no pages; export it again") from None


def _take_comments(page: Any) -> tuple[list[str], bool]:
    """Hide the comment annotations of a PDF page from rendering; drawings and highlights stay visible. Returns the
    annotations' texts, and whether the page has a film."""
    from pypdfium2 import raw

    notes, kinds = [], set()
    for index in range(raw.FPDFPage_GetAnnotCount(page)):
        annotation = raw.FPDFPage_GetAnnot(page, index)
        kinds.add(kind := raw.FPDFAnnot_GetSubtype(annotation))
        if kind not in (raw.FPDF_ANNOT_LINK, raw.FPDF_ANNOT_WIDGET, raw.FPDF_ANNOT_POPUP):
            size = raw.FPDFAnnot_GetStringValue(annotation, b"Contents", None, 0)
            buffer = (ctypes.c_ushort * (size // 2))()
            raw.FPDFAnnot_GetStringValue(annotation, b"Contents", buffer, size)
            notes.append(bytes(buffer).decode("utf-16-le", "replace").rstrip("\0"))
        if kind in (raw.FPDF_ANNOT_TEXT, raw.FPDF_ANNOT_FREETEXT, raw.FPDF_ANNOT_POPUP):
            raw.FPDFAnnot_SetFlags(annotation, raw.FPDF_ANNOT_FLAG_HIDDEN)
        raw.FPDFPage_CloseAnnot(annotation)
    return notes, bool(kinds & {raw.FPDF_ANNOT_MOVIE, raw.FPDF_ANNOT_SCREEN, raw.FPDF_ANNOT_RICHMEDIA})


def _take_second_screen(page: Any) -> str:
    """If a page has notes in its right half, cut them off, and return their text."""
    left, bottom, right, top = page.get_bbox()
    if right - left < _MIN_TWO_SCREEN_RATIO * (top - bottom):
        return ""
    middle = (left + right) / 2
    notes: str = page.get_textpage().get_text_bounded(middle, bottom, right, top)
    page.set_cropbox(left, bottom, middle, top)
    return notes


def _tidy(text: str) -> str:
    return "\n".join(text[:_MAX_TEXT_CHARS].strip().splitlines())


def _jpeg(picture: Image) -> bytes:
    result = io.BytesIO()
    # Without chroma subsampling, coloured letters keep sharp edges.
    picture.convert("RGB").save(result, "JPEG", quality=88, subsampling=0)
    return result.getvalue()
