"""The prefix (envelope) that the nodes of a named cluster put before each beacon, so that several clusters can share a
network without discovering each other.

Other implementations ignore these datagrams, because they do not start with "ZRE".

Specified in docs/reference/protocol/formats.md.
"""

from __future__ import annotations

from functools import lru_cache
from hashlib import sha256
from typing import Final

__all__ = ["CLUSTER_HEADER", "CLUSTER_START", "ENVELOPE_SIZE", "envelope_of", "gossip_key", "open_envelope"]

CLUSTER_START: Final = b"ZYC\x01"
#: HELLO header with the name of the sender's cluster.
CLUSTER_HEADER: Final = "X-ZYRE-CLUSTER"
_TAG_SIZE: Final = 8
#: Number of bytes before the beacon of a named cluster.
ENVELOPE_SIZE: Final = len(CLUSTER_START) + _TAG_SIZE
_DOMAIN: Final = b"zyre cluster\0"


@lru_cache(maxsize=64)
def envelope_of(name: str) -> bytes:
    """The bytes that a node puts before each beacon, to identify its cluster; empty for a cluster without a name."""
    if not name:
        return b""
    return CLUSTER_START + sha256(_DOMAIN + name.encode()).digest()[:_TAG_SIZE]


def open_envelope(data: bytes) -> tuple[bytes, bytes]:
    """Split a datagram into the bytes that identify the sender's cluster, and the beacon itself. The first part is
    empty if the sender's cluster has no name."""
    if not data.startswith(CLUSTER_START):
        return b"", data
    return data[:ENVELOPE_SIZE], data[ENVELOPE_SIZE:]


def gossip_key(name: str, uuid: str) -> str:
    """The key with which a node publishes its endpoint at a gossip service, a server that stores the addresses of
    nodes. Without a cluster name, it is the node's UUID, as in libzyre."""
    tag = envelope_of(name)[len(CLUSTER_START) :]
    return f"{tag.hex()}/{uuid}" if tag else uuid
