"""Moves the peers of paired computers from the plain port to the encrypted one, and applies changes of the pairings.

Each connection begins as plain 36/ZRE, because a beacon doesn't tell who has sent it. If the HELLO claims the key of a
paired computer, the receiver drops it, and replies with a *redirect*. The sender then connects to the
encrypted port, and sends its HELLO again. Once one direction is encrypted, the other one follows.

A peer's rights never change while it is present. If they must, the peer exits and enters again, so no service has to
handle a change.

A private node has only paired peers. Toward all others, its I/O layer sends only a bare HELLO, to get a redirect.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from enum import Enum
from typing import Final

from zyre.core.admission.access import AccessControl
from zyre.core.admission.hello import IDENTITY_SIZE, ReceivedHello
from zyre.core.circuits.effects import Reply
from zyre.core.effects import PairingsChanged, Redirected, Warn
from zyre.core.membership.membership import Membership
from zyre.core.own_addresses import is_loopback, without_scope
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ABSENT, READY
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint, public_key_in
from zyre.identity import PeerId
from zyre.wire import zre
from zyre.wire.security.pairing import REFUSAL, encode_redirect

__all__ = ["Pairing", "with_key"]


#: After a paired peer was last heard, no other computer may use its UUID for this many seconds. A service that is still
#: working on the peer's last requests would otherwise send its replies to the impostor.
_RESERVED_SECONDS: Final = 15.0
#: A redirect counts as a repetition if it comes within this multiple of ``Timing.handshake`` after the first one.
_RETRY_WINDOW: Final = 3.0


class _Timer(Enum):
    FORGET_AWAITED = "forget awaited"


def with_key(hello: ReceivedHello, key: str) -> ReceivedHello:
    """Replace the key in the endpoint of a HELLO. ``key`` has the form of ``Endpoint.key``, or is empty."""
    fields = hello.hello_fields
    if fields.endpoint.key == key:
        return hello
    return replace(hello, hello_fields=replace(fields, endpoint=replace(fields.endpoint, key=key)))


class Pairing(Part):
    """Keeps the connections of peers in step with the keys of their computers."""

    def __init__(self, shared: Shared, membership: Membership, access_control: AccessControl) -> None:
        super().__init__(shared)
        self._membership, self._access_control = membership, access_control
        self._trust = shared.directory.trust
        self._reserved: dict[PeerId, tuple[str, float]] = {}
        """For the paired peers that have left lately: their key, and until when their UUID is reserved for it."""
        self._redirected: dict[bytes, None] = {}
        self._awaited: dict[PeerId, tuple[float, bool]] = {}
        """The result of ``awaited``. For each node: until when it is expected, and whether it is on another
        computer."""
        self._has_timer = False
        self._unanswered: dict[str, float] = {}
        """The encrypted ports to which this node was redirected, and from which no HELLO has come since, each with the
        time of the first redirect. The time is NEVER after a warning."""
        self._max_remembered = shared.profile.config.limits.peers
        self._handshake = shared.profile.config.timing.handshake

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Redirected: self._on_redirected, PairingsChanged: self._on_changed}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Timer: self._forget_awaited}

    def check(self, hello: ReceivedHello, frame: bytes, source: str, now: float) -> ReceivedHello | None:
        """Check the key with which a HELLO was encrypted; ``frame`` is its identity frame. Returns the HELLO with that
        key in its endpoint, or None if it is refused or redirected."""
        fields, proven = hello.hello_fields, frame[IDENTITY_SIZE:].decode("ascii", "replace")
        previous = self._directory.by_id.get(hello.peer)
        if not proven and self._belongs_on_paired_port(fields.claimed_key, previous):
            self._redirect(frame)
            if previous is None or previous.state is not READY:
                self._await(hello.peer, fields.endpoint, now)
            return None
        self.stop_awaiting(hello.peer)
        if fields.is_bare or (self._trust.is_private and proven not in self._trust.grants):
            if fields.claimed_key:
                self._delivery.effects.append(Reply(frame, REFUSAL))
            self._turn_away(hello.peer, source or fields.endpoint.host, fields.name, now)
            return None
        if proven not in ("", public_key_in(fields.claimed_key)) or self._owner_of(hello.peer, now) not in ("", proven):
            self._access_control.refuse("wrong key", source, hello.peer, fields.name)
            return None
        key = fields.claimed_key if proven else ""
        self._redirected.pop(frame, None)
        self._unanswered.pop(key, None)
        if previous is not None and previous.endpoint.key != key:
            self._membership.discard(previous, "replaced")
        return with_key(hello, key)

    def _belongs_on_paired_port(self, claimed_key: str, known: PeerRecord | None) -> bool:
        """Whether the sender of a plain HELLO must be redirected. That also applies to a stranger which has itself
        redirected this node. Otherwise the two would go back and forth between their ports."""
        is_encrypted = known is not None and known.endpoint.key == claimed_key
        is_paired = public_key_in(claimed_key) in self._trust.grants
        return bool(claimed_key) and (is_paired or (is_encrypted and not self._trust.is_private))

    def _turn_away(self, peer: PeerId, source: str, name: str, now: float) -> None:
        """Stop greeting a node, because it is not paired and one of the two is private."""
        self._access_control.refuse("open peer" if self._trust.is_private else "secured peer", source, peer, name)
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not READY:
            self._membership.turned_away.add(peer, now)
        if record is not None and record.state is not READY:
            self._membership.discard(record, "left")

    def _redirect(self, identity: bytes) -> None:
        assert self._own_hello.locality is not None
        self._remember(self._redirected, identity, None)
        self._delivery.effects.append(Reply(identity, encode_redirect(self._own_hello.locality.key)))

    def was_redirected(self, identity: bytes) -> bool:
        """Whether the latest HELLO with this identity frame was answered with a redirect."""
        return identity in self._redirected

    def awaited(self, *, only_far: bool = False) -> set[PeerId]:
        """The nodes that this node has redirected, and whose encrypted HELLO is still due. They are running, but may
        have no record yet. ``only_far`` leaves out those on this computer."""
        return {peer for peer, (_, is_far) in self._awaited.items() if is_far or not only_far}

    def stop_awaiting(self, peer: PeerId) -> None:
        self._awaited.pop(peer, None)

    def _await(self, peer: PeerId, endpoint: Endpoint, now: float) -> None:
        locality, host = self._own_hello.locality, without_scope(endpoint.host)
        assert locality is not None
        is_far = endpoint.is_circuit or (
            endpoint.is_tcp and not is_loopback(host) and host not in locality.own_addresses
        )
        self._remember(self._awaited, peer, (now + self._handshake, is_far))
        if not self._has_timer:
            self._forget_awaited(_Timer.FORGET_AWAITED, now)

    def _forget_awaited(self, timer: _Timer, now: float) -> None:
        self._awaited = {peer: entry for peer, entry in self._awaited.items() if now < entry[0]}
        self._has_timer = bool(self._awaited)
        if self._has_timer:
            self._timers.add(min(until for until, _ in self._awaited.values()), timer)

    def _remember[K, V](self, table: dict[K, V], key: K, value: V) -> None:
        table.pop(key, None)
        table[key] = value
        if len(table) > self._max_remembered:
            del table[next(iter(table))]

    def _owner_of(self, peer: PeerId, now: float) -> str:
        """The public key that the sender of a HELLO with this UUID must have, or an empty string."""
        record, entry = self._directory.by_id.get(peer), self._directory.listed.get(peer)
        if record is not None and record.state is READY and (record.paired or record.paired_for):
            return record.endpoint.public_key
        key, until = self._reserved.get(peer, ("", 0.0))
        if entry is not None and entry.endpoint is not None:
            key, until = entry.endpoint.public_key, NEVER
        return key if now < until and key in self._trust.grants else ""

    def left(self, record: PeerRecord) -> None:
        if record.endpoint.is_paired_port and (record.paired or record.paired_for):
            until = record.quiet_at + _RESERVED_SECONDS
            self._remember(self._reserved, record.peer, (record.endpoint.public_key, until))

    def _on_redirected(self, report: Redirected, now: float) -> None:
        record = self._directory.at_link(report.link) or self._membership.dialling.at_link(report.link)
        if record is None or record.endpoint.key:
            return
        if not report.key or (self._trust.is_private and public_key_in(report.key) not in self._trust.grants):
            self._turn_away(record.peer, record.endpoint.host, "", now)
            return
        endpoint = record.endpoint.with_key(report.key)
        self._warn_if_blocked(endpoint, now)
        if record.identity is None:
            record.endpoint = endpoint
            self._membership.restart_handshake(record)
        else:
            self._membership.begin_again(record, endpoint, now)

    def _warn_if_blocked(self, endpoint: Endpoint, now: float) -> None:
        """Warn if a node redirects this one a second time, because the attempt on its encrypted port has timed out."""
        waited = now - self._unanswered.get(endpoint.key, -NEVER)
        if waited > _RETRY_WINDOW * self._handshake:
            self._remember(self._unanswered, endpoint.key, now)
        elif waited >= self._handshake and endpoint.is_tcp and not self._membership.large.is_overloaded(now):
            self._unanswered[endpoint.key] = NEVER
            text = (
                f"the node at {endpoint} is paired with this computer, but does not answer at its encrypted port "
                f"{endpoint.paired_port}. A firewall or a port mapping must let that port through, too: see 'zyre "
                "ports' there, and NodeConfig(paired_port=...)"
            )
            self._delivery.effects.append(Warn(text))

    def _on_changed(self, report: PairingsChanged, now: float) -> None:
        self._trust.grants = grants = dict(report.grants)
        was_private, self._trust.is_private = self._trust.is_private, report.is_private
        self._own_hello.set_introduction(report.introduction)
        for record in list(self._directory):
            if record.state is ABSENT:  # it has given way to an earlier peer of this loop
                continue
            is_plain_but_paired = not record.endpoint.key and public_key_in(record.claimed_key) in grants
            if is_plain_but_paired:
                self._membership.begin_again(record, record.endpoint.with_key(record.claimed_key), now)
            elif report.is_private and record.state is READY and record.endpoint.public_key not in grants:
                if record.extensions:
                    self._delivery.send(record, zre.GOODBYE)
                self._membership.discard(record, "revoked")
            elif self._trust.grant_of(record) != (record.paired, record.paired_for) or (
                was_private != report.is_private and record.state is not READY
            ):
                self._membership.begin_again(record, record.endpoint, now)
        if was_private or report.is_private:  # the I/O layer decides about a bare HELLO when it opens a link
            for record in list(self._membership.dialling.anonymous()):
                self._membership.restart_handshake(record)
        for found, found_by in self._membership.turned_away.release(now):
            self._membership.on_found(found, found_by, now)
        self._membership.large.on_pairings_changed()
