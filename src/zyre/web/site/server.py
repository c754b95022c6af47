"""Serves a site, and makes the links to it. Its pages join the cluster as guests."""

from __future__ import annotations

import asyncio
import logging
import os
import socket
import threading
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import quote
from weakref import WeakValueDictionary

from zyre.clock.service import clock_of
from zyre.errors import InvalidConfig, NodeNotStarted
from zyre.node.base import BaseNode
from zyre.services.circles import circles_of
from zyre.services.runtime import runtime_of
from zyre.support.closing import Closing
from zyre.support.disk.textfiles import user_path
from zyre.support.installation import how_to_install
from zyre.valid_names import check_collection
from zyre.web.access.invitation import Invitation, Rights
from zyre.web.access.link_history import LinkHistory
from zyre.web.access.page_groups import keep_from_strangers
from zyre.web.access.served_site import ServedSite
from zyre.web.access.site_rules import SiteRules, has_every_group
from zyre.web.files.app_pages import app_groups, is_unbuilt
from zyre.web.files.page_sources import PAGE_TYPES
from zyre.web.files.single_page import group_of
from zyre.web.http.descriptors import reserve_descriptors
from zyre.web.http.ports import listen
from zyre.web.http.proxy import Proxy
from zyre.web.http.server_thread import ServerThread
from zyre.web.http.tls_files import check_certificate
from zyre.web.limits import MAX_GUESTS_PER_LINK, WebLimits
from zyre.web.site.addresses import SiteAddresses
from zyre.web.site.app import WebApp
from zyre.web.site.local_name import LocalName, Naming
from zyre.web.site.qr import qr_svg, qr_text
from zyre.web.site.wifi import Wifi
from zyre.web.stores.devices import counted_devices
from zyre.web.stores.gateway_machine import note_names, runner_of

if TYPE_CHECKING:
    from zyre.web.site.household.setup import Setup

from zyre.web.access.new_links import new_invitation

__all__ = ["Link", "Listening", "Site", "app", "own_groups", "serve", "serve_folder", "start_site"]

#: Seconds to wait before importing zeroconf, so that the import does not delay printing the link.
_NAME_DELAY: Final = 0.2

_log = logging.getLogger("zyre")


def own_groups(path: str | os.PathLike[str] | None, files: str | os.PathLike[str] | None) -> tuple[str, ...]:
    """Return the group of a single HTML file, or the groups of an app, the main one first."""
    if path is None:
        return ()
    source = Path(user_path(path))
    if files is not None and source.resolve() == Path(user_path(files)).resolve():
        return ()  # a guest may have uploaded the first page
    return (group_of(source),) if source.is_file() else app_groups(source)


def _for_page(
    node: BaseNode, invitation: Invitation, path: str | os.PathLike[str] | None, files: str | os.PathLike[str] | None
) -> Invitation:
    """Return the invitation for a site. If the caller gave no groups, they are taken from the single HTML file or the
    app. The group that is named after the file is closed to strangers, because nobody has chosen to publish in it."""
    if invitation.groups or path is None or not (groups := own_groups(path, files)):
        return invitation
    if os.path.isfile(user_path(path)):
        keep_from_strangers(node, groups[0])
    return replace(invitation, groups=frozenset(groups), main=groups[0])


def _check_pages(path: str, files: str | os.PathLike[str] | None) -> None:
    if os.path.isdir(path):
        if not os.path.isfile(os.path.join(path, "index.html")):
            if files is not None and Path(path).resolve() == Path(user_path(files)).resolve():
                result = "omits its shared files. Write a page that shows room.files"
            else:
                result = "shows a list of its files"
            _log.warning("%s has no index.html, so the link %s", path, result)
        elif is_unbuilt(path):
            _log.warning("%s has the sources of an app. Run 'npm run build', and serve its folder dist", path)
    elif not (os.path.isfile(path) and path.lower().endswith(PAGE_TYPES)):
        raise InvalidConfig(f"{path!r} is not a folder with pages, nor a file with the ending .html")


class Listening(NamedTuple):
    """Where a server listens, and how it encrypts; see ``serve``."""

    port: int | None = None
    address: str | None = None
    hosts: tuple[str, ...] = ()
    tls: str | os.PathLike[str] | None = None
    tls_key: str | os.PathLike[str] | None = None
    household: str | os.PathLike[str] | bool = False
    naming: Naming | None = None
    proxy: Proxy | None = None
    last_port: int = 0
    """The port of the site's last run. It is tried first, unless bookmarks have another one."""
    has_crashed: bool = False
    """Whether the last run has crashed. Open pages then wait at ``last_port``, so it comes before the bookmarks."""


