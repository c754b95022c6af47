"""Lets all tabs of a browser act as one guest, with one entry in the list of people.

If the first tab is connected, a second tab takes over its name. The headers and shown fields of all tabs are merged,
and each tab gets the shouts of the others. If a page is reloaded with a different name, groups or headers, the guest
leaves the cluster and enters again with the new ones.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.errors import UsageError
from zyre.events import Event, Shout, Whisper
from zyre.guests import Guest
from zyre.guests.peer_calls import is_request
from zyre.node.base import BaseNode
from zyre.services.runtime import runtime_of
from zyre.web.access.link_validity import Grant
from zyre.web.access.received_links import Right
from zyre.web.connection.barriers import PageBarriers
from zyre.web.connection.guest_names import NO_NAME
from zyre.web.connection.hello import Hello
from zyre.web.connection.session import Session
from zyre.web.connection.shown_fields import ShownFields
from zyre.web.connection.tab_groups import Tab, page_headers
from zyre.web.frames import Frame, Record
from zyre.web.stores.gateway_machine import runner_of
from zyre.web.stores.people import Person

if TYPE_CHECKING:
    from zyre.web.connection.store_requests import PageStores
    from zyre.web.http.direct_socket import DirectSocket

__all__ = ["Connection", "Visit", "Visitor"]

#: Frames that are sent to one page before the other pages get their turn.
_MAX_FRAMES_PER_FLUSH: Final = 4
#: Seconds after which a disconnected tab counts as crashed. A running tab tries to reconnect at least every 7.5 s.
_CRASHED_AFTER: Final = 8.0


class Connection:
    """The WebSocket of a page. The task that writes to it waits for the event ``wake``. After ``end`` was called, that
    task closes the WebSocket."""

    def __init__(
        self,
        page: str,
        make_stores: Callable[[Connection], PageStores],
        next_frame: Callable[[Connection], Frame | None],
    ) -> None:
        self.page = page
        self.wake = asyncio.Event()
        self.stores = make_stores(self)
        self.code = 0
        self.reason = ""
        self.is_closed = asyncio.Event()
        self.idle_socket: DirectSocket | None = None
        """The socket, for writing to it directly. It is set only while the writer task is idle, so that frames stay in
        order."""
        self._next_frame = next_frame

    async def wait(self, socket: DirectSocket | None) -> None:
        """Wait until ``wake`` is set. During the wait, other code may write directly to ``socket``."""
        self.idle_socket = socket
        try:
            await self.wake.wait()
        finally:
            self.idle_socket = None

    def flush(self) -> None:
        """Send the page's queued frames: directly if the socket is idle, and otherwise by waking the writer task."""
        for _ in range(_MAX_FRAMES_PER_FLUSH):
            if (socket := self.idle_socket) is None or not socket.is_writable:
                break
            if (frame := self._next_frame(self)) is None:
                return
            socket.write(frame)
        self.wake.set()

    def end(self, code: int, reason: str = "") -> None:
        """Let the task that writes to the WebSocket close it."""
        if not self.code:
            self.code, self.reason, self.idle_socket = code, reason, None
            self.stores.close()
            self.wake.set()


class Visit:
    """One tab of a visitor: its session, the lock for the session, and its connection. ``connection`` is None while the
    page is disconnected."""

    def __init__(self, visitor: Visitor, hello: Hello, session: Session, grant: Grant, right: Right) -> None:
        self.grant, self.right = grant, right
        """The page's link, and the rights that the link had when the session began."""
        self.visitor, self.session, self.lock = visitor, session, visitor.lock
        self.tab, self.prefix = hello.tab, hello.prefix
        self.connection: Connection | None = None
        self.is_woken = False
        self.is_hidden = False
        self.hello = hello
        """The first frame of the page's latest connection."""
        self._first = hello
        self._missing_since: float | None = None

    def greet(self, hello: Hello) -> None:
        """Begin a new connection."""
        if hello.page != self.hello.page:
            self.end_fields()
        self.hello, self.is_hidden = hello, hello.is_hidden

    def end_fields(self) -> None:
        """Withdraw the fields that this page has shown. If the page is still running, it sends them again when it
        reconnects."""
        self.visitor.shown.end(self.tab)
        self.visitor.wake_tabs()

    def notice_crash(self, now: float) -> None:
        """Withdraw the shown fields of a crashed page early, without waiting for its session to time out.

        A disconnected page may merely be asleep or out of reach. But if it was visible, and another tab of the same
        browser is connected, neither can be the case, so we assume a crash.
        """
        is_missing = self.connection is None and not self.is_hidden
        if not (is_missing and any(visit.connection for visit in self.visitor.visits.values())):
            self._missing_since = None
        elif self._missing_since is None:
            self._missing_since = now
        elif now >= self._missing_since + _CRASHED_AFTER:
            self._missing_since = None
            self.end_fields()
            self.visitor.publish()

    def differs_from(self, hello: Hello) -> bool:
        """Whether the page was loaded again, and now joins with another name, other groups or other headers. If so, it
        must get a new session."""
        before, headers = self._first, self.session.guest.headers
        is_equal = (hello.name, hello.groups, hello.prefix) == (before.name, before.groups, before.prefix)
        is_equal &= hello.is_in_crowd == before.is_in_crowd
        is_alone = len(self.visitor.visits) == 1
        has_headers = hello.headers == headers if is_alone else hello.headers.items() <= headers.items()
        return hello.page != self.hello.page and not (is_equal and has_headers)


