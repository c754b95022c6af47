"""Lets two paired computers recognise each other in the doctor's requests, although their nodes are not connected.

Both derive one secret from their CURVE keys, by X25519 (RFC 7748) as CURVE itself does. A proof is an HMAC with it.
"""

from __future__ import annotations

import hmac
from typing import TYPE_CHECKING

from zyre.security.grants import STRANGER
from zyre.security.keys import decode_key

if TYPE_CHECKING:
    from zyre.engine.pairing.pairings import Pairings

__all__ = ["PairedProofs", "is_proof"]


class PairedProofs:
    """Makes the proofs of this computer. ``key`` is its public key."""

    def __init__(self, pairings: Pairings) -> None:
        self._pairings = pairings
        self.key = pairings.keys.public

    def prove(self, other: object, purpose: bytes, data: bytes) -> str:
        """Return a proof that only this computer and the one with the public key ``other`` can make. It is empty unless
        that computer is paired for everything."""
        if not isinstance(other, str) or not self._pairings.grants.get(other, STRANGER).everything:
            return ""
        secret = decode_key(self._pairings.keys.secret)
        if other != self.key:
            try:
                from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey

                public = X25519PublicKey.from_public_bytes(decode_key(other))
                secret = X25519PrivateKey.from_private_bytes(secret).exchange(public)
            except ImportError, ValueError:
                return ""
        return hmac.digest(secret, b"zyre doctor " + purpose + data, "sha256").hex()


def is_proof(given: object, wanted: str) -> bool:
    """Whether a received value equals the proof ``wanted``. Nothing equals an empty proof."""
    return bool(wanted) and isinstance(given, str) and given.isascii() and hmac.compare_digest(wanted, given)
