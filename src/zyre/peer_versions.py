"""The versions of peers, in words for people."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from zyre.roster import Peer

__all__ = ["reported_version", "version_lines", "version_of", "versions_of"]

#: Extensions that came with these versions. Nodes tell no version before 1.0.
_SINCE_1_0: Final = frozenset({"roll", "ways", "live", "calm", "crowd", "polls", "tree"})
_SINCE_0_4: Final = frozenset({"circuits", "gaps", "memory", "newest"})
#: Names in a line, so that a large cluster does not fill the screen.
_MOST_NAMES: Final = 8


def version_of(peer: Peer) -> str:
    """The version that a peer has told, or else the one that its extensions suggest."""
    if peer.version:
        return peer.version
    if peer.via is not None:
        return "unknown (guest)"
    if not peer.extensions:
        return "unknown (plain ZRE)"
    if peer.extensions & _SINCE_1_0:
        return "after 0.4"
    return "0.4" if peer.extensions & _SINCE_0_4 else "probably before 0.4"  # extensions can be switched off


def reported_version(text: str) -> str:
    """The meaning of the version in a node's report or journal. The first four releases all report 0.1.0."""
    return "before 1.0" if text == "0.1.0" else text or "unknown"


def versions_of(peers: Iterable[Peer]) -> tuple[tuple[str, str], ...]:
    """The name and the version of each peer that is a node."""
    return tuple(sorted((peer.name, version_of(peer)) for peer in peers if peer.via is None))


def version_lines(versions: Iterable[tuple[str, str]]) -> list[str]:
    """A line for each version, with the names of its nodes. The caller must escape it."""
    nodes: dict[str, list[str]] = {}
    for name, version in versions:
        nodes.setdefault(version, []).append(name)
    return [f"version {version}: {_first_of(names)}" for version, names in sorted(nodes.items())]


def _first_of(names: list[str]) -> str:
    more = len(names) - _MOST_NAMES
    return ", ".join(names[:_MOST_NAMES]) + (f" and {more:,} more" if more > 0 else "")
