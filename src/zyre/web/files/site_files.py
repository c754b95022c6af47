"""Serves the pages in a folder, and a list of its files if it has no first page. Private files are not served."""

from __future__ import annotations

import asyncio
import logging
import os
import sys
from collections.abc import Callable, Collection
from pathlib import Path, PureWindowsPath
from typing import Final

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import FileResponse, RedirectResponse, Response
from starlette.staticfiles import NotModifiedResponse, StaticFiles
from starlette.types import Scope

from zyre.files.names import is_allowed_on_windows
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.folders.walk import files_in
from zyre.support.markup import url_part
from zyre.web.files.folder_index import folder_index
from zyre.web.files.module_scripts import MODULE_QUERY
from zyre.web.files.page_sources import CODE_TYPES, PAGE_TYPES, Sources
from zyre.web.files.private_files import has_private_content, has_private_name
from zyre.web.files.shared_listing import LINE_BREAK, PRIVATE, is_among
from zyre.web.http.compression import Compressor
from zyre.web.http.media_types import content_type
from zyre.web.http.user_file_response import UserFileResponse

__all__ = ["LocalFiles", "SiteFiles"]

_CONDITIONS: Final = (b"if-none-match", b"if-modified-since")
_SHARED: Final = "it is a shared file, which only a page gets, through room.files"

_log = logging.getLogger("zyre")


class LocalFiles(StaticFiles):
    """Like ``StaticFiles``, but on Windows it refuses paths that name a drive, a network computer, an alternate data
    stream or a device. Merely checking whether ``COM1`` exists would open the serial port."""

    def lookup_path(self, path: str) -> tuple[str, os.stat_result | None]:
        """Return the real path of a file and its properties, or no properties if there is no such file."""
        if sys.platform == "win32" and not all(map(is_allowed_on_windows, PureWindowsPath(path).parts)):
            return "", None
        try:
            return super().lookup_path(path)
        except ValueError:  # a link to another drive
            return "", None

    def file_response(
        self, full_path: str | os.PathLike[str], stat_result: os.stat_result, scope: Scope, status_code: int = 200
    ) -> Response:
        response = UserFileResponse(full_path, status_code, stat_result=stat_result)
        is_cached = self.is_not_modified(response.headers, Headers(scope=scope))
        return NotModifiedResponse(response.headers) if is_cached else response