class Link:
    """A link to a web page that joins the cluster. It contains the key that the page needs to join."""

    def __init__(self, url: str) -> None:
        self.url = url

    @property
    def qr(self) -> str:
        """QR code for a terminal."""
        return qr_text(self.url)

    @property
    def svg(self) -> str:
        """QR code as an SVG picture."""
        return qr_svg(self.url)

    def __str__(self) -> str:
        return self.url


class Site(Link, Closing):
    """A running web server. Its thread has an event loop of its own, so it works beside threads, asyncio, trio and
    GUIs. Use it in a ``with`` block, or call ``close``. Its links follow the address of the computer."""

    def __init__(
        self,
        app: WebApp,
        sockets: list[socket.socket],
        hosts: list[str],
        first: Invitation,
        name: str,
        tls: tuple[str, str] | None,
        private: frozenset[str] = frozenset(),
        setup: Setup | None = None,
        rules: SiteRules | None = None,
        history: LinkHistory | None = None,
        local_name: LocalName | None = None,
    ) -> None:
        super().__init__("")
        self._setup, self._local_name = setup, local_name
        self.setup: Link | None = None if setup is None else Link("")
        """With ``household``: the link to the steps by which a phone comes to trust the household."""
        self.fingerprint = "" if setup is None else setup.fingerprint
        """With ``household``: the SHA-256 hash of its certificate, which people compare with that on the phone."""
        self._scheme = "http" if tls is None else "https"
        self.port: int = sockets[0].getsockname()[1]
        self._app, self._key = app, first.key
        self._links: WeakValueDictionary[str, Link] = WeakValueDictionary()
        self._lock = threading.Lock()
        """Protects the links, which the server's thread changes."""
        self._answering: asyncio.Task[None] | None = None
        gateway, access = app.gateway, app.gateway.access
        rules = rules or SiteRules(circles_of(gateway.node))
        rules.private |= private
        access.site = ServedSite(name, (), access.invitations, rules, history or LinkHistory(), gateway.on_gateways)
        self._phone_urls: tuple[str, ...] = ()
        """The ``urls`` that other devices can reach."""
        self._assigned_urls: tuple[str, ...] | None = None
        self.name_url = ""
        """With ``name``: the link for bookmarks, which has a name with ``.local`` in the place of the address."""
        self._move(hosts)
        largest = max(2 * gateway.limits.frame, gateway.limits.edit)
        for link in tuple(access.invitations.values()):
            note_names(gateway.node, *link.groups, *link.documents, is_open=False)
        self._reserve_descriptors(first)
        self._server = ServerThread(app, sockets[0], tls, largest, self._begin, self._end, self._follow)
        self._announce()

    @property
    def urls(self) -> tuple[str, ...]:
        """The link to the site, once for each address of this computer. The first is ``url``; addresses of container
        bridges and unplugged interfaces come last. If you assign a value, it is kept until the site's address changes.
        """
        if self._assigned_urls is not None:
            return self._assigned_urls
        addresses = self._app.addresses
        inner = [] if addresses is None or self._app.proxy.url else addresses.inner_hosts
        return tuple(dict.fromkeys((*self._phone_urls, *(_url(place, self._key) for place in self._places(inner)))))

    @urls.setter
    def urls(self, urls: tuple[str, ...]) -> None:
        self._assigned_urls = urls

    def _follow(self) -> None:
        """Give the certificate and the links the present addresses of the computer."""
        if (addresses := self._app.addresses) is not None:
            addresses.refresh()
            self._app.guard.addresses = addresses.all_hosts
            self._app.guard.is_waiting &= addresses.is_waiting
            if self._setup is not None:
                self._setup.renew([*addresses.all_hosts, *_hosts_of(self._local_name)])
            self._move(addresses.hosts)

    def _move(self, hosts: list[str]) -> None:
        gateway, names = self._app.gateway, _hosts_of(self._local_name)
        public = (self._app.proxy.url,) if self._app.proxy.url else ()
        site, places, named = gateway.access.site, (*public, *self._places(hosts)), self._places(names)
        if (places, named) == (site.places, site.named_places):
            return
        with runner_of(gateway.node).use() as directory:
            directory.move(site, places, named)
        if self.setup is not None and self._setup is not None:
            self.setup.url = f"http://{hosts[0]}:{self._setup.port}/"
        with self._lock:
            for key, link in self._links.items():
                link.url = _url(places[0], key)
        if names:
            self._app.guard.local_name, self.name_url = names[0], _url(named[0], self._key)
        self._phone_urls = tuple(_url(place, self._key) for place in public or places)
        self.url, self._assigned_urls = self._phone_urls[0], None
        gateway.on_gateways()

    def _places(self, hosts: list[str]) -> tuple[str, ...]:
        return tuple(f"{self._scheme}://{host}:{self.port}" for host in hosts)

    def _reserve_descriptors(self, invitation: Invitation) -> None:
        self._app.gateway.sessions.places = reserve_descriptors(min(invitation.guests, MAX_GUESTS_PER_LINK))

    def _announce(self) -> None:
        """Send the addresses of this site and its invitations (keys for links) to the other nodes that serve it."""
        with runner_of(self._app.gateway.node).use() as directory:
            directory.open(self._app.gateway.access.site)

    def _begin(self) -> None:
        self._app.gateway.stores.restore(tuple(self._app.gateway.access.invitations.values()))
        if self._local_name is not None and self._app.addresses is not None:
            self._answering = asyncio.create_task(self._answer_for(self._local_name, self._app.addresses))

    async def _answer_for(self, name: LocalName, addresses: SiteAddresses) -> None:
        await asyncio.sleep(_NAME_DELAY)
        await asyncio.to_thread(import_module, "zeroconf")
        from zyre.web.site.multicast_dns import Responders

        await Responders(name, addresses, self._scheme, self.port).run()

    async def _end(self) -> None:
        await self._app.gateway.farewell()
        if self._answering is not None and self._answering.cancel():
            await asyncio.wait([self._answering])

    def invite(
        self,
        groups: Iterable[str] = (),
        *,
        read_only: bool = False,
        seconds: float | None = None,
        guests: int = 200,
        documents: Iterable[str] = (),
        once: bool = False,
        rights: Rights = "all",
        key: str | None = None,
        private: bool = False,
        functions: Iterable[str] = (),
    ) -> Link:
        """Return another link to the site, with the rights that the arguments describe; see ``serve``. With ``once``,
        only the first page that opens the link may join, but this page may be reloaded. Pages that were opened with a
        ``private`` link invite others with the first link of the site, not with their own."""
        invitation = new_invitation(
            groups,
            read_only=read_only,
            seconds=seconds,
            guests=guests,
            documents=documents,
            once=once,
            rights=rights,
            key=key,
            functions=functions,
        )
        access = self._app.gateway.access
        first = access.invitations.get(self._key)
        if invitation.key == self._key:
            raise InvalidConfig("the first link of this site has the same key; each link needs its own")
        if first is not None and first.main and not invitation.groups:
            invitation = replace(invitation, groups=first.groups, main=first.main, fixed_groups=first.fixed_groups)
        self._reserve_descriptors(invitation)
        access.add(replace(invitation, is_private=private))
        self._announce()
        return self.link(invitation.key)

    def show_wifi(self, wifi: Wifi | None) -> None:
        """Let the button "Invite" on the pages show a code for this Wi-Fi, too."""
        self._app.wifi = wifi

    def link(self, key: str) -> Link:
        """Return the link that has a key of this site."""
        with self._lock:
            return self._links.setdefault(key, Link(_url(self._app.gateway.access.site.places[0], key)))

    @property
    def upstream(self) -> str:
        """With ``public_url``: the address of the server itself, to which the proxy passes requests on."""
        return self._app.gateway.access.site.places[1] if self._app.proxy.url else ""

    @property
    def guests(self) -> int:
        """Number of web pages that have joined the cluster."""
        return len(self._app.gateway.sessions)

    @property
    def devices(self) -> str:
        """The devices that have joined, in words: "3 phones, 1 screen"."""
        return counted_devices(self._app.gateway.shown_fields())

    def close(self) -> None:
        """Stop the server. All pages that have joined the cluster through it leave. A second call does nothing."""
        if self._server.is_inherited:
            return
        with runner_of(self._app.gateway.node).use() as directory:
            directory.close(self._app.gateway.access.site)
        self._server.stop()
        if self._setup is not None:
            self._setup.close()
        if self._local_name is not None:
            self._local_name.close()

    def __repr__(self) -> str:
        place = self.url.partition("#")[0]  # the key is left out, because a repr may be logged
        return f"<Site {place}, {self.guests} guests>"


