"""Describes which version of zyre each peer runs, as text for people."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from zyre.roster import Peer
from zyre.version import PROTOCOL

__all__ = [
    "other_version", "speaks_other_protocol", "upgrade_advice", "upgrade_notice", "version_lines", "version_of",
    "versions_of",
]  # fmt: skip

#: Maximum number of node names that are listed for one version, so that a large cluster does not fill the screen.
_MAX_NAMES_PER_LINE: Final = 8


def version_of(peer: Peer) -> str:
    """Return the version that a peer has announced, or a remark on why it has announced none."""
    if peer.version:
        return peer.version
    if peer.via is not None:
        return "unknown (guest)"
    return "unknown" if peer.protocol else "unknown (plain ZRE)"


def speaks_other_protocol(peer: Peer) -> bool:
    """Whether a peer runs a version of zyre with which this node exchanges only whispers and shouts."""
    return peer.protocol not in (0, PROTOCOL)


def upgrade_notice(peers: Iterable[Peer]) -> str:
    """Name those ``peers`` that speak another protocol, and say where to upgrade zyre. Empty if there are none."""
    others = [peer for peer in peers if speaks_other_protocol(peer)]
    if not others:
        return ""
    names = _first_of([f"{peer.name!r} ({peer.version})" if peer.version else repr(peer.name) for peer in others])
    is_older = all(peer.protocol < PROTOCOL for peer in others)
    return (
        f"{names} {'runs' if len(others) == 1 else 'run'} {'an older' if is_older else 'another'} version of zyre, "
        f"with which only whispers and shouts pass: upgrade zyre {'there' if is_older else 'on all computers'}"
    )


def upgrade_advice(peers: Iterable[Peer]) -> str:
    """The ``upgrade_notice`` as the end of an error. Every error that a peer with another protocol can cause ends with
    this text. It begins with a semicolon, or is empty if there is no such peer.
    """
    notice = upgrade_notice(peers)
    return notice and f"; {notice}"


def other_version(subject: str, protocol: int) -> str:
    """Say where to upgrade zyre, if a program that is no peer, such as another bridge, has another ``protocol``."""
    age, place = ("an older", "there") if protocol < PROTOCOL else ("a newer", "here")
    return f"{subject} runs {age} version of zyre: upgrade zyre {place}"


def versions_of(peers: Iterable[Peer]) -> tuple[tuple[str, str], ...]:
    """The name and the version of each peer that is a node."""
    return tuple(sorted((peer.name, version_of(peer)) for peer in peers if peer.via is None))


def version_lines(versions: Iterable[tuple[str, str]]) -> list[str]:
    """Return one line for each version, with the names of the nodes that run it. The names come from peers, so the
    caller must escape the lines before printing them.
    """
    nodes: dict[str, list[str]] = {}
    for name, version in versions:
        nodes.setdefault(version, []).append(name)
    return [f"version {version}: {_first_of(names)}" for version, names in sorted(nodes.items())]


def _first_of(names: list[str]) -> str:
    more = len(names) - _MAX_NAMES_PER_LINE
    return ", ".join(names[:_MAX_NAMES_PER_LINE]) + (f" and {more:,} more" if more > 0 else "")
