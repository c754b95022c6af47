"""Moves the peers of paired computers from the plain port to the encrypted one, and applies changes of the pairings.

Each connection begins as plain 36/ZRE, because a beacon doesn't tell who has sent it. If the HELLO claims the key of a
paired computer, the receiver's I/O layer drops it, and replies with a *redirect*. The sender then connects to the
encrypted port, and sends its HELLO again. Once one direction is encrypted, the other one follows.

A peer's rights never change while it is present. If they must, the peer exits and enters again, so no service has to
handle a change.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from zyre.core.admission.access import AccessControl
from zyre.core.admission.hello import IDENTITY_SIZE, ReceivedHello
from zyre.core.effects import PairingsChanged, Redirected
from zyre.core.membership.membership import Membership
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.endpoint import public_key_in
from zyre.identity import PeerId

__all__ = ["Pairing"]

#: After a paired peer was last heard, no other computer may use its UUID for this many seconds. A service that is still
#: working on the peer's last requests would otherwise send its replies to the impostor.
_RESERVED_SECONDS: Final = 15.0


class Pairing(Part):
    """Keeps the connections of peers in step with the keys of their computers."""

    __slots__ = ("_access_control", "_max_reserved", "_membership", "_reserved", "_trust")

    def __init__(self, shared: Shared, membership: Membership, access_control: AccessControl) -> None:
        super().__init__(shared)
        self._membership, self._access_control = membership, access_control
        self._trust = shared.directory.trust
        self._reserved: dict[PeerId, tuple[str, float]] = {}
        """For the paired peers that have left lately: their key, and until when their UUID is reserved for it."""
        self._max_reserved = shared.profile.config.limits.peers

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {Redirected: self._on_redirected, PairingsChanged: self._on_changed}

    def check(self, hello: ReceivedHello, frame: bytes, source: str, now: float) -> ReceivedHello | None:
        """Check the key with which a HELLO was encrypted; ``frame`` is its identity frame. Returns the HELLO with that
        key in its endpoint, or None if it is refused."""
        fields, proven = hello.hello_fields, frame[IDENTITY_SIZE:].decode("ascii", "replace")
        if proven not in ("", public_key_in(fields.claimed_key)) or self._owner_of(hello.peer, now) not in ("", proven):
            self._access_control.refuse("wrong key", source, hello.peer, fields.name)
            return None
        key = fields.claimed_key if proven else ""
        previous = self._directory.by_id.get(hello.peer)
        if previous is not None and previous.endpoint.key != key:
            self._membership.discard(previous, "replaced")
        if fields.endpoint.key == key:
            return hello
        return replace(hello, hello_fields=replace(fields, endpoint=replace(fields.endpoint, key=key)))

    def _owner_of(self, peer: PeerId, now: float) -> str:
        """The public key that the sender of a HELLO with this UUID must have, or an empty string."""
        record = self._directory.by_id.get(peer)
        if record is not None and record.state is READY and (record.paired or record.paired_for):
            return record.endpoint.public_key
        key, until = self._reserved.get(peer, ("", 0.0))
        return key if now < until and key in self._trust.grants else ""

    def left(self, record: PeerRecord) -> None:
        if record.endpoint.is_paired_port and (record.paired or record.paired_for):
            self._reserved.pop(record.peer, None)
            self._reserved[record.peer] = record.endpoint.public_key, record.quiet_at + _RESERVED_SECONDS
            if len(self._reserved) > self._max_reserved:
                del self._reserved[next(iter(self._reserved))]

    def _on_redirected(self, report: Redirected, now: float) -> None:
        record = self._directory.at_link(report.link) or self._membership.dialling.at_link(report.link)
        if record is None or record.endpoint.key:
            return
        endpoint = record.endpoint.with_key(report.key)
        if record.identity is None:
            record.endpoint = endpoint
            self._membership.restart_handshake(record)
        else:
            self._membership.begin_again(record, endpoint, now)

    def _on_changed(self, report: PairingsChanged, now: float) -> None:
        self._trust.grants = grants = dict(report.grants)
        self._own_hello.set_introduction(report.introduction)
        for record in list(self._directory):
            is_plain_but_paired = not record.endpoint.key and public_key_in(record.claimed_key) in grants
            if is_plain_but_paired:
                self._membership.begin_again(record, record.endpoint.with_key(record.claimed_key), now)
            elif self._trust.grant_of(record) != (record.paired, record.paired_for):
                self._membership.begin_again(record, record.endpoint, now)
