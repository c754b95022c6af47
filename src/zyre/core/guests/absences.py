"""Keeps or counts the shouts for guests that this node cannot reach for a while.

If a gateway vanishes, the shouts for its pages and devices wait in the buffer for absent subscribers, like its own.

The shouts for a peer in another site are only counted, because the peer may return through any bridge. It then gets a
notice of what it has lost.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from zyre.core.guests.entries import GuestEntry, shouts_in
from zyre.core.guests.initial_loss import JoinSnapshots
from zyre.core.guests.limits import MAX_GROUPS
from zyre.core.guests.loss_notice import LossNotice
from zyre.core.guests.numbers import Numbers, Outgoing, Snapshot, target_of
from zyre.core.lossless.absent import Absentee, AbsentSubscribers
from zyre.core.lossless.entry import Entry
from zyre.core.peers.followers import Followers, Subscription, read_patterns
from zyre.core.peers.peer import PeerRecord
from zyre.identity import GuestId, PeerId
from zyre.wire.bundle import Content
from zyre.wire.guests import SENDER, RelayedShout
from zyre.wire.lossless import ANY_GROUP

__all__ = ["AbsentGuests", "for_near_guests"]

#: Maximum number of absent peers of other sites for which shouts are counted: as many as all sites together may have.
_MAX_FAR_GUESTS: Final = 2048
#: An edition that is older than every guest. A bridge does not forward a shout with it.
_NOT_FOR_BRIDGES: Final = 1
#: More entries than the queue for absent subscribers can have. From there on, all shouts count as lost.
_BEYOND_THE_QUEUE: Final = 1 << 30


class _FarGuest(NamedTuple):
    """The sender's numbers when a peer of another site vanished, and its bridge if that had vanished before."""

    numbers: Snapshot
    entered_at: float
    bridge: PeerId
    bridge_absence: Absentee | None
    durable: Counter[str]
    """The durable shouts since then, by group. The queue for absent subscribers does not count these."""


