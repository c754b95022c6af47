"""Starts the jobs of a node when a peer needs them, although the node's program has never used any.

A *summons* is a message of the service SUMMONS with one frame. If the frame is the name of a function, the node begins
to do that function's jobs. If it is empty, the node keeps jobs for the peer; see ``keeper``.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from zyre.errors import NodeStopped, ZyreError
from zyre.process.late_imports import delaying_forks
from zyre.requests.admission import CLOSED
from zyre.services.runtime import ServiceNode, runtime_of, service_of

if TYPE_CHECKING:
    from zyre.identity import PeerId

__all__ = ["Summonses"]

_log = logging.getLogger("zyre")


class Summonses:
    """Follows the summonses that one node gets. Implements ``Responder``."""

    def __init__(self, node: ServiceNode) -> None:
        self._node, self._host = node, runtime_of(node).host
        self._pending: set[tuple[PeerId, str]] = set()
        self._has_failed = False

    def take(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        machine, function = self._host.machine, bytes(frames[0][:256]).decode(errors="replace")
        record = machine.directory.by_id.get(peer)
        if record is not None and machine.trust.admits(record, CLOSED, function):
            self.follow(peer, function)

    def follow(self, peer: PeerId, function: str) -> None:
        """Follow a summons in the background."""
        if (peer, function) not in self._pending:
            self._pending.add((peer, function))
            if not self._host.spawn(partial(self._start, peer, function)):
                self._pending.discard((peer, function))

    def _start(self, peer: PeerId, function: str) -> None:
        try:
            with delaying_forks():
                from zyre.functions.offering import Offers
                from zyre.jobs.function_worker import FunctionWorkers
                from zyre.jobs.service import JobsService

            offers = runtime_of(self._node).services.get(Offers)
            if not function:
                service_of(self._node, "jobs", JobsService).keep_for(peer)
            elif offers is not None and offers.capacity_of(function) is not None:
                service_of(self._node, FunctionWorkers, FunctionWorkers).start(function)
        except NodeStopped:
            pass
        except ZyreError as error:  # the peer repeats its summons, and the obstacle may pass
            if not self._has_failed:
                _log.error("%r cannot take the jobs of its peers: %s", self._node.name, error)
            self._has_failed = True
        finally:
            self._pending.discard((peer, function))
