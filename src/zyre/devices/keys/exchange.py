"""Replicates the records of issued and revoked device keys (*marks*; see ``marks``) among the hosts of a cluster and
the command ``zyre keys``."""

from __future__ import annotations

import hmac
import logging
from typing import Final, NamedTuple

from zyre.devices.keys.ledger import Ledger
from zyre.devices.keys.marks import Mark
from zyre.devices.keys.roots import Roots
from zyre.identity import PeerId
from zyre.services.service import Service

__all__ = ["GROUP", "Known", "MarkExchange"]

GROUP: Final = "zyre.devices"
#: Other processes may change the secrets and the stored marks, so we reread them at this interval, in seconds.
_POLL_INTERVAL: Final = 0.5

_log = logging.getLogger("zyre")


class Known(NamedTuple):
    """A message with all issued and revoked keys that the sender knows. Not every member of a cluster may revoke keys,
    so the message carries an HMAC for each device secret that the sender has."""

    is_host: bool
    is_stored: bool
    marks: list[Mark]
    proofs: list[bytes]


class MarkExchange(Service):
    """The service that replicates marks. Each member sends its whole set to a new member, and to all members after a
    change. There are no separate acknowledgements: a member's set shows which of our marks it has received."""

    name = "zyre.devices.keys"
    messages = (Known,)

    def __init__(self, ledger: Ledger, roots: Roots, *, is_host: bool) -> None:
        self._ledger, self._roots, self._is_host = ledger, roots, is_host
        self._sent: Known | None = None
        self.heard: dict[PeerId, Known] = {}
        """The last message of each member. We keep it to verify it again if our secrets change."""
        self._trusted: set[PeerId] = set()

    def hosts(self) -> list[tuple[str, bool]]:
        """Return the name of each other host, and whether it has stored all revocations of this node."""
        own = self._ledger.marks
        return sorted(
            (self.members[peer], peer in self._trusted and known.is_stored and own.issubset(known.marks))
            for peer, known in self.heard.items()
            if known.is_host
        )

    def has_same_secret(self, peer: PeerId) -> bool:
        """Whether a member has proved that it has one of our secrets."""
        return peer in self._trusted

    def refresh(self) -> None:
        """Reread the secrets and the stored marks, and send any changes to the other members."""
        before = self._roots.present
        self._roots.refresh()
        if self._roots.present is not before:
            for peer in self.heard:
                self._merge(peer)
        self._publish()

    def _publish(self) -> None:
        """Store the marks, and send them if anything has changed."""
        self._ledger.try_sync()
        marks = self._ledger.marks
        known = Known(self._is_host, marks == self._ledger.stored, sorted(marks), [])
        known.proofs.extend(self._proofs(self.own, known))
        if known != self._sent:
            self._sent = known
            for peer in self.members:
                self.send(known, to=peer)

    def started(self) -> None:
        self._poll()

    def greet(self, peer: PeerId) -> None:
        if self._sent is not None:
            self.send(self._sent, to=peer)

    def receive(self, peer: PeerId, message: Known) -> None:
        is_first = peer not in self.heard
        self.heard[peer] = message
        if self._merge(peer):
            self._publish()
        elif is_first:
            _log.warning("devices: %s has another secret for devices, and shares no revocations", self.members[peer])

    def left(self, peer: PeerId) -> None:
        self.heard.pop(peer, None)
        self._trusted.discard(peer)

    def _poll(self) -> None:
        self.call_later(_POLL_INTERVAL, self._poll)
        self.refresh()

    def _merge(self, peer: PeerId) -> bool:
        """Merge the marks from a member's last message, if one of its HMACs matches one of our secrets. Returns whether
        the message was accepted."""
        known = self.heard[peer]
        is_proven = any(hmac.compare_digest(own, shown) for own in self._proofs(peer, known) for shown in known.proofs)
        if not (is_proven and all(mark.is_valid for mark in known.marks)):
            self._trusted.discard(peer)
            return False
        self._trusted.add(peer)
        self._ledger.add(known.marks)
        return True

    def _proofs(self, sender: PeerId, known: Known) -> list[bytes]:
        content = sender.octets + bytes((known.is_host, known.is_stored)) + b"".join(map(b"".join, known.marks))
        return [hmac.digest(root.marks_key, content, "sha256") for root in self._roots.present]
