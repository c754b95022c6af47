"""Merges the flight recorder histories of several nodes into one timeline, ordered by the cluster clock."""

from __future__ import annotations

import heapq
import json
import math
import zlib
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from zyre.flight.collector import Source
from zyre.flight.wire import OFF
from zyre.recording.records import iso_time
from zyre.support.event_json import Record

__all__ = ["History", "is_off", "labels_of", "merge"]


#: A received history is decompressed in pieces of this many bytes, so that a decompression bomb cannot fill the memory.
_PIECE_BYTES: Final = 1 << 20
#: Maximum size of a line, in bytes. Flight recorders write far shorter lines, so we stop reading at a longer one.
_MAX_LINE_BYTES: Final = 8 << 20


class History(NamedTuple):
    """What one node has recorded."""

    label: str
    """The name of the node, with digits of its UUID if another node has the same name."""
    source: Source


def labels_of(names: Sequence[tuple[str, str]]) -> list[str]:
    """Return a unique label for each (name, UUID) pair: the name, plus six digits of the UUID if the name is shared."""
    counts = Counter(name for name, _ in names)
    return [name if counts[name] == 1 else f"{name}#{uuid[:6]}" for name, uuid in names]


def is_off(data: bytes) -> bool:
    """Whether a node has sent no history, but only the note that its flight recorder is turned off."""
    return next(_records(data), {"type": ""})["type"] == OFF


def merge(histories: Sequence[History], offset: float, error: float) -> Iterator[Record]:
    """Yield the records of all nodes in order of their times. The records of one node keep their order.

    ``offset`` is the difference in seconds between the cluster clock and this node's clock, and ``error`` the largest
    error of the cluster clock. Each record gets the largest possible error of its time, in seconds.
    """
    for time, _, _, record in heapq.merge(*(_timed(*item, offset, error) for item in enumerate(histories))):
        yield {"type": record.pop("type"), "time": iso_time(time), **record}


def _timed(index: int, history: History, offset: float, error: float) -> Iterator[tuple[float, int, int, Record]]:
    last = -math.inf
    for number, record in enumerate(_records(bytes(history.source.data))):
        local, uncertainty = history.source.local_time(record.pop("time"))
        last = max(last, local + offset)
        total = uncertainty + error
        about = {"error": math.ceil(total * 1e6) / 1e6 if math.isfinite(total) else None, "node": history.label}
        yield last, index, number, {**about, **record}


def _records(data: bytes) -> Iterator[Record]:
    """Unpack the history that a node has sent, as records. Damaged and malformed ones are left out."""
    for line in _lines(data):
        try:
            record = json.loads(line)
        except ValueError, RecursionError:
            continue
        if isinstance(record, dict) and isinstance(record.get("type"), str):
            time = record.get("time")
            if isinstance(time, float) and 0 <= time < 1e10:
                yield record


def _lines(data: bytes) -> Iterator[bytes]:
    unpacker, rest = zlib.decompressobj(), b""
    try:
        while data or unpacker.unconsumed_tail:
            rest += unpacker.decompress(data, _PIECE_BYTES)
            data = unpacker.unconsumed_tail
            *lines, rest = rest.split(b"\n")
            yield from lines
            if len(rest) > _MAX_LINE_BYTES or unpacker.eof:
                return
    except zlib.error:
        return