class AbsentGuests:
    """The vanished gateways that had guests, and the vanished peers of other sites."""

    def __init__(self, own: PeerId, absent: AbsentSubscribers, numbers: Numbers, joins: JoinSnapshots) -> None:
        self._own, self._absent, self._numbers, self._joins = own, absent, numbers, joins
        self._gateways: dict[PeerId, Absentee] = {}
        """What each vanished gateway had subscribed to for its own program."""
        self._far: dict[PeerId, _FarGuest] = {}
        self._far_groups: dict[str, bool] = {}
        """Cache for ``has_far``."""

    # -- gateways ----------------------------------------------------------------------------------------------------

    def on_gateway_left(self, record: PeerRecord, groups: set[str], patterns: list[str]) -> None:
        """Add the subscriptions of a gateway's pages and devices to those that are kept for it."""
        self._gateways = {peer: own for peer, own in self._gateways.items() if peer in self._absent.peers}
        if (own := self._absent.peers.get(record.peer)) is None:
            return
        self._gateways[record.peer] = own
        texts = patterns if own.patterns is None else [own.patterns.text, *patterns]
        text = " ".join(dict.fromkeys(word for one in texts for word in one.split(" ")))
        followed = Subscription("*" if read_patterns(text) is None else text, record.permitted) if text else None
        self._absent.begin(record.peer, own.incarnation, own.groups | groups, followed)

    def gateways(self, group: str) -> list[PeerId]:
        """The vanished gateways that had subscribed to a group, for their guests or for themselves."""
        absent = self._absent.peers
        return [peer for peer in self._gateways if peer in absent and absent[peer].wants(group)]

    def is_only_for_guests(self, gateway: PeerId, group: str) -> bool:
        """Whether a gateway has vanished, and its own program had not subscribed to a group."""
        return (
            gateway in self._absent.peers and (own := self._gateways.get(gateway)) is not None and not own.wants(group)
        )

    def address(self, peer: PeerId, kept: list[Entry]) -> list[Entry]:
        """Address the kept shouts for a returning gateway to its guests, unless its program has subscribed to them."""
        if (own := self._gateways.pop(peer, None)) is None:
            return kept
        entries: list[Entry] = []
        for entry in kept:
            if isinstance(entry, GuestEntry) or own.wants(entry.group):
                entries.append(entry)
            else:
                entries += (for_near_guests(entry.group, content) for content in shouts_in(entry))
        return entries

    # -- peers of other sites ----------------------------------------------------------------------------------------

    def on_far_exit(self, guest: GuestId, groups: frozenset[str], followers: Followers, entered_at: float) -> None:
        """Begin to count the shouts for a peer of another site that may return."""
        if len(self._far) >= _MAX_FAR_GUESTS:
            self._forget(next(iter(self._far)))
        self._absent.begin(key := _key_of(guest), 0, groups, followers.by_id.get(guest))
        self._absent.stop_expecting(key)
        bridge = self._gateways.get(guest.via) if guest.via in self._absent.peers else None
        self._far[guest] = _FarGuest(
            self._numbers.snapshot(self._absent.peers[key].wants), entered_at, guest.via, bridge, Counter()
        )
        self._far_groups.clear()

    def _forget(self, guest: PeerId) -> None:
        del self._far[guest]
        self._absent.forget(_key_of(guest))
        self._far_groups.clear()

    def has_far(self, group: str) -> bool:
        """Whether a vanished peer of another site has subscribed to a group."""
        if not self._far or not self._absent.want(group):
            return False
        if group not in self._far_groups:
            if len(self._far_groups) >= _MAX_FAR_GUESTS:
                self._far_groups.clear()
            self._far_groups[group] = any(self._absent.peers[_key_of(guest)].wants(group) for guest in self._far)
        return self._far_groups[group]

    def count_durable(self, group: str) -> None:
        """Count a durable shout for the vanished peers of other sites that have subscribed to its group."""
        for guest, far in self._far.items() if self.has_far(group) else ():
            if self._absent.peers[_key_of(guest)].wants(group):
                far.durable[group if group in far.durable or len(far.durable) < MAX_GROUPS else ANY_GROUP] += 1

    def on_far_return(
        self, guest: PeerId, bridge: PeerRecord | None, now: float
    ) -> Iterator[tuple[PeerId, LossNotice]]:
        """Yield the notices for a peer that has returned through ``bridge``, each with its sender: this node, or one of
        its guests."""
        if (far := self._far.get(guest)) is None:
            return
        absentee = self._absent.peers[_key_of(guest)]
        unsent, _ = self._absent.missed_by(absentee._replace(position=absentee.position + _BEYOND_THE_QUEUE))
        self._forget(guest)
        streams = self._numbers.latest(lambda target: target == guest or absentee.wants(target))
        for stream, (total, _) in streams.items():
            unsent[target_of(stream)] -= total - far.numbers.totals.get(stream, 0)
        # If the bridge is a member of a group, it has just got the shouts that were kept for it, and forwards them.
        if (
            (kept := far.bridge_absence)
            and bridge
            and (bridge.peer, bridge.incarnation) == (far.bridge, kept.incarnation)
        ):
            streams = {key: latest for key, latest in streams.items() if isinstance(key, tuple) or not kept.wants(key)}
            unsent = Counter({group: count for group, count in unsent.items() if not kept.wants(group)})
        unsent.update(far.durable)
        yield from self._notices(guest, streams, +unsent, int(now - far.entered_at))

    def _notices(
        self, guest: PeerId, streams: Mapping[Outgoing, tuple[int, int]], unsent: dict[str, int], seconds: int
    ) -> Iterator[tuple[PeerId, LossNotice]]:
        for stream, (total, number) in streams.items():
            sender = stream[0] if isinstance(stream, tuple) else self._own
            group = "" if target_of(stream) == guest else target_of(stream)
            messages = total - self._joins.total_at_joining(guest, group, stream, total)
            further = unsent.pop(group, 0) if sender == self._own else 0
            if messages > 0 or further:
                yield sender, LossNotice(number, max(0, messages), further, seconds, group)
        for group, count in unsent.items():
            yield self._own, LossNotice(0, 0, count, seconds, group)


def for_near_guests(group: str, content: Content) -> GuestEntry:
    """A shout of this node's program for a gateway's pages and devices."""
    return GuestEntry.of(RelayedShout(SENDER, group, 0, _NOT_FOR_BRIDGES), content)


def _key_of(guest: PeerId) -> PeerId:
    """The key under which the shouts for a guest are counted. It differs from the guest's identity, because a computer
    of another site can come here, and is a node with that identity then."""
    return PeerId.parse(bytes(byte ^ 0xFF for byte in guest.octets))
