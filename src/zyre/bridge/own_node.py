"""Connects a bridge with its node.

A site is a local network that has a bridge. The node represents the peers of other sites as *guests*: the other nodes
of this site see them like any other peer, and send messages for them to this node. The bridge then forwards these
messages. A computer that moves to another site keeps its identity.

A peer of another site has the rights of the bridge's computer, unless it is a stranger to the bridge in its own site.
That bridge then describes it with ``STRANGER_HEADER``.
"""

from __future__ import annotations

import secrets
import threading
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Container, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple, cast
from weakref import WeakValueDictionary

from zyre import events, large_content
from zyre.bridge.dropped import Dropped
from zyre.bridge.equal_shouts import EqualShouts
from zyre.bridge.loans import Lender, Loans
from zyre.bridge.route import STALLED, claim_of, returns, route_of
from zyre.bridge.wire import Complete, FarPeer, Message, Shout, Whisper, decode, encode
from zyre.core.admission.hello import is_group
from zyre.core.dispatch import ForGuests
from zyre.core.driver import Driver, GuestData
from zyre.core.guests import loss_notice
from zyre.core.guests.limits import MAX_GROUPS, within_limit
from zyre.core.guests.numbers import Numbers
from zyre.core.guests.table import GuestRecord
from zyre.core.messaging.outcome import Outcome
from zyre.core.peers.followers import is_for_followers
from zyre.errors import DecodeError, InvalidPeer
from zyre.events import Collision, Enter, Event, Exit, Gap, Join, Leave, Updated
from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.roster import Peer
from zyre.services.runtime import runtime_of
from zyre.support.frozen_dict import FrozenDict
from zyre.wire.extensions import application_headers
from zyre.wire.guests import PRIVATE_GROUPS_HEADER, ROUTE_HEADER, STRANGER_HEADER
from zyre.wire.services import BRIDGE, MARK

__all__ = ["OwnNode", "Way"]

_MESSAGE_PREFIX: Final = MARK + bytes((BRIDGE,))
_MEMBERSHIP = (Enter, Exit, Join, Leave, Updated)
#: If the node that represents a sender fails, messages that we forwarded to it may be lost. So we keep copies, and
#: deliver them ourselves if we take over that sender. These constants limit the copies' age, in seconds, and their
#: number.
_MAX_COPY_AGE: Final = 5.0
_MAX_COPIES: Final = 5000
#: Maximum number of messages that wait for the bridge's thread. Further ones are replaced by notices; the bridge's
#: send queues couldn't hold more anyway.
_MAX_QUEUED_MESSAGES: Final = 200_000
#: Maximum number of peers of which the bridge remembers that they have exited without a goodbye.
_MAX_VANISHED_PEERS: Final = 2048


class PassedOn(NamedTuple):
    """A message that another bridge in this site has forwarded to this one."""

    message: Whisper | Shout | Complete | FarPeer
    """Usually a whisper or shout. ``Complete`` means that the other bridge has forwarded all messages that were queued
    for its broken connection. ``FarPeer`` is a loan; see ``loans``."""
    towards: PeerId | None
    """Identifies the destination site by one of its peers. None if the message must be delivered in this site."""
    bridge: str = ""
    age: float = 0.0
    """Age in seconds of the connection on which the message arrived. Duplicates are only looked for within this
    time."""


class Heard(NamedTuple):
    """The events of the node since the last call of ``OwnNode.take``."""

    messages: list[tuple[object, Whisper | Shout]]
    """Messages for peers of other sites, each with the connection that leads to these peers."""
    has_changed: bool
    """Whether any peer has appeared, disappeared or changed."""
    passed_on: list[PassedOn]


class Way(NamedTuple):
    """A connection to another site, with the peers that can be reached through it."""

    owner: object
    peers: Mapping[PeerId, FarPeer]
    ends: tuple[str, ...]
    """The two bridges at the ends of the connection. They are added to the route of each peer, which lists all bridges
    between the peer and this site."""
    claim: int | None = None
    """Priority of this bridge for representing the peers: if several bridges can reach a peer, the one with the
    greatest claim represents it. None means that the claim is calculated from the route."""
    are_lost: bool = False
    """Says why a former guest is missing from ``peers``: True if the connection is lost, so that the peer may still be
    running; False if the peer has left."""
    admits: Callable[[str], object] = bool
    """Whether a group crosses on this connection."""
    lost: Container[PeerId] = ()
    """Like ``are_lost``, but for individual peers. One broker leads to several sites, and each can lose its connection
    separately."""


