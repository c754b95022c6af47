"""Table of all guests that a node knows: its own, and those of other nodes. Creates the events about them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final

from zyre import large_content
from zyre.core.dispatch import Dispatch, ForGuests
from zyre.core.guests.absences import AbsentGuests
from zyre.core.guests.initial_loss import JoinSnapshots
from zyre.core.guests.numbers import Numbers, Stream
from zyre.core.guests.order import ReorderBuffer
from zyre.core.guests.visibility import lists_as_private
from zyre.core.lossless.absent import AbsentSubscribers
from zyre.core.part import Component, Shared
from zyre.core.peers.followers import PATTERNS_HEADER, Followers, is_for_followers, permits
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.events import (
    Exit,
    ExitReason,
    Gap,
    Join,
    Leave,
    Shout,
    Updated,
    Whisper,
    new_enter,
    new_shout,
    new_whisper,
)
from zyre.identity import GuestId, PeerId
from zyre.roster import Peer
from zyre.security.grants import PAIRED, STRANGER, Grant
from zyre.support.frozen_dict import FrozenDict
from zyre.wire.bundle import Content
from zyre.wire.guests import (
    BROKER,
    JSON_HEADER,
    NO_NODE_HEADER,
    ROUTE_HEADER,
    STRANGER_HEADER,
    GuestState,
    is_far,
    other_protocol,
)
from zyre.wire.lossless import ANY_GROUP
from zyre.wire.services import FOR_STRANGERS, is_service_message

__all__ = ["GuestRecord", "GuestTable", "shout_of", "stream_to", "whisper_of"]

#: A stream of whispers to a guest has this character and the guest's identity in place of a group.
_TO_GUEST: Final = "\0"
_NO_GUESTS: Final[Mapping[PeerId, GuestRecord]] = MappingProxyType({})
_NO_GATEWAYS: Final[Mapping[PeerId, dict[PeerId, GuestRecord]]] = MappingProxyType({})


class GuestRecord:
    """A guest, and the node that represents it, its gateway. ``peer`` contains the identities of both, so it is
    replaced when the guest moves to another gateway."""

    __slots__ = (
        "address", "claim", "entered_at", "groups", "headers", "is_far", "is_vouched", "json_marker", "lost_at",
        "name", "paired", "paired_for", "peer"
    )  # fmt: skip

    def __init__(self, peer: GuestId) -> None:
        self.peer = peer
        self.address = ""
        """Endpoint of the node that represents the guest."""
        self.claim = 0
        """When the guest connected to its gateway. If two nodes claim the guest, the higher value wins."""
        self.name = ""
        self.headers: Mapping[str, str] = FrozenDict({})
        self.groups: frozenset[str] = frozenset()
        self.is_far = False
        """Whether the guest is in another site or at a message broker, so that a bridge represents it."""
        self.json_marker: str | None = None
        """The value of ``JSON_HEADER``, which marks a guest that reads only JSON: "" for a browser page. None if the
        guest can read all formats."""
        self.is_vouched = False
        """Whether the gateway gives the guest the rights of its own computer; see ``STRANGER_HEADER``."""
        self.paired, self.paired_for = STRANGER
        self.entered_at = 0.0
        """For a guest in another site: the time of its Enter event."""
        self.lost_at = NEVER
        """Time at which the node that represents the guest was lost; NEVER while that node is connected."""

    @property
    def is_at_broker(self) -> bool:
        """Whether the guest is a client of a message broker, such as an MQTT device, and not a node behind that broker.

        The guest's header with its route shows that: the route ends at the broker, so it has at most one hop, or its
        last two hops are equal.
        """
        end = self.headers.get(ROUTE_HEADER, "").split()[-2:]
        return self.headers.get(NO_NODE_HEADER) == BROKER and len(set(end)) < 2

    @property
    def all_headers(self) -> Mapping[str, str]:
        """The headers as other nodes get them."""
        headers = self.headers if self.json_marker is None else {**self.headers, JSON_HEADER: self.json_marker}
        return headers if self.is_vouched else {**headers, STRANGER_HEADER: ""}

    def is_in(self, state: GuestState, gateway: PeerId) -> bool:
        """Whether this record already matches ``state`` in name, headers and groups, and has this gateway."""
        return (
            self.peer.via == gateway
            and self.name == state.name
            and self.all_headers == state.headers
            and self.groups == frozenset(state.groups)
        )

    def to_public(self) -> Peer:
        """The guest as programs see it in ``node.peers``: like any other peer."""
        protocol, version = other_protocol(self.headers)
        about = self.peer, self.name, self.address, self.headers, self.groups, "gateway"
        return Peer(*about, version=version, protocol=protocol, paired=self.paired, paired_for=self.paired_for)


class GuestTable(Component):
    """All known guests, by identity, by the node that represents them, and by group."""

    def __init__(self, shared: Shared, dispatch: Dispatch, absent: AbsentSubscribers) -> None:
        super().__init__(shared)
        self.by_id: dict[PeerId, GuestRecord] = {}
        self.by_group: dict[str, dict[PeerId, dict[PeerId, GuestRecord]]] = {}
        """For each group: the nodes that represent guests in it, and these guests."""
        self._by_gateway: dict[PeerId, dict[PeerId, GuestRecord]] = {}
        self._unpaired: set[PeerId] = set()
        self._bridges: dict[str, set[PeerId]] = {}
        """Cache for ``bridges``."""
        self.followers = Followers()
        """The guests that subscribe to groups by pattern. Only browser pages and guests behind a bridge can do that,
        because the gateways of other guests do not match patterns."""
        self._dispatch = dispatch
        self._identity = shared.profile.identity
        self._trust = shared.directory.trust
        self.order = ReorderBuffer(self._deliver, self._on_loss)
        self.numbers = Numbers(shared.profile.incarnation)
        self.join_snapshots = JoinSnapshots(shared.profile.identity, self.numbers)
        self.absences = AbsentGuests(self._identity, absent, self.numbers, self.join_snapshots)
        self.returned: list[PeerId] = []
        """The peers of other sites that have just entered, and may have to be told what they have missed."""

    def give(self, event: ForGuests) -> None:
        self._dispatch.has_service_messages = True
        # ``ForGuests`` is not an Event, but travels in the list of events. ``Dispatch.without_service_messages``
        # removes it before the program sees the list.
        events: list[Any] = self._events
        events.append(event)

    def has_near(self, group: str) -> bool:
        """Whether a guest of this node that is not behind a bridge gets the shouts to a group."""
        return not all(guest.is_far for guest in self.receivers(group).get(self._identity, _NO_GUESTS).values())

    def is_wanted(self, target: str) -> bool:
        """Whether this node or one of its pages gets the messages of a stream; see ``stream_to``."""
        if target.startswith(_TO_GUEST):
            return target[1:] in self.of(self._identity)
        return not target or self._groups.is_wanted(target) or self.has_near(target)

    def _deliver(self, stream: Stream, content: Sequence[bytes]) -> None:
        """Deliver a message of a guest to this node: to the service that it is for, to the program, or to its pages."""
        sender, group = self.by_id[stream[0]], stream[1]
        if group.startswith(_TO_GUEST):
            self.give(ForGuests(PeerId(group[1:]), whisper_of(sender, content)))
        elif group and self._is_for_program(sender, group, content):
            self._events.append(shout_of(sender, group, content))
        elif group:
            self.give(ForGuests(None, shout_of(sender, group, content), is_for_near=True))
        elif not is_service_message(content):
            self._events.append(whisper_of(sender, content))
        elif content[0][-1] in FOR_STRANGERS or self._trust.admits_to_any(sender):
            receive = self._dispatch.service_receivers.get(content[0][-1])
            if receive is not None:
                receive(sender.peer, tuple(map(bytes, content[1:])))

    def _is_for_program(self, sender: GuestRecord, group: str, content: Sequence[bytes] = ()) -> bool:
        return self._groups.is_wanted(group, (tuple(content),)) and self._views.accepts(sender, group)

    def _on_loss(self, stream: Stream, missed: int) -> None:
        sender, group = self.by_id[stream[0]], stream[1]
        if group.startswith(_TO_GUEST):
            self.give(ForGuests(PeerId(group[1:]), Gap(sender.peer, sender.name, missed, (("", missed),))))
            return
        gap = Gap(sender.peer, sender.name, missed, ((group, missed),))
        if group in ("", ANY_GROUP) or self._is_for_program(sender, group):
            self._events.append(gap)
        else:
            self.give(ForGuests(None, gap, is_for_near=True))

    def grant_for(self, gateway: PeerRecord | None, is_vouched: bool) -> Grant:
        """The rights of a guest at a gateway. None stands for this node."""
        if not is_vouched:
            return STRANGER
        return PAIRED if gateway is None else Grant(gateway.paired, gateway.paired_for)

    def must_reenter(self, guest: GuestRecord, grant: Grant) -> bool:
        """Whether a guest has to exit before it gets these rights, because services expect that a peer's rights never
        change. At an open node, they make no difference."""
        return grant != (guest.paired, guest.paired_for) and not self._trust.is_open

    def is_private_to(self, sender: PeerId, group: str) -> bool:
        """Whether a peer's shouts to a group are kept from strangers: by this node, by the peer, or by its gateway."""
        guest, node = self.by_id.get(sender), self._directory.by_id.get(sender)
        if guest is not None:
            node = self._directory.by_id.get(guest.peer.via)
        return group in self._groups.private or any(
            record is not None and lists_as_private(record.headers, group) for record in (guest, node)
        )

    def withholds(self, receiver: Peer | PeerRecord | GuestRecord, sender: PeerId, group: str) -> bool:
        """Whether this node must not pass a peer's shout on to ``receiver``."""
        if group in self._groups.private:
            return self._groups.excludes(receiver, group)
        return not self._trust.admits(receiver, "group", group) and self.is_private_to(sender, group)

    def bridges(self, group: str) -> set[PeerId]:
        """Return the nodes that forward the shouts of a group to other sites or brokers."""
        if followers := self.followers_of(group):
            return self._bridges_of_members(group) | {guest.peer.via for guest in followers if guest.is_far}
        return self._bridges_of_members(group)

    def _bridges_of_members(self, group: str) -> set[PeerId]:
        if group not in self._bridges and group in self.by_group:
            self._bridges[group] = {guest.peer.via for guest in self.in_group(group) if guest.is_far}
        return self._bridges.get(group, set())

    def in_group(self, group: str) -> Iterator[GuestRecord]:
        for guests in self.by_group.get(group, _NO_GATEWAYS).values():
            yield from guests.values()

    def gateways(self, group: str) -> Mapping[PeerId, Mapping[PeerId, GuestRecord]]:
        """The nodes that represent guests in a group, and these guests."""
        return self.by_group.get(group, _NO_GATEWAYS)

    def receivers(self, group: str, contents: Sequence[Content] = ()) -> Mapping[PeerId, Mapping[PeerId, GuestRecord]]:
        """Return the guests that get shouts with these contents, by gateway: the members of the group, and the guests
        that subscribe to it by pattern."""
        receivers = self._members_and_followers(group, contents)
        if group not in self._groups.private:
            return receivers
        admitted = {gateway: self._admitted(guests, group) for gateway, guests in receivers.items()}
        return {gateway: guests for gateway, guests in admitted.items() if guests}

    def _admitted(self, guests: Mapping[PeerId, GuestRecord], group: str) -> Mapping[PeerId, GuestRecord]:
        """Remove the guests that a private group excludes from the guests of one gateway."""
        if guests.keys().isdisjoint(self._unpaired):  # an audience may have a thousand guests, so avoid the copy
            return guests
        return {peer: guest for peer, guest in guests.items() if not self._groups.excludes(guest, group)}

    def _members_and_followers(
        self, group: str, contents: Sequence[Content]
    ) -> Mapping[PeerId, Mapping[PeerId, GuestRecord]]:
        members = self.by_group.get(group, _NO_GATEWAYS)
        if not self.followers.by_id or not (followers := self.followers_of(group)) or not is_for_followers(contents):
            return members
        receivers = {gateway: dict(guests) for gateway, guests in members.items()}
        for guest in followers:
            receivers.setdefault(guest.peer.via, {})[guest.peer] = guest
        return receivers

    def followers_of(self, group: str) -> list[GuestRecord]:
        """Return the guests with a pattern that matches a group. A guest is left out if its gateway is not permitted to
        join the group."""
        guests = map(self.by_id.__getitem__, self.followers.of(group))
        return [guest for guest in guests if self._may_join(guest.peer.via, group)]

    def _may_join(self, gateway: PeerId, group: str) -> bool:
        record, owner = self._directory.by_id.get(gateway), self._directory.owners.get(gateway)
        if record is not None and record.state is READY:
            return record.permitted is None or permits(record.permitted, group)
        return owner is None or owner.groups is None or permits(owner.groups, group)

    def of(self, gateway: PeerId) -> Mapping[PeerId, GuestRecord]:
        """The guests that a node represents."""
        return self._by_gateway.get(gateway, _NO_GUESTS)

    def put(self, state: GuestState, gateway: PeerId, address: str, grant: Grant) -> None:
        """Add or update a guest. The node ``gateway`` represents it. Events are created only for what has changed."""
        guest = PeerId.parse(state.uuid)
        if guest in self.by_id and self.must_reenter(self.by_id[guest], grant):
            self.remove(guest, "replaced")
        record, former = self.by_id.get(guest), None
        if record is None:
            record = self.by_id[guest] = GuestRecord(GuestId(guest, gateway))
        else:
            former = record.peer.via, record.headers, record.groups
            self._remove_from_indexes(record)
        if record.peer.via != gateway:
            record.peer = GuestId(guest, gateway)
        record.address, record.claim, record.lost_at = address, state.claim, NEVER
        headers = dict(state.headers)
        record.json_marker = headers.pop(JSON_HEADER, None)
        record.is_vouched = headers.pop(STRANGER_HEADER, None) is None
        record.paired, record.paired_for = grant
        if not record.paired:
            self._unpaired.add(guest)
        record.name, record.headers = state.name, FrozenDict(headers)
        record.groups = frozenset(state.groups)
        record.is_far = is_far(state.headers)
        self.join_snapshots.on_groups(guest, record.groups if record.is_far else None, headers.get(PATTERNS_HEADER, ""))
        self._by_gateway.setdefault(gateway, {})[guest] = record
        for group in record.groups:
            self.by_group.setdefault(group, {}).setdefault(gateway, {})[guest] = record
        can_follow = record.is_far or record.json_marker is not None
        self.followers.put(guest, headers.get(PATTERNS_HEADER, "") if can_follow else "", None)
        self._bridges.clear()
        self._directory.changed = True
        if former is None:
            if record.is_far:
                self.returned.append(guest)
            status = record.paired or self._trust.is_open, record.paired_for, other_protocol(record.headers)[0]
            self._events.append(
                new_enter(record.peer, record.name, record.address, record.headers, record.groups, *status)
            )
            self._events += (Join(record.peer, record.name, group) for group in sorted(record.groups))
        else:
            self._report_changes(record, *former)

    def _report_changes(
        self, record: GuestRecord, gateway: PeerId, headers: Mapping[str, str], groups: frozenset[str]
    ) -> None:
        changed = {name: value for name, value in record.headers.items() if headers.get(name) != value}
        if ROUTE_HEADER in changed:
            self.order.on_route(record.peer, has_left=False)
        removed = frozenset(headers).difference(record.headers)
        if changed or removed or gateway != record.peer.via:
            self._events.append(Updated(record.peer, record.name, FrozenDict(changed), removed))
        self._events += (Leave(record.peer, record.name, group) for group in sorted(groups - record.groups))
        self._events += (Join(record.peer, record.name, group) for group in sorted(record.groups - groups))

    def _remove_from_indexes(self, record: GuestRecord) -> None:
        gateway = record.peer.via
        self._unpaired.discard(record.peer)
        _discard(self._by_gateway, gateway, record.peer)
        for group in record.groups:
            _discard(self.by_group[group], gateway, record.peer)
            if not self.by_group[group]:
                del self.by_group[group]

    def remove(self, guest: PeerId, reason: ExitReason) -> None:
        self.order.on_route(guest, has_left=True)
        self.join_snapshots.on_exit(guest, may_return=(may_return := reason in ("unreachable", "expired")))
        record = self.by_id.pop(guest)
        if may_return and record.is_far and not record.is_at_broker:
            self.absences.on_far_exit(record.peer, record.groups, self.followers, record.entered_at)
        self.followers.discard(guest)
        self._remove_from_indexes(record)
        self._bridges.clear()
        self._directory.changed = True
        self._events.append(Exit(record.peer, record.name, reason))