class Visitor:
    """One browser, with all its tabs. Creating a visitor adds a guest to the node, and may raise ZyreError.
    ``on_event`` is called with the guest's events in a background thread."""

    def __init__(
        self,
        node: BaseNode,
        hello: Hello,
        name: str,
        groups: frozenset[str],
        on_event: Callable[[Visitor, Event], None],
        shown: ShownFields,
    ) -> None:
        self.uuid, self.name = hello.uuid, name
        self.lock = threading.RLock()
        """Lock for ``visits`` and their sessions."""
        self.visits: dict[str, Visit] = {}
        self.shown = shown
        self.header_stamps: dict[str, int] = {}
        """For each header, the stamp of its last change; see ``shown_fields``."""
        self.header_stamp = 1
        """Rises with each change of a header, and is at least the highest of their stamps."""
        self.barriers = PageBarriers(node, hello.uuid)
        self._node, self._wanted_name = node, hello.name
        self._tabs: list[Tab] = []
        hear = partial(on_event, self)
        self._guest: Guest = node.guests._add(name, self.uuid, hello.headers, groups, hear, is_watching=False)
        self._runner = runner_of(node)
        with self._runner.use() as machine:
            color = machine.people.free_color(self.uuid, hello.color)
        self._person = Person(name, color, hello.since or node.clock.now())
        self._published: Person | None = None

    @property
    def about(self) -> Record:
        """The guest's own entry, for a page that gets no list of people."""
        return self._person.about

    def choose_events(self) -> None:
        """Receive the events of other guests, unless all tabs are in crowd mode. Call this after ``visits`` has
        changed."""
        self._node.guests._watch(self._guest, not all(visit.session.is_in_crowd for visit in self.visits.values()))

    def new_tab(self, hello: Hello, groups: frozenset[str]) -> Tab:
        """Add a tab with its groups and headers. Raises ZyreError."""
        tab = Tab(self._guest, self._tabs, self.publish, self._set_header)
        try:
            for group in groups:
                tab.join(group)
            self._merge_headers(hello)
        except BaseException:
            tab.close()
            raise
        return tab

    def _merge_headers(self, hello: Hello) -> None:
        for name, value in hello.headers.items():
            if not hello.is_returning:
                self._set_header(name, value)
            elif (stamp := hello.stamps.get(name, 0)) > self.header_stamps.get(name, -1):
                try:
                    self._set_header(name, value, stamp)
                except UsageError:  # the header is invalid, or the guest has too many
                    continue

    def _set_header(self, name: str, value: str, stamp: int | None = None) -> None:
        if self._guest.headers.get(name) != value:
            self._guest.set_header(name, value)
        self.header_stamps[name] = self._next_header_stamp() if stamp is None else stamp
        self.header_stamp = max(self.header_stamp + 1, self.header_stamps[name])
        self.wake_tabs()

    def _next_header_stamp(self) -> int:
        return max(round(self._node.clock.now() * 1e6), self.header_stamp + 1)

    def wake_tabs(self, but: Visit | None = None) -> None:
        """Let the tabs get the fields and headers that they lack."""
        for visit in self.visits.values():
            if visit is not but and visit.connection is not None:
                visit.connection.wake.set()

    def is_called(self, name: str) -> bool:
        """Whether a tab that asks for ``name`` is content with this guest's present name."""
        return name in (self._wanted_name, self._guest.name, NO_NAME)

    def is_replaced_by(self, hello: Hello) -> bool:
        """Whether the guest must leave the cluster and enter again, because the tab that sent ``hello`` changes it.

        A new tab can change the name if no other tab is connected, and can replace the headers if all other tabs were
        closed. If tabs reconnect with different names, the name of the newer tab wins.
        """
        visits = self.visits.values()
        if hello.is_returning:
            return hello.since > self._person.since and not self.is_called(hello.name)
        if any(visit.connection is not None for visit in visits):
            return False
        are_closed = all(visit.session.has_left for visit in visits)
        return not self.is_called(hello.name) or (are_closed and hello.headers != page_headers(self._guest.headers))

    def receivers(self, event: Event) -> list[Visit]:
        """Return the tabs that get an event. The caller must hold ``lock``."""
        visits = list(self.visits.values())
        if isinstance(event, Shout):
            visits = [visit for visit in visits if visit.session.wants(event)]
        if len(visits) > 1 and isinstance(event, (Whisper, Shout)) and is_request(event):  # only one tab must reply
            return [max(reversed(visits), key=lambda visit: (visit.connection is not None, not visit.is_hidden))]
        return visits

    def publish(self) -> None:
        """Update the guest's entry in the list of people, or remove it after the last tab."""
        is_away = all(visit.connection is None or visit.is_hidden for visit in self.visits.values())
        groups = tuple(sorted(self._guest.groups))
        person = Person(*self._person[:3], groups, is_away, self.shown.text) if self.visits else None
        if person != self._published:
            self._published = person
            with self._runner.use() as machine:
                machine.people.put(self.uuid, person, runtime_of(self._node).host.unadjusted_time())