class _Reached(NamedTuple):
    """A peer of another site, with the best connection to it (``owner``) and this bridge's claim to represent it."""

    claim: int
    owner: object
    far: FarPeer
    route: tuple[str, ...]
    rank: int
    """Used to choose among the connections of this bridge. It equals ``claim``, except that a stalled connection keeps
    the priority of its route."""


class _Return(NamedTuple):
    """The destination of a shout to a group that our own connection doesn't carry, but another bridge's does (see
    ``loans``). ``node`` runs that bridge, and ``towards`` is a member of the group behind it."""

    node: PeerId
    towards: PeerId


class _Bridges:
    """The state that all bridges on one node share. Used with the node's lock held."""

    def __init__(self, driver: Driver) -> None:
        self.all: list[OwnNode] = []
        self.holders: dict[PeerId, OwnNode] = {}
        """The bridge that represents each guest."""
        self.shouts = EqualShouts()
        self.loans = Loans()
        self.table = driver.machine.guests.table
        self.admits = driver.machine.guests.admits
        self._directory = driver.machine.directory
        self._is_ordered = driver.machine.guests.messages.is_ordered
        self._alone = {driver.machine.identity}
        self._numbers = Numbers(secrets.randbits(32))

    def is_paired(self, node: PeerId) -> bool:
        """Whether the bridges on a node may pass messages to ours, and get messages from them."""
        record, trust = self._directory.by_id.get(node), self._directory.trust
        return node in self._alone or (trust.admits_all if record is None else trust.admits(record))

    def begin(self, answer: None) -> None:
        """Do nothing. Each subscriber must have this method."""

    def on_events(self, news: list[Any]) -> None:
        news = [self._numbered(event) if isinstance(event, events.Shout) else event for event in news]
        for bridge in self.all:
            bridge.hear(news)

    def _numbered(self, shout: events.Shout) -> ForGuests | None:
        """Assign a sequence number to a shout that this node has received as a member of the group. If other nodes
        bridge the group, too, the shout gets no number, because each node would choose a different one."""
        if shout.via is not None:
            return None  # a guest's shout also arrives as a ForGuests event, which has its number
        if self.table.bridges(shout.group) != self._alone:
            return ForGuests(None, shout)
        frames = cast("Sequence[bytes]", large_content.frames_of(shout))
        return ForGuests(
            None, shout, self._numbers.next((shout.peer, shout.group), self._is_ordered(shout.group, frames))
        )

    def ended(self, defect: BaseException | None) -> None:
        for bridge in self.all:
            bridge.ended()


#: The shared state of each node's bridges, by the id() of its host. The id can't be reused while an entry exists,
#: because the bridges keep the host alive.
_BRIDGES: Final[WeakValueDictionary[int, _Bridges]] = WeakValueDictionary()