class SiteFiles(LocalFiles):
    """Serves the files of one folder. ``uploads`` is the shared folder, if there is one. Its files have routes of their
    own, so they are not served here even if they lie within ``folder``."""

    def __init__(self, folder: str | os.PathLike[str], uploads: str | os.PathLike[str] | None = None) -> None:
        super().__init__(directory=folder, html=True)
        self.edit_page: Callable[[Path, Request], bytes] | None = None
        """Returns the content that a browser gets in place of an HTML file."""
        self.edits_always = False
        """Whether ``edit_page`` also applies when a script fetches a page, as it does to keep the page for offline
        use."""
        self.hidden: Collection[Path] = ()
        """Further private files."""
        self._folder = folder
        self._uploads = None if uploads is None else Path(os.path.realpath(uploads))
        self.takes_uploads = self._uploads == Path(os.path.realpath(folder))
        """Whether guests add files to this very folder."""
        self._sources = Sources(folder)
        self._compressor = Compressor()
        self._has_warned = False
        self._unlisted = LeftOut(f"not listed from {folder}")

    async def get_response(self, path: str, scope: Scope) -> Response:
        """Return a file, or a list of the files in a folder. Browsers must ask each time whether the file has changed,
        so that a changed page appears at once."""
        request = Headers(scope=scope)
        try:
            original = await self._uncompressed(path, scope)
            response = await self._compressor.encode(original, request)
        except OSError:  # it was deleted a moment ago, or this program may not read it
            raise HTTPException(404) from None
        if response is not original and self.is_not_modified(response.headers, request):
            return NotModifiedResponse(response.headers)
        return response

    async def _uncompressed(self, path: str, scope: Scope) -> Response:
        request = Request(scope)
        is_module = MODULE_QUERY in request.query_params
        is_fetched = self.edits_always and Path(path).suffix in ("", *PAGE_TYPES)
        edit = self.edit_page if is_module or is_fetched or "text/html" in request.headers.get("accept", "") else None
        try:
            # An edited page can change while its file stays the same. So we drop the conditional headers, which would
            # otherwise lead to a 304.
            headers = [pair for pair in scope["headers"] if not (edit and pair[0] in _CONDITIONS)]
            response = await super().get_response(path, {**scope, "headers": headers})
            if isinstance(response, FileResponse):
                file, kind = Path(response.path), await asyncio.to_thread(content_type, response.path)
                if edit and file.suffix.lower() in PAGE_TYPES:
                    response = Response(await asyncio.to_thread(edit, file, request), response.status_code)
                    kind = "text/javascript; charset=utf-8" if is_module else kind
                response.headers["Content-Type"] = kind
        except HTTPException as error:
            if error.status_code != 404:
                raise
            return await asyncio.to_thread(self._list, path, scope)
        response.headers["Cache-Control"] = "no-cache"
        return response

    def lookup_path(self, path: str) -> tuple[str, os.stat_result | None]:
        """Return the real path of a file and its properties, or no properties if there is no such file to serve."""
        found, about = super().lookup_path(path)
        if about is None or not self._why_private(path, found):
            return found, about
        if not self._has_warned:  # once, because any phone can ask for such a file again and again
            self._has_warned = True
            _log.warning("%r is not served: it looks like a hidden or shared file, a backup, a key or a store", found)
        return "", None

    def real_path(self, path: Path) -> str:
        """Return the real path of a file that is served, or an empty text."""
        try:
            found, about = self.lookup_path(str(path))
        except OSError, ValueError:  # a name that no file can have
            return ""
        return found if about is not None and os.path.isfile(found) else ""

    def _why_private(self, path: str, found: str) -> str:
        """Return the reason why a file is not public, or an empty text. ``path`` is its name in the request, and
        ``found`` its real path, which is different for a link."""
        folder, real = os.path.realpath(self._folder), Path(found)
        if has_private_name(path) or has_private_name(real.relative_to(folder)):
            return PRIVATE
        if self._uploads is not None and self._uploads != Path(folder) and real.is_relative_to(self._uploads):
            return _SHARED
        if self._uploads == Path(folder) and real.is_file() and not self._is_part_of_page(real):
            return _SHARED
        return PRIVATE if real.is_file() and (is_among(real, self.hidden) or has_private_content(real)) else ""

    def _is_part_of_page(self, path: Path) -> bool:
        """Whether a file must be public although its folder is also the shared folder. This holds for the pages and the
        files that they need, because a browser loads these before it can present the link."""
        is_shared = path.parent == self._uploads and path.suffix.lower() not in CODE_TYPES
        return not is_shared or any(self._sources.names(page, path) for page in files_in(path.parent, *PAGE_TYPES))

    def _list(self, path: str, scope: Scope) -> Response:
        """Return a directory listing for a folder. A site that has an index.html gets no listings, because its author
        decides through links what visitors see."""
        try:
            folder, about = self.lookup_path(path)
        except OSError, ValueError:  # a name that no file can have
            raise HTTPException(404) from None
        if about is None or not os.path.isdir(folder) or os.path.exists(os.path.join(self._folder, "index.html")):
            raise HTTPException(404)
        if not scope["path"].endswith("/"):
            return RedirectResponse(f"{url_part(os.path.basename(path))}/")
        left_out: dict[str, str] = {}
        page = folder_index(
            Request(scope), folder, len(Path(path).parts), lambda name: self._why(os.path.join(path, name)), left_out
        )
        self._unlisted.update(self._unlisted.reasons | {str(Path(path, name)): why for name, why in left_out.items()})
        return page

    def _why(self, path: str) -> str:
        """Return the reason why a file is not served, or an empty text."""
        if "\n" in path:
            return LINE_BREAK
        try:
            found, about = super().lookup_path(path)
            return "a link that leads out of the folder" if about is None else self._why_private(path, found)
        except OSError as error:
            return reason_of(error)
