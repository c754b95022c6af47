"""Builds the lower half of the overlay: the components that know the members of a large cluster and connect to them.

A node makes these before its components that send, which need ``opening``. It makes ``Overlay`` after them, because a
connection may close only when they have no message for it.
"""

from __future__ import annotations

from collections.abc import Callable

from zyre.core.io_layer import Signer
from zyre.core.membership.membership import Membership
from zyre.core.messaging.gaps import Gaps
from zyre.core.overlay.connections import Connections
from zyre.core.overlay.copies import Copies
from zyre.core.overlay.exchange import Exchange
from zyre.core.overlay.isolation import Isolation
from zyre.core.overlay.opening import Opening
from zyre.core.overlay.strain import Strain
from zyre.core.overlay.table import Table
from zyre.core.part import Shared
from zyre.core.profile import NodeProfile
from zyre.endpoint import Endpoint
from zyre.support.light.tuples import NamedTuple

__all__ = ["Members", "is_signed", "new_members"]


class Members(NamedTuple):
    """Each component uses only those before it."""

    copies: Copies
    table: Table
    connections: Connections
    isolation: Isolation
    strain: Strain
    exchange: Exchange
    opening: Opening


def is_signed(profile: NodeProfile) -> bool:
    """Whether entries and relayed shouts have signatures."""
    return bool(profile.certificate) and "roster" in profile.extensions


def new_members(
    shared: Shared,
    membership: Membership,
    copies: Copies,
    gaps: Gaps,
    on_twin: Callable[[Endpoint, float], None],
    signer: Signer | None,
) -> Members:
    if is_signed(shared.profile):
        from zyre.core.overlay.signed_table import SignedTable  # most nodes have no certificate

        table: Table = SignedTable(shared, membership, gaps, copies, signer)
    else:
        table = Table(shared, membership, gaps, copies)
    connections = Connections(shared)
    isolation = Isolation(shared.profile.config.timing, table, connections)
    strain = Strain()
    exchange = Exchange(shared, table, connections, isolation, strain, on_twin)
    opening = Opening(shared, membership, table, connections, exchange)
    return Members(copies, table, connections, isolation, strain, exchange, opening)
