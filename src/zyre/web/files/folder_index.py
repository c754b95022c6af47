"""The page with links to the files of a served folder that has no index.html."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Final
from urllib.parse import quote

from starlette.responses import HTMLResponse, Response

from zyre.support.markup import html

__all__ = ["folder_index"]

#: Largest number of files in a list. Phones show longer ones slowly.
_MOST_LISTED: Final = 5000
_LIST: Final = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="{root}zyre.css">
<header><h1 dir="auto">{title}</h1></header>
<main><ul class="files">
{items}
</ul></main>
<script>for (const link of document.links) link.hash = location.hash; // the key</script>
</html>
"""


def folder_index(folder: str, depth: int, is_listed: Callable[[str], bool]) -> Response:
    """Return the page for a folder that lies ``depth`` levels below the root of its site."""
    names = sorted(os.listdir(folder), key=str.casefold)
    items = [_item(folder, name) for name in names[:_MOST_LISTED] if is_listed(name)]
    if len(names) > _MOST_LISTED:
        items.append(html("<li>The list ends here: this folder has over {most} files.", most=f"{_MOST_LISTED:,}"))
    items = items or [html("<li>There are no files here.")]
    page = html(_LIST, title=_readable(os.path.basename(folder)), root="../" * depth, items=items)
    return HTMLResponse(page, headers={"Cache-Control": "no-store"})


def _item(folder: str, name: str) -> str:
    end = "/" if os.path.isdir(os.path.join(folder, name)) else ""
    try:
        return html('<li dir="auto"><a href="./{link}">{name}</a>', link=quote(name) + end, name=name + end)
    except UnicodeEncodeError:  # a browser cannot ask for a name that is not valid text
        return html('<li dir="auto">{name}', name=_readable(name))


def _readable(name: str) -> str:
    return os.fsencode(name).decode("utf-8", "replace")
