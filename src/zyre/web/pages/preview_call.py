"""The call with which pages ask for a small picture of a photo or film."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from starlette.responses import Response

from zyre.web.files.media.previews import Previews
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["serve_previews"]


def serve_previews(page: Page, source: Callable[[Path], Path] = lambda path: path) -> None:
    """Give a page the call ``preview``. ``source`` may return another file to show, such as the poster of a film."""
    previews = Previews(page.data / "previews")

    @page.call
    def preview(guest: Caller, name: str, large: bool = False) -> Response:
        picture = previews.get(source(page.file(name)), large)
        if not picture:
            raise Refusal("This file cannot be shown.")
        return Response(picture, media_type="image/jpeg", headers={"Cache-Control": "private, max-age=86400"})
