"""Applies ``Trust.admits`` to requests: whom a node may choose as their receiver, and how it refuses a caller."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from zyre.core.host import Host
from zyre.engine.pairing.advice import advice_on_members, pairing_advice
from zyre.errors import UsageError
from zyre.identity import PeerId
from zyre.roster import Peer

__all__ = ["CLOSED", "advice_on", "choosable", "may_go_by_name", "require_more_than_name"]

#: The kind of item that stands for a function or service that is not open. No program can open an item of this kind, so
#: only paired peers, the friends who have its name, and the peers of an open node are admitted to it.
CLOSED: Final = ""


def choosable(host: Host, peers: Iterable[Peer], name: str, is_open: bool = False) -> list[Peer]:
    """Those ``peers`` to which the node may send a request for ``name``, although the program has not named them.
    ``is_open`` is the caller's argument ``open``. That the node itself offers an open function of this name does not
    count: to answer strangers is not to trust their answers."""
    admits = host.machine.trust.admits
    return [peer for peer in peers if is_open or admits(peer, CLOSED, name)]


def may_go_by_name(host: Host, peer: Peer, name: str, is_open: bool = False) -> bool:
    """Whether a request for ``name`` may go to a peer that the program knows only by its name, which proves nothing. A
    peer that cannot pair is exempt, because there would be no other way to address it."""
    can_pair = bool(peer.extensions) and peer.via is None
    return not can_pair or is_open or host.machine.trust.admits(peer, CLOSED, name)


def require_more_than_name(host: Host, peer: PeerId, name: str) -> None:
    """Apply ``may_go_by_name`` to the request of a page or a device. Raises UsageError."""
    if (found := host.roster.get(peer)) is not None and not may_go_by_name(host, found, name):
        raise UsageError(pairing_advice([found], name))


def advice_on(host: Host, members: Iterable[Peer], name: str, is_open: bool) -> str:
    """The end of an error: which members must be upgraded or paired. It is empty, or begins with a semicolon."""
    members = list(members)
    chosen = set(choosable(host, members, name, is_open))
    return advice_on_members(members, (one for one in members if one not in chosen), name)
