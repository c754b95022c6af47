"""The sentence with which every error and command names the computers that must be paired."""

from __future__ import annotations

from collections.abc import Iterable

from zyre.roster import Peer
from zyre.support.refusal_log import computer_of

__all__ = ["pairing_advice"]


def pairing_advice(peers: Iterable[Peer]) -> str:
    """Say why these peers are refused, and what to do about it. Empty without peers."""
    names = sorted(set(map(_label, peers)))
    if not names:
        return ""
    listed = ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
    from zyre.engine.pairing.pairings import known_problem  # only here, because it loads libzmq

    remedy = known_problem() or "run `zyre pair` on both"
    return f"{listed} {'is' if len(names) == 1 else 'are'} here but not paired; {remedy}"


def _label(peer: Peer) -> str:
    """The name of a peer. If it is just the start of the UUID, only the address tells the user which computer it is."""
    is_unnamed = peer.name == peer.uuid.short and peer.address.startswith("tcp://")
    return f"{peer.name!r} at {computer_of(peer.address)}" if is_unnamed else repr(peer.name)
