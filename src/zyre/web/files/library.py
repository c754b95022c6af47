"""Serves the library: zyre.js and the other files of ``web/client``, which lie beside each page."""

from __future__ import annotations

import asyncio
import threading
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Final

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Match, Route
from starlette.staticfiles import NotModifiedResponse
from starlette.types import ASGIApp, Scope

from zyre.support.folders.changes import file_state
from zyre.web.files.bundles import Bundles, without_version
from zyre.web.files.client_folder import CLIENT
from zyre.web.files.icons import with_own_icons
from zyre.web.files.languages import LANGUAGE_SCRIPT, catalogues_in, language_answer
from zyre.web.files.site_files import SiteFiles
from zyre.web.http.compression import Compressor
from zyre.web.http.media_types import media_type

__all__ = ["LIBRARY_NAMES", "Library", "LibraryRoute", "is_in_library", "linked_page"]

LIBRARY_NAMES: Final = frozenset(path.name for path in CLIENT.iterdir() if path.suffix in (".js", ".css", ".ts"))
#: The names that always get the library's file, as the manual says. Do not add one: it could hide a file of an existing
#: site.
_RESERVED: Final = ("zyre.js", "page.js", "files.js", "zyre.css", "zyre.d.ts", "page.d.ts")
#: A query that forces the library's file, even if the site has a file of the same name. zyre adds it to those of its
#: own scripts that have no version in their name, such as the service worker.
_OWN_QUERY: Final = b"zyre-library"
_IMMUTABLE: Final = "max-age=31536000, immutable"

#: Many phones request the library at the same moment. This lock lets one thread build the bundles for all of them.
_bundling: Final = threading.Lock()


def is_in_library(name: str) -> bool:
    """Whether this is the name of a file of the library, with or without a version."""
    return without_version(name) in LIBRARY_NAMES


def linked_page(page: Path, request: Request) -> bytes:
    """Return a ready page that names the library's files with their version, and contains its icons. Reads the disk."""
    marked = page.read_text("utf-8").replace("<html", "<html data-zyre-ready", 1)  # for zyre-host-key.js
    return _current_bundles().link(with_own_icons(marked, page.parent, CLIENT / "zyre-icons.css")).encode()


def _current_bundles() -> Bundles:
    with _bundling:
        return _bundles_at(tuple(file_state(CLIENT / name) for name in LIBRARY_NAMES))


@lru_cache(1)
def _bundles_at(states: tuple[tuple[int, ...], ...]) -> Bundles:
    """Build the bundles. ``states`` is only the cache key, so that they are built again after a file was edited."""
    return Bundles({name: (CLIENT / name).read_text("utf-8") for name in LIBRARY_NAMES})


class LibraryRoute(Route):
    """Takes only the names of the library, and leaves all others to later routes."""

    def __init__(self, app: ASGIApp) -> None:
        super().__init__("/{name}", app)

    def matches(self, scope: Scope) -> tuple[Match, Scope]:
        """Return whether a request is for this route, and its parameters."""
        match, found = super().matches(scope)
        return (match, found) if found and is_in_library(found["path_params"]["name"]) else (Match.NONE, {})


class Library(SiteFiles):
    """The library beside one page."""

    def __init__(self) -> None:
        super().__init__(CLIENT)
        self.own_files: SiteFiles | None = None
        """The page's own files. One of them overrides a library file of the same name, unless that name is reserved."""
        self._compressor = Compressor(is_repeated=True)

    async def get_response(self, path: str, scope: Scope) -> Response:
        """Return the file with the name ``path``."""
        if scope["method"] not in ("GET", "HEAD"):
            raise HTTPException(405)
        wants_ours = path in _RESERVED or _OWN_QUERY in scope["query_string"].split(b"&")
        if path in LIBRARY_NAMES and not wants_ours and self.own_files:
            own = await asyncio.to_thread(self.own_files.real_path, Path(path))
            if own:
                return await self.own_files.get_response(path, scope)
        return await super().get_response(path, scope)

    async def _uncompressed(self, path: str, scope: Scope) -> Response:
        if path == LANGUAGE_SCRIPT:
            response = await asyncio.to_thread(self._language, Request(scope))
        else:
            response = await self._bundled(path)
        is_known = self.is_not_modified(response.headers, Headers(scope=scope))
        return NotModifiedResponse(response.headers) if is_known else response

    def _language(self, request: Request) -> Response:
        """Return the translations for the page. Its own catalogues are used only if they are public files of the
        site."""
        own = self.own_files
        if own is None or own.directory is None or "shared" in request.query_params:
            return language_answer(request, [])
        found = catalogues_in(Path(own.directory, "texts"))
        return language_answer(request, [path for path in found if own.real_path(Path("texts", path.name))])

    async def _bundled(self, path: str) -> Response:
        bundles, has_version = await asyncio.to_thread(_current_bundles), path not in LIBRARY_NAMES
        # A page that has stayed open during an upgrade asks for an old version. We send the current file instead, but
        # do not let the browser cache it under the old name.
        name = bundles.versioned(without_version(path)) if has_version else path
        if (content := bundles.files.get(name)) is None:
            raise HTTPException(404)
        headers = {
            "Cache-Control": _IMMUTABLE if has_version and name == path else "no-cache",
            "ETag": f'"{sha256(content).hexdigest()[:32]}"',
        }
        return Response(content, headers=headers, media_type=media_type(Path(name)))
