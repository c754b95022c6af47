"""Reports the counters of a node to its viewers, and collects those of other nodes.

The thread of this service exists only while a peer watches this node, or this node watches others. The service does not
subscribe to the events of the node, so it does not slow down the messages of the program.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from zyre.core.host import require_started
from zyre.core.timers import NEVER
from zyre.engine.node_host import NodeHost
from zyre.errors import UsageError
from zyre.identity import PeerId
from zyre.roster import Roster
from zyre.services.machine import Frames, ServiceMachine
from zyre.services.meeting.pairing_hint import is_unpaired
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.services.sending import send_outbox
from zyre.services.trust import admits
from zyre.services.work_thread import WorkThread
from zyre.support.closing import Closing
from zyre.vitals.measuring import Measuring
from zyre.vitals.reporter import Reporter
from zyre.vitals.selection import Selection
from zyre.vitals.values import Vitals
from zyre.vitals.viewer import Viewer
from zyre.vitals.wire import REPORT

__all__ = ["VitalsService", "Watch", "vitals_of"]

#: Seconds between two checks for new peers and new reports, while this node watches its peers.
_POLL_INTERVAL: Final = 0.25
#: Maximum number of messages in each queue of the service's thread. Beyond it, the oldest are dropped. That is safe,
#: because viewers repeat their requests, and each reply contains all counters.
_MAX_QUEUED_MESSAGES: Final = 10_000


class VitalsService:
    """Reports this node's counters to the peers that watch it, and collects the counters of peers for a ``Watch``."""

    def __init__(self, node: ServiceNode) -> None:
        self._host = runtime_of(node).host
        is_real = isinstance(self._host, NodeHost)
        self._clock = self._host.unadjusted_time
        self._system_time: Callable[[], float] = time.time if is_real else self._clock
        self._measuring = Measuring(runtime_of(node), is_real=is_real)
        self._reporter = Reporter(self._measuring.measure, self._clock, self._system_time)
        self._viewer: Viewer | None = None
        self._roster: Roster | None = None
        self._mesh = runtime_of(node).limits.mesh
        self._able: set[PeerId] = set()
        """The peers in ``_roster`` that are paired and support built-in services, and so may report counters."""
        self._selection = Selection()
        self._selected: tuple[PeerId, ...] = ()
        self._opened: PeerId | None = None
        self._watched: set[PeerId] = set()
        self._thread = WorkThread(self._host, self._advance, self._clock)
        self._requests: deque[tuple[float, PeerId, Frames]] = deque(maxlen=_MAX_QUEUED_MESSAGES)
        self._reports: deque[tuple[float, PeerId, Frames]] = deque(maxlen=_MAX_QUEUED_MESSAGES)
        """Reports from watched nodes. They do not wake the thread, which instead polls this queue a few times a second.
        Otherwise hundreds of reporting nodes would keep it busy.
        """

    def take(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Receive a message of a peer; see ``zyre.services.on_demand``."""
        message = self._clock(), peer, tuple(frames)
        if len(frames[0]) > 1 and frames[0][1] == REPORT:
            self._reports.append(message)
        else:
            self._requests.append(message)
            self._thread.wake()

    # -- the background thread ---------------------------------------------------------------------------------------

    def _advance(self) -> float:
        """Process the messages and timers that are due. Returns the time of the next timer."""
        machines: list[ServiceMachine] = [self._reporter]
        if self._viewer is not None:
            machines.append(self._viewer)
            self._follow(self._viewer)
        for waiting, receiver in ((self._requests, self._reporter), (self._reports, self._viewer)):
            while waiting:
                now, peer, frames = waiting.popleft()
                if receiver is not None:
                    receiver.receive(peer, frames, now)
        self._reporter.keep_viewers(lambda peer: admits(self._host, peer))
        now = self._clock()
        for machine in machines:
            if machine.next_timeout <= now:
                machine.handle_timeout(now)
            send_outbox(self._host, machine)
        if self._reporter.next_timeout == NEVER:
            self._measuring.end()
        next_look = NEVER if self._viewer is None else now + _POLL_INTERVAL
        return min(next_look, *(machine.next_timeout for machine in machines))

    def _follow(self, viewer: Viewer) -> None:
        """Let ``viewer`` watch all present peers, or the selected ones in a large cluster."""
        roster = self._host.roster
        if roster is not self._roster:
            self._roster = roster
            self._able = {peer.uuid for peer in roster.nodes if peer.extensions and not is_unpaired(self._host, peer)}
        now, able = self._clock(), self._able
        if self.is_large(roster):
            opened = self._opened if self._opened in able else None
            watched = self._selection.admit((peer for peer in self._selected if peer in able), opened, now)
        else:
            watched = able
            self._selection.record(watched, now)
        if watched != self._watched:
            viewer.release((self._watched - watched) & able)
            viewer.follow(watched, now)
            self._watched = watched

    def is_large(self, roster: Roster | None = None) -> bool:
        """Whether the node has too many peers to connect to all of them."""
        return len((self._host.roster if roster is None else roster).nodes) > self._mesh

    # -- the program's side ------------------------------------------------------------------------------------------

    def begin_viewing(self) -> Viewer:
        """Begin to watch all peers. Raises UsageError if this node does so already."""
        with self._thread.lock:
            if self._viewer is not None:
                raise UsageError("this node has a Watch already: use that one, or close it first")
            viewer = self._viewer = Viewer(self._clock, self._system_time)
            self._roster, self._selected, self._opened, self._watched = None, (), None, set()
        self._thread.wake()
        return viewer

    def select(self, peers: Iterable[PeerId]) -> None:
        """Set the peers that are watched in a large cluster."""
        self._selected = tuple(peers)
        self._thread.wake()

    def open(self, peer: PeerId | None) -> None:
        """Also get the counters for each connection of one peer. With None, get them for no peer."""
        with self._thread.lock:
            if self._viewer is not None:
                self._opened = peer
                self._viewer.open(peer, self._clock())
        self._thread.wake()

    def end_viewing(self) -> None:
        """End the reports of all peers."""
        with self._thread.lock:
            if self._viewer is not None:
                self._viewer.stop()
                send_outbox(self._host, self._viewer)
                self._viewer = None


class Watch(Closing):
    """Watches the counters of all peers of a node, until ``close`` or the end of the ``with`` block.

    If the node has more than ``Limits.mesh`` peers, only the peers that are passed to ``select`` or ``open`` are
    watched.

    A node can have only one Watch at a time; a second one raises UsageError. Raises NodeNotStarted if the node has not
    been started.
    """

    def __init__(self, node: ServiceNode) -> None:
        require_started(runtime_of(node).host, "zyre.vitals.Watch")
        self._kept_node = node
        self._service = vitals_of(node)
        self._viewer = self._service.begin_viewing()

    def vitals(self, peer: PeerId) -> Vitals | None:
        """Return the counters of a peer, or None if it has not reported any. A peer that is not paired, or runs
        another ZRE implementation or another major version of zyre, never does.
        """
        return self._viewer.vitals(peer)

    @property
    def is_partial(self) -> bool:
        """Whether the cluster is so large that only selected peers are watched."""
        return self._service.is_large()

    def select(self, peers: Iterable[PeerId]) -> None:
        """Choose the peers to watch while ``is_partial`` is true. This replaces the previous selection, and only the
        first 100 peers are used.

        Each watched peer needs a connection. If more than 240 different peers are selected within about a minute, the
        further ones are not watched until idle connections have closed.
        """
        self._service.select(peers)

    def open(self, peer: PeerId | None) -> None:
        """Also request the counters for each connection of ``peer``, which appear in ``Vitals.links``. Only one peer
        can be open at a time; pass None to stop.
        """
        self._service.open(peer)

    def close(self) -> None:
        """End the watch. All peers stop sending."""
        self._service.end_viewing()


def vitals_of(node: ServiceNode) -> VitalsService:
    """Return the service for the vital signs of a node. The first call starts it."""
    return service_of(node, "vitals", VitalsService)