def _url(place: str, key: str) -> str:
    return f"{place}/#{quote(key)}"


def _hosts_of(name: LocalName | None) -> list[str]:
    return [] if name is None else [name.host]


def _naming(name: str | None, store: str | os.PathLike[str] | None) -> Naming | None:
    if not isinstance(name, str | None):
        raise InvalidConfig(f"the name of a site is a text, such as name='kitchen', not {name!r}")
    return None if name is None else Naming(name, "", store)


def _check_node(node: BaseNode) -> None:
    if not node.endpoint:
        raise NodeNotStarted("zyre.web.serve")
    runtime_of(node).real_host("zyre.web.serve()")


def serve(
    node: BaseNode,
    folder: str | os.PathLike[str] | None = None,
    *,
    groups: Iterable[str] = (),
    read_only: bool = False,
    seconds: float | None = None,
    guests: int = 200,
    port: int | None = None,
    address: str | None = None,
    hosts: Iterable[str] = (),
    latest: Iterable[str] = (),
    limits: WebLimits | None = None,
    key: str | None = None,
    files: str | os.PathLike[str] | None = None,
    tls: str | os.PathLike[str] | None = None,
    tls_key: str | os.PathLike[str] | None = None,
    documents: Iterable[str] = (),
    rights: Rights = "all",
    store: str | os.PathLike[str] | None = None,
    develop: bool = False,
    household: str | os.PathLike[str] | bool = False,
    name: str | None = None,
    proxies: Iterable[str] = (),
    public_url: str | None = None,
    functions: Iterable[str] = (),
    open: bool = False,
) -> Site:
    """Serve the pages in a folder, or one HTML file, and let them join the cluster as guests of a running node.

    The link in ``site.url`` and ``site.qr`` allows up to ``guests`` pages at a time to join ``groups``, for ``seconds``
    or without end, and to send unless ``read_only``. In the groups of ``latest``, a slow page gets only the newest
    message of each sender. Without ``groups``, one file gets those that it names, and one with its name in capitals.

    The files in ``folder`` need the link, except for index.html and what it refers to. With ``open``, everyone in the
    network can read them.

    Pages may call the functions and services that ``functions`` names, at this node or at any other that it would call.
    They can call no others, not even those of this node.

    Pages share the state and the event log of their groups. With ``rights="own"``, they may not change the values of
    others. ``store`` is a folder in which these states are kept. With ``develop``, open pages are loaded again when
    their files were saved, and errors in their scripts are logged.

    ``key`` is the secret text in the link, by default a new random one. If a program gives ``key`` and ``port``, the
    link stays the same after a restart: printed codes stay valid, and open pages continue.

    ``files`` is a folder: pages can download its files, and upload files to it. ``documents`` are names of documents
    that editors in pages can open; see docs/reference/documents.md.

    ``port`` is by default the first free one from 8080. ``address`` is where the server listens: by default on all
    addresses, or on loopback if the node uses loopback. ``hosts`` are further names of this computer; the link contains
    the first of them. With ``name="kitchen"``, the site also answers at a name such as ``kitchen-k7m2q.local``, which
    ``site.name_url`` has; see docs/reference/site-names.md.

    ``tls`` is a certificate in PEM that browsers trust, followed by its chain, and ``tls_key`` its private key if that
    is in another file. With ``household``, the authority of a household makes the certificate: True for the one in
    the home folder, or its folder; see docs/reference/household.md. Without these arguments, pages are not encrypted.

    Behind a reverse proxy, ``public_url`` is the address for the links, such as ``https://party.example/quiz/``.
    Forwarded headers count only from the IP addresses or networks in ``proxies``; see docs/reference/proxies.md.

    Nodes on paired computers may serve the same site: the same groups, and a folder with the same name. A link from one
    node is valid at all of them, also for their ``files``, and when a node dies, its pages continue at another.

    Raises InvalidName, InvalidConfig, NodeNotStarted, AddressInUse, NetworkError, and UsageError for a node in the
    simulator.
    """
    _check_node(node)
    invitation = new_invitation(
        groups,
        read_only=read_only,
        seconds=seconds,
        guests=guests,
        key=key,
        documents=documents,
        rights=rights,
        functions=functions,
    )
    naming, proxy = _naming(name, store), Proxy(proxies, public_url)
    listening = Listening(port, address, check_collection("hosts", hosts), tls, tls_key, household, naming, proxy)
    rules = SiteRules(circles_of(node), may_add_names=partial(has_every_group, node))
    history = LinkHistory(key is None and files is None)
    options = {"limits": limits, "latest": latest, "files": files, "store": store, "develop": develop}
    return serve_folder(node, folder, invitation, listening, rules, history, None, is_open=open, **options)


