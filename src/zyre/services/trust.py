"""The one check of all services: may this node serve a peer, or choose it? See ``core.admission.trust``.

An *item* is what a program can open with ``open=True``, or a user can grant with ``zyre pair --only``. It has a kind,
such as "function" or "state", and a name.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from zyre.errors import InvalidType

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.identity import PeerId
    from zyre.roster import Peer

__all__ = ["admits", "open_item", "pairing_advice", "require_flag", "strangers_advice"]


def admits(host: Host, peer: PeerId, kind: str = "", name: str = "") -> bool:
    """Whether a peer is present, and admitted to an item; without an item, to the whole node. Any thread may call this,
    but not with the node's lock."""
    found = host.roster.get(peer)
    return found is not None and host.machine.trust.admits(found, kind, name)


def require_flag(is_open: object) -> bool:
    """Return the argument ``open``. Raises InvalidType, because a text such as "no" must not open anything."""
    if not isinstance(is_open, bool):
        raise InvalidType(f"open is {is_open!r}; it must be True or False")
    return is_open


def open_item(host: Host, kind: str, name: str) -> None:
    """Admit strangers to an item, for the rest of the node's life."""
    with host.calling("open") as driver:
        driver.open_item(kind, name)


def pairing_advice(peers: Iterable[Peer]) -> str:
    """Say why these peers are refused, and what to do about it. Empty without peers."""
    names = sorted({repr(peer.name) for peer in peers})
    if not names:
        return ""
    listed = ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
    from zyre.engine.pairing.pairings import known_problem  # only here, because it loads libzmq

    remedy = known_problem() or "run `zyre pair` on both"
    return f"{listed} {'is' if len(names) == 1 else 'are'} here but not paired; {remedy}"


def strangers_advice(host: Host, peers: Iterable[Peer], kind: str = "", name: str = "") -> str:
    """The end of an error about an item that nobody has. It names those ``peers`` that could have the item, but are not
    admitted to it, and is empty or begins with a semicolon."""
    trust = host.machine.trust
    advice = pairing_advice(one for one in peers if "services" in one.extensions and not trust.admits(one, kind, name))
    return advice and f"; {advice}"