class OwnNode:
    """Connects one bridge to its node, which represents peers of other sites as guests. The *owner* of a guest is the
    connection to another bridge, or to a broker, through which the guest is reached. ``gets_itself`` returns whether
    the bridge receives a shout directly, so that copies from other bridges can be dropped."""

    def __init__(
        self, node: BaseNode, wake: Callable[[], object], gets_itself: Callable[[Shout], bool] = lambda shout: False
    ) -> None:
        self._host = runtime_of(node).host
        self._wake = wake
        self._gets_itself = gets_itself
        self._guard = threading.Lock()
        self._messages: deque[tuple[object, Whisper | Shout]] = deque()
        self._overflow: defaultdict[object, Dropped] = defaultdict(Dropped)
        self._passed_on: deque[PassedOn] = deque()
        self.vanished: dict[PeerId, None] = {}
        """The peers that have exited without a goodbye, oldest first."""
        self._copies: deque[tuple[float, Whisper | Shout]] = deque(maxlen=_MAX_COPIES)
        self._has_changed = True
        self.dropped = 0
        """Number of lost messages: this bridge was too slow, or another one in this site did not accept them."""
        self._owners: dict[PeerId, object] = {}
        """The peers of other sites that this node represents, each with its owner: the connection that leads to the
        peer."""
        self._by_group: dict[str, Counter[object]] = {}
        """For each group: the connections that lead to its members in other sites, each with the number of these
        members."""
        self._since: dict[tuple[str, object], int] = {}
        """For each group and connection: the edition of our guest announcements (see GuestRelay.edition) that first had
        a member of the group behind that connection. We don't forward shouts from nodes that have only seen an older
        edition, because those nodes retransmit them once they catch up."""
        self._groups: dict[PeerId, tuple[str, ...]] = {}
        self._lent: dict[tuple[PeerId, object], tuple[PeerId, FarPeer]] = {}
        """Our loans (see ``loans``), by peer and by the connection that lends its groups. Each value is the node that
        represents the peer, and the loan that we sent to it."""
        self._borrowed: dict[str, dict[Lender, set[PeerId]]] = {}
        """The loans that we use (see ``loans``): for each group, its lenders, each with the members that it reaches."""
        self._latest: dict[str, Peer] = {}
        """The result of the latest call of ``peers``."""
        self.is_ended = False
        self.identity = PeerId(node.uuid)
        with self._host.calling("bridge") as driver:
            driver.take_service_messages()
            self._bridges = _BRIDGES.setdefault(id(self._host), new := _Bridges(driver))
            self._bridges.all.append(self)
        if self._bridges is new:
            self._host.subscribe(new, lambda machine: None)
        self._host.attend()

    # -- events, with the node's lock held -----------------------------------------------------------------------

    def hear(self, news: list[Any]) -> None:
        """Process events of the node: store the messages for peers of other sites until ``take`` is called."""
        found: list[tuple[object, Whisper | Shout]] = []
        passed_on: list[PassedOn] = []
        has_changed = False
        for event in news:
            if isinstance(event, _MEMBERSHIP):
                has_changed = True
                if isinstance(event, Enter | Exit):
                    self._note_presence(event)
                if isinstance(event, Exit) and event.via is None:
                    self._bridges.loans.end(event.peer)
            elif isinstance(event, ForGuests) and event.guest is not None:
                found += self._to_one(event.guest, event.event, event.number)
                has_changed = has_changed or isinstance(event.event, Collision)
            elif isinstance(event, events.Whisper) and self._bridges.is_paired(event.peer):
                for passed in _decoded(event):
                    message, admits = passed.message, partial(self._bridges.admits, event.peer)
                    if isinstance(message, FarPeer):
                        groups = tuple(filter(admits, filter(is_group, message.groups)))
                        self._bridges.loans.note(event.peer, message._replace(groups=groups))
                        has_changed = True
                    elif not isinstance(message, Shout) or admits(message.group):
                        passed_on.append(passed)
            elif isinstance(event, Gap) and event.via is None:  # a guest's also arrives as a ForGuests event
                found += self._to_group(event, 0, 0)
            elif isinstance(event, ForGuests) and not event.is_for_near:
                found += self._to_group(event.event, event.number, event.edition)
        if found or has_changed or passed_on:
            with self._guard:
                self._passed_on.extend(passed_on)
                self._has_changed = self._has_changed or has_changed
            self._keep(found)

    def _note_presence(self, event: Enter | Exit) -> None:
        self.vanished.pop(event.peer, None)
        if isinstance(event, Exit) and event.reason in ("expired", "unreachable", "crashed"):
            self.vanished[event.peer] = None
            if len(self.vanished) > _MAX_VANISHED_PEERS:
                del self.vanished[next(iter(self.vanished))]

    def _keep(self, messages: list[tuple[object, Whisper | Shout]]) -> None:
        with self._guard:
            room = _MAX_QUEUED_MESSAGES - len(self._messages)
            self._messages.extend(messages[:room])
            for owner, message in messages[room:]:
                self.dropped += 1
                self._overflow[owner].add(message)
        self._wake()

    def _to_one(self, guest: PeerId, event: Event, number: int) -> Iterable[tuple[object, Whisper]]:
        owner = self._owners.get(guest)
        if owner is None:
            return
        if isinstance(event, Collision):  # the peer is now represented by another bridge, or is a node of this site
            self._forget(guest)
        elif isinstance(event, events.Whisper):
            yield owner, Whisper(PeerId(event.peer[:]), guest, _frames(event), number)
        elif isinstance(event, Gap):
            yield owner, Whisper(PeerId(event.peer[:]), guest, _notice(event.missed))

    def _to_group(self, event: Any, number: int, edition: int) -> Iterable[tuple[object, Shout]]:
        for group, count in event.groups if isinstance(event, Gap) else ():
            if group:
                yield from self._to_group(events.Shout(event.peer, event.name, group, _notice(count or 1)), 0, 0)
        if not isinstance(event, events.Shout):
            return
        joined, followers = self._by_group.get(event.group, ()), self._bridges.table.followers.of(event.group)
        if not joined and not followers:
            return
        sender = PeerId(event.peer[:])
        origin = self._owners.get(sender)
        owners = [owner for owner in joined if not edition or edition >= self._since[event.group, owner]]
        if followers and is_for_followers((large_content.frames_of(event),)):
            owners += (self._owners[peer] for peer in followers if peer in self._owners)
        if self._bridges.table.is_private_to(sender, event.group):
            admitted = self._admitted_owners(sender, event.group)
            owners = [owner for owner in owners if owner in admitted]
        for owner in dict.fromkeys(owners):
            if owner is not origin:
                yield owner, Shout(sender, event.group, _frames(event), number)
        for lender, members in self._borrowed.get(event.group, {}).items():
            if sender not in members:
                yield _Return(lender.node, min(members)), Shout(sender, event.group, _frames(event), number)

    def _admitted_owners(self, sender: PeerId, group: str) -> set[object]:
        """The connections that lead to a peer which may get the shouts of a private group."""
        table = self._bridges.table
        guests = table.receivers(group).get(self.identity, {}).values()
        return {self._owners.get(guest.peer) for guest in guests if not table.withholds(guest, sender, group)}

    def ended(self) -> None:
        """Called when the node has stopped."""
        self.is_ended = True
        self._wake()

    # -- calls of the bridge -------------------------------------------------------------------------------------

    def take(self, now: float) -> Heard:
        """Return the events of the node since the last call. Also deliver the messages that other bridges have
        forwarded to us because we represent their senders."""
        with self._guard:
            messages, self._messages = self._messages, deque()
            messages += ((owner, notice) for owner, dropped in self._overflow.items() for notice in dropped.take())
            self._overflow.clear()
            passed_on, self._passed_on = self._passed_on, deque()
            has_changed, self._has_changed = self._has_changed, False
        for message, towards, bridge, age in passed_on:
            if towards is None and isinstance(message, (Whisper, Shout)) and message.sender in self._owners:
                self.deliver(message, bridge, now - age, now)
        for owner, message in messages:
            if isinstance(owner, _Return):
                self.pass_on(message, *owner)
        return Heard(list(messages), has_changed, [passed for passed in passed_on if passed.towards])

    def attend(self) -> None:
        """Offer the calling thread's event loop to read the node's incoming messages while traffic is heavy, unless the
        program already reads them. Otherwise another thread would read each message, and would have to wake this
        one."""
        self._host.attend()

    def peers(self) -> list[Peer]:
        """This node and all its peers, including guests, with the headers that the other site needs."""
        found = self._peers()
        self._latest = {peer.uuid: peer for peer in found}
        return found

    def peers_with(self, sender: PeerId) -> list[Peer]:
        """Like ``peers``, but with the ``sender`` of a message even if it has left since the last call of ``peers``."""
        found = self._peers()
        if sender in self._latest and all(peer.uuid != sender for peer in found):
            found.append(self._latest[sender])
        return found

    def _peers(self) -> list[Peer]:
        with self._host.calling("bridge") as driver:
            machine = driver.machine
            headers = FrozenDict(application_headers(machine.headers))
            own = Peer(machine.identity, machine.name, machine.endpoint, headers, machine.own_groups, "gateway")
            nodes = {own.uuid: own} | {peer.uuid: peer for peer in driver.roster.nodes}
            return [own, *(_described(peer, nodes, machine.trust.admits(peer)) for peer in driver.roster)]

    def with_claim(self, claim: int) -> set[PeerId]:
        """The guests in this site that any node represents with the priority ``claim``."""
        with self._host.calling("bridge") as driver:
            return {peer for peer, guest in driver.machine.guests.table.by_id.items() if guest.claim == claim}

    def behind(self, owner: object) -> set[PeerId]:
        """The peers of other sites that this node represents, and that are reached through the connection ``owner``."""
        return {peer for peer, known in tuple(self._owners.items()) if known is owner}

    def represent(self, ways: Sequence[Way], now: float, former: str | None = None) -> set[object]:
        """Make the node represent the peers of other sites as guests, except for those to which another bridge has a
        better route. ``ways`` are all connections of this bridge. Guests that no connection reaches are removed.
        ``former`` is the node of a bridge that this one replaces.

        Returns the connections that have just taken over peers from another bridge in this site, because the connection
        of that bridge is broken or stalled.
        """
        with self._host.calling("bridge") as driver:
            best = self._borrow(self._best(driver, ways), ways)
            wanted = [guest for reached in best.values() if (guest := self._wanted(driver, reached, former))]
            new = {peer for peer, *_ in wanted if peer not in self._owners}
            relieved = {best[peer].owner for peer in new if self._is_handed_over(driver, peer)}
            # First store the connections of the guests: as soon as the node represents a guest, it delivers waiting
            # messages for it.
            for peer, _, _, groups, _ in wanted:
                self._remember(peer, best[peer].owner, groups, driver.machine.guests.edition + 1)
            for guest, refusal in zip(wanted, driver.put_guests(wanted) if wanted else (), strict=True):
                if refusal:
                    self._forget(guest[0])
            for way in ways:
                for peer in sorted(self.behind(way.owner) - best.keys()):
                    driver.remove_guest(peer, way.are_lost or peer in way.lost)
                    self._forget(peer)
            while self._copies and now > self._copies[0][0] + _MAX_COPY_AGE:
                self._copies.popleft()
            for _, message in self._copies if new else ():
                if message.sender in new:
                    _speak(driver, message)
            self._lend(driver, ways)
            return relieved

    def _borrow(self, best: dict[PeerId, _Reached], ways: Sequence[Way]) -> dict[PeerId, _Reached]:
        """Add lent groups to the peers that this bridge represents: groups that our connection to the peer doesn't
        carry, but another one does. See ``loans``."""
        self._borrowed, admits = {}, {way.owner: way.admits for way in ways}
        for peer in best.keys() & self._owners.keys():
            reached = best[peer]
            if reached.route and (lent := dict(self._bridges.loans.needed(peer, admits[reached.owner]))):
                best[peer] = reached._replace(far=reached.far._replace(groups=(*reached.far.groups, *lent)))
                for group, lender in lent.items():
                    self._borrowed.setdefault(group, {}).setdefault(lender, set()).add(peer)
        return best

    def _lend(self, driver: Driver, ways: Sequence[Way]) -> None:
        """Send and withdraw loans. If one of our connections reaches a peer that is represented through another
        connection, the representing node must know which of the peer's groups ours carries. See ``loans``."""
        before, self._lent = self._lent, {}
        for way in ways:
            for peer, far in way.peers.items():
                known = None if self._owners.get(peer) is way.owner else self.guest(peer)
                if known is not None and known.is_far and not _returns(driver, far):
                    loan = FarPeer(0, peer, f"{id(way.owner):016x}", {}, far.groups, ())
                    self._lent[peer, way.owner] = known.peer.via, loan
        for key, (node, loan) in before.items():
            if key not in self._lent or self._lent[key][0] != node:
                self._send_to_bridges(driver, node, loan._replace(groups=()), b"")
        for key, (node, loan) in list(self._lent.items()):
            if before.get(key) != (node, loan) and not self._send_to_bridges(driver, node, loan, b""):
                del self._lent[key]

    def _send_to_bridges(self, driver: Driver, node: PeerId, message: Message, *frames: bytes) -> bool:
        """Send a message to the bridges on a node. Returns False if that node has just left or is not paired, or if
        the queue to it is full."""
        content = _MESSAGE_PREFIX, encode(message), *frames
        if node == self.identity:
            self._bridges.on_events([events.new_whisper(node, "", content)])
            return True
        return self._bridges.is_paired(node) and driver.whisper(node, content) is Outcome.SENT

    @staticmethod
    def _is_handed_over(driver: Driver, peer: PeerId) -> bool:
        """Whether another bridge in this site represents a peer, but has no working trunk."""
        guests = driver.machine.guests
        known = guests.table.by_id.get(peer)
        if known is None or known.is_at_broker:  # messages for a broker keep waiting for it
            return False
        return known.claim <= STALLED and guests.messages.is_node(known.peer.via)

    def _best(self, driver: Driver, ways: Sequence[Way]) -> dict[PeerId, _Reached]:
        """Return the peers of other sites that this bridge can reach, each with the best connection: the one with the
        greatest claim."""
        best: dict[PeerId, _Reached] = {}
        for way in ways:
            for far in way.peers.values():
                route = (*far.route, *way.ends)
                claim = claim_of(route) if way.claim is None else way.claim
                rank = claim_of(route) if claim == STALLED else claim
                known = best.get(far.peer)
                if (known is None or rank > known.rank) and not _returns(driver, far):
                    best[far.peer] = _Reached(claim, way.owner, far, route, rank)
        return best

    def _wanted(self, driver: Driver, reached: _Reached, former: str | None) -> GuestData | None:
        """Return the data with which this node must represent a peer of another site. Returns None if nothing has
        changed, or if another node represents the peer."""
        claim, _, far, route, _ = reached
        machine = driver.machine
        known = machine.guests.table.by_id.get(far.peer)
        headers = within_limit({**far.headers, ROUTE_HEADER: " ".join(route)} if route else far.headers, ROUTE_HEADER)
        if STRANGER_HEADER in far.headers:
            headers[STRANGER_HEADER] = ""  # even if there was no room for it
        groups = far.groups[:MAX_GROUPS]
        if known is not None:
            is_own = known.peer.via == machine.identity
            is_taken = far.peer not in self._owners if is_own else machine.guests.messages.is_node(known.peer.via)
            is_taken &= self._bridges.is_paired(known.peer.via)
            is_replaced = known.peer.via == former and _has_same_broker(known, route)
            if is_taken and known.claim >= claim and not is_replaced:
                return None
            if far.peer in self._owners and (known.claim, dict(known.all_headers), known.groups, known.name) == (
                claim, headers, frozenset(groups), far.name
            ):  # fmt: skip
                return None
        return far.peer, far.name, headers, groups, claim

    def _remember(self, peer: PeerId, owner: object, groups: Sequence[str], edition: int) -> None:
        for group in groups:
            self._by_group.setdefault(group, Counter())[owner] += 1
            self._since.setdefault((group, owner), edition)
        self._bridges.holders.get(peer, self)._forget(peer)
        self._bridges.holders[peer] = self
        self._owners[peer], self._groups[peer] = owner, tuple(groups)

    def _forget(self, peer: PeerId) -> None:
        owner = self._owners.pop(peer, None)
        if owner is not None:
            del self._bridges.holders[peer]
        for group in self._groups.pop(peer, ()):
            owners = self._by_group[group]
            owners[owner] -= 1
            if not owners[owner]:
                del owners[owner], self._since[group, owner]
            if not owners:
                del self._by_group[group]

    def guest(self, peer: PeerId) -> GuestRecord | None:
        """A guest of any node in this site."""
        return self._bridges.table.by_id.get(peer)

    def is_lent(self, peer: PeerId, owner: object, group: str) -> bool:
        return (peer, owner) in self._lent and group in self._lent[peer, owner][1].groups

    def owner_of(self, peer: PeerId) -> object | None:
        """The connection that leads to a peer of another site; None if this node does not represent the peer."""
        return self._owners.get(peer)

    def gateway_of(self, peer: PeerId) -> PeerId | None:
        """The node of the other bridge in this site that represents a peer of another site; None if there is none."""
        known = self.guest(peer)
        return None if known is None or peer in self._owners else PeerId(known.peer.via)

    def pass_on(self, message: Whisper | Shout | Complete, bridge: PeerId, towards: PeerId) -> None:
        """Let another bridge in this site, on the node ``bridge``, send a message to the site of the peer ``towards``.
        The message counts as lost if that node has just left, or if its queue is full."""
        with self._host.calling("bridge") as driver:
            if not self._send_to_bridges(driver, bridge, message, towards.octets):
                self.dropped += isinstance(message, (Whisper, Shout))

    def deliver(self, message: Whisper | Shout, way: Hashable, since: float, now: float) -> bool:
        """Deliver a message from another site or a broker to the nodes of this site. Returns False if no bridge
        represents the sender.

        A message can reach the site over several connections. To detect duplicates, all copies are forwarded to the
        node that represents the sender, and only that node delivers. ``way`` identifies the connection on which this
        copy arrived, and ``since`` is the time from which that connection has carried messages.
        """
        with self._host.calling("bridge") as driver:
            known, holder = self.guest(message.sender), self._bridges.holders.get(message.sender)
            if holder is None and message.number:
                self._copies.append((now, message))
            if known is None or not known.is_far:
                return False
            if isinstance(message, Shout) and self._is_copy(message, way, since, now):
                return True
            if holder is not None:
                owner = holder._owners[message.sender]
                _speak(driver, message)
                if way is not owner and isinstance(message, Shout) and message.number and route_of(known.headers)[2:]:
                    # The shout took a detour around the sites on its usual route. They may not have it, so send it back
                    # along that route.
                    holder._keep([(owner, message)])
                return True
            # The other node recognises duplicates of a shout without a number by their content, and needs the age of
            # our connection for that.
            age = [b"%f" % (now - since)] if isinstance(message, Shout) and not message.number else []
            if not self._send_to_bridges(driver, known.peer.via, message, b"", *age):
                self.dropped += not message.number  # receivers detect the loss of a numbered message
            return True

    def _is_copy(self, shout: Shout, way: Hashable, since: float, now: float) -> bool:
        holder, shouts = self._bridges.holders.get(shout.sender), self._bridges.shouts
        is_detour = holder is not None and way is not holder._owners[shout.sender]
        if holder and is_detour and (holder._gets_itself(shout) or shouts.is_behind(shout, way, since)):
            return True
        return shouts.is_copy(shout, way, since, now)

    def tell_site(self, site: str, peers: int) -> None:
        """Inform the nodes of this site that the connection to another site broke. ``peers`` is the number of peers
        that cannot be reached now; 0 means that the connection is back."""
        with self._host.calling("bridge") as driver:
            driver.tell_site(site, peers)

    def close(self) -> None:
        """Remove the guests of this bridge, and stop receiving events of the node. Raises NodeStopped."""
        with self._host.calling("bridge") as driver:
            self._lend(driver, ())
            self._bridges.all.remove(self)
            for peer in list(self._owners):
                driver.remove_guest(peer)
                self._forget(peer)

    def join(self, groups: Iterable[str]) -> None:
        """Make the node join each of the ``groups`` that has a plain ZRE node as a member. Plain nodes don't know about
        guests, so their shouts reach the bridge only if its node is a member itself."""
        with self._host.calling("bridge") as driver:
            plain = {
                group for peer in driver.roster if peer.via is None and not peer.extensions for group in peer.groups
            }
            for group in plain.intersection(groups) - driver.machine.own_groups:
                driver.join(group)