def _discard(index: dict[PeerId, dict[PeerId, GuestRecord]], gateway: PeerId, guest: PeerId) -> None:
    """Remove a guest from ``index``, which maps each node to the guests that it represents. A node without further
    guests is removed from the index, too."""
    del index[gateway][guest]
    if not index[gateway]:
        del index[gateway]


def stream_to(sender: PeerId, guest: PeerId | None) -> Stream:
    """The stream of a sender's whispers to a guest of this node, or with None to this node itself."""
    return sender, "" if guest is None else _TO_GUEST + guest


def whisper_of(sender: PeerRecord | GuestRecord, content: Sequence[bytes]) -> Whisper:
    if _has_views(content):
        return large_content.Whisper(sender.peer, sender.name, list(content))
    return new_whisper(sender.peer, sender.name, tuple(content))


def shout_of(sender: PeerRecord | GuestRecord, group: str, content: Sequence[bytes]) -> Shout:
    if _has_views(content):
        return large_content.Shout(sender.peer, sender.name, group, list(content))
    return new_shout(sender.peer, sender.name, group, tuple(content))


def _has_views(content: Sequence[object]) -> bool:
    """Whether large frames are memoryviews of the receive buffer instead of copies."""
    return memoryview in map(type, content)  # a generator would take three times as long
