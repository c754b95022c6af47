"""A hash of several texts, for tokens, versions and the names of stored files."""

from __future__ import annotations

from hashlib import blake2b

__all__ = ["digest_of"]


def digest_of(*parts: str | bytes) -> bytes:
    """Return a hash of the parts. It must never change, because stored files are named after it."""
    digest = blake2b(digest_size=32, person=b"zyre content")
    for part in parts:
        data = part.encode("utf-8", "surrogatepass") if isinstance(part, str) else part
        digest.update(len(data).to_bytes(8) + data)
    return digest.digest()