def serve_folder(
    node: BaseNode,
    folder: str | os.PathLike[str] | None,
    invitation: Invitation,
    listening: Listening,
    rules: SiteRules,
    history: LinkHistory,
    complete: Callable[[Invitation], Invitation] | None = None,
    **options: Any,
) -> Site:
    """Like ``serve``. ``complete`` adds the page's own groups to the invitation; by default, only an invitation without
    groups gets them. ``options`` are arguments for ``WebApp``."""
    if folder is not None:
        _check_pages(folder := user_path(folder), options.get("files"))
    name = " ".join(["" if folder is None else Path(folder).resolve().name, *sorted(invitation.groups)])
    files = options.get("files")
    if not invitation.groups and folder is not None and os.path.isdir(folder) and (own := own_groups(folder, files)):
        name += f" {own[0]}"  # most apps are built into a folder of the same name
    invitation = _for_page(node, invitation, folder, files) if complete is None else complete(invitation)
    application = WebApp(node, folder, [invitation], hosts=listening.hosts, proxy=listening.proxy, **options)
    return start_site(application, invitation, name, listening, rules, history)


def start_site(
    application: WebApp, first: Invitation, name: str, listening: Listening, rules: SiteRules, history: LinkHistory
) -> Site:
    """Start the server for an application. If other nodes serve a site with the same ``name``, pages can fail over to
    them, as far as ``rules`` permits. Raises InvalidConfig, AddressInUse, NetworkError."""
    node, (port, address, names, tls, tls_key, household, naming, *_) = application.gateway.node, listening
    clock_of(node)  # start the clock now: it needs two seconds to synchronize, which would delay the first page
    addresses = application.addresses = SiteAddresses(node, address, names)
    application.guard.addresses = addresses.all_hosts
    application.guard.is_waiting = addresses.is_waiting and not addresses.is_confined
    with ExitStack() as stack:
        keys = setup = None
        if tls is not None and household:
            raise InvalidConfig(
                "a site has either a certificate of its own (--tls), or one of the household (--encrypt)"
            )
        if tls is not None:
            check_certificate(*(keys := (user_path(tls), user_path(tls_key or tls))))
        local_name = None
        # With the user's own certificate, the site gets no .local name, because the certificate would not cover it.
        if naming is not None and tls is None and not addresses.is_confined and _has_zeroconf():
            local_name = stack.enter_context(LocalName(naming))
        bookmarked = local_name.port if local_name and not listening.has_crashed else 0
        listener = stack.enter_context(listen(addresses.bound, port, bookmarked or listening.last_port))
        if local_name is not None and port is None:
            local_name.note_port(listener.getsockname()[1])
        if household:
            from zyre.web.site.household.setup import Setup

            covered = [*addresses.all_hosts, *_hosts_of(local_name)]
            setup = stack.enter_context(Setup(household, addresses.bound, covered, listener.getsockname()[1]))
            keys = setup.tls
        site = Site(
            application, [listener], addresses.hosts, first, name, keys, frozenset(), setup, rules, history, local_name
        )
        stack.pop_all()
    return site


