"""Indirect probe: when a peer is silent, asks other nodes whether they still receive anything from it.

If they do, only the path between the peer and this node is broken or slow. The peer then does not expire, and is
reported as unreachable only after a much longer silence. The idea comes from the ping-req message of SWIM (Das, Gupta,
Motivala, 2002) and from Lifeguard (Dadgar, Phillips, Currey, 2018). Unlike in SWIM, the asked node sends no PING if it
has received something from the peer just before.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.presence.timeouts import SilencePhases
from zyre.core.states import ALIVE, READY
from zyre.identity import PeerId
from zyre.wire import indirect_probe, zre
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["ProbeTimeout", "IndirectProbe"]

#: Number of nodes to ask at a time about a quiet peer. One node is not enough: it may be slow, or may have lost the
#: peer, too.
_PEERS_TO_ASK: Final = 3
#: Maximum number of probes that this node runs for other nodes at a time. Further requests are ignored, to limit memory
#: and traffic.
_MAX_OPEN_PROBES: Final = 256


class ProbeTimeout(NamedTuple):
    """Timer that gives the peer ``about`` time to reply to a PING, before the result is reported to ``asker``."""

    asker: PeerRecord
    about: PeerId


class IndirectProbe(Part):
    """Asks other nodes to probe silent peers, and probes peers for other nodes."""

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._has_extensions = bool(profile.extensions)
        self._presence = SilencePhases(profile.config.timing)
        self._answer_timeout = profile.config.timing.ping
        self._open_probes = 0
        self._last_asked = 0
        self._reachable: list[PeerRecord] = []
        self._reachable_at = 0.0

    def handlers(self) -> Mapping[int, Handler]:
        if not self._has_extensions:
            return {}
        return {indirect_probe.ENQUIRE: self._on_enquire, indirect_probe.SEEN: self._on_seen}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {ProbeTimeout: self._on_due}

    # -- asking other nodes about a quiet peer -------------------------------------------------------------------

    def ask(self, record: PeerRecord, now: float) -> None:
        """Ask up to three other nodes to probe a silent peer. The next call asks different nodes."""
        if record.overlay is not None:
            # In a large cluster, few other nodes are connected to the peer and could probe it. There, the overlay
            # announces that the peer is suspected, and the peer can refute that.
            return
        if self._reachable_at != now:
            self._reachable, self._reachable_at = (
                [peer for peer in self._directory.ready() if self._can_answer(peer)],
                now,
            )
        able = self._reachable
        for _ in range(min(_PEERS_TO_ASK, len(able))):
            self._last_asked = (self._last_asked + 1) % len(able)
            if able[self._last_asked].state is READY:
                enquiry = encode_extension(indirect_probe.Enquire(record.peer))
                self._delivery.send(able[self._last_asked], indirect_probe.ENQUIRE, enquiry)

    @staticmethod
    def _can_answer(peer: PeerRecord) -> bool:
        return peer.phase is ALIVE and not peer.doubted and bool(peer.extensions)

    def _on_seen(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        seen = decode_extension(indirect_probe.Seen, frames[1])
        quiet = self._ready_peer(seen.peer)
        if quiet is not None and quiet is not record:
            quiet.vouched_at = max(quiet.vouched_at, now - seen.milliseconds / 1000)

    # -- answering other nodes -----------------------------------------------------------------------------------

    def _on_enquire(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        about = decode_extension(indirect_probe.Enquire, frames[1]).peer
        peer = self._ready_peer(about)
        if peer is None or peer is record or self._answer(record, peer, now):
            return
        if self._open_probes < _MAX_OPEN_PROBES:
            self._open_probes += 1
            self._delivery.send(peer, zre.PING)
            self._timers.add(now + self._answer_timeout, ProbeTimeout(record, about))

    def _on_due(self, enquiry: ProbeTimeout, now: float) -> None:
        self._open_probes -= 1
        peer = self._ready_peer(enquiry.about)
        if peer is not None and enquiry.asker.state is READY:
            self._answer(enquiry.asker, peer, now)

    def _answer(self, asker: PeerRecord, peer: PeerRecord, now: float) -> bool:
        ago = now - self._presence.last_seen(peer)
        if ago > self._answer_timeout:
            return False
        seen = indirect_probe.Seen(peer.peer, max(0, round(ago * 1000)))
        self._delivery.send(asker, indirect_probe.SEEN, encode_extension(seen))
        return True

    def _ready_peer(self, peer: PeerId) -> PeerRecord | None:
        record = self._directory.by_id.get(peer)
        return record if record is not None and record.state is READY else None
