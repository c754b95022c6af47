"""Serves a user's folder. If it contains a single-page app, the app's index.html is also served for the paths of its
client-side router; see ``app_pages``."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from pathlib import Path
from typing import Final

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.types import Scope

from zyre.support.disk.user_files import read_user_file
from zyre.web.files.app_pages import AppMark, read_mark, relocated
from zyre.web.files.folder_lock import FolderLock
from zyre.web.files.module_scripts import MODULE_QUERY
from zyre.web.files.private_files import has_private_name
from zyre.web.files.site_files import SiteFiles
from zyre.web.http.media_types import content_type
from zyre.web.http.refusals import refused
from zyre.web.http.setup_check import SecretlyMissing

__all__ = ["FolderPages"]

_INDEX: Final = "index.html"
#: Maximum number of folder levels that are searched for an app's index.html. A request's path can have thousands.
_MAX_FOLDER_DEPTH: Final = 16
_BUILDING: Final = "This app is being built. It appears as soon as its index.html is there.\n"


class FolderPages(SiteFiles):
    """The files of a folder. If its index.html is an app, each load of that page calls ``on_groups`` with the app's
    groups. Without a ``lock``, all files are public."""

    def __init__(
        self,
        folder: str | os.PathLike[str],
        uploads: str | os.PathLike[str] | None,
        on_groups: Callable[[tuple[str, ...]], None] = lambda groups: None,
        lock: FolderLock | None = None,
    ) -> None:
        super().__init__(folder, uploads)
        self._on_groups, self._lock = on_groups, lock
        self._mark: AppMark | None = read_mark(os.path.join(folder, _INDEX))
        """The marker last read from the folder's index.html. It is kept while a bundler has deleted the file to rebuild
        it."""

    async def check_config(self) -> None:
        """Accept a missing folder: a bundler may delete it for a moment."""

    async def _uncompressed(self, path: str, scope: Scope) -> Response:
        if scope["method"] not in ("GET", "HEAD"):
            raise HTTPException(405)
        may_be_page = MODULE_QUERY not in Request(scope).query_params
        lock = None if self._lock is None or self._lock.admits(scope) else self._lock
        found = await asyncio.to_thread(self._resolve, Path(path), scope, lock) if may_be_page else path
        if isinstance(found, Response):
            if self._lock is not None and lock is None:
                # A new build may have changed the link's groups. The gate would refuse a request with the old ones.
                self._lock.admits(scope)
            return found
        if lock is not None and (refusal := await asyncio.to_thread(self._refusal, lock, Path(found), path, scope)):
            return refusal
        response = await super()._uncompressed(found, scope)
        if lock is None and self._lock is not None and response.headers.get("Cache-Control") == "no-cache":
            response.headers["Cache-Control"] = "private, no-cache"
        return response

    def _refusal(self, lock: FolderLock, path: Path, asked: str | Path, scope: Scope) -> Response | None:
        """Return the refusal for a request without the link, or None if its path is public. A folder stands for its
        index.html, or for its list. A missing file is refused, too, so that nobody can confirm a guessed name."""
        is_folder = self._is_folder(path)
        file = path / _INDEX if is_folder else path
        exists = bool(self.real_path(file))
        if (exists or not is_folder) and lock.is_public(file, self._mark.base if self._mark else ()):
            return None
        refusal = lock.refusal(depth := _depth(Path(asked), scope), scope)
        if depth and self._mark is None and not self._is_folder(Path(*path.parts[:1])):
            raise SecretlyMissing(refusal)  # a proxy may have left its prefix in the path, which the host must learn
        if exists:
            lock.warn(path, scope)
        return refusal

    def _is_folder(self, path: Path) -> bool:
        try:
            found, about = self.lookup_path(str(path))
        except OSError, ValueError:  # a name that no file can have
            return False
        return about is not None and os.path.isdir(found)

    def _resolve(self, asked: Path, scope: Scope, lock: FolderLock | None) -> Response | str:
        """Return the page of an app, or the path of the file to serve. ``lock`` is given for a request without the
        link."""
        path, base = asked, Path(*self._mark.base) if self._mark else Path()
        if path.is_relative_to(base) and not self.real_path(path):
            path = path.relative_to(base)
        if has_private_name(path) or (path.name != _INDEX and self.real_path(path)) or not _wants_page(path, scope):
            return str(path)
        if lock is not None and not lock.is_public(path if path.name == _INDEX else path / _INDEX, base.parts):
            return str(path)  # the app's page would reveal that no file or folder has this name
        for folder in (path, *path.parents)[-_MAX_FOLDER_DEPTH:]:
            if page := self.real_path(folder / _INDEX):
                answer = self._app_page(Path(page), folder, _depth(asked, scope), scope)
                return (answer and lock and self._refusal(lock, folder, asked, scope)) or answer or str(path)
        if self._mark is None:
            return str(path)
        answer = refused(503, "being-built", _BUILDING)
        answer.headers.update({"Refresh": "1", "Cache-Control": "no-store"})
        return answer

    def _app_page(self, page: Path, folder: Path, depth: int, scope: Scope) -> Response | None:
        """Return the first page of a folder, if it is that of an app."""
        mark = read_mark(str(page))
        if not folder.parts:
            self._mark = mark
            if mark is not None and self._uploads != page.parent:  # otherwise a guest may have uploaded the page
                self._on_groups(mark.groups)
        if mark is None or depth < len(folder.parts):  # a folder without "/" is redirected first
            return None
        at_file = Request({**scope, "root_path": "", "path": f"/{(folder / _INDEX).as_posix()}"})
        content = self.edit_page(page, at_file) if self.edit_page and _accepts_html(scope) else read_user_file(page)
        headers = {"Cache-Control": "no-cache", "Content-Type": content_type(str(page))}
        return HTMLResponse(relocated(content, depth - len(folder.parts), depth), headers=headers)


def _accepts_html(scope: Scope) -> bool:
    return "text/html" in Headers(scope=scope).get("accept", "")


def _wants_page(path: Path, scope: Scope) -> bool:
    """Whether a request for a missing path may get the app's page. Scripts, pictures and shared files must get a
    404."""
    return _accepts_html(scope) or path.name == _INDEX or not (path.suffix or path.is_relative_to("files"))


def _depth(path: Path, scope: Scope) -> int:
    """Return the number of folders in an address below the site, as a browser counts them."""
    encoded: int = (scope.get("raw_path") or b"").lower().count(b"%2f")
    return max(0, len(path.parts) - encoded - (not scope["path"].endswith("/")))
