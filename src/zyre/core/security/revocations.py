"""Distributes the certificate authority's list of revoked keys (a certificate revocation list, CRL) to all nodes with a
certificate.

The I/O layer verifies each list that it receives or reads from a file, and reports every newer one to this module
(ListProven). This module announces the list's version to all peers, sends the list to peers with an older one, and
repeats the announcement until they confirm. Without changes there is no traffic.

A running node notices a new list in its membership directory within two seconds. Programs on a revoked computer log a
warning; if none was running, ``zyre doctor`` there reports that its certificate is refused.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum
from typing import Final

from zyre.core.effects import ListProven
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.identity import PeerId
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.security import revocations

__all__ = ["Revocations"]

#: This node announces the version of its revocation list to a peer until the peer confirms it. The delay between two
#: announcements starts at ``Timing.confirm``, and doubles up to this multiple of it.
_MAX_BACKOFF: Final = 32


class _Timer(Enum):
    TELL_AGAIN = "tell again"


class Revocations(Part):
    """Keeps the latest list of revoked keys, and sends it to peers with an older list."""

    def __init__(self, shared: Shared, *, await_entries: Callable[[Part], None]) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._await_entries = await_entries
        self._is_member = bool(profile.certificate and profile.extensions)
        self._confirm = profile.config.timing.confirm
        self._version = 0
        self._list = b""
        self._confirmed: dict[PeerId, int] = {}
        """The latest version of the list of revoked keys that each peer has confirmed."""
        self._is_scheduled = False
        self._backoff = 1

    def handlers(self) -> Mapping[int, Handler]:
        if not self._is_member:
            return {}
        return {
            revocations.NOTICE: self._on_notice,
            revocations.BULLETIN: self._on_bulletin,
            revocations.NOTED: self._on_noted,
        }

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {ListProven: self._on_proven}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Timer: self._on_due}

    def entered(self, record: PeerRecord, now: float) -> None:
        """Tell a new peer which version of the list of revoked keys this node has. The peer may have an older or a
        newer one."""
        if self._version and record.extensions and self._is_member:
            self._announce(record)
            self._schedule_resend(now)

    def left(self, record: PeerRecord) -> None:
        self._confirmed.pop(record.peer, None)

    def inform(self, record: PeerRecord) -> None:
        """Send the revocation list to a peer that has a revoked key, just before it is disconnected.

        This is the peer's last chance to learn the reason, because no node will accept it afterwards.
        """
        if self._version and record.extensions:
            self._send_list(record)

    def _on_proven(self, report: ListProven, now: float) -> None:
        if self._is_member and report.version > self._version:
            self._version, self._list = report.version, report.octets
            self._await_entries(self)
            self._backoff = 1
            for record in self._members():
                if self._confirmed.get(record.peer, 0) < self._version:
                    self._announce(record)
                else:
                    self._delivery.send(record, revocations.NOTED, encode_extension(revocations.Notice(self._version)))
            self._schedule_resend(now)

    def _members(self) -> Iterator[PeerRecord]:
        return (record for record in self._directory.ready() if record.extensions)

    def _unconfirmed(self) -> list[PeerRecord]:
        return [record for record in self._members() if self._confirmed.get(record.peer, 0) < self._version]

    def _announce(self, record: PeerRecord) -> None:
        self._delivery.send(record, revocations.NOTICE, encode_extension(revocations.Notice(self._version)))

    def _schedule_resend(self, now: float) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            self._timers.add(now + self._backoff * self._confirm, _Timer.TELL_AGAIN)

    def _on_due(self, timer: _Timer, now: float) -> None:
        self._is_scheduled = False
        lacking = self._unconfirmed()
        for record in lacking:
            self._announce(record)
        self._backoff = min(2 * self._backoff, _MAX_BACKOFF) if lacking else 1
        if lacking:
            self._schedule_resend(now)

    def _on_notice(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        """Process the version of a peer's list of revoked keys. If this node has a newer list, send it. Otherwise reply
        with the version of this node's list, so that the peer can send a newer one."""
        version = decode_extension(revocations.Notice, frames[1]).version
        if version < self._version:
            self._send_list(record)
        else:
            self._confirmed[record.peer] = version
            self._delivery.send(record, revocations.NOTED, encode_extension(revocations.Notice(self._version)))

    def _on_noted(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        version = decode_extension(revocations.Notice, frames[1]).version
        if version < self._version:
            self._send_list(record)
        else:
            self._confirmed[record.peer] = version

    def _on_bulletin(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        """Check only the format of a received list of revoked keys. The I/O layer verifies the signature, and then
        reports ListProven."""
        revocations.decode_bulletin(frames[1])

    def _send_list(self, record: PeerRecord) -> None:
        self._delivery.send(record, revocations.BULLETIN, self._list)
