"""The one check of all services: may this node serve a peer, or choose it? See ``core.admission.trust``.

An *item* is what a program can open with ``open=True``, or a user can grant with ``zyre pair --only``. It has a kind,
such as "function" or "state", and a name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from zyre.engine.pairing.advice import advice_on_members, pairing_advice, remedy_for
from zyre.errors import InvalidType

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.identity import PeerId

__all__ = ["admits", "advice_on_members", "open_item", "pairing_advice", "remedy_for", "require_flag"]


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
