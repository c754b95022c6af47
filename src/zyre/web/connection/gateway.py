"""Connects web pages with the guests, the peers that represent them in the cluster."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final, Protocol

from zyre.errors import ZyreError
from zyre.events import Collision, Event
from zyre.guests.publishers import Publishers
from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.services.circles import circles_of
from zyre.services.runtime import runtime_of
from zyre.web.access.gate import NOT_ADMITTED, REPLACED
from zyre.web.access.invitation import Invitation, steady_time
from zyre.web.access.link_validity import Access, Grant, Holder, NotAdmitted
from zyre.web.access.received_links import Right
from zyre.web.connection.admission import Sessions
from zyre.web.connection.callees import NodeCallees
from zyre.web.connection.event_encoder import Encoder
from zyre.web.connection.hello import Hello
from zyre.web.connection.message_receipts import ReceiptsByGuest
from zyre.web.connection.session import Session
from zyre.web.connection.shown_fields import ShownFields
from zyre.web.connection.store_requests import PageStores, is_store_frame
from zyre.web.connection.tabs import Connection, Visit, Visitor
from zyre.web.files.folder_lock import FolderLock
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.frames import Frame, Record, decode_frame
from zyre.web.limits import MAX_TABS, WebLimits
from zyre.web.stores.registry import Stores

__all__ = ["Gateway"]

#: More WebSocket close codes. The others are defined in ``gate``.
SECOND_TAB: Final = 4001
"""A copy of the page in another browser tab has joined as the same tab. The page that gets this code then joins as a
new one."""
ENDED: Final = 4002
"""The program has stopped to serve the page. The page continues if the program, or another node, serves it again."""
PROTOCOL_ERROR: Final = 1002

_SECOND_TAB_REASON: Final = "This page is open in another tab."
_ENDED_REASON: Final = "This page has ended: its host has stopped it."
#: Seconds to wait, at shutdown, for the pages' connections to close. A sleeping phone never answers.
_SHUTDOWN_TIMEOUT: Final = 1.0

_TICK_INTERVAL: Final = 1.0


class NamedPage(Protocol):
    """A page with a group and a program of its own."""

    @property
    def group(self) -> str:
        """The group that the page joins unless it names others."""

    def welcome(self, uuid: str, grant: Grant) -> Mapping[str, Any]:
        """Return further fields for the first frame to a guest."""


class Gateway:
    """All web pages that have joined the cluster through this node. The node represents each of them as a guest.

    Events of the cluster arrive in the background thread of ``node.guests``. Everything else runs in the event loop of
    the web server.
    """

    def __init__(
        self,
        node: BaseNode,
        invitations: Iterable[Invitation],
        limits: WebLimits,
        latest: frozenset[str] = frozenset(),
        files: SharedFolder | None = None,
        store: Path | None = None,
    ) -> None:
        self.node = node
        self.limits = limits
        self.access = Access(invitations)
        self.sessions = Sessions()
        self.stores = Stores(node, self.access, limits, files, store)
        self._latest = latest
        self.pages: dict[str, NamedPage] = {}
        """The pages with programs, by their prefix."""
        self.locks: dict[str, FolderLock] = {}
        """The locks of the pages' folders, by their prefix."""
        self._encode = Encoder()
        self._receipts = ReceiptsByGuest()
        self._visitors: dict[PeerId, Visitor] = {}
        self._loop: asyncio.AbstractEventLoop | None = None
        self._guard = threading.Lock()
        self._admitting = threading.Lock()
        """Held while a page gets its session. A new guest can receive events before its first session exists, so the
        thread that delivers them waits for this lock."""
        self._woken: list[Visit] = []
        self._ticker: asyncio.Task[None] | None = None

    @property
    def _visits(self) -> list[Visit]:
        return [visit for visitor in tuple(self._visitors.values()) for visit in tuple(visitor.visits.values())]

    def shown_fields(self) -> list[Mapping[str, Any]]:
        """Return the fields that each guest shows. Any thread may call this."""
        return [visitor.shown.values for visitor in tuple(self._visitors.values())]

    # -- pages -----------------------------------------------------------------------------------------------------

    def connect(self, hello: Hello) -> tuple[Visit, Connection, Frame]:
        """Accept the connection of a page that is new or reconnects. Returns the page's ``Visit`` (its tab and
        session), the connection, and the ``welcome`` frame to send. Raises NotAdmitted."""
        self._start_ticking()
        page, holder = self.pages.get(hello.prefix), Holder(hello.uuid, hello.browser)
        grant = self.access.admit(hello.key, holder, "" if page is None else page.group)
        right = self.access.right(grant)
        if page is not None:
            hello = hello._replace(groups=hello.groups or (page.group,))
        visit = self._find(hello, grant, right) or self._admit(hello, grant, right)
        self.access.use(grant, holder)
        visit.greet(hello)
        for other in visit.visitor.visits.values():
            # Remove the fields of a tab that was just closed, so that the new tab does not get them.
            if other.session.has_left:
                other.end_fields()
        make_stores = partial(PageStores, self.node, self.stores, visit, self.limits)
        connection = Connection(hello.page, make_stores, partial(self.next_frame, visit))
        earlier, visit.connection = visit.connection, connection
        if earlier is not None:
            is_same = earlier.page == hello.page
            earlier.end(REPLACED if is_same else SECOND_TAB, "" if is_same else _SECOND_TAB_REASON)
        visit.visitor.publish()
        with visit.lock:
            return visit, connection, visit.session.connect(hello.page, hello.seen, time.monotonic())

    def _find(self, hello: Hello, grant: Grant, right: Right) -> Visit | None:
        """Return the existing visit that a reconnecting page resumes, or None. If the page needs a new visit, end those
        that the new one replaces."""
        visitor = self._visitors.get(hello.uuid)
        if visitor is None:
            return None
        known = visitor.visits.get(hello.tab)
        if known is not None:
            has_same_rights = known.right.equals(right) and known.right.invitation.groups == right.invitation.groups
            if known.grant == grant and has_same_rights and not known.differs_from(hello):
                return known
            self._end(known, SECOND_TAB, _SECOND_TAB_REASON)
        if visitor.is_replaced_by(hello):
            for visit in tuple(visitor.visits.values()):
                self._end(visit, REPLACED)
        others = sorted(visitor.visits.values(), key=lambda visit: visit.connection is not None)
        for visit in others[: 1 - MAX_TABS]:
            self._end(visit, NOT_ADMITTED, "This page is open in too many tabs.")
        return None

    def _admit(self, hello: Hello, grant: Grant, right: Right) -> Visit:
        own, make = hello.uuid, partial(self._make_session, hello, grant, right.invitation)
        with self._admitting:
            session = self.sessions.enter(hello, right.invitation, self._taken_names(own), make)
            visitor = self._visitors[own]
            with visitor.lock:
                visit = visitor.visits[hello.tab] = Visit(visitor, hello, session, grant, right)
        session.guest.hear = partial(self._forward, visit)
        visitor.choose_events()
        return visit

    def _taken_names(self, own: PeerId) -> Iterator[str]:
        yield from self.node.guests._names(but=own)
        yield from self.stores.authors(but=own)

    def _make_session(
        self, hello: Hello, grant: Grant, invitation: Invitation, name: str, groups: frozenset[str]
    ) -> Session:
        page, files = self.pages.get(hello.prefix), self.stores.files.get(hello.prefix)
        fields = {
            "edition": self.stores.edition.name,
            "proxied": hello.is_proxied,
            **({"folder": lock.token(grant)} if (lock := self.locks.get(hello.prefix)) else {}),
            **(files.places(self.access, grant) if files else {}),
            **(page.welcome(hello.uuid, grant) if page else {}),
        }
        shown = ShownFields(self.limits.shown)
        try:
            visitor = self._visitors.get(hello.uuid) or Visitor(self.node, hello, name, groups, self._on_event, shown)
            tab = visitor.new_tab(hello, groups)
        except ZyreError as error:
            raise NotAdmitted(str(error)) from None
        self._visitors[hello.uuid] = visitor
        others = partial(self._others, hello.prefix, grant)
        receipts = self._receipts.of(hello.uuid)
        host = runtime_of(self.node).host
        if crowd := hello.is_in_crowd:
            fields["person"] = visitor.about
        return Session(
            guest=tab,
            invitation=invitation,
            gateway=self.node.uuid,
            encode=self._encode,
            limits=self.limits,
            publishers=Publishers(self.node, hello.uuid),
            latest=self._latest,
            gateways=others,
            places=fields,
            receipts=receipts,
            is_in_crowd=crowd,
            is_excluded=circles_of(self.node).is_excluded,
            is_personal=host.machine.is_private,
            callees=NodeCallees(self.node, page is not None, self._visitors.__contains__),
            look_up=lambda uuid: host.roster.get(uuid),
        )

    def name_of(self, uuid: str) -> str:
        """Return the name of a guest, or an empty text if it has left."""
        visitor = self._visitors.get(PeerId(uuid))
        return "" if visitor is None else visitor.name

    def _others(self, prefix: str, grant: Grant) -> Record:
        """Return the fields that tell a page about other gateways; see docs/reference/protocol/page-protocol.md."""
        site = self.access.site
        try:
            places = site.gateways(self.access.right(grant), grant.group)
        except NotAdmitted:
            places = {}
        urls = {place: f"{place.replace('http', 'ws', 1)}{prefix}/zyre.ws" for place in places}
        return {
            "gateways": list(urls.values()),
            "passes": {url: places[place] for place, url in urls.items()},
            "codeOrigin": site.places[0] if site.places else "",
        }

    def disconnect(self, visit: Visit, connection: Connection) -> None:
        """Record that the connection of a page is lost."""
        if visit.connection is connection:
            visit.connection = None
            with visit.lock:
                visit.session.disconnect(time.monotonic())
            if self._visitors.get(visit.visitor.uuid) is visit.visitor:
                visit.visitor.publish()

    def next_frame(self, visit: Visit, connection: Connection) -> Frame | None:
        """Return the next frame to send to a page, or None if there is none now."""
        if visit.connection is not connection:  # the page has opened a newer connection, which gets the frames
            return None
        if (frame := connection.stores.next_frame()) is not None:
            return frame
        with visit.lock:
            if not visit.session.is_overrun:
                return visit.session.next_frame(time.monotonic())
        connection.end(REPLACED, "too slow: connect again for the whole state")
        return None

    def receive(self, visit: Visit, connection: Connection, frame: Frame) -> float:
        """Process a frame from a page. Returns the seconds to wait before reading the next frame, which enforces the
        page's rate limit. Raises DecodeError."""
        if visit.connection is not connection or connection.code:  # the page retransmits the frame after reconnecting
            return 0.0
        now = time.monotonic()
        record, content = decode_frame(frame)
        if is_store_frame(record):
            pause = connection.stores.receive(record, len(frame), now)
        else:
            with visit.lock:
                visit.session.process(record, content, len(frame), now)
                pause = visit.session.pause(now)
        connection.flush()
        return pause

    # -- events of the cluster, in a background thread -------------------------------------------------------------

    def _on_event(self, visitor: Visitor, event: Event) -> None:
        if isinstance(event, Collision):
            self._in_loop(partial(self._on_moved, visitor))
            return
        if not visitor.visits:
            with self._admitting:
                pass
        with visitor.lock:
            for visit in visitor.receivers(event):
                self._forward(visit, event)

    def _on_moved(self, visitor: Visitor) -> None:
        for visit in tuple(visitor.visits.values()):
            self._end(visit, REPLACED, "another gateway serves this page now")

    def _forward(self, visit: Visit, event: Event) -> None:
        """Forward an event to a page. The caller must hold the lock of the visit."""
        visit.session.on_event(event)
        self._wake(visit)

    def _wake(self, visit: Visit) -> None:
        """Wake the task that writes to a page, because there are new frames."""
        if visit.connection is None or visit.is_woken:
            return
        with self._guard:
            visit.is_woken = True
            self._woken.append(visit)
            is_first = len(self._woken) == 1
        if is_first:
            self._in_loop(self._wake_all)

    def on_gateways(self) -> None:
        """Tell all pages that other nodes have started or stopped to serve the site. Called in a background thread."""
        for visit in self._visits:
            with visit.lock:
                visit.session.on_gateways()
            self._wake(visit)

    def _in_loop(self, job: Callable[[], None]) -> None:
        if self._loop is not None:
            try:
                self._loop.call_soon_threadsafe(job)
            except RuntimeError:  # the event loop has ended
                pass

    def _wake_all(self) -> None:
        with self._guard:
            woken, self._woken = self._woken, []
            for visit in woken:
                visit.is_woken = False
        for visit in woken:
            if visit.connection is not None:
                visit.connection.flush()

    # -- time ------------------------------------------------------------------------------------------------------

    def _start_ticking(self) -> None:
        if self._ticker is None or self._ticker.done():
            self._loop = asyncio.get_running_loop()
            self._ticker = self._loop.create_task(self._tick())

    async def _tick(self) -> None:
        while True:
            await asyncio.sleep(_TICK_INTERVAL)
            self.look_after(time.monotonic(), steady_time())
            if not self._visitors:
                return

    def look_after(self, now: float, unix_time: float) -> None:
        """Do the periodic work: remove each page that has been disconnected for too long, or has a link that is no
        longer valid, and send the heartbeats that are due."""
        for visit in self._visits:
            visit.notice_crash(now)
            session = visit.session
            with visit.lock:
                session.on_time(now)
                is_over = session.is_over(now)
            try:
                is_over |= not visit.right.equals(self.access.right(visit.grant, unix_time))
            except NotAdmitted as refusal:
                self._end(visit, NOT_ADMITTED, str(refusal))
                continue
            if is_over:
                self._end(visit, REPLACED)
            elif visit.connection is not None:
                visit.connection.flush()

    def _end(self, visit: Visit, code: int, reason: str = "") -> None:
        """End the session of a page, and close its connection. After its last tab, a guest leaves the cluster."""
        visitor = visit.visitor
        if visitor.visits.get(visit.tab) is visit:
            self.sessions.remove(visit.session)
            with visitor.lock:
                del visitor.visits[visit.tab]
            visit.end_fields()
            visit.session.guest.close()
            visitor.choose_events()
            visitor.publish()
            if not visitor.visits:
                del self._visitors[visitor.uuid]
                visitor.barriers.close()
        if visit.connection is not None:
            visit.connection.end(code, reason)

    async def farewell(self) -> None:
        """Remove all pages from the cluster, and tell their users that the program stops the web server."""
        connections = [visit.connection for visit in self._visits if visit.connection is not None]
        self.close()
        try:
            async with asyncio.timeout(_SHUTDOWN_TIMEOUT):
                for connection in connections:
                    await connection.is_closed.wait()
        except TimeoutError:
            pass

    def close(self) -> None:
        """Remove all pages from the cluster."""
        for visit in self._visits:
            self._end(visit, ENDED, _ENDED_REASON)
        self.stores.close()
