"""Serves pages with their programs: one of them directly, or several behind a home page.

All pages share one gateway, so a phone is one guest with one name. Each page has its path, its group and its files.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from starlette.responses import RedirectResponse, Response
from starlette.routing import BaseRoute, Mount, Route
from starlette.types import ASGIApp, Receive, Scope, Send

from zyre.support.markup import url_part
from zyre.web.access.gate import entry_of
from zyre.web.access.invitation import Invitation
from zyre.web.access.link_history import LinkHistory
from zyre.web.access.link_validity import Grant, NotAdmitted
from zyre.web.files.app_pages import app_groups
from zyre.web.files.folder_pages import FolderPages
from zyre.web.files.library import linked_page
from zyre.web.files.page_sources import Sources
from zyre.web.files.single_page import SinglePage
from zyre.web.files.site_files import SiteFiles
from zyre.web.site.app import PAGES, WebApp
from zyre.web.site.fallback_page import fallback_page
from zyre.web.site.page import Page
from zyre.web.site.page_loading import first_file
from zyre.web.site.program_calls import ProgramCalls
from zyre.web.site.server import Link, Listening, Site, start_site
from zyre.web.site.webdav_routes import FolderMount, options_answer

__all__ = ["groups_of", "serve_pages"]


class _PageFiles(FolderPages):
    """The folder of a page, without its program. A ready page also keeps its notes for translators to itself."""

    async def get_response(self, path: str, scope: Scope) -> Response:
        if scope["method"] == "OPTIONS" and path == os.curdir:
            return options_answer()
        return fallback_page(path, scope) or await super().get_response(path, scope)

    def lookup_path(self, path: str) -> tuple[str, os.stat_result | None]:
        found, about = super().lookup_path(path)
        is_for_translators = found.lower().endswith(".md") and Path(found).is_relative_to(PAGES.resolve())
        return ("", None) if is_for_translators or found.lower().endswith((".py", ".pyc")) else (found, about)


class _Mounted:
    """A page in a site."""

    def __init__(self, page: Page, prefix: str, app: WebApp, is_household: bool) -> None:
        self.group, self._page, self._app, self._prefix = page.group, page, app, prefix
        self._about = {
            "name": page.name,
            "hasHome": bool(prefix),
            "isHousehold": is_household,
        }
        self._calls = ProgramCalls(page, app.gateway)
        if page.files is not None:
            app.gateway.stores.files[prefix] = page.files
            page.files.on_name, page.files.hidden, page.files.group = self._on_file, page.hidden, page.group
        if not page.stores_state:
            app.gateway.stores.unstored.add(page.group)
        if page.rights == "maps":
            app.gateway.stores.guarded.add(page.group)
        app.gateway.pages[prefix] = self

    @property
    def routes(self) -> list[BaseRoute]:
        source, files = self._page.source, self._page.files
        pages: SiteFiles
        lock = None if source.is_file() or source.parent == PAGES else self._app.lock_folder(self._prefix, source)
        if source.is_file():
            pages = SinglePage(source, Sources(source.parent), None, lambda groups: None)
        else:
            pages = _PageFiles(source, None if files is None else files.folder, lock=lock)
        if source.parent == PAGES:
            pages.edit_page, pages.edits_always = linked_page, True
        pages.hidden = self._page.hidden
        mounts = [FolderMount(f"/{path}", self._with_link(app)) for path, app in self._page.mounts.items()]
        own_files = self._app.mount_files(self._prefix, pages)
        unlocking = [] if lock is None else [lock.route]
        return [self._calls.route, *unlocking, *mounts, *(() if files is None else files.routes), own_files]

    def _with_link(self, app: ASGIApp) -> ASGIApp:
        """Wrap an application that checks passwords of its own, so that it stops working when the guests' link
        expires."""

        async def answer(scope: Scope, receive: Receive, send: Send) -> None:
            entry_of(scope).with_grant(Grant(self._page.surroundings.key, is_own=True))
            await app(scope, receive, send)

        return answer

    def welcome(self, uuid: str, grant: Grant) -> Mapping[str, Any]:
        invitation = self._app.gateway.access.right(grant).invitation
        about = {**self._about, "isHost": invitation.is_host, "token": self._calls.token(uuid, grant)}
        return {"rights": invitation.rights_in(self.group), "page": about}

    def _on_file(self, name: str, query: Mapping[str, str]) -> None:
        with suppress(NotAdmitted):
            self._page.on_file(self._calls.caller(query.get("by", "")), name)


def groups_of(page: Page) -> frozenset[str]:
    """Return the group of a page, and those that a user's page names."""
    if groups := app_groups(page.source):
        return frozenset({page.group, *groups})
    first = first_file(page)
    return frozenset({page.group, *(() if page.source.parent == PAGES else Sources(first.parent).groups(first))})


def serve_pages(
    pages: Sequence[Page],
    invitation: Invitation,
    host_key: str,
    listening: Listening,
    history: LinkHistory,
    is_open: bool = False,
) -> tuple[Site, Link]:
    """Serve the first page at the link, and the others below it. Returns the site, and the link for its host. Raises
    InvalidConfig, AddressInUse, NetworkError."""
    first, *others = pages
    hidden = [path for page in pages for path in page.hidden]
    for page in pages:
        page.hidden = hidden
    groups = {page: groups_of(page) for page in pages}
    free = frozenset(group for page in pages if page.rights == "all" for group in groups[page])
    guarded = {page.group for page in pages if page.rights != "all"}
    guests = replace(invitation, groups=frozenset().union(*groups.values()), only_own=True, open_groups=free - guarded)
    host = replace(guests, key=host_key, only_own=False, is_host=True, is_private=True)
    app = WebApp(
        first.node,
        None,
        [guests, host],
        hosts=listening.hosts,
        store=first.surroundings.data,
        proxy=listening.proxy,
        is_open=is_open,
    )
    # If one page names the group of another, the state stays with the page that the group belongs to.
    named = {group: page.surroundings.data for page in reversed(pages) for group in groups[page]}
    app.gateway.stores.folders = named | {page.group: page.surroundings.data for page in pages}
    for page in others:
        prefix = f"/{page.name}"
        routes = _Mounted(page, prefix, app, bool(listening.household)).routes
        app.routes.append(Route(prefix, RedirectResponse(f"{url_part(page.name)}/")))  # people type it without the "/"
        app.routes.append(Mount(prefix, routes=[*app.common_routes(prefix), *routes]))
    app.routes.extend(_Mounted(first, "", app, bool(listening.household)).routes)
    site = start_site(app, guests, f"{first.name} {first.group}", listening, first.rules, history)
    return site, site.link(host_key)
