"""``node.guests``: the guests of a node. A guest is a participant without a node, such as a browser page."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from zyre.core.admission.views import STRANGERS
from zyre.core.dispatch import ForGuests
from zyre.core.driver import Driver
from zyre.core.host import require_started, wait_for_discovery
from zyre.core.peers.followers import PATTERNS_HEADER, Subscription
from zyre.errors import InvalidPeer, NodeStopped, UsageError
from zyre.events import (
    Collision,
    Enter,
    Evasive,
    Event,
    Exit,
    Gap,
    Join,
    Leader,
    Leaderless,
    Leave,
    Returned,
    Shout,
    Silent,
    Updated,
    Whisper,
)
from zyre.guests.feed import EventFeed
from zyre.guests.guest import Guest
from zyre.guests.peer_calls import is_reply, is_request
from zyre.identity import GuestId, PeerId
from zyre.large_content import frames_of
from zyre.requests.admission import require_more_than_name
from zyre.roster import Peer, Roster
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.support.frozen_dict import FrozenDict
from zyre.valid_names import check_collection, check_group, check_headers, check_name
from zyre.wire.extensions import application_headers
from zyre.wire.guests import DEVICE, JSON_HEADER, STRANGER_HEADER
from zyre.wire.lossless import ANY_GROUP
from zyre.wire.retained import is_about_retained

if TYPE_CHECKING:
    from zyre.core.guests.table import GuestRecord
    from zyre.core.node import NodeMachine

__all__ = ["Guests"]


#: Events that all guests of a node get, except the guest that the event is about.
_FOR_ALL: Final = (Enter, Exit, Join, Leave, Updated, Evasive, Silent, Returned)
#: Events that a guest gets only if it is in the event's group.
_FOR_MEMBERS: Final = (Shout, Leader, Leaderless)
#: Number of groups for which the listeners are cached. The pattern of a page can match any number of groups.
_MAX_CACHED_GROUPS: Final = 4096


class Guests:
    """The guests of one node. Can be iterated; ``len`` is their number."""

    def __init__(self, node: ServiceNode) -> None:
        self._host = runtime_of(node).host
        self.limits = runtime_of(node).limits
        self._json_mark = DEVICE
        """The value of ``JSON_HEADER`` for pages and devices."""
        self._feed = EventFeed(self._host)
        self._here: dict[PeerId, Guest] = {}
        """Guests by identity. Changed only with the node's lock held, so that each event reaches the right guests."""
        self._at_brokers: dict[PeerId, Guest] = {}
        """Guest objects for the peers that this node's MQTT and NATS bridges represent. They are created when a program
        lists the guests. Their events go to the bridge, not through this class."""
        self._watchers: dict[PeerId, Guest] = {}
        """The guests that get events about other guests. If there are very many pages, they are left out, because every
        page's events would go to every other page."""
        self._listeners: dict[tuple[str, bool], tuple[Guest, ...]] = {}
        """Cache for ``_members``, cleared after each change."""
        self._withheld: set[PeerId] = set()
        """The guests that must not get the next shout, because another gateway answers for it."""
        self._host.subscribe(self, lambda machine: None)

    def add(
        self,
        name: str,
        uuid: object = None,
        headers: Mapping[str, str] | None = None,
        groups: Iterable[str] = (),
        on_event: Callable[[Event], object] | None = None,
    ) -> Guest:
        """Add a guest, which this node represents. All nodes then see a peer with this name, and with the rights of
        this computer.

        ``on_event`` gets the events that a real node would get, beginning with an Enter for each present peer. It is
        called in one background thread for all guests, so it should return soon. No lock is held, so it may call all
        methods.

        ``uuid`` is random by default. If another node has a guest with this uuid, this node takes it over, and the
        other nodes get an Updated event. If this node itself has such a guest, the new Guest replaces it.

        Raises InvalidName, InvalidPeer, InvalidConfig; UsageError if the uuid belongs to a node or a limit is reached;
        NodeNotStarted, NodeStopped.
        """
        return self._add(name, uuid, headers, groups, on_event, reads_only_json=False)

    def _add(
        self,
        name: str,
        uuid: object,
        headers: Mapping[str, str] | None,
        groups: Iterable[str],
        on_event: Callable[[Event], object] | None,
        *,
        reads_only_json: bool = True,
        is_device: bool = False,
        is_watching: bool = True,
        is_vouched: bool = True,
    ) -> Guest:
        """Like ``add``, with options for pages and devices. If ``is_watching`` is False, the guest gets no Enter events
        for the peers that are already present, and sees no other guests until ``_watch`` is called. If
        ``is_vouched`` is False, the guest is a stranger to all nodes."""
        identity = PeerId.parse(secrets.token_bytes(16) if uuid is None else uuid)
        guest = Guest(
            self,
            identity,
            check_name(name),
            check_headers(headers or {}, self.limits.header_value),
            frozenset(map(check_group, check_collection("groups", groups))),
            time.time_ns(),
            on_event,
        )
        guest._is_vouched = is_vouched
        if reads_only_json:
            guest._json_mark = self._json_mark if is_device else ""
        require_started(self._host, "guests.add")
        with self._host.calling("guests.add") as driver:
            _put(driver, guest, guest.headers, guest.groups)
            self._end(identity)
            self._here[identity] = guest
            self._listeners.clear()
            if is_watching:
                self._watchers[identity] = guest
                self._introduce(driver, guest)
        return guest

    def _introduce(self, driver: Driver, guest: Guest) -> None:
        for peer in self._others(driver, guest):
            self._feed.put(Enter(peer.uuid, peer.name, peer.address, peer.headers, peer.groups), (guest,))
            for group in sorted(peer.groups):
                self._feed.put(Join(peer.uuid, peer.name, group), (guest,))

    def _watch(self, guest: Guest, is_watching: bool) -> None:
        """Choose whether a guest sees other guests and gets their shouts. It always gets their whispers."""

        def apply(driver: Driver) -> None:
            if is_watching:
                self._watchers[guest.uuid] = guest
            else:
                self._watchers.pop(guest.uuid, None)
            self._listeners.clear()

        self._call(guest, apply, None)

    def _names(self, but: PeerId) -> list[str]:
        """Return the names of this node and of all its peers, except the guest ``but``. With many guests, this is much
        faster than building a roster."""

        def read(machine: NodeMachine) -> list[str]:
            guests = [guest.name for uuid, guest in machine.guests.table.by_id.items() if uuid != but]
            return [machine.name, *(peer.name for peer in machine.directory.roster()), *guests]

        return self._host.ask(read)

    def __iter__(self) -> Iterator[Guest]:
        return iter(self._all())

    def __len__(self) -> int:
        return len(self._all())

    def _all(self) -> list[Guest]:
        """Return the guests that were added with ``add``, followed by those that this node's MQTT and NATS bridges
        represent."""
        try:
            with self._host.calling("guests") as driver:
                records = driver.machine.guests.table.of(driver.machine.identity)
                bridged = [one for uuid, one in records.items() if one.is_at_broker and uuid not in self._here]
                return [*self._here.values(), *map(self._at_broker, bridged)]
        except NodeStopped:
            return []

    def _at_broker(self, record: GuestRecord) -> Guest:
        present = Guest(self, record.peer, record.name, record.headers, record.groups, record.claim, None)
        guest = self._at_brokers.setdefault(record.peer, present)
        guest.headers, guest.groups, guest.claim = present.headers, present.groups, present.claim
        guest._is_vouched = record.is_vouched
        return guest

    @property
    def dropped(self) -> int:
        """Number of messages to guests that were dropped because ``on_event`` functions are too slow."""
        return self._feed.dropped

    # -- calls for one guest -------------------------------------------------------------------------------------

    def change(
        self,
        guest: Guest,
        *,
        headers: Iterable[tuple[str, str]] = (),
        joined: Collection[str] = (),
        left: Collection[str] = (),
        removed_headers: Collection[str] = (),
    ) -> None:
        """Set headers of a guest that this node represents, and let it join and leave groups. Raises UsageError if a
        limit is exceeded."""

        def apply(driver: Driver) -> None:  # under the node's lock, so that concurrent changes do not undo each other
            kept = {name: value for name, value in guest.headers.items() if name not in removed_headers}
            wanted_headers = FrozenDict({**kept, **dict(headers)})
            wanted_groups = guest.groups.union(joined).difference(left)
            _put(driver, guest, wanted_headers, wanted_groups)
            guest.headers, guest.groups = wanted_headers, wanted_groups
            self._listeners.clear()

        self._call(guest, apply, None)

    def whisper(self, guest: Guest, peer: object, content: tuple[bytes, ...]) -> bool:
        """Send a message to one peer in the name of a guest that this node represents. Raises InvalidPeer."""
        if not guest.is_here:
            return False
        try:
            target = PeerId.parse(peer)
        except InvalidPeer:
            wait_for_discovery(
                self._host, lambda: not isinstance(peer, str) or self.peers_of(guest).named(peer), str(peer)
            )
            target = self.peers_of(guest).identify(peer)
        return self._call(guest, lambda driver: driver.whisper_from(guest.uuid, target, content), False)

    def _check_name(self, peer: PeerId, service: str) -> None:
        require_more_than_name(self._host, peer, service)

    def shout(self, guest: Guest, group: str, content: tuple[bytes, ...]) -> int:
        return self._call(guest, lambda driver: driver.shout_from(guest.uuid, group, content), 0)

    def remove(self, guest: Guest) -> None:

        def apply(driver: Driver) -> None:
            self._end(guest.uuid)
            driver.remove_guest(guest.uuid)

        self._call(guest, apply, None)

    def peers_of(self, guest: Guest) -> Roster:
        """All peers that a guest sees; none if this node does not represent the guest any more."""
        return Roster(self._call(guest, lambda driver: {peer.uuid: peer for peer in self._others(driver, guest)}, {}))

    def _others(self, driver: Driver, guest: Guest) -> Iterator[Peer]:
        """All peers that a guest sees: first this node, then this node's peers, except the guest itself."""
        machine = driver.machine
        headers = FrozenDict(application_headers(machine.headers))
        own = machine.identity, machine.name, machine.endpoint, headers, machine.own_groups, "gateway"
        yield Peer(*own, paired=True)
        roster = driver.roster if guest.uuid in self._watchers else machine.directory.roster()
        yield from (peer for peer in roster if peer.uuid != guest.uuid)

    def _call[T](self, guest: Guest, job: Callable[[Driver], T], otherwise: T) -> T:
        """Call ``job`` with the node's lock held, and return its result. If this node does not represent the guest any
        more, return ``otherwise`` instead, without the call."""
        try:
            with self._host.calling("guests") as driver:
                return job(driver) if guest.is_here else otherwise
        except NodeStopped:
            return otherwise

    def _end(self, uuid: PeerId) -> None:
        """Mark a guest of this node as removed, if there is one with this identity. Called with the node's lock
        held."""
        if (guest := self._here.pop(uuid, None) or self._at_brokers.pop(uuid, None)) is not None:
            guest.is_here = False
            self._watchers.pop(uuid, None)
            self._listeners.clear()

    # -- events of the node, with its lock held --------------------------------------------------------------------

    def begin(self, answer: None) -> None:
        """Called when the subscription begins. Nothing to do."""

    def on_events(self, events: list[Any]) -> None:
        if self._here:
            for event in events:
                self._pass_on(event)
        for event in events if self._at_brokers else ():
            guest = self._at_brokers.get(event.peer) if isinstance(event, (Exit, Updated)) else None
            if guest is not None and (isinstance(event, Exit) or event.via != guest.uuid.via):
                self._end(guest.uuid)

    def _pass_on(self, event: Any) -> None:
        if isinstance(event, ForGuests) and event.is_withheld and event.guest is not None:
            self._withheld.add(event.guest)
            return
        if isinstance(event, ForGuests) and event.guest is not None:
            self._pass_to_one(event.guest, event.event)
            return
        if isinstance(event, ForGuests):
            if event.is_repeated:
                return
            event = event.event
        if isinstance(event, Gap):
            self._pass_gap(event)
        elif isinstance(event, _FOR_ALL):
            self._feed.put(event, self._members("", isinstance(event.peer, GuestId)), event.peer)
        elif isinstance(event, _FOR_MEMBERS):
            members = self._members(event.group, isinstance(event.peer, GuestId))
            if self._withheld:
                members = tuple(guest for guest in members if guest.uuid not in self._withheld)
                self._withheld.clear()
            self._feed.put(event, self._admitted(members, event) if isinstance(event, Shout) else members, event.peer)

    def _pass_gap(self, gap: Gap) -> None:
        """Give each guest the part of a Gap that concerns its groups. Lost whispers to this node concern none."""
        is_of_guest = isinstance(gap.peer, GuestId)
        if not gap.groups and self._host.machine.may_lose_shouts(gap.peer):
            gap = replace(gap, groups=((ANY_GROUP, gap.missed),))
        elif not gap.groups:
            self._feed.put(gap, self._members("", is_of_guest), gap.peer)
        for group, count in gap.groups:
            if group:
                members = self._members("" if group == ANY_GROUP else group, is_of_guest)
                members = self._admitted(members, Shout(gap.peer, gap.name, group, ()))
                self._feed.put(Gap(gap.peer, gap.name, count, ((group, count),)), members, gap.peer)

    def _admitted(self, guests: tuple[Guest, ...], shout: Shout) -> tuple[Guest, ...]:
        """Return those of the guests that may get a shout. A stranger gets nothing from a private group, and a page
        gets no request from a stranger."""
        table, trust = self._host.machine.guests.table, self._host.machine.trust
        if table.is_private_to(shout.peer, shout.group) and not trust.admits(STRANGERS, "group", shout.group):
            guests = tuple(guest for guest in guests if guest._is_vouched)
        if not self._is_paired(shout.peer) and is_request(shout):
            guests = tuple(guest for guest in guests if not _is_page(guest))
        return guests

    def _is_paired(self, peer: PeerId) -> bool:
        """Whether a sender is this node, or is admitted to all of it."""
        machine = self._host.machine
        record = machine.guests.table.by_id.get(peer) or machine.directory.by_id.get(peer)
        if record is None:
            return peer == machine.identity or machine.trust.admits_all
        return machine.trust.admits(record)

    def _members(self, group: str, only_watchers: bool) -> tuple[Guest, ...]:
        """Return the guests that get the events of a group. The empty name stands for all guests."""
        members = self._listeners.get((group, only_watchers))
        if members is None:
            guests = self._watchers if only_watchers else self._here
            members = tuple(guest for guest in guests.values() if not group or _hears(guest, group))
            if len(self._listeners) >= _MAX_CACHED_GROUPS:
                self._listeners.clear()
            if members:
                self._listeners[group, only_watchers] = members
        return members

    def _pass_to_one(self, uuid: PeerId, event: Event) -> None:
        guest = self._here.get(uuid)
        if guest is not None and isinstance(event, Whisper) and is_about_retained(frames_of(event)):
            if guest._json_mark is not None:  # only pages and devices have subscriptions
                self._feed.put(event, (guest,))
        elif guest is not None:
            if isinstance(event, Whisper) and _is_page(guest) and not (self._is_paired(event.peer) or is_reply(event)):
                return
            if isinstance(event, Gap) and _is_page(guest) and not (event.groups[0][0] or self._is_paired(event.peer)):
                return  # the page would not have got these whispers anyway
            self._feed.put(event, (guest,))
            if isinstance(event, Collision):  # another node has taken the guest over
                self._end(uuid)

    def ended(self, defect: BaseException | None) -> None:
        for uuid in (*self._here, *self._at_brokers):
            self._end(uuid)
        self._feed.close()


def _is_page(guest: Guest) -> bool:
    return guest._json_mark == ""


def _hears(guest: Guest, group: str) -> bool:
    """Whether a guest is in a group, or is a page or device with a pattern that matches it."""
    if group in guest.groups:
        return True
    patterns = guest.headers.get(PATTERNS_HEADER) if guest._json_mark is not None else None
    return patterns is not None and Subscription(patterns, None).selects(group)


def _put(driver: Driver, guest: Guest, headers: Mapping[str, str], groups: frozenset[str]) -> None:
    """Announce a new or changed guest to all peers. Raises UsageError if the node refuses it, for example because a
    limit is reached."""
    if guest._json_mark is not None:
        headers = {**headers, JSON_HEADER: guest._json_mark}
    if not guest._is_vouched:
        headers = {**headers, STRANGER_HEADER: ""}
    refusal = driver.put_guest(guest.uuid, guest.name, headers, sorted(groups), guest.claim)
    if refusal:
        raise UsageError(f"the guest {guest.name!r} ({guest.uuid.short}) {refusal}")
