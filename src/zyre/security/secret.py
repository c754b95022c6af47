"""Derives the encryption keys of a cluster from one secret.

scrypt (RFC 7914) makes guessing the secret expensive. BLAKE2b (RFC 7693) derives several keys from the result. Both are
in the standard library, so a cluster with a secret needs no further packages.
"""

from __future__ import annotations

import hashlib
import unicodedata
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from zyre.errors import InvalidConfig
from zyre.security.pasted_text import as_typed

__all__ = ["ClusterKeys", "cluster_keys", "keys_of_all"]

#: Parameters of scrypt: each guess takes 32 MiB and about 0.1 seconds, and so does the first use of a secret in a
#: process. RFC 7914 recommends r = 8 and p = 1. The salt is constant, because all nodes must derive equal keys before
#: they can communicate.
_COST: Final = 1 << 15
_BLOCK: Final = 8
_MEMORY: Final = 64 << 20
_SALT: Final = b"zyre, the secret of a cluster, version 1"
_KEY_BYTES: Final = 32


class ClusterKeys:
    """The keys that all nodes of a cluster derive from its secret. They never appear in a repr, and cannot be
    pickled."""

    __slots__ = ("_root",)

    def __init__(self, root: bytes) -> None:
        self._root = root

    @property
    def beacon(self) -> bytes:
        """The key for the proofs in beacons."""
        return self._derive(b"zyre beacon", b"")

    @property
    def member(self) -> bytes:
        """The secret CURVE key that all nodes of the cluster use to prove that they belong to it."""
        return self._derive(b"zyre member", b"")

    @property
    def compute(self) -> bytes:
        """The secret key that signs the TLS certificates of the cluster's Dask processes."""
        return self._derive(b"zyre compute", b"")

    def devices(self, cluster: str) -> bytes:
        """The secret from which the hosts of the cluster with this name derive their keys for devices."""
        return self._derive(b"zyre devices", cluster.encode())

    def place(self, name: str) -> bytes:
        """Return the secret CURVE key for a node that listens at a fixed endpoint. ``name`` is the TCP port or the path
        of that endpoint.
        """
        return self._derive(b"zyre place", name.encode())

    def _derive(self, purpose: bytes, subject: bytes) -> bytes:
        return hashlib.blake2b(subject, digest_size=_KEY_BYTES, key=self._root, person=purpose).digest()

    def __repr__(self) -> str:
        return "<ClusterKeys>"

    def __reduce__(self) -> str:
        raise TypeError("the keys of a cluster cannot be pickled")


def keys_of_all(secrets: Iterable[object]) -> tuple[ClusterKeys, ...]:
    """The keys for the secrets of a node, beginning with the one that it uses. Raises InvalidConfig.

    A pasted secret counts as it would be typed. Its literal form is accepted, too, because the keys of devices may have
    been derived from that.
    """
    given = list(secrets)
    typed = [as_typed(secret) if isinstance(secret, str) else secret for secret in given]
    return tuple(map(cluster_keys, typed + [secret for secret in given if _is_pasted(secret)]))


def _is_pasted(secret: object) -> bool:
    return isinstance(secret, str) and as_typed(secret) != unicodedata.normalize("NFC", secret).strip()


def cluster_keys(secret: object) -> ClusterKeys:
    """The keys for a secret. Whitespace around the secret is ignored, so that it can be read from a file.

    Raises InvalidConfig. The secret is never in the message.
    """
    if not isinstance(secret, str):
        raise InvalidConfig(f"a cluster secret must be a string, not {type(secret).__name__}")
    text = unicodedata.normalize("NFC", secret).strip()
    if not text:
        raise InvalidConfig("the cluster secret is empty; generate one with 'zyre keys secret'")
    if not hasattr(hashlib, "scrypt"):
        raise InvalidConfig("a cluster secret needs hashlib.scrypt, which this Python was built without")
    try:
        return _stretched(text)
    except UnicodeEncodeError:  # the message of this exception would show the secret
        raise InvalidConfig("the cluster secret is not valid UTF-8; use letters and digits") from None


@lru_cache(maxsize=16)
def _stretched(text: str) -> ClusterKeys:
    stretched = hashlib.scrypt(text.encode(), salt=_SALT, n=_COST, r=_BLOCK, p=1, maxmem=_MEMORY, dklen=_KEY_BYTES)
    return ClusterKeys(stretched)
