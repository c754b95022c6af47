"""Keys and proofs of direct connections in secured clusters. SECURITY.md gives the reason for each choice.

All values are keyed BLAKE2b (RFC 7693). Each purpose has its own ``person``, so no value can stand for another one.
"""

from __future__ import annotations

import struct
from typing import Final

from zyre.support.light.hashes import blake2b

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

    Both secrets go into both keys. A member of a cluster with one secret can send an offer or an acceptance in another
    member's name, but it cannot receive the other secret.
    """
    context = b"".join(uuids) + _ATTEMPT_AND_CIPHER.pack(attempt, cipher)
    keys = blake2b(context, key=b"".join(secrets), digest_size=2 * _KEY_SIZE, person=b"zyre direct 2").digest()
    return keys[:_KEY_SIZE], keys[_KEY_SIZE:]


def prove(key: bytes, may_be_plain: bool) -> bytes:
    """Return the proof that a node has its sending key. ``may_be_plain``: the system vouches that the connection leads
    to a process of the same user. The proof covers this flag, so that no attacker can switch the encryption off."""
    flag = bytes([may_be_plain])
    return flag + blake2b(flag, key=key, digest_size=_MAC_SIZE, person=b"zyre proof").digest()


def next_key(key: bytes) -> bytes:
    """Return the key that replaces ``key`` after a number of records. The old key cannot be computed from it."""
    return blake2b(key=key, digest_size=_KEY_SIZE, person=b"zyre next key").digest()
