"""Starts and stops the web server. Its pages join the cluster as guests."""

from __future__ import annotations

import asyncio
import errno
import logging
import os
import secrets
import socket
import threading
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path
from typing import Final, get_args
from urllib.parse import quote

import uvicorn

from zyre.errors import AddressInUse, InvalidConfig, NetworkError, NodeNotStarted, how_to_install
from zyre.node.base import BaseNode
from zyre.support.closing import Closing
from zyre.support.textfiles import user_path
from zyre.valid_names import check_collection, check_group
from zyre.web.addresses import bind_address, link_hosts
from zyre.web.app import WebApp
from zyre.web.certificate import check_certificate
from zyre.web.idle_connections import BACKLOG, PageConnection, detect_dead_peers, report_loop_error
from zyre.web.invitation import EVERY_GROUP, Invitation, Rights, steady_time
from zyre.web.limit_settings import WebLimits
from zyre.web.machine import runner_of
from zyre.web.other_gateways import ServedSite
from zyre.web.page_sources import PAGE_TYPES
from zyre.web.qr import qr_svg, qr_text
from zyre.web.single_page import group_of

__all__ = ["Link", "Site", "app", "new_invitation", "new_key", "serve"]

#: Ports that are tried if the program gives none. Most firewalls let phones connect to them.
_PORTS: Final = range(8080, 8100)
#: Characters of the keys in links: letters and digits that cannot be confused in any font.
_ALPHABET: Final = "23456789abcdefghjkmnpqrstuvwxyz"
_KEY_LENGTH: Final = 8
#: Timeout in seconds for the start and for the end of the server.
_PATIENCE: Final = 10.0
_THREAD: Final = "zyre web"

_log = logging.getLogger("zyre")
_warnings: set[str] = set()
"""The warnings of uvicorn that were logged."""


def new_key() -> str:
    """Return a random text for a link."""
    return "".join(secrets.choice(_ALPHABET) for _ in range(_KEY_LENGTH))


def new_invitation(
    groups: Iterable[str] = (),
    *,
    read_only: bool = False,
    seconds: float | None = None,
    guests: int = 200,
    key: str | None = None,
    documents: Iterable[str] = (),
    once: bool = False,
    rights: Rights = "all",
) -> Invitation:
    """Return an invitation with a new key. With a link that contains this key, up to ``guests`` web pages at a time may
    join ``groups`` and edit ``documents``, for ``seconds`` or without end. With ``read_only`` they may not send, and
    with ``once`` only the first page may join. Raises InvalidName, InvalidConfig."""
    if rights not in get_args(Rights):
        raise InvalidConfig(f"rights= is 'all', 'own' or 'nothing', not {rights!r}")
    if guests < 1 or (seconds is not None and seconds <= 0):
        raise InvalidConfig("a link needs room for at least one guest, and a time above 0")
    if not isinstance(key, str | None):
        raise InvalidConfig(f"the key of a link is a text: write key='{key}'")
    expires = float("inf") if seconds is None else steady_time() + seconds
    chosen = new_key() if key is None else key
    names = check_collection("groups", groups)
    wanted = frozenset(group if group == EVERY_GROUP else check_group(group) for group in names)
    editable = frozenset(map(check_group, check_collection("documents", documents)))  # the rules are those of groups
    if editable and find_spec("pycrdt") is None:
        raise InvalidConfig(f"documents= needs pycrdt; {how_to_install('documents')}")
    return Invitation(
        chosen, wanted, read_only or rights == "nothing", expires, guests, editable, once, rights == "own"
    )


def _for_page(invitation: Invitation, path: str | os.PathLike[str] | None) -> Invitation:
    """Return the invitation for a site. If that is one file, and no groups were given, the file names them."""
    if invitation.groups or path is None or not os.path.isfile(user_path(path)):
        return invitation
    group = group_of(Path(user_path(path)))
    return replace(invitation, groups=frozenset({group}), main=group)


