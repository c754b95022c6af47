"""Connects web pages with the guests, the peers that represent them in the cluster."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from types import MappingProxyType
from typing import Final

from zyre.errors import ZyreError
from zyre.events import Collision, Event
from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.web.encoder import Encoder
from zyre.web.frames import Frame
from zyre.web.invitation import Invitation, steady_time
from zyre.web.limit_settings import WebLimits
from zyre.web.other_gateways import ServedSite
from zyre.web.page_session import Session
from zyre.web.sessions import Hello, NotAdmitted, Sessions

__all__ = ["Connection", "Gateway", "Visit"]

#: Close codes of a WebSocket. The page reads them.
REPLACED: Final = 4000
"""The page has opened a newer connection, or is now connected through another node."""
SECOND_TAB: Final = 4001
"""A copy of the page in another browser tab has joined with the same identity. The page that gets this code then joins
with a new identity."""
NOT_ADMITTED: Final = 4003
"""The key in the page's link is invalid or has expired, or too many pages have joined. The reason in the close frame is
a sentence for the user."""
ENDED: Final = 4002
"""The program has stopped to serve the page. The page continues if the program, or another node, serves it again."""
PROTOCOL_ERROR: Final = 1002

_SECOND_TAB_REASON: Final = "This page is open in another tab."
_ENDED_REASON: Final = "This page has ended: its host has stopped it."
#: Seconds to wait until all pages know that the server stops. A phone that sleeps does not answer.
_FAREWELL: Final = 1.0

_TICK: Final = 1.0


class Connection:
    """The WebSocket of a page. The task that writes to it waits for the event ``wake``. After ``end`` was called, that
    task closes the WebSocket."""

    def __init__(self, page: str) -> None:
        self.page = page
        self.wake = asyncio.Event()
        self.code = 0
        self.reason = ""
        self.is_closed = asyncio.Event()

    def end(self, code: int, reason: str = "") -> None:
        """Let the task that writes to the WebSocket close it."""
        if not self.code:
            self.code, self.reason = code, reason
            self.wake.set()


class Visit:
    """A page that has joined the cluster: its session, the lock for the session, and its connection. ``connection`` is
    None while the page is disconnected."""

    session: Session

    def __init__(self, hello: Hello) -> None:
        self.lock = threading.Lock()
        self.connection: Connection | None = None
        self.is_woken = False
        self._hello = hello

    def differs_from(self, hello: Hello) -> bool:
        """Whether the page was loaded again, and now joins with another name, other groups or other headers. If so, it
        must become a new guest."""
        before = self._hello
        is_equal = (hello.name, hello.groups) == (before.name, before.groups)
        return hello.page != before.page and not (is_equal and hello.headers == self.session.guest.headers)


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
        places: Mapping[str, str] = MappingProxyType({}),
    ) -> None:
        self.node = node
        self.limits = limits
        self.sessions = Sessions(invitations)
        self._latest = latest
        self._places = places
        self._encode = Encoder()
        self._visits: dict[PeerId, Visit] = {}
        self._loop: asyncio.AbstractEventLoop | None = None
        self._guard = threading.Lock()
        self._woken: list[Visit] = []
        self._ticker: asyncio.Task[None] | None = None
        self.site = ServedSite("", (), self.sessions.invitations)
        """The site that this node serves, and the other nodes that serve it."""

    # -- pages -----------------------------------------------------------------------------------------------------

    def connect(self, hello: Hello) -> tuple[Visit, Connection, Frame]:
        """Accept the connection of a page, which is new or returns after a disconnection. Returns its visit and
        connection, and the first frame to send to it. Raises NotAdmitted."""
        self._start_ticking()
        invitation = self.sessions.invited(hello.key, steady_time())
        known = self._visits.get(hello.uuid)
        if known is not None and (known.session.invitation.key != invitation.key or known.differs_from(hello)):
            self._end(known, SECOND_TAB, _SECOND_TAB_REASON)
            known = None
        visit = known or self._admit(hello, invitation)
        connection = Connection(hello.page)
        earlier, visit.connection = visit.connection, connection
        if earlier is not None:
            is_same = earlier.page == hello.page
            earlier.end(REPLACED if is_same else SECOND_TAB, "" if is_same else _SECOND_TAB_REASON)
        with visit.lock:
            return visit, connection, visit.session.connect(hello.page, hello.seen, time.monotonic())

    def _admit(self, hello: Hello, invitation: Invitation) -> Visit:
        own = hello.uuid
        taken = [self.node.name, *(peer.name for peer in self.node.peers if peer.uuid != own)]
        visit = Visit(hello)
        with visit.lock:  # events of the cluster must wait until the session exists
            make = partial(self._make_session, visit, hello, invitation)
            visit.session = self.sessions.enter(hello, invitation, taken, make)
        self._visits[hello.uuid] = visit
        return visit

    def _make_session(
        self, visit: Visit, hello: Hello, invitation: Invitation, name: str, groups: frozenset[str]
    ) -> Session:
        try:
            guest = self.node.guests.add(name, hello.uuid, hello.headers, groups, partial(self._on_event, visit))
        except ZyreError as error:
            raise NotAdmitted(str(error)) from None
        others = list if invitation.once else self._sockets  # other nodes do not know a key that works once
        return Session(guest, invitation, self.node.uuid, self._encode, self.limits, self._latest, others, self._places)

    def _sockets(self) -> list[str]:
        """Return the WebSocket addresses of other nodes, at which pages can continue when this node dies."""
        return [f"{place.replace('http', 'ws', 1)}/zyre.ws" for place in self.site.other_places]

    def disconnect(self, visit: Visit, connection: Connection) -> None:
        """Record that the connection of a page is lost."""
        if visit.connection is connection:
            visit.connection = None
            with visit.lock:
                visit.session.disconnect(time.monotonic())

    def next_frame(self, visit: Visit, connection: Connection) -> Frame | None:
        """Return the next frame to send to a page, or None if there is none now."""
        if visit.connection is not connection:  # the page has opened a newer connection, which gets the frames
            return None
        with visit.lock:
            if not visit.session.is_overrun:
                return visit.session.next_frame(time.monotonic())
        connection.end(REPLACED, "too slow: connect again for the whole state")
        return None

    def receive(self, visit: Visit, connection: Connection, frame: Frame) -> float:
        """Process a frame of a page, and return the seconds until the next one may be read. Raises DecodeError."""
        if visit.connection is not connection:  # the page has a newer connection, and sends the frame again there
            return 0.0
        now = time.monotonic()
        with visit.lock:
            visit.session.receive(frame, now)
            pause = visit.session.pause(now)
        connection.wake.set()
        return pause

    # -- events of the cluster, in a background thread -------------------------------------------------------------

    def _on_event(self, visit: Visit, event: Event) -> None:
        if isinstance(event, Collision):
            self._in_loop(partial(self._end, visit, REPLACED, "another gateway serves this page now"))
            return
        with visit.lock:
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
        for visit in tuple(self._visits.values()):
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
                visit.connection.wake.set()

    # -- time ------------------------------------------------------------------------------------------------------

    def _start_ticking(self) -> None:
        if self._ticker is None or self._ticker.done():
            self._loop = asyncio.get_running_loop()
            self._ticker = self._loop.create_task(self._tick())

    async def _tick(self) -> None:
        while True:
            await asyncio.sleep(_TICK)
            self.look_after(time.monotonic(), steady_time())
            if not self._visits:
                return

    def look_after(self, now: float, unix_time: float) -> None:
        """Remove each page that has been disconnected for too long, or that has joined with a link that has expired.
        Wake the tasks that write to all other pages: some must send a keep-alive frame."""
        for visit in tuple(self._visits.values()):
            session = visit.session
            with visit.lock:
                session.on_time(now)
                is_over = session.is_over(now)
            if is_over:
                self._end(visit, REPLACED)
            elif unix_time >= session.invitation.expires:
                self._end(visit, NOT_ADMITTED, "This link has expired.")
            elif visit.connection is not None:
                visit.connection.wake.set()

    def _end(self, visit: Visit, code: int, reason: str = "") -> None:
        """Remove a page from the cluster, and close its connection."""
        self.sessions.remove(visit.session)
        if self._visits.get(visit.session.guest.uuid) is visit:
            del self._visits[visit.session.guest.uuid]
        visit.session.guest.remove()
        if visit.connection is not None:
            visit.connection.end(code, reason)

    async def farewell(self) -> None:
        """Remove all pages from the cluster, and tell their users that the program stops the web server."""
        connections = [visit.connection for visit in self._visits.values() if visit.connection is not None]
        self.close()
        try:
            async with asyncio.timeout(_FAREWELL):
                for connection in connections:
                    await connection.is_closed.wait()
        except TimeoutError:
            pass

    def close(self) -> None:
        """Remove all pages from the cluster."""
        for visit in tuple(self._visits.values()):
            self._end(visit, ENDED, _ENDED_REASON)
