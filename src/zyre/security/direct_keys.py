"""Keys and proofs of direct connections in secured clusters. SECURITY.md gives the reason for each choice.

All keys and proofs are computed with keyed BLAKE2b (RFC 7693). Each purpose uses a different ``person`` parameter
(domain separation), so a value that was computed for one purpose cannot be used for another.
"""

from __future__ import annotations

import struct
from hashlib import blake2b
from typing import Final

__all__ = ["PROOF_SIZE", "derive_keys", "next_key", "prove"]

_KEY_SIZE: Final = 32
_MAC_SIZE: Final = 16
#: Size in bytes of a proof: a flag and its MAC.
PROOF_SIZE: Final = 1 + _MAC_SIZE
_ATTEMPT_AND_CIPHER: Final = struct.Struct(">IB")


def derive_keys(
    secrets: tuple[bytes, bytes], uuids: tuple[bytes, bytes], attempt: int, cipher: int
) -> tuple[bytes, bytes]:
    """Return the key with which the offering node sends, and the key with which the accepting node sends. In
    ``secrets`` and ``uuids``, the offering node comes first.

    Both keys depend on both secrets. In a cluster with a shared secret, one member could forge an offer or an
    acceptance in another member's name. It would still not receive the second secret, and so could not compute the
    keys.
    """
    context = b"".join(uuids) + _ATTEMPT_AND_CIPHER.pack(attempt, cipher)
    keys = blake2b(context, key=b"".join(secrets), digest_size=2 * _KEY_SIZE, person=b"zyre direct 2").digest()
    return keys[:_KEY_SIZE], keys[_KEY_SIZE:]


def prove(key: bytes, may_be_plain: bool) -> bytes:
    """Return a MAC which proves that this node knows its sending key.

    ``may_be_plain`` offers to skip encryption, because the operating system has confirmed that the other end is a
    process of the same user. The MAC covers this flag, so an attacker cannot set it to turn encryption off.
    """
    flag = bytes([may_be_plain])
    return flag + blake2b(flag, key=key, digest_size=_MAC_SIZE, person=b"zyre proof").digest()


def next_key(key: bytes) -> bytes:
    """Return the key that replaces ``key`` after a number of records. The old key cannot be computed from it."""
    return blake2b(key=key, digest_size=_KEY_SIZE, person=b"zyre next key").digest()
