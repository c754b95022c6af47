"""The handshake data with which two nodes open a direct connection. Clusters without encryption use version 1, and
secured clusters use version 2.

In version 2, the secrets are never sent over the direct connection itself. Both nodes derive keys and proofs from them
with ``zyre.security.direct_keys``. A node refuses the version that does not match its kind of cluster.

Specified in docs/reference/protocol/links.md.
"""

from __future__ import annotations

import struct
from typing import Final, NamedTuple

from zyre.errors import DecodeError

__all__ = [
    "GREETING", "KEY_PART_SIZE", "SECRET_SIZE", "SECURED_GREETING", "Acceptance", "Offer", "SecuredOffer",
    "decode_acceptance", "decode_offer", "decode_secured_offer", "encode_acceptance", "encode_offer",
    "encode_secured_offer",
]  # fmt: skip

GREETING: Final = b"ZYRE direct 1\r\n\0"
SECURED_GREETING: Final = b"ZYRE direct 2\r\n\0"
#: Size in bytes of a secret of version 1, and of an id. 128 bits cannot be guessed in the few seconds and attempts for
#: which an offer is valid.
SECRET_SIZE: Final = 16
#: Size in bytes of a secret of version 2: as long as a key.
KEY_PART_SIZE: Final = 32

_OFFER: Final = struct.Struct(f">BH{SECRET_SIZE}s{SECRET_SIZE}s")
_SECURED_OFFER: Final = struct.Struct(f">BHB{SECRET_SIZE}s{KEY_PART_SIZE}s")
_ACCEPTANCE: Final = struct.Struct(f">B{KEY_PART_SIZE}s")


class Offer(NamedTuple):
    """An offer of a direct connection between nodes that do not encrypt."""

    port: int
    """TCP port; 0 for none."""
    secret: bytes
    """Secret with which the connecting node proves that it got this offer."""
    answer: bytes
    """Secret with which the offering node answers."""
    name: str = ""
    """Abstract name of a Unix domain socket, which only processes on the same computer reach; or empty."""


class SecuredOffer(NamedTuple):
    """An offer of a direct connection in a secured cluster. ``port`` and ``name`` are as in ``Offer``."""

    port: int
    cipher: int
    """The cipher that the offering node prefers; 0 if it has none."""
    id: bytes
    """Identifies the offer, so that the offering node can match an incoming connection to it. The id is not secret."""
    secret: bytes
    name: str = ""

    def __repr__(self) -> str:
        return f"<SecuredOffer at {self.name or self.port}>"


class Acceptance(NamedTuple):
    """The answer to an offer in a secured cluster."""

    cipher: int
    secret: bytes

    def __repr__(self) -> str:
        return f"<Acceptance with cipher {self.cipher}>"


def encode_offer(offer: Offer) -> bytes:
    return _OFFER.pack(1, *offer[:-1]) + offer.name.encode()


def decode_offer(data: bytes) -> Offer:
    """Decode an offer of version 1. Raises DecodeError."""
    name = _name_after(_OFFER, 1, data)
    _, port, secret, answer = _OFFER.unpack_from(data)
    return Offer(port, secret, answer, name)


def encode_secured_offer(offer: SecuredOffer) -> bytes:
    return _SECURED_OFFER.pack(2, *offer[:-1]) + offer.name.encode()


def decode_secured_offer(data: bytes) -> SecuredOffer:
    """Decode an offer of version 2. Raises DecodeError."""
    name = _name_after(_SECURED_OFFER, 2, data)
    _, port, cipher, offer_id, secret = _SECURED_OFFER.unpack_from(data)
    return SecuredOffer(port, cipher, offer_id, secret, name)


def _name_after(fields: struct.Struct, version: int, data: bytes) -> str:
    """Check the version and the length of an offer, and return the name at its end."""
    name = data[fields.size :]
    if len(data) < fields.size or not name.isascii():
        raise DecodeError("the offer of a direct connection is malformed")
    if data[0] != version:
        raise DecodeError("the offer of a direct connection has an unknown version")
    return name.decode("ascii")


def encode_acceptance(acceptance: Acceptance) -> bytes:
    return _ACCEPTANCE.pack(*acceptance)


def decode_acceptance(data: bytes) -> Acceptance:
    """Decode the answer to an offer of version 2. Raises DecodeError."""
    if len(data) != _ACCEPTANCE.size:
        raise DecodeError("the answer to the offer of a direct connection has the wrong length")
    return Acceptance(*_ACCEPTANCE.unpack(data))
