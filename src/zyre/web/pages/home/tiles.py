"""The tiles of the home page: their headings, and the title, description and icon from the HTML of each page."""

from __future__ import annotations

from html.parser import HTMLParser
from typing import Final

from zyre.support.disk.textfiles import read_bytes
from zyre.web.files.page_sources import decode_for_page
from zyre.web.site.app import PAGES
from zyre.web.site.page import Obstacle, Page
from zyre.web.site.page_loading import first_file

__all__ = ["HEADINGS", "state_of", "tile_of"]

#: The headings of the home page, each with the built-in pages that are listed under it.
HEADINGS: Final = {
    "Share and keep photos": ("photos", "review", "inbox"),
    "Watch, listen and play": ("films", "music", "game"),
    "Discuss and decide": ("vote", "chat", "notes", "talk"),
    "Look after the house": ("camera", "door", "map"),
}
_OF_OWN_PAGES: Final = "From your host"


class _Head(HTMLParser):
    """Collects the title of a page, and its meta elements."""

    def __init__(self) -> None:
        super().__init__()
        self.found: dict[str, str] = {}

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        fields = dict(attrs)
        if tag == "meta":
            self.found.setdefault((fields.get("name") or "").lower(), fields.get("content") or "")

    def handle_data(self, data: str) -> None:
        if self.lasttag == "title":
            self.found.setdefault("title", data.strip())


def tile_of(page: Page) -> dict[str, str]:
    """Return the texts with which the home page shows a page. Raises OSError.

    The ``icon`` is an emoji. For a page whose ``author`` is zyre, home.js draws an SVG icon instead.
    """
    head = _Head()
    head.feed(decode_for_page(read_bytes(first_file(page))))
    found = head.found
    title, icon = found.get("title") or page.name, found.get("zyre-icon") or "\N{PAGE FACING UP}"
    heading = next((heading for heading, names in HEADINGS.items() if page.name in names), _OF_OWN_PAGES)
    return {
        "name": page.name,
        "title": title,
        "about": found.get("description", ""),
        "icon": icon,
        "heading": heading,
        "author": "zyre" if page.source.parent == PAGES else "host",
    }


def state_of(page: Page) -> dict[str, str]:
    """Return the texts of a tile that change: the ``status``, and either an ``obstacle`` or a ``hint``."""
    sentence, _, is_hint = page.obstacle() or Obstacle("")
    return {"status": str(page.status()), "obstacle": "" if is_hint else sentence, "hint": sentence if is_hint else ""}
