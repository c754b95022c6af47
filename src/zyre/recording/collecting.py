"""``zyre.recording.collect``: fetches the recent history from every node's flight recorder, and saves one recording."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.clock.offset import RESOLUTION
from zyre.clock.service import clock_of
from zyre.engine import clock
from zyre.engine.node_host import NodeHost
from zyre.errors import InvalidConfig, RecvTimeout, UsageError
from zyre.flight.collector import Source
from zyre.flight.service import recording_of
from zyre.flight.wire import MAX_PERIOD_SECONDS
from zyre.identity import PeerId
from zyre.peer_versions import upgrade_notice
from zyre.recording.mcap_file import require_mcap, write_mcap
from zyre.recording.merged_histories import History, is_off, labels_of, merge
from zyre.recording.records import checked_line, header, iso_time
from zyre.recording.writing import LinesFile, free_path
from zyre.services.meeting.pairing_hint import unpaired_nodes
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.deadline import require_seconds
from zyre.support.event_json import Record

if TYPE_CHECKING:
    from zyre.node.node import Node

__all__ = ["Collected", "CollectedNode", "collect"]

#: Seconds between two checks whether all nodes have answered.
_POLL_INTERVAL: Final = 0.05
#: Longest time in seconds to wait for the clock of the cluster.
_CLOCK_TIMEOUT: Final = 5.0
#: Number of lines that are written at once.
_LINES_PER_WRITE: Final = 1000


class CollectedNode(NamedTuple):
    """What one node has contributed to a collected recording."""

    name: str
    """The name of the node, with digits of its UUID if another node has the same name."""
    uuid: str
    problem: str
    """Why the history of this node is missing or incomplete; empty if it is complete."""
    private: bool
    """Whether the node gives only presence and counters, because of ``Node(private=True)``."""
    error: float | None
    """Largest error in seconds of this node's times, at the end of the recording; None if nothing was received."""


class Collected(NamedTuple):
    """The result of ``collect``."""

    path: Path
    lines: int
    nodes: tuple[CollectedNode, ...]

    @property
    def missing(self) -> tuple[CollectedNode, ...]:
        """The nodes with a missing or incomplete history."""
        return tuple(node for node in self.nodes if node.problem)


def collect(
    node: Node,
    path: str | os.PathLike[str],
    *,
    last: float = 60.0,
    following: float = 10.0,
    timeout: float = 10.0,
    include_self: bool = True,
) -> Collected:
    """Fetch the flight recorders of all paired peers, covering some seconds before and after this call, and save them
    as one timeline in a new file.

    Call this when something has gone wrong: the file shows what happened on all nodes around that moment. The call
    blocks the calling thread, but the node keeps running.

    Args:
        last: seconds before the call, 600 at most. Nodes keep less if they get much data.
        following: seconds after the call.
        timeout: seconds after which a node that does not answer is given up.
        include_self: whether to include this node.

    Raises UsageError if the file exists, InvalidConfig, NodeStopped, OSError.
    """
    require_seconds(timeout)
    for name, value in (("last", last), ("following", following)):
        if not 0 <= value <= MAX_PERIOD_SECONDS:
            raise InvalidConfig(f"{name} is {value!r}; it must be a number of seconds, at most {MAX_PERIOD_SECONDS:g}")
    if not isinstance(runtime_of(node).host, NodeHost):
        raise UsageError("collect needs a real node, because simulated ones have no flight recorder")
    target = free_path(path)
    if target.suffix.lower() == ".mcap":
        require_mcap()
    began = clock.now()
    service = recording_of(node)
    finish = service.own_history(last) if include_self else None
    cluster = clock_of(node)
    peers = node.peers.nodes
    present = {peer.uuid: (peer.name, peer.private) for peer in peers}
    notices = {peer.uuid: upgrade_notice([peer]) for peer in peers}
    notices |= {peer.uuid: pairing_advice([peer]) for peer in unpaired_nodes(runtime_of(node).host)}
    with service.collecting(last, following, timeout) as collector:
        while not collector.is_over or clock.now() < began + following:
            # does nothing, but raises NodeStopped if the node has stopped
            runtime_of(node).host.ask(lambda machine: None)
            time.sleep(_POLL_INTERVAL)
    with suppress(RecvTimeout):
        cluster.wait(_CLOCK_TIMEOUT)
    sources = dict(collector.sources)
    if finish is not None:
        present[node.uuid] = node.name, runtime_of(node).hides_texts
        sources[node.uuid] = _own_source(node.uuid, finish())
    labels = labels_of([(name, uuid) for uuid, (name, _) in present.items()])
    nodes = tuple(
        _describe(label, uuid, sources.get(uuid), notices.get(uuid, ""), private=private)
        for label, (uuid, (_, private)) in zip(labels, present.items(), strict=True)
    )
    histories = [History(one.name, sources[PeerId(one.uuid)]) for one in nodes if one.error is not None]
    merged = merge(histories, cluster.now() - clock.now(), cluster.error + RESOLUTION)
    about = {"collected": True, "last": last, "next": following, "nodes": [one._asdict() for one in nodes]}
    first = header(iso_time(cluster.now() - clock.now() + began - last), node.uuid, node.name, **about)
    return Collected(target, _save(target, chain([first], merged)), nodes)


def _own_source(uuid: PeerId, data: bytes) -> Source:
    own = Source(uuid, clock.now())
    own.clock.add(0.0, 0.0, clock.now())
    own.data += data
    own.has_answered = own.is_complete = True
    return own


def _describe(name: str, uuid: PeerId, source: Source | None, notice: str, *, private: bool) -> CollectedNode:
    problem, error = "", None
    if source is None:
        problem = notice or "another implementation, without a flight recorder"
    elif not source.has_answered:
        problem = "no answer"
    else:
        _, error = source.local_time(source.last_seen)
        if not source.is_complete:
            problem = "left before its answer was complete"
        elif is_off(bytes(source.data)):
            problem = "its flight recorder is turned off"
    return CollectedNode(name, str(uuid), problem, private, error)


def _save(path: Path, records: Iterator[Record]) -> int:
    """Write the records. Returns their number."""
    if path.suffix.lower() == ".mcap":
        return write_mcap(records, path)
    file, number = LinesFile.create(path), 0
    try:
        while batch := list(islice(records, _LINES_PER_WRITE)):
            file.write(b"".join(map(checked_line, batch)))
            number += len(batch)
    finally:
        file.close()
    return number