def _has_zeroconf() -> bool:
    """Whether zeroconf is installed; warns if not. A site works without it, but has no name."""
    if find_spec("zeroconf") is None:
        _log.warning("the site has no name for bookmarks, which needs zeroconf; %s", how_to_install("web"))
        return False
    return True


def app(
    node: BaseNode,
    folder: str | os.PathLike[str] | None = None,
    *,
    groups: Iterable[str] = (),
    read_only: bool = False,
    guests: int = 200,
    key: str = "",
    hosts: Iterable[str] = (),
    latest: Iterable[str] = (),
    limits: WebLimits | None = None,
    files: str | os.PathLike[str] | None = None,
    documents: Iterable[str] = (),
    rights: Rights = "all",
    store: str | os.PathLike[str] | None = None,
    public_url: str | None = None,
    functions: Iterable[str] = (),
    open: bool = False,
) -> WebApp:
    """Return an ASGI application for a program with a web server of its own: ``fastapi.mount("/room", app(node))``.

    Without a ``key``, every page that reaches the application may join, so the program itself must decide which pages
    reach it. ``public_url`` is its address at a reverse proxy. The server of the program reads the forwarded headers.
    """
    invitation = new_invitation(
        groups, read_only=read_only, guests=guests, key=key, documents=documents, rights=rights, functions=functions
    )
    invitations, proxy = [_for_page(node, invitation, folder, files)], Proxy((), public_url, is_mounted=True)
    return WebApp(
        node,
        folder,
        invitations,
        hosts=hosts,
        limits=limits,
        latest=latest,
        files=files,
        store=store,
        proxy=proxy,
        is_open=open,
    )
