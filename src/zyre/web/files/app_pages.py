"""Reads and adapts the index.html of a single-page app, which a bundler such as Vite usually builds.

The marker ``<meta name="zyre" content="GAME,CHAT" data-base="/game/">`` identifies such an app. It lists the app's
groups, percent-encoded, and the base path for which the app was built. The option ``--group`` overrides these groups;
its own groups are sorted by name.
"""

from __future__ import annotations

import os
import re
from html import unescape
from typing import Final, NamedTuple
from urllib.parse import unquote

from zyre.support.disk.user_files import open_user_file
from zyre.web.files.page_sources import is_page_group

__all__ = ["AppMark", "app_groups", "is_unbuilt", "read_mark", "relocated"]

#: Bytes of a page that are searched for the marker. The limit is high, because some bundlers inline all scripts.
_MAX_SEARCHED_BYTES: Final = 16 << 20
_MARK: Final = re.compile(rb"""(?is)<!--.*?-->|(<meta\s[^<>]*?(?<![\w-])name=["']?zyre(?=["'\s/>])[^<>]*>)""")
_ATTRIBUTE: Final = re.compile(r"""([\w-]+)=(?:"([^"]*)"|'([^']*)'|([^\s>]+))""")
#: The text before a relative address in a tag, or in an import.
_BEFORE_RELATIVE: Final = re.compile(
    rb"""(?i)<(?:script|link|img)\b[^<>]*?\s(?:src|href)=["']?+(?=[\w.])(?![\w+.-]+:)"""
    rb"""|\b(?:from|import)[\s(]*["'](?=\.\.?/)"""
)


class AppMark(NamedTuple):
    """The groups of an app, the main one first, and the parts of the path for which it was built."""

    groups: tuple[str, ...]
    base: tuple[str, ...]


def _find_mark(page: bytes) -> re.Match[bytes] | None:
    return next((found for found in _MARK.finditer(page) if found[1]), None)


def read_mark(page: str) -> AppMark | None:
    """Return the mark of a page, or None if it has none, or cannot be read."""
    if not os.path.isfile(page):
        return None
    try:
        with open_user_file(page) as file:
            found = _find_mark(file.read(_MAX_SEARCHED_BYTES))
    except OSError:
        return None
    if found is None:
        return None
    tag = found[1].decode("utf-8", "replace")
    attributes = {name.lower(): unescape("".join(value)) for name, *value in _ATTRIBUTE.findall(tag)}
    groups = (unquote(name.strip()) for name in attributes.get("content", "").split(","))
    base = unquote(attributes.get("data-base", "")).split("/")
    return AppMark(
        tuple(name for name in groups if name and is_page_group(name)),
        tuple(part for part in base if part not in ("", ".")),
    )


def app_groups(folder: str | os.PathLike[str]) -> tuple[str, ...]:
    """Return the groups of the app in a folder. Any other folder has none."""
    mark = read_mark(os.path.join(folder, "index.html"))
    return () if mark is None else mark.groups


def is_unbuilt(folder: str) -> bool:
    """Whether a folder is a project for Vite. Browsers cannot run its sources."""
    return any(os.path.isfile(os.path.join(folder, f"vite.config.{ending}")) for ending in ("js", "ts", "mjs", "mts"))


def relocated(page: bytes, below_app: int, below_site: int) -> bytes:
    """Adjust a page's relative URLs, so that the page works when it is served at a deeper path, such as a route of an
    app.

    The request's path lies ``below_app`` folders below the page's own folder, and ``below_site`` folders below the
    site's root. URLs stay relative, because a proxy may serve the site under any prefix. Line numbers do not change.
    """
    if b"<base " not in page:
        page = _BEFORE_RELATIVE.sub(rb"\g<0>" + b"../" * below_app, page)
    end = found.end() if (found := _find_mark(page)) else len(page)
    return page[:end] + b'<meta name="zyre-site" content="./%b">' % (b"../" * below_site) + page[end:]
