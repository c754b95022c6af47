"""The web application: serves pages, the JavaScript module zyre.js, and the WebSocket through which pages join the
cluster."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Final

from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Mount, Route, WebSocketRoute
from starlette.types import Receive, Scope, Send

from zyre.node.base import BaseNode
from zyre.node.computer import without_mapping
from zyre.support.disk.textfiles import user_path
from zyre.valid_names import check_collection
from zyre.web.access.gate import Gate, Public
from zyre.web.access.invitation import Invitation
from zyre.web.connection.documents import Documents
from zyre.web.connection.gateway import Gateway
from zyre.web.connection.websocket import serve_page
from zyre.web.files.folder_lock import FolderLock
from zyre.web.files.folder_pages import FolderPages
from zyre.web.files.library import LIBRARY_NAMES, Library, LibraryRoute
from zyre.web.files.page_sources import Sources
from zyre.web.files.refusal_pages import RefusalPages
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.files.single_page import SinglePage
from zyre.web.files.site_files import SiteFiles
from zyre.web.http.hosts_and_origins import Guard
from zyre.web.http.proxy import Proxy, arrival_of
from zyre.web.limits import WebLimits
from zyre.web.site.addresses import SiteAddresses
from zyre.web.site.development import Development
from zyre.web.site.invite_dialog import InviteDialog
from zyre.web.site.wifi import Wifi

__all__ = ["PAGES", "WebApp"]

#: Folder with the JavaScript module zyre.js and the web pages that come with this package.
PAGES: Final = Path(__file__).parents[1] / "pages"


class WebApp:
    """An ASGI application that lets web pages join the cluster as guests: peers that a node represents."""

    def __init__(
        self,
        node: BaseNode,
        folder: str | os.PathLike[str] | None,
        invitations: Iterable[Invitation],
        *,
        hosts: Iterable[str] = (),
        limits: WebLimits | None = None,
        latest: Iterable[str] = (),
        files: str | os.PathLike[str] | None = None,
        store: str | os.PathLike[str] | None = None,
        develop: bool = False,
        proxy: Proxy | None = None,
        is_open: bool = False,
    ) -> None:
        self._is_open = is_open
        self.proxy = proxy or Proxy()
        self._folder = None if folder is None else user_path(folder)
        limits = limits or WebLimits()
        shared_folder = None if files is None else SharedFolder(files, limits)
        newest, kept = frozenset(check_collection("latest", latest)), None if store is None else Path(user_path(store))
        self.gateway = Gateway(node, invitations, limits, newest, shared_folder, kept)
        self._invite_dialog = InviteDialog(self.gateway.access, self.proxy)
        self._documents = Documents(self.gateway)
        self._libraries: dict[str, Library] = defaultdict(Library)
        """By the prefix of their page."""
        found = [*self.common_routes(""), *(() if shared_folder is None else shared_folder.routes)]
        if folder is not None:
            found += self._page_routes(Path(user_path(folder)), None if files is None else user_path(files), develop)
        self.addresses: SiteAddresses | None = None
        """The addresses for QR codes on pages. Without them, the codes have the address that the page itself uses."""
        self.wifi: Wifi | None = None
        """The Wi-Fi for which pages show a code."""
        starlette = Starlette(routes=found, middleware=[Middleware(Gate, self.gateway.access)])
        self.routes = starlette.router.routes
        names = check_collection("hosts", hosts)
        self.guard = Guard(starlette, names, lambda: self.gateway.access.site.origins, self.proxy, self._has_folder)
        starlette.add_exception_handler(404, self.guard.setup.not_found)
        self._outermost = RefusalPages(self.guard)

    def _has_folder(self, path: str) -> bool:
        """Whether the site has routes or files below a path such as ``/photos``. Clients without the link can ask this,
        so a subfolder that needs the link counts only if it is the prefix of the public address."""
        if any(f"{getattr(route, 'path', '')}/".startswith(f"{path}/") for route in self.routes):
            return True
        is_hidden = "/." in path or "\\" in path
        if self._folder is None or is_hidden or not os.path.isdir(f"{self._folder}/{path}"):
            return False
        return path == self.proxy.prefix or (lock := self.gateway.locks.get("")) is None or not lock.hides_folder(path)

    def common_routes(self, prefix: str) -> list[BaseRoute]:
        """Return the routes that every page needs next to it, such as its WebSocket and zyre.js. ``prefix`` is the
        page's path."""
        return [
            WebSocketRoute("/zyre.ws", partial(serve_page, self.gateway, prefix)),
            WebSocketRoute("/documents/{name:path}", self._documents.serve),
            LibraryRoute(Public(self._libraries[prefix])),
            Route("/zyre.qr", self._invite, methods=["POST"]),
        ]

    def mount_files(self, prefix: str, pages: SiteFiles) -> Mount:
        """Return the route for the files of the page at ``prefix``. These files take precedence over zyre's own
        scripts."""
        self._libraries[prefix].own_files = pages
        shared_folder = self.gateway.stores.files.get(prefix)
        if shared_folder is not None and pages.takes_uploads:
            shared_folder.reserved = LIBRARY_NAMES  # otherwise a guest could replace a script that the page imports
        return Mount("/", Public(pages))

    def lock_folder(self, prefix: str, folder: Path) -> FolderLock | None:
        """Return the lock for the folder of the page at ``prefix``, or None if the site is open to everyone."""
        if self._is_open:
            return None
        lock = self.gateway.locks[prefix] = FolderLock(self.gateway.access, folder, prefix)
        return lock

    def _page_routes(self, path: Path, uploads: str | None, develop: bool) -> list[BaseRoute]:
        """Return the routes for a folder with pages, or for a single one."""
        access, first = self.gateway.access, "index.html"
        routes: list[BaseRoute] = []
        if path.is_file():
            page = path.resolve()
            sources, first = Sources(page.parent), page.name
            access.set_groups(sources.groups(page))
            pages: SiteFiles = SinglePage(page, sources, uploads, access.set_groups)
        else:
            lock = self.lock_folder("", path)
            sources, pages = Sources(path), FolderPages(path, uploads, access.set_app_groups, lock)
            routes += [] if lock is None else [lock.route]
        if not develop:
            return [*routes, self.mount_files("", pages)]
        development = Development(sources, first)
        pages.edit_page = development.with_script
        return [*routes, WebSocketRoute("/zyre.develop", development.serve), self.mount_files("", pages)]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request."""
        await self._outermost(scope, receive, send)

    async def _invite(self, request: Request) -> Response:
        host = ""
        if self.addresses is not None and request.client is not None:
            reached, port = request.scope["server"]
            host = (
                f"{self.addresses.host_beside(without_mapping(request.client.host), without_mapping(reached))}:{port}"
            )
        problem = self.guard.setup.check_sender(arrival_of(request.scope))
        return await self._invite_dialog.answer(request, host, self.wifi, problem)