def _described(peer: Peer, nodes: Mapping[PeerId, Peer], is_paired: bool) -> Peer:
    """Add the mark of a stranger to a peer's headers, or the private groups of a guest's gateway."""
    if not is_paired:
        return replace(peer, headers={**peer.headers, STRANGER_HEADER: ""})
    gateway = None if peer.via is None or ROUTE_HEADER in peer.headers else nodes.get(peer.via)
    if gateway is None or PRIVATE_GROUPS_HEADER not in gateway.headers:
        return peer
    return replace(peer, headers={**peer.headers, PRIVATE_GROUPS_HEADER: gateway.headers[PRIVATE_GROUPS_HEADER]})


def _has_same_broker(known: GuestRecord, route: tuple[str, ...]) -> bool:
    """Whether a guest is represented through the same broker as the one at the end of ``route``."""
    return known.is_at_broker and route_of(known.headers)[-1:] == route[-1:]


def _returns(driver: Driver, far: FarPeer) -> bool:
    return returns(far, lambda peer: peer == driver.machine.identity or driver.machine.guests.messages.is_node(peer))


def _speak(driver: Driver, message: Whisper | Shout) -> None:
    if message.number:
        driver.number_message(message.number)
    if isinstance(message, Whisper):
        driver.whisper_from(message.sender, message.receiver, message.content)
    else:
        driver.shout_from(message.sender, message.group, message.content)


def _decoded(event: events.Whisper) -> Iterator[PassedOn]:
    frames = large_content.frames_of(event)
    if len(frames) in (3, 4) and frames[0] == _MESSAGE_PREFIX:
        _, encoded, towards, *age = map(bytes, frames)
        with suppress(DecodeError, InvalidPeer, ValueError):
            if isinstance(message := decode(encoded), (Whisper, Shout, Complete, FarPeer)):
                receiver = PeerId.parse(towards) if towards else None
                yield PassedOn(message, receiver, event.peer, float(age[0]) if age else _MAX_COPY_AGE)


def _notice(messages: int) -> tuple[bytes, ...]:
    """The notice for messages that were lost on their way to this bridge."""
    return loss_notice.encode(loss_notice.LossNotice(0, messages))


def _frames(event: Any) -> tuple[bytes, ...]:
    return tuple(map(bytes, large_content.frames_of(event)))
