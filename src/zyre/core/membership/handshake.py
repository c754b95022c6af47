"""Checks HELLO messages and beacons, and decides whether their senders may become peers.

``membership`` then connects to them and sends this node's HELLO. ``admission/hello`` decodes a received one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from zyre.config import Limits
from zyre.core.admission.access import AccessControl
from zyre.core.admission.hello import IDENTITY_SIZE, ReceivedHello, judge_hello, read_identity
from zyre.core.admission.hello_address import is_too_far, reachable_endpoint
from zyre.core.beacon import FoundPeer, GoodbyeBeacon, Verdict
from zyre.core.effects import HelloFrom, PeerJudged
from zyre.core.membership.collisions import Collisions
from zyre.core.membership.membership import Membership
from zyre.core.membership.pairing import Pairing, with_key
from zyre.core.membership.translated import TranslatedHellos
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.security.key_rotation import KeyRotation
from zyre.core.security.revocations import Revocations
from zyre.core.states import PENDING, READY, Violation
from zyre.core.ways.switching import Switching
from zyre.endpoint import public_key_in
from zyre.security.grants import STRANGER
from zyre.wire import state_sync, zre

__all__ = ["Handshake"]

#: After this node has refused a node of another cluster, it does not dial that address for this many seconds. It
#: retries afterwards, because another node may have taken over the address.
_REFUSED_REDIAL_DELAY: Final = 60.0
#: Used for a HELLO if the I/O layer has reported nothing about its sender.
_NOTHING_KNOWN: Final = HelloFrom(b"", "")


class Handshake(Part):
    """Checks each HELLO and beacon, and passes the accepted ones to Membership."""

    __slots__ = (
        "_access_control",
        "_cluster",
        "_collisions",
        "_key_rotation",
        "_limits",
        "_membership",
        "_own",
        "_reach",
        "_revocations",
        "_ways",
        "senders",
        "translated",
        "_pairing",
    )

    def __init__(
        self,
        shared: Shared,
        reach: Reach,
        *,
        membership: Membership,
        access_control: AccessControl,
        collisions: Collisions,
        key_rotation: KeyRotation,
        revocations: Revocations,
        ways: Switching,
        pairing: Pairing,
    ) -> None:
        super().__init__(shared)
        self._reach = reach
        profile = shared.profile
        self._own = profile.identity
        self._cluster = profile.cluster.name
        self._limits: Limits = profile.config.limits
        self._membership = membership
        self._access_control = access_control
        self._collisions = collisions
        self._key_rotation = key_rotation
        self._revocations = revocations
        self._ways = ways
        self._pairing = pairing
        self.translated = TranslatedHellos(shared, membership)
        self.senders: dict[bytes, HelloFrom] = {}
        """What the I/O layer has reported about the sender of each HELLO in the current batch, by identity frame.

        The driver clears the reports only after the whole batch. If a report were removed after the first HELLO, a
        second HELLO from the same sender would pass unchecked.
        """

    def contacted(self) -> list[PeerRecord]:
        """All peers to which this node has sent HELLO, including those that have not answered."""
        return list(self._membership.everyone())

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {HelloFrom: self._on_hello_from, PeerJudged: self._on_judged}

    def _on_hello_from(self, report: HelloFrom, now: float) -> None:
        self.on_hello_from(report)

    def on_hello_from(self, sender: HelloFrom) -> None:
        """Store what the I/O layer knows about a sender: its address and permissions. The sender's HELLO follows."""
        self.senders[sender.identity] = sender

    def _on_judged(self, report: PeerJudged, now: float) -> None:
        """Apply changed access rules: disconnect peers that are no longer allowed, and remove peers from groups that
        they may not join any more."""
        record = self._directory.by_id.get(report.peer)
        if record is not None and record.state is PENDING and record.held is not None:
            # The peer's HELLO is being held back, and was checked against the old access rules. Drop the peer, so that
            # its next HELLO is checked against the new rules.
            self._membership.remove(record, "revoked")
        if report.refused is not None and self._directory.signed_key(report.peer):
            self._membership.large.expel(report.peer)
        if record is None or record.state is not READY:
            return
        if report.refused is not None:
            self._access_control.refuse(report.refused, record.endpoint.host, record.peer, record.name)
            if report.refused == "revoked":
                self._revocations.inform(record)
            if record.extensions:
                self._delivery.send(record, zre.GOODBYE)
            self._membership.remove(record, "revoked")
            return
        if report.groups != record.permitted and record.extensions:
            # Ask for the peer's groups again. It may be in groups that this node ignored because they were forbidden.
            self._delivery.send(record, state_sync.ASK)
        record.permitted = report.groups
        allowed = [group for group in record.groups if self._access_control.admits(record, group)]
        self._membership.peer_updates.take_groups(record, allowed, record.status)

    def on_beacon(self, data: bytes, verdict: Verdict, source: str, now: float) -> None:
        """Handle a beacon from the address ``source``. ``verdict`` is the result of decoding it.

        A FoundPeer with this node's own identity is not an echo: it comes from another node that uses the same
        identity.
        """
        self._access_control.report_again(now)
        if not self._access_control.passes(verdict, source, self._directory):
            return
        self._counters.beacons_received += 1
        if isinstance(verdict, GoodbyeBeacon):
            self._pairing.stop_awaiting(verdict.peer)
            self._membership.on_goodbye_beacon(verdict.peer, now)
            return
        assert isinstance(verdict, FoundPeer), "nothing else passes the gate"
        if verdict.peer == self._own:
            self._collisions.suspect(verdict.endpoint, now)
            return
        self._membership.large.on_beacon(verdict)
        if self._ways.on_beacon(verdict, now):
            return
        self._membership.on_found(verdict, "beacon", now)
        self._membership.remember(data, verdict)

    def on_other(self, frame: bytes) -> None:
        """Count a message with an unknown command. Raises DecodeError if it is no valid message."""
        zre.unpack_header(frame)
        self._counters.violations[Violation.MESSAGE_UNKNOWN] += 1

    def on_hello(self, frames: Sequence[bytes], now: float) -> None:
        """Handle a HELLO, which may come from any node."""
        self._access_control.report_again(now)
        known = self.senders.get(frames[0], _NOTHING_KNOWN)
        _, source, _, refused, _ = known
        if refused is not None:
            self._access_control.refuse(refused, source)
            return
        hello = judge_hello(frames, self._limits)
        if isinstance(hello, ReceivedHello) and not hello.hello_fields.has_reachable_address:
            hello = self._with_reachable_endpoint(hello, source)
        if not isinstance(hello, ReceivedHello):
            self._counters.violations[hello] += 1
            return
        hello_fields, locality = hello.hello_fields, self._own_hello.locality
        if locality is not None and locality.scope != "any" and is_too_far(hello_fields.endpoint, source, locality):
            self._access_control.refuse(
                "out of scope", source or hello_fields.endpoint.host, hello.peer, hello_fields.name
            )
        elif hello_fields.cluster != self._cluster:
            self._turn_away(hello, source, now)
        elif not (hello_fields.endpoint.is_tcp or self._may_connect(hello)):
            self._counters.violations[Violation.HELLO_REFUSED] += 1
        elif hello.peer == self._own:
            self._on_own_identity(hello, frames[0], source, now)
        else:
            self._on_hello(hello, frames[0], known, now)

    def _on_own_identity(self, hello: ReceivedHello, frame: bytes, source: str, now: float) -> None:
        """Handle a HELLO with this node's UUID. It can make this node stop, so a stranger's is refused."""
        said, locality, trust = hello.hello_fields, self._own_hello.locality, self._directory.trust
        if locality is None or not locality.key or trust.is_open:
            if (vetted := self._access_control.check_own_identity(hello, frame, source)) is not None:
                self._collisions.on_hello(vetted, now)
        elif not trust.grants.get(public_key_in(said.claimed_key), STRANGER).everything:
            self._access_control.refuse("wrong key", source, hello.peer, said.name)
        elif frame[IDENTITY_SIZE:] == public_key_in(said.claimed_key).encode():
            self._collisions.on_hello(with_key(hello, said.claimed_key), now)
        else:  # if the sender really has that key, it will reply with an encrypted HELLO
            self._collisions.suspect(said.endpoint.with_key(said.claimed_key), now)

    def _may_connect(self, hello: ReceivedHello) -> bool:
        endpoint = hello.hello_fields.endpoint
        if endpoint.is_circuit:
            return self._directory.has_circuit(hello.peer, endpoint)
        return self._membership.dialling.permits(endpoint, self._own_hello.locality)

    def _with_reachable_endpoint(self, hello: ReceivedHello, source: str) -> ReceivedHello | Violation:
        said, membership = hello.hello_fields, self._membership
        if membership.dialling.knows(said.endpoint):
            return hello
        if not source and (known := self._directory.by_id.get(hello.peer)) is not None:
            source = known.endpoint.host if known.endpoint.is_tcp else ""
        endpoint = reachable_endpoint(said, source, self._own_hello.locality)
        if endpoint is None:
            return Violation.HELLO_REFUSED
        return hello if endpoint is said.endpoint else replace(hello, hello_fields=replace(said, endpoint=endpoint))

    def _turn_away(self, hello: ReceivedHello, source: str, now: float) -> None:
        """Refuse a HELLO from another cluster, and do not connect to its sender for a while.

        A node of this package gets one HELLO in reply, so that its program learns of the mismatch. Other
        implementations get none, because they would accept this node as a peer.
        """
        peer, hello_fields, membership = hello.peer, hello.hello_fields, self._membership
        first = self._access_control.refuse(
            "other cluster", source or hello_fields.endpoint.host, peer, hello_fields.name
        )
        dialled = membership.dialling.pause(peer, hello_fields.endpoint, source, now + _REFUSED_REDIAL_DELAY)
        if dialled is not None:
            self._delivery.close(dialled)
        is_own_kind = hello_fields.cluster or hello_fields.protocol
        if first and is_own_kind and hello_fields.endpoint.is_tcp and not hello_fields.is_answer:
            stranger = PeerRecord(peer, hello_fields.endpoint, self._delivery.new_link(), "hello")
            membership.say_hello(stranger, hello_fields.dialled)
            self._delivery.close(stranger, flush=True)
        if self._directory.state_of(peer) is PENDING:
            membership.remove(self._directory.by_id[peer], "left")

    def _on_hello(self, hello: ReceivedHello, frame: bytes, known: HelloFrom, now: float) -> None:
        """Handle the HELLO of a node that belongs to this cluster."""
        _, source, permitted, _, rekeyed = known
        membership = self._membership
        previous = self._directory.by_id.get(hello.peer)
        if self._access_control.secured:
            vetted = self._access_control.check_key(hello, frame, source, previous, rekeyed=rekeyed)
            if vetted is None:
                return
            hello, key = vetted, vetted.hello_fields.endpoint.key
            if previous is not None and previous.endpoint.key != key and self._directory.signed_key(hello.peer):
                # The existing connection uses a key other than the one in the member's certificate, so it may lead to
                # another member. Replace it.
                membership.discard(previous, "replaced")
                previous = None
        if previous is not None and self._is_superseded(hello, previous):
            return
        if not self._access_control.secured:
            if (vetted := self._pairing.check(hello, frame, source, now)) is None:
                return
            hello, previous = vetted, self._directory.by_id.get(hello.peer)
        if permitted is not None:
            hello = self._access_control.remove_forbidden_groups(hello, permitted, source)
        self._counters.received += 1
        if rekeyed:
            self._key_rotation.adopt(hello, now)
        if not self.translated.holds(hello, previous, source, now):
            membership.on_hello(hello, previous, source, now)
            membership.expect(hello, self._own_hello.locality)

    def _is_superseded(self, hello: ReceivedHello, known: PeerRecord) -> bool:
        """Whether a HELLO comes from an older process of a peer, while a newer one is connected at another endpoint.

        If both have the same endpoint, the connected process must have ended, so the HELLO is accepted.
        """
        hello_fields = hello.hello_fields
        if not 0 < hello_fields.incarnation < known.incarnation:
            return False
        if known.state is not READY or known.endpoint == hello_fields.endpoint:
            return False
        self._counters.violations[Violation.SUPERSEDED] += 1
        self._collisions.superseded(known, hello)
        return True

    def on_former_link(self, identity: bytes, now: float) -> None:
        """Send HELLO to a removed peer that has sent a message about its former direct connection.

        The peer is waiting for a reply, and would not send anything else by which this node could rediscover it.
        """
        if (peer := read_identity(identity)) is not None and peer not in self._directory.listed:
            self._membership.on_stranger(peer, now)

    def on_stranger(self, message_id: int, identity: bytes, record: PeerRecord | None, now: float) -> None:
        """Handle a message from a node that has not sent HELLO.

        Any message but GOODBYE counts as a protocol violation, unless it has followed a HELLO that was redirected.
        """
        if message_id != zre.GOODBYE and self._pairing.was_redirected(identity):
            return
        if message_id != zre.GOODBYE:
            self._counters.violations[Violation.STRANGER] += 1
            peer = read_identity(identity) if record is None else None
            # In a large cluster, the sender may be a known member that has not noticed that its connection was closed.
            # ``receiver`` then opens a new connection to it.
            if peer is not None and self._reach.receiver(peer) is None:
                self._membership.on_stranger(peer, now)
        elif record is not None:
            self._membership.on_goodbye(record)
