"""Finds out which members of a large cluster have which shared objects open, without connecting to them.

In a large cluster, each node has an *entry* that the overlay spreads to all others. The node lists its open objects in
a header of that entry, which programs do not see.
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

#: Members announce their open objects in the entries of this extension, so a node without it cannot join a tree.
_EXTENSION: Final = "roster"
#: While a group may still become large, it uses a full mesh only up to this many other members. Together with its eight
#: neighbours in the overlay, a node then stays below 32 connections.
_MAX_EARLY_MESH_MEMBERS: Final = 16
#: Maximum number of objects that a node can list in its header, which must fit into the 64 KiB that peers accept.
_MAX_OBJECTS: Final = 2000
_TOO_MANY: Final = (
    f"a node can share {_MAX_OBJECTS:,} states, logs and documents with large groups at a time: close some"
)
#: Size of the cache of decoded entries, which all nodes and services of a process share: the number of entries, and the
#: size in bytes of the largest one.
_MAX_CACHED_ENTRIES, _MAX_CACHED_ENTRY_BYTES = 4096, 4096

_log = logging.getLogger("zyre")


class Use(NamedTuple):
    """How a member uses one object."""

    needs_tree: bool = False
    """Whether the member finds the group too large for a mesh. If any member does, all members that have the object
    open form a tree."""
    is_leaf: bool = False
    """Whether the member stores no changes of others, so that it cannot be a parent in the tree."""
    vote: str = ""
    """If the object's members vote on the order of changes, and this member has or wants a vote, its identifier as a
    voter. Otherwise ""."""


def key_of(service: int, name: str) -> str:
    """Return the short name of an object in the header."""
    return blake2b(bytes([service]) + name.encode(), digest_size=8).hexdigest()


def _format(key: str, use: Use) -> str:
    return f"{key}:{'n' * use.needs_tree}{'l' * use.is_leaf}:{use.vote}"


def _parse(entry: Entry) -> Mapping[str, Use]:
    details = decode_member(entry.octets).details
    words = [] if details is None else details.headers.get(USES_HEADER, "").split()[:_MAX_OBJECTS]
    fields = (f"{word}::".split(":") for word in words)
    return {key: Use("n" in flags, "l" in flags, vote) for key, flags, vote, *_ in fields}


_parse_cached: Final = lru_cache(maxsize=_MAX_CACHED_ENTRIES)(_parse)
_parse_long: Final = lru_cache(maxsize=4)(_parse)


class Uses:
    """The open objects of one node and of its peers. Reading takes no lock, because each access to the node's state is
    a single atomic lookup."""

    def __init__(self, node: ServiceNode) -> None:
        self._host, self._node = runtime_of(node).host, runtime_of(node).host.machine
        self.own, self.mesh = node.uuid, runtime_of(node).limits.mesh
        self.few = min(_MAX_EARLY_MESH_MEMBERS, self.mesh)
        self._own: dict[str, str] = {}

    @property
    def is_known(self) -> bool:
        """Whether the node receives its peers' entries. That begins when the cluster first becomes large."""
        return self._node.overlay.is_running

    @property
    def is_sparse(self) -> bool:
        """Whether the node avoids connections, because the cluster is large, recently was, or grows fast."""
        return self.is_known and self._node.overlay.density.is_sparse

    @property
    def may_grow(self) -> bool:
        """Whether the node avoids connections as a precaution, although the cluster is not large yet. Any group may
        then be about to grow."""
        return self._node.overlay.density.is_provisional

    @property
    def is_overloaded(self) -> bool:
        """Whether this computer is overloaded. A late answer then says nothing about the peer."""
        return self._node.overlay.is_overloaded(self._host.protocol_time())

    def may_crowd(self, users: int) -> bool:
        """Whether far more nodes could be opening an object right now than the ``users`` that are known to have it
        open. If all newcomers connected to these few at once, they would overwhelm them."""
        return len(self._node.directory.listed) > 2 * max(self.few, users)

    def of(self, peer: PeerId) -> Mapping[str, Use] | None:
        """Return the open objects of a peer by their keys, or None while it has no valid entry."""
        entry = self._node.overlay.table.entries.get(peer)
        if entry is None or entry.public is None:
            return None
        return _parse_cached(entry) if entry.size <= _MAX_CACHED_ENTRY_BYTES else _parse_long(entry)

    def watch(self, peer: PeerId) -> None:
        """Open a direct connection to a peer, which lasts a minute. Its announcements then arrive directly, instead of
        queuing behind those of all other members."""
        send_to(self._host, peer, (MARK + bytes([KNOCK]), b""))

    def lacks_tree_support(self, peer: PeerId) -> bool:
        """Whether a peer cannot take part in trees, because it lacks the extension ``roster``, or is no member of this
        node's large cluster, as a friend is."""
        entry, record = self._node.directory.listed.get(peer), self._node.directory.by_id.get(peer)
        if record is not None and not self._node.trust.shares_roster(record):
            return True
        found = self._host.roster.get(peer) if entry is None else entry.public
        return found is not None and _EXTENSION not in found.extensions

    def name_of(self, peer: PeerId) -> str:
        found = self._host.roster.get(peer)
        return peer.short if found is None else found.name

    def require_capacity(self) -> None:
        """Raise UsageError if the header is full."""
        if len(self._own) >= _MAX_OBJECTS:
            raise UsageError(_TOO_MANY)

    def announce(self, key: str, use: Use | None) -> None:
        """Announce to all members how this node uses an object. If ``use`` is None, announce that it has closed the
        object."""
        with suppress(NodeStopped), self._host.calling("sync") as driver:
            if use is None:
                self._own.pop(key, None)
            else:
                self._own[key] = _format(key, use)
                # The header cannot list all open objects. ``require_capacity`` normally prevents that, but it does not
                # count objects that were opened while the cluster was small.
                if len(self._own) == _MAX_OBJECTS + 1:
                    _log.warning(_TOO_MANY)
            driver.set_header(USES_HEADER, " ".join(list(self._own.values())[:_MAX_OBJECTS]))


def uses_of(node: ServiceNode) -> Uses | None:
    """Return the node's ``Uses``, which tracks which peers have which objects open. None if the node's settings disable
    the extension that replication over trees needs."""
    return service_of(node, Uses, Uses) if _EXTENSION in runtime_of(node).host.machine.extensions else None
