"""A datagram with which a stopping node tells a paused subscriber which shouts were meant for it.

The notice has the format of a goodbye beacon (port 0) from a node that does not exist, so other implementations ignore
it, and a secured cluster seals it. All hosts can read it, so it has hashes in place of names.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from hashlib import sha256
from typing import Final, NamedTuple

from zyre.identity import PeerId
from zyre.wire.discovery.envelope import open_envelope

__all__ = ["TailNotice", "is_notice", "pair_of", "read_notice", "tag_of"]

_MARK: Final = b"ZT"
_LAYOUT: Final = struct.Struct(">2s4s4sHI")
_PROCESSES: Final = struct.Struct(">16sQ16sQ")
#: Positions of the UUID and of the port in a beacon.
_UUID, _PORT = 4, 20
_STREAMS, _POSITIONS = 1 << 16, 1 << 32


class TailNotice(NamedTuple):
    """A subscription has missed shouts unless its node has got all numbers of ``stream`` below ``position``."""

    pair: bytes
    """The ``tag_of`` the two processes, without a name."""
    subscription: bytes
    """The ``tag_of`` the two processes and a group or pattern."""
    stream: int
    position: int

    def to_uuid(self) -> PeerId:
        numbers = self.stream % _STREAMS, self.position % _POSITIONS
        return PeerId.parse(_LAYOUT.pack(_MARK, self.pair, self.subscription, *numbers))

    def is_reached(self, stream: int, expected: int) -> bool:
        """Whether a receiver that expects this number of a stream has missed nothing."""
        return stream % _STREAMS == self.stream and (expected - self.position) % _POSITIONS < _POSITIONS // 2


def is_notice(datagram: bytes) -> bool:
    beacon = open_envelope(datagram)[1]
    return beacon.startswith(_MARK, _UUID) and beacon.startswith(bytes(2), _PORT)


def read_notice(uuid: PeerId) -> TailNotice | None:
    """The notice in the UUID of a goodbye beacon, if it has one."""
    mark, *fields = _LAYOUT.unpack(uuid.octets)
    return TailNotice(*fields) if mark == _MARK else None


def pair_of(sender: PeerId, sender_incarnation: int, receiver: PeerId, receiver_incarnation: int) -> bytes:
    """The bytes that identify two processes in ``tag_of``."""
    return _PROCESSES.pack(sender.octets, sender_incarnation, receiver.octets, receiver_incarnation)


def tag_of(pair: bytes, name: str = "") -> bytes:
    return sha256(pair + name.encode(errors="replace")).digest()[:4]
