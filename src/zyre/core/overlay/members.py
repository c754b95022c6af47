"""Builds the lower half of the overlay: the components that know the members of a large cluster and connect to them.

The overlay is built in two halves to avoid a circular dependency. The node's sending components need ``opening``, so
this half is built before them. ``Overlay`` is built after them, because it must ask them for pending messages before it
closes a connection.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from zyre.core.io_layer import Signer
from zyre.core.membership.membership import Membership
from zyre.core.messaging.gaps import Gaps
from zyre.core.overlay.connections import Connections
from zyre.core.overlay.copies import Copies
from zyre.core.overlay.exchange import Exchange
from zyre.core.overlay.isolation import Isolation
from zyre.core.overlay.opening import Opening
from zyre.core.overlay.overload import OverloadDetector
from zyre.core.overlay.table import Table
from zyre.core.part import Shared
from zyre.core.profile import NodeProfile
from zyre.endpoint import Endpoint

__all__ = ["Members", "is_signed", "new_members"]


class Members(NamedTuple):
    """The components of the lower half. Each one depends only on those listed before it."""

    copies: Copies
    table: Table
    connections: Connections
    isolation: Isolation
    overload: OverloadDetector
    exchange: Exchange
    opening: Opening


def is_signed(profile: NodeProfile) -> bool:
    """Whether this node signs its entries and relayed shouts, as it does in a cluster with certificates."""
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
        from zyre.core.overlay.signed_table import SignedTable  # imported late: most nodes have no certificate

        table: Table = SignedTable(shared, membership, gaps, copies, signer)
    else:
        table = Table(shared, membership, gaps, copies)
    connections = Connections(shared)
    isolation = Isolation(shared.profile.config.timing, table, connections)
    strain = OverloadDetector()
    exchange = Exchange(shared, table, connections, isolation, strain, on_twin)
    opening = Opening(shared, membership, table, connections, exchange)
    return Members(copies, table, connections, isolation, strain, exchange, opening)
