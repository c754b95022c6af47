"""Lets all tabs of a browser act as one guest, with one entry in the list of people."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

from zyre.events import Event, Shout, Whisper
from zyre.guests import Guest
from zyre.node.base import BaseNode
from zyre.web.access.link_validity import Grant
from zyre.web.access.received_links import Right
from zyre.web.connection.barriers import PageBarriers
from zyre.web.connection.guest_names import NO_NAME
from zyre.web.connection.hello import Hello
from zyre.web.connection.peer_calls import is_request
from zyre.web.connection.session import Session
from zyre.web.connection.tab_groups import Tab
from zyre.web.stores.gateway_machine import runner_of
from zyre.web.stores.people import Person

if TYPE_CHECKING:
    from zyre.web.connection.store_requests import PageStores

__all__ = ["Connection", "Visit", "Visitor"]


class Connection:
    """The WebSocket of a page. The task that writes to it waits for the event ``wake``. After ``end`` was called, that
    task closes the WebSocket."""

    def __init__(self, page: str, wake: asyncio.Event, stores: PageStores) -> None:
        self.page = page
        self.wake = wake
        self.stores = stores
        self.code = 0
        self.reason = ""
        self.is_closed = asyncio.Event()

    def end(self, code: int, reason: str = "") -> None:
        """Let the task that writes to the WebSocket close it."""
        if not self.code:
            self.code, self.reason = code, reason
            self.stores.close()
            self.wake.set()


class Visit:
    """One tab of a visitor: its session, the lock for the session, and its connection. ``connection`` is None while the
    page is disconnected."""

    def __init__(self, visitor: Visitor, hello: Hello, session: Session, grant: Grant, right: Right) -> None:
        self.grant, self.right = grant, right
        """The link of the page, and the right with which its session has begun."""
        self.visitor, self.session, self.lock = visitor, session, visitor.lock
        self.tab, self.prefix = hello.tab, hello.prefix
        self.connection: Connection | None = None
        self.is_woken = False
        self.is_hidden = False
        self._hello = hello

    def differs_from(self, hello: Hello) -> bool:
        """Whether the page was loaded again, and now joins with another name, other groups or other headers. If so, it
        must get a new session."""
        before = self._hello
        is_equal = (hello.name, hello.groups, hello.prefix) == (before.name, before.groups, before.prefix)
        return hello.page != before.page and not (is_equal and hello.headers == self.session.guest.headers)


class Visitor:
    """Adds a guest to the node. ``on_event`` gets its events in a background thread. Raises ZyreError."""

    def __init__(
        self,
        node: BaseNode,
        hello: Hello,
        name: str,
        groups: frozenset[str],
        on_event: Callable[[Visitor, Event], None],
    ) -> None:
        self.uuid, self.name = hello.uuid, name
        self.lock = threading.RLock()
        """Lock for ``visits`` and their sessions."""
        self.visits: dict[str, Visit] = {}
        self.barriers = PageBarriers(node, hello.uuid)
        self._node, self._wanted_name = node, hello.name
        self._tabs: list[Tab] = []
        self._guest: Guest = node.guests.add(
            name, self.uuid, hello.headers, groups, lambda event: on_event(self, event)
        )
        self._runner = runner_of(node)
        with self._runner.use() as machine:
            color = machine.people.free_color(self.uuid, hello.color)
        self._person = Person(name, color, hello.since or node.clock.now())
        self._published: Person | None = None

    def new_tab(self, hello: Hello, groups: frozenset[str]) -> Tab:
        """Add a tab with its groups and headers. Raises ZyreError."""
        tab = Tab(self._guest, self._tabs, self.publish)
        try:
            for group in groups:
                tab.join(group)
            for name, value in hello.headers.items() - self._guest.headers.items():
                tab.set_header(name, value)
        except BaseException:
            tab.close()
            raise
        return tab

    def is_replaced_by(self, hello: Hello) -> bool:
        """Whether a new tab begins again with another name or other headers, because no other tab is connected."""
        is_equal = hello.name in (self._wanted_name, self._guest.name, NO_NAME) and hello.headers == self._guest.headers
        return not is_equal and all(visit.connection is None for visit in self.visits.values())

    def receivers(self, event: Event) -> list[Visit]:
        """Return the tabs that get an event. The caller must hold ``lock``."""
        visits = list(self.visits.values())
        if isinstance(event, Shout):
            visits = [visit for visit in visits if event.group in visit.session.guest.groups]
        if len(visits) > 1 and isinstance(event, (Whisper, Shout)) and is_request(event):  # it needs only one answer
            return [max(reversed(visits), key=lambda visit: (visit.connection is not None, not visit.is_hidden))]
        return visits

    def show(self, fields: str) -> None:
        """Replace the fields that the guest shows, which are JSON."""
        self._person = self._person._replace(shown=fields)

    def publish(self) -> None:
        """Update the guest's entry in the list of people, or remove it after the last tab."""
        is_away = all(visit.connection is None or visit.is_hidden for visit in self.visits.values())
        person = self._person._replace(groups=tuple(sorted(self._guest.groups)), away=is_away) if self.visits else None
        if person != self._published:
            self._published = person
            with self._runner.use() as machine:
                machine.people.put(self.uuid, person, self._node._host.unadjusted_time())
