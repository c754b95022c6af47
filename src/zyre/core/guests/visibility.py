"""Decides what strangers learn of a node's guests, and keeps the private groups of pages from them.

A gateway knows its own private groups. It lists them in a header for paired nodes, because those may represent
strangers, such as devices without a key, and must not pass a page's shouts on to them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Final

from zyre.core.peers.followers import PATTERNS_HEADER
from zyre.support.default_names import without_host
from zyre.wire.guests import (
    BROKER,
    JSON_HEADER,
    NO_NODE_HEADER,
    PRIVATE_GROUPS_HEADER,
    ROUTE_HEADER,
    GuestState,
)

__all__ = ["lists_as_private", "public_headers", "public_state"]

#: The headers of services begin with these texts. A bridge gets such headers from the nodes of another site, and cannot
#: ask those nodes who may see them.
_SERVICE_HEADERS: Final = (
    "X-DEVICE-HOST", "X-FUNCTIONS", "X-METRICS", "X-TRIGGER", "X-WEB-", "dask-dashboard", "dask-scheduler",
    "dask-versions",
)  # fmt: skip
_SERVICE_GROUPS: Final = "zyre."
#: The headers that a sender needs to deliver its messages to a page.
_FOR_DELIVERY: Final = (JSON_HEADER, NO_NODE_HEADER, PATTERNS_HEADER, ROUTE_HEADER)
_ANONYMOUS: Final = "page"


@lru_cache(maxsize=256)
def _listed(header: str) -> frozenset[str]:
    return frozenset(header.split("\n"))


def lists_as_private(headers: Mapping[str, str], group: str) -> bool:
    """Whether the peer with these headers keeps a group from strangers."""
    return PRIVATE_GROUPS_HEADER in headers and group in _listed(headers[PRIVATE_GROUPS_HEADER])


def public_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Return the headers of a peer without those of its services."""
    return {name: value for name, value in headers.items() if not name.startswith(_SERVICE_HEADERS)}


def public_state(state: GuestState, hides: Callable[[str], bool]) -> GuestState | None:
    """Return what a peer that is not paired learns of a guest, or None for nothing. ``hides`` tells whether a group is
    private to that peer.

    A page appears only if it listens to a public group, because a sensor sends nothing without a listener. It then has
    neither the name of its user, nor the headers that the user has set.
    """
    headers = state.headers
    groups = tuple(group for group in state.groups if not (group.startswith(_SERVICE_GROUPS) or hides(group)))
    is_far_page = PRIVATE_GROUPS_HEADER in headers and headers.get(NO_NODE_HEADER, BROKER) != BROKER
    if headers.get(JSON_HEADER) != "" and not is_far_page:
        name = without_host(state.name) if ROUTE_HEADER in headers else state.name
        return state._replace(name=name, groups=groups, headers=public_headers(headers))
    if not groups and PATTERNS_HEADER not in headers:
        return None
    needed = {name: headers[name] for name in _FOR_DELIVERY if name in headers}
    return state._replace(name=_ANONYMOUS, groups=groups, headers=needed)