def _check_pages(path: str) -> None:
    if os.path.isdir(path):
        if not os.path.isfile(os.path.join(path, "index.html")):
            _log.warning("%s has no index.html, so the link shows a list of its files", path)
    elif not (os.path.isfile(path) and path.lower().endswith(PAGE_TYPES)):
        raise InvalidConfig(f"{path!r} is not a folder with pages, nor a file with the ending .html")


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
    GUIs. Use it in a ``with`` block, or call ``close``."""

    def __init__(
        self,
        app: WebApp,
        sockets: list[socket.socket],
        hosts: list[str],
        first: Invitation,
        name: str,
        tls: tuple[str, str] | None,
    ) -> None:
        scheme = "http" if tls is None else "https"
        self.port: int = sockets[0].getsockname()[1]
        self._app, self._key = app, first.key
        origins = [f"{scheme}://{host}:{self.port}" for host in hosts]
        self._places = [f"{origin}/" for origin in origins]
        gateway = app.gateway
        gateway.site = ServedSite(name, origins, gateway.sessions.invitations, gateway.on_gateways)
        app.host = f"{hosts[0]}:{self.port}"
        self.urls = tuple(f"{place}#{quote(first.key)}" for place in self._places)
        """The link to the site, once for each address of this computer. ``url`` is the first one."""
        super().__init__(self.urls[0])
        config = uvicorn.Config(
            app,
            lifespan="off",
            loop="asyncio",
            http=PageConnection,
            backlog=BACKLOG,
            ws="websockets-sansio",
            ws_per_message_deflate=False,  # each frame would be compressed again for each guest
            ws_max_size=max(2 * app.gateway.limits.frame, app.gateway.limits.edit),
            log_config=None,
            access_log=False,
            server_header=False,
            timeout_graceful_shutdown=1,  # otherwise the server would wait for pages to disconnect
        )
        if tls is not None:
            config.ssl_certfile, config.ssl_keyfile = tls
        for logger in ("uvicorn.error", "uvicorn.access"):
            logging.getLogger(logger).addFilter(_is_for_program)
        self._server = _Server(config, gateway.farewell)
        self._thread = threading.Thread(target=self._run, args=(sockets,), name=_THREAD, daemon=True)
        self._thread.start()
        if not self._server.is_ready.wait(_PATIENCE):
            raise NetworkError("the web server did not start")

        self._announce()

    def _announce(self) -> None:
        """Send the addresses of this site and its invitations (keys for links) to the other nodes that serve it."""
        with runner_of(self._app.gateway.node).use() as directory:
            directory.open(self._app.gateway.site)

    def _run(self, sockets: list[socket.socket]) -> None:
        asyncio.run(self._serve(sockets))

    async def _serve(self, sockets: list[socket.socket]) -> None:
        asyncio.get_running_loop().set_exception_handler(report_loop_error)
        self._app.gateway.stores.restore(tuple(self._app.gateway.sessions.invitations.values()))
        await self._server.serve(sockets)
        self._app.gateway.close()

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
        )
        sessions = self._app.gateway.sessions
        first = sessions.invitations.get(self._key)
        if invitation.key == self._key:
            raise InvalidConfig("the first link of this site has the same key; each link needs its own")
        if first is not None and first.main and not invitation.groups:
            invitation = replace(invitation, groups=first.groups, main=first.main)
        if private:
            self._app.public_keys[invitation.key] = self._key
        sessions.add(invitation)
        self._announce()
        return Link(f"{self._places[0]}#{quote(invitation.key)}")

    @property
    def guests(self) -> int:
        """Number of web pages that have joined the cluster."""
        return len(self._app.gateway.sessions)

    def close(self) -> None:
        """Stop the server. All pages that have joined the cluster through it leave. A second call does nothing."""
        with runner_of(self._app.gateway.node).use() as directory:
            directory.close(self._app.gateway.site)
        self._server.should_exit = True
        if threading.current_thread() is not self._thread:
            self._thread.join(_PATIENCE)

    def __repr__(self) -> str:
        return f"<Site {self._places[0]}, {self.guests} guests>"  # the key is left out, because a repr may be logged


def _is_for_program(record: logging.LogRecord) -> bool:
    """Whether a log line of uvicorn may reach the program's log. Lines about connections of pages may not: their logger
    is called ``uvicorn.error``, so they look like errors. A warning may appear once, because any program in the network
    can cause it again and again. Other uvicorn servers in this process are not affected."""
    if record.threadName != _THREAD or record.exc_info:
        return True
    if record.levelno < logging.WARNING or record.msg in _warnings:
        return False
    _warnings.add(str(record.msg))
    return True


class _Server(uvicorn.Server):
    """A web server that sets ``is_ready`` when it accepts connections, and calls ``farewell`` before it closes them."""

    def __init__(self, config: uvicorn.Config, farewell: Callable[[], Awaitable[None]]) -> None:
        super().__init__(config)
        self.is_ready = threading.Event()
        self._farewell = farewell

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Begin to accept connections."""
        await super().startup(sockets)
        self.is_ready.set()

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Close all connections."""
        await self._farewell()
        await super().shutdown(sockets)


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
) -> Site:
    """Serve the pages in a folder, or one HTML file, and let them join the cluster as guests of a running node.

    The link in ``site.url`` and ``site.qr`` allows up to ``guests`` pages at a time to join ``groups``, for ``seconds``
    or without end, and to send unless ``read_only``. In the groups of ``latest``, a slow page gets only the newest
    message of each sender. Without ``groups``, one file gets those that it names, and one with its name in capitals.

    Pages share the state and the event log of their groups. With ``rights="own"``, they may not change the values of
    others. ``store`` is a folder in which these states are kept. With ``develop``, open pages are loaded again when
    their files were saved, and errors in their scripts are logged.

    ``key`` is the secret text in the link, by default a new random one. If a program gives ``key`` and ``port``, the
    link stays the same after a restart: printed codes stay valid, and open pages continue.

    ``files`` is a folder: pages can download its files, and upload files to it. ``documents`` are names of documents
    that editors in pages can open; see docs/documents.md.

    ``port`` is by default the first free one from 8080. ``address`` is where the server listens: by default on all
    addresses, or on loopback if the node uses loopback. ``hosts`` are further names of this computer; the link contains
    the first of them.

    ``tls`` is a certificate in PEM that browsers trust, followed by its chain, and ``tls_key`` its private key if that
    is in another file. Without them, the pages are not encrypted.

    Several nodes may serve the same site: the same groups, and a folder with the same name. A link from one node is
    valid at all of them, and when a node dies, its pages continue at another.

    Raises InvalidName, InvalidConfig, NodeNotStarted, AddressInUse, NetworkError, and UsageError for a node in the
    simulator.
    """
    if not node.endpoint:
        raise NodeNotStarted("zyre.web.serve")
    node._real_host("zyre.web.serve()")
    if folder is not None:
        _check_pages(folder := user_path(folder))
    invitation = new_invitation(
        groups, read_only=read_only, seconds=seconds, guests=guests, key=key, documents=documents, rights=rights
    )
    names = check_collection("hosts", hosts)
    name = " ".join(["" if folder is None else Path(folder).resolve().name, *sorted(invitation.groups)])
    invitation = _for_page(invitation, folder)
    application = WebApp(
        node, folder, [invitation], hosts=names, limits=limits, latest=latest, files=files, store=store, develop=develop
    )
    node._open_clock()  # it needs two seconds to settle, which the first page would otherwise wait
    keys = None if tls is None else _checked_certificate(user_path(tls), user_path(tls_key or tls))
    bound = bind_address(node) if address is None else address
    places = list(dict.fromkeys((*names, *link_hosts(node, bound))))
    return Site(application, [_listen(bound, port)], places, invitation, name, keys)


def _checked_certificate(certificate: str, key: str) -> tuple[str, str]:
    check_certificate(certificate, key)
    return certificate, key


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
) -> WebApp:
    """Return an ASGI application for a program with a web server of its own: ``fastapi.mount("/room", app(node))``.

    Without a ``key``, every page that reaches the application may join, so the program itself must decide which pages
    reach it.
    """
    invitation = new_invitation(groups, read_only=read_only, guests=guests, key=key, documents=documents, rights=rights)
    invitations = [_for_page(invitation, folder)]
    return WebApp(node, folder, invitations, hosts=hosts, limits=limits, latest=latest, files=files, store=store)


def _listen(address: str, port: int | None) -> socket.socket:
    if port is not None and not 0 <= port < 65536:
        raise InvalidConfig(f"port is a number from 0 to 65535, not {port}")
    for candidate in _PORTS if port is None else (port,):
        # asyncio switches off Nagle's algorithm only if the protocol is named. It would delay frames by 40 ms.
        listener = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, proto=socket.IPPROTO_TCP)
        try:
            if os.name != "nt":  # on Windows, this would share the port with another program
                listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            detect_dead_peers(listener)
            if address == "::":  # accept IPv4, too, also where the system does not do so by default
                listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            listener.bind((address, candidate))
            listener.listen()  # two programs that start at once can both bind to a port, but only one can listen
            return listener
        except OSError as error:
            listener.close()
            if error.errno != errno.EADDRINUSE:
                raise NetworkError(f"cannot serve pages at {address}:{candidate}: {error.strerror}") from error
    raise AddressInUse(f"http://{address}:{_PORTS.start if port is None else port}")
