"""Maps the cluster by breadth-first search: asks our peers for their peers, then asks those, and so on. This finds the
nodes that exist, but that this node is not connected to.
"""

from __future__ import annotations

import os
import time
from collections.abc import Collection
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from zyre.doctor.machine import MAX_ROUTE_HOPS
from zyre.doctor.views import ClusterMap, View
from zyre.errors import DecodeError

if TYPE_CHECKING:
    from zyre.doctor.service import RemoteDiagnosis

__all__ = ["survey"]

#: Maximum number of nodes to query among our direct peers, and at each further hop. The second limit is low, because
#: those queries must be forwarded, and a node forwards only a few messages per second.
_MAX_QUERIED_PEERS, _MAX_QUERIED_PER_HOP = 128, 12
#: Seconds to wait for the replies of all nodes at one distance. A node needs time to import this package for its first
#: query.
_REPLY_TIMEOUT: Final = 3.0
#: Seconds until a query is retransmitted, and seconds between two checks for replies.
_RETRANSMIT_INTERVAL: Final = 1.0
_POLL_INTERVAL: Final = 0.02


def survey(service: RemoteDiagnosis, wanted: str = "") -> ClusterMap:
    """Collect the peer lists of all reachable nodes, nearest first. If there are too many nodes to query them all, the
    node ``wanted`` is preferred.
    """
    own = service.view(service.host.machine.identity)
    found = ClusterMap(own.end.uuid)
    able = set(map(str, service.able_peers()))
    ring = [uuid for uuid in found.add(found.me, own) if uuid in able][:_MAX_QUERIED_PEERS]
    if own.end.local or own.end.abstention == "large":  # in a large cluster, each query would open a connection
        return found
    for _ in range(MAX_ROUTE_HOPS):
        views = _ask(service, found, ring)
        willing_first = sorted(views, key=lambda uuid: (bool(views[uuid].end.abstention), uuid))
        beyond = [new for uuid in willing_first for new in found.add(uuid, views[uuid]) if not found.is_stranger(new)]
        first = found.find(wanted) if wanted else ""
        ring = sorted(beyond, key=first.__ne__)[:_MAX_QUERIED_PER_HOP]
    return found


def _ask(service: RemoteDiagnosis, found: ClusterMap, nodes: Collection[str]) -> dict[str, View]:
    waiting = {os.urandom(8): uuid for uuid in nodes}
    views: dict[str, View] = {}
    began = ask_at = time.monotonic()
    try:
        while waiting and (now := time.monotonic()) < began + _REPLY_TIMEOUT:
            with service.use() as machine:
                for number, uuid in tuple(waiting.items()):
                    if machine.answers.setdefault(number, []):
                        with suppress(DecodeError):
                            views[uuid] = View.parse(machine.answers.pop(number)[0])
                        del waiting[number]
                    elif now >= ask_at:
                        machine.send_along(found.route(uuid), {"survey": number.hex()})
            if now >= ask_at:
                ask_at = now + _RETRANSMIT_INTERVAL
            time.sleep(_POLL_INTERVAL)
    finally:
        with service.use() as machine:
            for number in waiting:
                machine.answers.pop(number, None)
    return views
