"""Tells which members of a large cluster have which shared data open, without a connection to them.

Each node lists its open objects in a header of its entry, which programs do not see.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.errors import NodeStopped, UsageError
from zyre.identity import PeerId
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.services.sending import send_to
from zyre.wire.roster import USES_HEADER, decode_member
from zyre.wire.services import KNOCK, MARK

if TYPE_CHECKING:
    from zyre.core.overlay.entry import Entry

__all__ = ["Use", "Uses", "key_of", "uses_of"]

_EXTENSIONS: Final = frozenset({"tree", "roster"})
#: While a group may become large, up to this many other members talk to each other. With its eight neighbours, a node
#: then stays below 32 connections.
_FEW: Final = 16
#: Largest number of objects in the header, which must fit into the 64 KiB that peers accept.
_MOST: Final = 2000
_TOO_MANY: Final = f"a node can share {_MOST:,} states, logs and documents with large groups at a time: close some"
#: Number of entries that a process keeps decoded, for all its nodes and services, and their largest size in bytes.
_CACHED, _LONGEST_CACHED = 4096, 4096

_log = logging.getLogger("zyre")


class Use(NamedTuple):
    """How a member uses one object."""

    needs_tree: bool = False
    """Whether it finds the group too large for a mesh. All users form a tree as long as one of them does."""
    is_leaf: bool = False
    """Whether it keeps no changes of others."""
    has_circle: bool = False
    vote: str = ""
    """Identifies a member that has or wants a vote in an agreed order."""


def key_of(service: int, name: str) -> str:
    """Return the short name of an object in the header."""
    return blake2b(bytes([service]) + name.encode(), digest_size=8).hexdigest()


def _format(key: str, use: Use) -> str:
    return f"{key}:{'n' * use.needs_tree}{'l' * use.is_leaf}{'c' * use.has_circle}:{use.vote}"


def _parse(entry: Entry) -> Mapping[str, Use]:
    details = decode_member(entry.octets).details
    words = [] if details is None else details.headers.get(USES_HEADER, "").split()[:_MOST]
    fields = (f"{word}::".split(":") for word in words)
    return {key: Use("n" in flags, "l" in flags, "c" in flags, vote) for key, flags, vote, *_ in fields}


_parse_cached: Final = lru_cache(maxsize=_CACHED)(_parse)
_parse_long: Final = lru_cache(maxsize=4)(_parse)


class Uses:
    """The open objects of one node and its peers. Reading needs no lock: each access to the node is one lookup."""

    def __init__(self, node: ServiceNode) -> None:
        self._host, self._node = runtime_of(node).host, runtime_of(node).host.machine
        self.own, self.mesh = node.uuid, runtime_of(node).limits.mesh
        self.few = min(_FEW, self.mesh)
        self._own: dict[str, str] = {}

    @property
    def is_known(self) -> bool:
        """Whether the node gets the entries of its peers. That begins when the cluster is first large."""
        return self._node.overlay.is_running

    @property
    def is_sparse(self) -> bool:
        """Whether the node avoids connections, because the cluster is large, recently was, or grows fast."""
        return self.is_known and self._node.overlay.density.is_sparse

    @property
    def may_grow(self) -> bool:
        """Whether the node avoids connections before the cluster is large. Any group may then be about to grow."""
        return self._node.overlay.density.is_provisional

    @property
    def is_strained(self) -> bool:
        """Whether this computer is overloaded. A late answer then says nothing about the peer."""
        return self._node.overlay.is_strained(self._host.protocol_time())

    def may_crowd(self, users: int) -> bool:
        """Whether so many nodes may open an object at this moment that its few known users could not serve them."""
        return len(self._node.directory.listed) > 2 * max(self.few, users)

    def of(self, peer: PeerId) -> Mapping[str, Use] | None:
        """Return the open objects of a peer by their keys, or None while it has no valid entry."""
        entry = self._node.overlay.table.entries.get(peer)
        if entry is None or entry.public is None:
            return None
        return _parse_cached(entry) if entry.size <= _LONGEST_CACHED else _parse_long(entry)

    def watch(self, peer: PeerId) -> None:
        """Connect to a peer for a minute, so that its entries need not wait behind those of all others."""
        send_to(self._host, peer, (MARK + bytes([KNOCK]), b""))

    def is_unable(self, peer: PeerId) -> bool:
        """Whether a peer knows no trees, usually because it has an earlier version."""
        entry = self._node.directory.listed.get(peer)
        found = self._host.roster.get(peer) if entry is None else entry.public
        return found is not None and not found.extensions >= _EXTENSIONS

    def name_of(self, peer: PeerId) -> str:
        found = self._host.roster.get(peer)
        return peer.short if found is None else found.name

    def require_room(self) -> None:
        """Raise UsageError if the header is full."""
        if len(self._own) >= _MOST:
            raise UsageError(_TOO_MANY)

    def announce(self, key: str, use: Use | None) -> None:
        """Tell all members how this node uses an object, or with None that it does not any more."""
        with suppress(NodeStopped), self._host.calling("sync") as driver:
            if use is None:
                self._own.pop(key, None)
            else:
                self._own[key] = _format(key, use)
                if len(self._own) == _MOST + 1:  # they were opened while the cluster was small
                    _log.warning(_TOO_MANY)
            driver.set_header(USES_HEADER, " ".join(list(self._own.values())[:_MOST]))


def uses_of(node: ServiceNode) -> Uses | None:
    """Return the uses of a node, or None if its settings rule out trees."""
    return service_of(node, Uses, Uses) if runtime_of(node).host.machine.extensions >= _EXTENSIONS else None
