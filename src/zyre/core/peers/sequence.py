"""Finds out how a peer numbers its messages: modulo 65536 as in 36/ZRE, or modulo 65535 as in zeromq-pyre and zyre.js.

zeromq-pyre and zyre.js disconnect a sender that uses the number 65535; libzyre disconnects a sender that leaves it out.
So a node must know the modulus after 65,534 messages to a peer. The modulus is certain when the peer's own numbers
start again at 0. Before that it is guessed from differences between the implementations:

- A HELLO with the header of extensions, whatever its protocol number, comes from this package.
- Default names are the first digits of the UUID: six lower-case digits in zeromq-pyre, twelve in zyre.js, six
  upper-case digits in libzyre.
- zeromq-pyre and zyre.js use UUIDs of RFC 4122 version 4; libzyre only if it was built with libuuid. zyre.js sends
  beacons from any UDP port. zeromq-pyre sends them from the beacon port, but listens on a TCP port below 49152, where
  libzyre's range begins.

After a wrong guess the peer disconnects and connects again once, and then the other modulus is used.

The package zre on PyPI uses one sequence of numbers for all its peers together, so each peer sees gaps although nothing
is lost. It sends beacons from any UDP port, and its first number after HELLO is rarely 2. Lost messages of such peers
cannot be detected. Lost messages of zyre.js nodes with a chosen name cannot be detected either, because these nodes
look the same.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.core.peers.peer import PeerRecord

__all__ = ["LOWEST_MODULUS", "MODULUS", "NOTHING_KNOWN", "SHORT_MODULUS", "PeerSequence", "missed_before"]

MODULUS: Final = 65536
SHORT_MODULUS: Final = 65535
#: Sequence numbers wrap around. A number that seems to be at least this far ahead is therefore taken for an old number,
#: and not for a gap.
_HALF_MODULUS: Final = MODULUS // 2
#: Peers number their messages modulo 65535 or modulo 65536. Below this value, both give equal numbers.
LOWEST_MODULUS: Final = SHORT_MODULUS

_FIRST_TCP_PORT_OF_LIBZYRE: Final = 49152


@dataclass(frozen=True, slots=True)
class PeerSequence:
    """What is known about the message numbers of one peer. Immutable, so that peers with equal values can share one
    object."""

    proven: int = 0
    """The modulus of the peer's message numbers (after this many messages they start again at 0); 0 if it is not
    certain. It is certain when the numbers have started again, or when a guess was wrong."""
    wrapped: bool = False
    """Whether the numbers of messages to the peer have started again at 0 since its last HELLO."""
    odd_source: bool = False
    """Whether the peer's beacons come from a UDP port other than the beacon port."""
    is_shared: bool = False
    """Whether the peer numbers the messages to all its peers together, so that gaps mean nothing."""

    def may_be_shared(self, record: PeerRecord, last: int) -> bool:
        """Whether a gap after the number ``last`` suggests that the peer uses one sequence for all its peers, as the
        package zre on PyPI does. A gap directly after HELLO, which has the number 1, is a sign of that, and not of a
        loss."""
        if record.protocol or not is_version_4(record.peer):
            return False
        is_zyrejs = record.name == record.peer.lower()[:12]
        return last == 1 or (self.odd_source and not is_zyrejs)

    def modulus(self, record: PeerRecord) -> int:
        """The modulus for the numbers of messages to the peer: after this many messages, the numbers start again at
        0."""
        if self.proven:
            return self.proven
        return SHORT_MODULUS if self._counts_short(record) else MODULUS

    def _counts_short(self, record: PeerRecord) -> bool:
        if record.protocol:
            return False
        digits = record.peer.lower()
        if record.name in (digits[:6], digits[:12]) and record.name != digits[:6].upper():
            return True
        if not is_version_4(record.peer):
            return False
        low_port = record.endpoint.is_tcp and record.endpoint.port < _FIRST_TCP_PORT_OF_LIBZYRE
        return self.odd_source or low_port

    def learn(
        self, *, proven: int = 0, wrapped: bool = False, odd_source: bool = False, is_shared: bool = False
    ) -> PeerSequence:
        """Return a copy to which these facts about the peer are added."""
        return _known(
            proven or self.proven,
            self.wrapped or wrapped,
            self.odd_source or odd_source,
            self.is_shared or is_shared,
        )

    def for_next_connection(self, previous: PeerRecord) -> PeerSequence:
        """Return what remains valid when the peer connects again.

        If this node's sequence numbers have wrapped around to 0 on the previous connection, the peer has probably
        disconnected because this node guessed the wrong modulus. So the other modulus is used from now on.
        """
        proven = self.proven
        if self.wrapped:
            proven = MODULUS if self.modulus(previous) == SHORT_MODULUS else SHORT_MODULUS
        return PeerSequence(proven, False, self.odd_source, self.is_shared)


_known: Final = lru_cache(maxsize=64)(PeerSequence)

#: The value for a peer about which nothing is known.
NOTHING_KNOWN: Final = PeerSequence()


def is_version_4(peer: PeerId) -> bool:
    """Whether an identity is a random UUID (RFC 4122 version 4)."""
    return peer[12] == "4" and peer[16] in "89AB"


def missed_before(record: PeerRecord, sequence: int) -> int:
    """Store the sequence number of a message from a peer. Returns how many messages are missing before it, or -1 if
    the number went back.

    If the peer's process has connected a second time, the next message may continue the numbers of the first
    connection, because the peer sent it before it knew which connection this node uses. See
    ``membership.dialling``.
    """
    if record.received == 1 and 0 <= record.previous_link_received == sequence - 1:
        record.previous_link_received = sequence
        return 0
    expected = (record.received + 1) % MODULUS
    last, record.received = record.received, sequence
    if sequence == expected:
        return 0
    if sequence == 0 and last == SHORT_MODULUS - 1:
        record.peer_sequence = record.peer_sequence.learn(proven=SHORT_MODULUS)
        return 0
    if record.peer_sequence.is_shared:
        return 0
    if record.peer_sequence.may_be_shared(record, last):
        record.peer_sequence = record.peer_sequence.learn(is_shared=True)
        return 0
    missed = (sequence - expected) % MODULUS
    return missed if missed < _HALF_MODULUS else -1
