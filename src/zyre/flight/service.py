"""Sends the contents of a node's flight recorder to peers that ask for it, and asks peers for theirs.

The thread of this service exists only while there is something to do. The service does not subscribe to the events of
the node, so it does not slow down the messages of the program.
"""

from __future__ import annotations

import os
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Final

from zyre.core.peers.groups import permits
from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.node_host import NodeHost
from zyre.engine.receiving import recent_warnings
from zyre.engine.receiving.flight_recorder import Segment
from zyre.flight.collector import Collector
from zyre.flight.excerpts import Shown, counters_record, records_of
from zyre.flight.reporter import Reporter
from zyre.flight.wire import OFF
from zyre.identity import PeerId
from zyre.services.machine import Frames, ServiceMachine
from zyre.services.meeting.pairing_hint import is_unpaired
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.services.sending import send_outbox
from zyre.services.work_thread import WorkThread
from zyre.support.event_json import Record, json_line

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine

__all__ = ["RecordingService", "recording_of"]

#: Maximum time, in seconds, for which the service's thread sleeps while it has work. The thread gets no events, so it
#: has to poll whether the node has stopped and which peers have left.
_POLL_INTERVAL: Final = 0.2
#: Maximum number of messages that wait for the service's thread. Beyond it, the oldest are dropped, and the collector
#: retransmits its request.
_MAX_QUEUED_MESSAGES: Final = 1000
_WITHHELD: Final = "(only computers that are fully paired get this text; see 'zyre pair')"


class RecordingService:
    """Gives peers the history in this node's flight recorder, and collects the histories of peers."""

    def __init__(self, node: ServiceNode) -> None:
        self._host = runtime_of(node).host
        self._is_private = runtime_of(node).hides_texts
        self._machines: list[ServiceMachine] = [Reporter(self._begin)]
        self._thread = WorkThread(self._host, self._advance, clock.now)
        self._arrived: deque[tuple[float, PeerId, Frames]] = deque(maxlen=_MAX_QUEUED_MESSAGES)

    # -- messages ----------------------------------------------------------------------------------------------------

    def take(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Receive a message of a peer; see ``zyre.services.on_demand``."""
        self._arrived.append((clock.now(), peer, tuple(frames)))
        self._thread.wake()

    def _advance(self) -> float:
        """Process the messages and timers that are due. Returns the time of the next timer."""
        while self._arrived:
            now, peer, frames = self._arrived.popleft()
            for machine in self._machines:
                machine.receive(peer, frames, now)
        now = clock.now()
        for machine in self._machines:
            if isinstance(machine, Collector):
                for peer in machine.sources.keys() - {known.uuid for known in self._host.roster.nodes}:
                    machine.peer_exited(peer, now)
            if machine.next_timeout <= now:
                machine.handle_timeout(now)
            send_outbox(self._host, machine)
        following = min(machine.next_timeout for machine in self._machines)
        return following if following == NEVER else min(following, now + _POLL_INTERVAL)

    # -- the history of this node ------------------------------------------------------------------------------------

    def _begin(self, peer: PeerId, last: float) -> Callable[[], bytes]:
        """Copy the latest history for a peer. The returned function adds later records, and encodes everything."""
        began = clock.now()
        past = self._history(began - last)
        is_own = peer == self._host.machine.identity
        permitted = None if is_own else self._host.ask(partial(_groups_permitted, peer))
        asker = self._host.roster.get(peer)
        is_owner = asker is not None and asker.paired and permitted is None
        private: set[PeerId] = set()

        def shown(sender: PeerId, group: str) -> Shown:
            """Decide how much the asking peer may see of the messages from ``sender`` to ``group``.

            A peer that is restricted to certain groups sees nothing of other messages. If this node is open, a stranger
            can ask. It gets the contents of shouts, which it could read by joining the group, but only the sizes of
            whispers. The contents of a private sender's messages are never shown.
            """
            if permitted is not None and not (group and permits(permitted, group)):
                return "nothing"
            return "size" if sender in private or not (group or is_owner) else "content"

        def finish() -> bytes:
            segments = [*past, *_after(self._history(began), began)]
            for roster in (self._host.roster, *(segment.peers for segment in segments)):
                private.update(known.uuid for known in roster if known.private)
            warnings = self._warnings()
            if not (is_own or is_owner):  # warnings may quote passwords, file names and values
                warnings = [line._replace(text=_WITHHELD) for line in warnings]
            records = records_of(segments, warnings, began - last, shown, is_private=self._is_private)
            if not segments:
                records = iter([{"type": OFF, "time": began}])
            return _pack(chain(records, [counters_record(self._host.statistics(), clock.now())]))

        return finish

    def _history(self, since: float) -> list[Segment]:
        recorder = self._host.flight_recorder if isinstance(self._host, NodeHost) else None
        return [] if recorder is None else recorder.history(since)

    def _warnings(self) -> list[recent_warnings.LogLine]:
        """Return the warnings that the program has logged for this node. zyre's own warnings are shared by the whole
        process, so only the first node of the process includes them.
        """
        recorder = self._host.flight_recorder if isinstance(self._host, NodeHost) else None
        if recorder is None:
            return []
        of_zyre = recent_warnings.of_zyre.lines.copy() if recorder.is_first else ()
        return [*of_zyre, *recorder.program_warnings.lines.copy()]

    # -- for the program ---------------------------------------------------------------------------------------------

    @contextmanager
    def collecting(self, last: float, following: float, timeout: float) -> Iterator[Collector]:
        """Collect the recordings of all paired peers while the ``with`` block runs. They cover the past ``last``
        seconds and the next ``following`` seconds.
        """
        host = self._host
        peers = [peer.uuid for peer in host.roster.nodes if peer.extensions and not is_unpaired(host, peer)]
        request = int.from_bytes(os.urandom(8))
        collector = Collector(request, peers, last, following, timeout, clock.now())
        with self._thread.lock:
            self._machines.append(collector)
        self._thread.wake()
        try:
            yield collector
        finally:
            with self._thread.lock:
                self._machines.remove(collector)

    def own_history(self, last: float) -> Callable[[], bytes]:
        """Begin a recording of this node for its own program. The returned function finishes the recording, and returns
        it in the format that peers get.
        """
        return self._begin(self._host.machine.identity, last)


def _groups_permitted(peer: PeerId, machine: NodeMachine) -> tuple[str, ...] | None:
    """Return the patterns of the groups that a peer may see, or None if it may see all. If the peer has just left, its
    rights are unknown, so it may see none.
    """
    return () if (known := machine.directory.by_id.get(peer)) is None else known.permitted


def _after(segments: Iterable[Segment], time: float) -> Iterator[Segment]:
    """Yield the segments with only those entries and counters that are newer than ``time``."""
    for part in segments:
        counters = part.counters if part.started > time else None
        entries = [entry for entry in part.entries if entry[0] > time]
        yield Segment(part.started, part.peers, part.groups, part.headers, counters, entries)


def _pack(records: Iterable[Record]) -> bytes:
    packer = zlib.compressobj(level=1)
    return b"".join([*(packer.compress(json_line(record)) for record in records), packer.flush()])


def recording_of(node: ServiceNode) -> RecordingService:
    """Return the service for the flight recorder of a node. The first call starts it."""
    return service_of(node, "recording", RecordingService)
