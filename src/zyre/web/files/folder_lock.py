"""Keeps the files of a served folder for those who have the link.

A browser does not send the key of a link, which follows the "#". So the folder's index.html is public, and so is all
that it refers to. For other files, the browser must show a cookie with a token, which ends with its link. A page gets
the token when it joins. A browser that opens another file first gets a small page instead, which trades the key for the
cookie and loads the address again:

    POST  zyre.link     the body is the key; the answer sets the cookie
"""

from __future__ import annotations

import logging
import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from starlette.datastructures import Headers
from starlette.requests import ClientDisconnect, Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route
from starlette.types import Scope

from zyre.support.markup import html
from zyre.web.access.gate import entry_of
from zyre.web.access.link_validity import Access, Grant, NotAdmitted
from zyre.web.files.languages import shared_text
from zyre.web.files.page_sources import Sources
from zyre.web.http.proxy import arrival_of, wants_page
from zyre.web.http.refusals import refused
from zyre.web.http.setup_problems import Problem

__all__ = ["FolderLock"]

#: Browsers send a cookie to all ports of a computer, so each site has its port in the name; see zyre-link.js.
_COOKIE: Final = re.compile(r"(?:\A|; *)zyre-link-\d*=(\w+)")
#: Files that browsers ask for by themselves.
_ICONS: Final = ("favicon.ico", "apple-touch-icon.png")
_MAX_KEY_BYTES: Final = 4096
#: Maximum number of refused files that are logged. Without a limit, any phone could flood the log.
_MAX_WARNINGS: Final = 5
_UNLOCKING: Final = """<!doctype html>
<html lang="{language}" dir="auto">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<link rel="icon" href="data:,">
<link rel="stylesheet" href="{root}zyre.css">
<title>zyre</title>
<main><p hidden>{text}</p><noscript><p>{text}</p></noscript><p id="problem" hidden>{problem}</p></main>
<script type="module" src="{root}zyre-unlock.js?zyre-library" onerror="problem.hidden = false"></script>
</html>
"""

_log = logging.getLogger("zyre")


class FolderLock:
    """Guards the folder of the page at ``prefix``."""

    def __init__(self, access: Access, folder: Path, prefix: str) -> None:
        self._access, self._sources, self._purpose = access, Sources(folder), f"folder {prefix}"
        self._refused: set[Path] = set()
        self.route = Route("/zyre.link", self._trade, methods=["POST"])

    def token(self, grant: Grant) -> str:
        """Return the value of the cookie for a link."""
        return self._access.token(grant, self._purpose)

    def admits(self, scope: Scope) -> bool:
        """Whether a request may have all files. If it has a cookie, its answer ends with that link."""
        for token in _COOKIE.findall("; ".join(Headers(scope=scope).getlist("cookie"))):
            with suppress(NotAdmitted):  # it is from another site, or its link has ended
                entry_of(scope).with_token(token, self._purpose)
                return True
        return self._is_keyless

    @property
    def _is_keyless(self) -> bool:
        return "" in self._access.invitations

    def hides_folder(self, path: str) -> bool:
        """Whether the name of a subfolder must stay secret from a request without the link. Reads the disk."""
        folder = self._sources.folder
        return not (self._is_keyless or self._sources.leads_into(folder / "index.html", folder / path.lstrip("/")))

    def is_public(self, path: Path, base: tuple[str, ...]) -> bool:
        """Whether a browser needs a file before it can show the key. ``base`` is the path for which the app was built.
        Reads the disk."""
        folder = self._sources.folder
        return str(path) in _ICONS or self._sources.names(folder / "index.html", folder / path, base)

    def refusal(self, depth: int, scope: Scope) -> Response:
        """Return the answer to a request without the cookie. Its address lies ``depth`` folders below the site. Reads
        the disk."""
        if not wants_page(Headers(scope=scope)):
            return refused(403, "link-needed", "This address needs a link.")
        language, text = shared_text(Request(scope), "refusal-other-page")
        # If a proxy has left its prefix in the path, the script is not found. The page then shows the cause.
        arrival = arrival_of(scope)
        problem = Problem.UNKNOWN_PATH.value.format(path=arrival.path) if arrival.seems_proxied else ""
        page = html(_UNLOCKING, language=language, text=text, problem=problem, root="../" * depth or "./")
        return HTMLResponse(page, 403, {"Cache-Control": "no-store"})

    def warn(self, path: Path, scope: Scope) -> None:
        """Tell the developer why a part of the page is missing, because phones show no console."""
        is_from_page = "referer" in Headers(scope=scope) and not wants_page(Headers(scope=scope))
        if is_from_page and path not in self._refused and len(self._refused) < _MAX_WARNINGS:
            self._refused.add(path)
            remedy = "load it after join(), or serve the folder to everyone with --open"
            _log.warning("%r needs the link, because index.html does not name it; %s", path.as_posix(), remedy)

    async def _trade(self, request: Request) -> Response:
        key = b""
        with suppress(ClientDisconnect):
            async for piece in request.stream():
                if len(key := key + piece) > _MAX_KEY_BYTES:
                    break
        entry = entry_of(request.scope)
        entry.with_key(key.decode("utf-8", "replace"))
        entry.use()
        assert entry.grant is not None
        # Without a path, the cookie is for the folder of this route, under whatever prefix a proxy serves it.
        cookie = f"zyre-link-{request.url.port or ''}={self.token(entry.grant)}; SameSite=Lax"
        return Response(status_code=204, headers={"Set-Cookie": cookie, "Cache-Control": "no-store"})
