"""Failover between network paths: moves the link to a peer to a better way, or away from a way that has failed.

A *way* is the path to one address of the peer. Beacons reveal the ways, trial connections show which of them work, and
the message LINK-WAYS says which of them the peer allows. ``KeyRotation.move`` then replaces the link without losing
messages. Peers with a single way need no state here. The protocol is in docs/reference/protocol/ways.md.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from enum import Enum
from typing import Final

from zyre.core.beacon import FoundPeer
from zyre.core.effects import TryWay, WayTried
from zyre.core.membership.dialling import Dialling
from zyre.core.membership.direct_links import DirectLinks
from zyre.core.own_addresses import Locality, is_address, is_link_local, is_loopback, without_scope
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import OUR_ADDRESS_CHANGED, PeerRecord
from zyre.core.security.key_rotation import KeyRotation
from zyre.core.states import READY
from zyre.core.timers import NEVER
from zyre.core.ways.pair import HEARTBEAT_TIMEOUT, Pair, Way, interface_at
from zyre.core.ways.wire import ANSWER, LAYOUT, MOVE, TELL
from zyre.identity import PeerId
from zyre.wire import zre
from zyre.wire.direct import LinkMessage, Step

__all__ = ["Switching"]

#: Interval between two checks, as a fraction of ``Timing.beacon``.
_CHECK_INTERVAL: Final = 0.2
#: The current path to a peer counts as failed if, at this many checks in a row, it did not work while another path did.
#: Checks are counted instead of seconds, so that a suspension of this process is not mistaken for a failure.
_MAX_FAILED_CHECKS: Final = 5
#: How long to wait for a peer's first LINK-WAYS message, as a multiple of ``Timing.beacon``.
_AGREEMENT_TIMEOUT: Final = 3
#: If a peer has replied to none of this many LINK-WAYS messages, retransmission stops. The peer evidently does not
#: switch ways, for example because its address is fixed.
_MAX_UNANSWERED: Final = 10


class _Check(Enum):
    DUE = "due"


class Switching(Part):
    """Chooses the way to each peer. ``recover`` asks a peer at once which messages were lost on a failed way."""

    def __init__(
        self,
        shared: Shared,
        dialling: Dialling,
        renewal: KeyRotation,
        direct_links: DirectLinks,
        recover: Callable[[PeerRecord, float], None],
    ) -> None:
        super().__init__(shared)
        self._config = shared.profile.config
        self._is_secured = bool(shared.profile.public_key)
        self._beat = self._config.timing.beacon
        self._dialling, self._renewal, self._direct_links, self._recover = dialling, renewal, direct_links, recover
        self._pairs: dict[PeerId, Pair] = {}
        self.moving: dict[PeerId, float] = {}
        """Peers for which messages are held back during a move, each with the time at which to retransmit PAUSE."""
        self._is_checking = False

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {WayTried: self._on_tried}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Check: self._on_check}

    def left(self, record: PeerRecord) -> None:
        self._pairs.pop(record.peer, None)
        self.moving.pop(record.peer, None)

    @property
    def _locality(self) -> Locality:
        assert self._own_hello.locality is not None, "a node has peers only after its start"
        return self._own_hello.locality

    def _concerns(self, record: PeerRecord) -> bool:
        # The messages about ways are LINK messages, which belong to the option ``direct``.
        if "direct" not in record.extensions or record.state is not READY or record.overlay is not None:
            return False
        is_pinned = self._config.advertise or (self._config.endpoint and not self._locality.bound.any_host)
        if not record.endpoint.is_tcp or is_pinned or not self._is_remote(host := self._host_of(record)):
            return False
        # If the cluster is not encrypted, a VPN is the only protection of the messages, so never move a link out of a
        # VPN.
        return self._is_secured or not self._is_in_vpn(host)

    def _is_in_vpn(self, host: str) -> bool:
        if not any(one.kind == "vpn" for one in self._locality.interfaces):
            return False
        interface = interface_at(self._own_hello.address_toward(host), self._locality)
        return interface is not None and interface.kind == "vpn"

    def _host_of(self, record: PeerRecord) -> str:
        return self._dialling.address_of(record.endpoint.host)

    def _is_remote(self, host: str) -> bool:
        return is_address(host) and not is_loopback(host) and without_scope(host) not in self._locality.own_addresses

    def _pair_of(self, record: PeerRecord, now: float) -> Pair:
        """Return the ``Pair`` for a peer, creating it if necessary.

        If another component has replaced the peer's link since the last call, the state of the link is reset.
        """
        pair = self._pairs.get(record.peer)
        if pair is not None and pair.link == record.link:
            return pair
        if self.moving.pop(record.peer, None) is not None:
            self._renewal.cancel_move(record, now)
        endpoint = replace(record.endpoint, host=self._host_of(record))
        if pair is None:
            pair = self._pairs[record.peer] = Pair(Way(endpoint, now), now)
            self._schedule(now)
        pair.present = pair.way_to(endpoint, now)
        pair.link, pair.linked_at, pair.source, pair.announced = record.link, now, "", None
        pair.settled_until = -NEVER
        self._prove(record, pair, now)
        return pair

    @staticmethod
    def _prove(record: PeerRecord, pair: Pair, now: float) -> None:
        pair.proven_at, pair.sent, pair.received, pair.strikes = now, record.sent, record.received, 0

    # -- finding ways --------------------------------------------------------------------------------------------

    def on_beacon(self, found: FoundPeer, now: float) -> bool:
        """Record the network path on which a peer's beacon has arrived. Returns True if the caller must not pass the
        beacon on to ``Membership``.

        If the link goes through a router and the beacon shows a local address, Membership would reconnect at once, and
        lose the messages in flight. This module moves the link without loss instead.
        """
        record, host = self._directory.by_id.get(found.peer), found.endpoint.host
        if record is None or not self._concerns(record) or found.endpoint.port != record.endpoint.port:
            return False
        if not self._is_remote(host) or (found.peer not in self._pairs and self._is_same(host, self._host_of(record))):
            return False
        pair = self._pair_of(record, now)
        pair.way_to(found.endpoint, now).last_seen = now
        if not record.is_cut_off(found.endpoint, self._locality) or record.elsewhere_since == OUR_ADDRESS_CHANGED:
            return False
        return bool(pair.alternatives(self._locality)) or now < pair.began_at + _AGREEMENT_TIMEOUT * self._beat

    def _is_same(self, host: str, other: str) -> bool:
        """Whether two addresses lead over the same way, as an IPv4 and an IPv6 address on one interface do."""
        if is_link_local(host) == is_link_local(other):
            return host == other
        local, usual = (host, other) if is_link_local(host) else (other, host)
        return local.partition("%")[2] == self._locality.ipv6_interface_toward(usual)

    def _try(self, record: PeerRecord, way: Way, now: float) -> None:
        way.tried_at = now
        self._delivery.effects.append(TryWay(record.link, way.endpoint.host, way.endpoint.port))

    def _on_tried(self, report: WayTried, now: float) -> None:
        record = self._directory.at_link(report.link)
        if record is None or (pair := self._pairs.get(record.peer)) is None or report.host not in pair.ways:
            return
        way = pair.ways[report.host]
        if not report.source:
            way.source = ""
            return
        way.on_reached(report.source, now, self._beat)
        if way is pair.present:
            pair.source = pair.source or way.source
            if pair.source == way.source:
                self._prove(record, pair, now)

    # -- agreeing with the peer ----------------------------------------------------------------------------------

    def _announce(self, record: PeerRecord, pair: Pair, now: float, purpose: int = TELL, silent: str = "") -> None:
        pair.announced, pair.retransmit_at = pair.describe(TELL, self._locality), now + self._beat
        pair.serial += 1
        fields = LAYOUT.encode(pair.announced._replace(purpose=purpose, silent=silent))
        self._direct_links.send_by_zeromq(record, LinkMessage(Step.WAYS, pair.serial, fields))

    def receive(self, record: PeerRecord, message: LinkMessage, now: float) -> None:
        """Handle LINK-WAYS. Raises DecodeError."""
        if not self._concerns(record):
            return
        theirs = LAYOUT.decode(message.offer)
        pair = self._pair_of(record, now)
        pair.theirs, pair.settled_until = theirs, -NEVER
        if theirs.purpose == ANSWER:
            if message.attempt == pair.serial:
                pair.retransmit_at = NEVER
            return
        if theirs.silent:
            self._on_peer_failed_over(record, pair, theirs.silent, now)
        elif theirs.purpose == MOVE and not record.on_hold:
            working = (way for way in pair.better(self._locality) if way.works(now, self._beat))
            self._move(record, next(working, pair.present), now)
        elif record.peer in self.moving:
            # We are moving our link, and waiting for the peer to confirm our earlier messages (PAUSE). Ask again: the
            # peer may have replaced its own link, and lost the confirmation with the old one.
            self._renewal.retransmit_pause(record)
        answer = LAYOUT.encode(pair.describe(ANSWER, self._locality))
        self._direct_links.send_by_zeromq(record, LinkMessage(Step.WAYS, message.attempt, answer))

    def _on_peer_failed_over(self, record: PeerRecord, pair: Pair, silent: str, now: float) -> None:
        assert pair.theirs is not None
        if without_scope(pair.present.endpoint.host) == silent:
            target = pair.theirs.accepted[:1]
            mirrored = (way for way in pair.alternatives(self._locality) if way.source in target)
            self._fail_over(record, pair, next(mirrored, pair.present), now)
        elif now > pair.linked_at + self._beat:
            # The peer has closed its direct connection to us, but we may never notice, because the network path has
            # failed. So close our end, too. Skip that if our link is brand new, because its direct connection is then a
            # new one.
            self._delivery.break_direct(record)
        self._recover(record, now)

    # -- checking and moving -------------------------------------------------------------------------------------

    def _schedule(self, now: float) -> None:
        if self._pairs and not self._is_checking:
            self._is_checking = True
            self._timers.add(now + _CHECK_INTERVAL * self._beat, _Check.DUE)

    def _on_check(self, timer: _Check, now: float) -> None:
        for record in filter(None, map(self._directory.by_id.get, list(self._pairs))):
            pair = self._pair_of(record, now)
            if record.peer in self.moving or self._concerns(record):
                self._check(record, pair, now)
            else:
                self.left(record)
        self._is_checking = False
        self._schedule(now)

    def _check(self, record: PeerRecord, pair: Pair, now: float) -> None:
        # The node ignores a beacon that equals the cached last one of its sender. We need to see every beacon to know
        # which paths work, so remove this peer's beacon from the cache.
        self._directory.forget_beacon(record)
        is_quiet = self._is_quiet(record, pair, now)
        if not is_quiet and now < pair.settled_until:
            return
        pair.settled_until = -NEVER
        if is_quiet and (alternatives := pair.alternatives(self._locality)):
            self._examine(record, pair, alternatives, now)
        else:
            pair.strikes = 0
            self._improve(record, pair, now)
        if now >= self.moving.get(record.peer, NEVER):
            self.moving[record.peer] = now + self._beat
            self._renewal.retransmit_pause(record)
        is_overdue = now >= pair.retransmit_at and (pair.theirs is not None or pair.serial < _MAX_UNANSWERED)
        if is_overdue or pair.announced != pair.describe(TELL, self._locality):
            self._announce(record, pair, now)

    def _is_quiet(self, record: PeerRecord, pair: Pair, now: float) -> bool:
        if record.received != pair.received and pair.is_shared(self._locality):
            self._prove(record, pair, now)
        # A firewall may let beacons through and block TCP. So beacons prove that the path works only while the link is
        # idle. If this node is sending messages, it needs stronger proof.
        is_idle = not record.blocked and record.sent - pair.sent in (0, 1)
        return (
            now >= max(pair.proven_at, pair.present.last_seen if is_idle else -NEVER) + HEARTBEAT_TIMEOUT * self._beat
        )

    def _examine(self, record: PeerRecord, pair: Pair, alternatives: list[Way], now: float) -> None:
        """Called when nothing has shown lately that the current path to a peer works. Test it and the other paths with
        TCP connections, and fail over if only other paths work."""
        # If the route has changed, a new connection to the same address takes another path, so it counts as an
        # alternative.
        rerouted = [pair.present] if pair.present.source not in ("", pair.source) else []
        working = [way for way in rerouted + alternatives if way.works(now, self._beat)]
        if pair.present.tried_at > pair.proven_at:
            pair.strikes = pair.strikes + 1 if working else 0
        if rerouted:
            # Test connections take the new route, and say nothing about the existing link. So test that with a PING.
            self._delivery.send(record, zre.PING)
        if pair.strikes < _MAX_FAILED_CHECKS:
            for way in (pair.present, *alternatives):
                self._try(record, way, now)
            return
        silent = pair.source or pair.present.source
        self._fail_over(record, pair, working[0], now)
        self._announce(record, pair, now, silent=silent)
        self._recover(record, now)

    def _improve(self, record: PeerRecord, pair: Pair, now: float) -> None:
        """Probe new and cheaper ways, and move the link to a cheaper one that has passed its probation time."""
        better = pair.better(self._locality)
        unknown = [way for way in pair.ways.values() if not (pair.source if way is pair.present else way.source)]
        if not better and not unknown and record.peer not in self.moving:
            pair.settled_until = now + self._beat
        for way in unknown + better:
            if way.is_due(now, self._beat):
                way.failures += 1
                self._try(record, way, now)
        best = next((way for way in better if way.works(now, self._beat)), None)
        if best is not None and best.is_proven(now, self._beat) and not record.on_hold:
            self._announce(record, pair, now, MOVE)
            self._move(record, best, now)

    def _move(self, record: PeerRecord, way: Way, now: float) -> None:
        """Move the link to a peer to another network path without losing messages. The move happens only when the peer
        has confirmed all earlier messages, however long that takes."""
        record.has_changed_way = True
        self._dialling.note_peer(record.peer, record.endpoint)
        self.moving[record.peer] = now + self._beat
        # A direct connection may have seconds of messages queued on the old path. Close it, so that its undelivered
        # messages are handed back and sent over the new path.
        self._delivery.break_direct(record)
        self._renewal.move(record, way.endpoint, now, has_timeout=False)

    def _fail_over(self, record: PeerRecord, pair: Pair, way: Way, now: float) -> None:
        """Move the link away from a failed way at once, without waiting for the messages in flight."""
        record.has_changed_way = True
        self._dialling.note_peer(record.peer, record.endpoint)
        pair.present.on_silent(now - pair.linked_at, self._beat)
        self._renewal.move_at_once(record, way.endpoint, now)
        self._pair_of(record, now)
