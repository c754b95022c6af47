"""Signs and verifies data with Ed25519 (RFC 8032). Pairing and clusters with an authority need this.

The library ``cryptography`` is imported when the first key is created.
"""

from __future__ import annotations

import hashlib
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from zyre.errors import InvalidConfig
from zyre.security.keys import KeyPair, decode_key
from zyre.support.installation import how_to_install

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

__all__ = ["SigningKey", "VerifyingKey", "is_signed", "signing_key_of"]

#: Largest size in bytes of signed data for which the result is cached.
_MAX_CACHED_BYTES: Final = 2048


def _missing_extra() -> InvalidConfig:
    return InvalidConfig(f"pairing and memberships need cryptography; {how_to_install('security')}")


class SigningKey:
    """A secret key for signing, derived from 32 bytes. ``repr`` does not show the key."""

    __slots__ = ("_key", "public")

    def __init__(self, seed: bytes) -> None:
        try:
            from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
        except ImportError:
            raise _missing_extra() from None
        self._key: Ed25519PrivateKey = Ed25519PrivateKey.from_private_bytes(seed)
        self.public: bytes = self._key.public_key().public_bytes_raw()

    def sign(self, data: bytes) -> bytes:
        """Return the signature of ``data``. It has 64 bytes."""
        return self._key.sign(data)

    def __repr__(self) -> str:
        return "<SigningKey>"

    def __reduce__(self) -> str:
        raise TypeError("a signing key is not written down anywhere")


class VerifyingKey:
    """A public key, which verifies signatures. It has 32 bytes."""

    __slots__ = ("_key", "octets")

    def __init__(self, octets: bytes) -> None:
        try:
            from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
        except ImportError:
            raise _missing_extra() from None
        self.octets = octets
        self._key: Ed25519PublicKey = Ed25519PublicKey.from_public_bytes(octets)

    def verifies(self, signature: bytes, data: bytes) -> bool:
        """Whether ``signature`` was made for ``data`` with the secret key that belongs to this public key."""
        from cryptography.exceptions import InvalidSignature

        try:
            self._key.verify(signature, data)
        except InvalidSignature:
            return False
        return True


def is_signed(public: bytes, signature: bytes, data: bytes) -> bool:
    """Verify a signature. Results are cached, because all nodes of a process receive the same beacons and shouts."""
    return (_is_signed if len(data) <= _MAX_CACHED_BYTES else _is_signed.__wrapped__)(public, signature, data)


@lru_cache(maxsize=1024)
def _is_signed(public: bytes, signature: bytes, data: bytes) -> bool:
    return VerifyingKey(public).verifies(signature, data)


def signing_key_of(pair: KeyPair) -> SigningKey:
    """Derive the signing key of a node from its secret CURVE key, with keyed BLAKE2b. So the signing key needs no file
    of its own.
    """
    secret = decode_key(pair.secret, "secret key")
    return SigningKey(hashlib.blake2b(key=secret, digest_size=32, person=b"zyre signing").digest())
