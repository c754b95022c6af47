"""Asks the peers of a node for their peers, and those for theirs. This finds the nodes that it has not met."""

from __future__ import annotations

import os
import time
from collections.abc import Collection
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from zyre.errors import DecodeError
from zyre.remote_diagnosis.machine import LONGEST_ROUTE
from zyre.remote_diagnosis.views import ClusterMap, View

if TYPE_CHECKING:
    from zyre.remote_diagnosis.service import RemoteDiagnosis

__all__ = ["survey"]

#: Largest number of peers to ask, and of nodes at each greater distance. A node passes on few messages per second.
_MOST_NEAR, _MOST_FAR = 128, 12
#: Seconds to wait for the nodes at one distance. They load code for the first question; earlier versions never answer.
_TIMEOUT: Final = 3.0
#: Seconds after which a question is repeated, and between two looks at the answers.
_RETRY: Final = 1.0
_POLL: Final = 0.02


def survey(service: RemoteDiagnosis, wanted: str = "") -> ClusterMap:
    """Collect the views of all nodes in reach, the nearest first. The node ``wanted`` is asked also in a crowd."""
    own = service.view(service.host.machine.identity)
    found = ClusterMap(own.end.uuid)
    able = set(map(str, service.able_peers()))
    ring = [uuid for uuid in found.add(found.me, own) if uuid in able][:_MOST_NEAR]
    if own.end.local or own.end.abstention == "large":  # in a large cluster, each question would open a connection
        return found
    for _ in range(LONGEST_ROUTE):
        views = _ask(service, found, ring)
        willing_first = sorted(views, key=lambda uuid: (bool(views[uuid].end.abstention), uuid))
        beyond = [new for uuid in willing_first for new in found.add(uuid, views[uuid])]
        first = found.find(wanted) if wanted else ""
        ring = sorted(beyond, key=first.__ne__)[:_MOST_FAR]
    return found


def _ask(service: RemoteDiagnosis, found: ClusterMap, nodes: Collection[str]) -> dict[str, View]:
    waiting = {os.urandom(8): uuid for uuid in nodes}
    views: dict[str, View] = {}
    began = ask_at = time.monotonic()
    try:
        while waiting and (now := time.monotonic()) < began + _TIMEOUT:
            with service.use() as machine:
                for number, uuid in tuple(waiting.items()):
                    if machine.answers.setdefault(number, []):
                        with suppress(DecodeError):
                            views[uuid] = View.parse(machine.answers.pop(number)[0])
                        del waiting[number]
                    elif now >= ask_at:
                        machine.send_along(found.route(uuid), {"survey": number.hex()})
            if now >= ask_at:
                ask_at = now + _RETRY
            time.sleep(_POLL)
    finally:
        with service.use() as machine:
            for number in waiting:
                machine.answers.pop(number, None)
    return views
