"""The records that a program reads from an event log, and the exception for missing ones."""

from __future__ import annotations

from itertools import repeat
from typing import Any, NamedTuple

from zyre.errors import MessagesLost
from zyre.eventlog.values import UNKNOWN, decode_value
from zyre.eventlog.wire import Batch
from zyre.identity import PeerId
from zyre.payload import Payload

__all__ = ["Missed", "Record", "records_of"]


class _Fields(NamedTuple):
    writer: PeerId
    name: str
    life: int
    number: int
    time: float
    content: tuple[bytes, ...]
    late: bool = False
    form: int = UNKNOWN
    annotation: Any = Any


class Record[T = Any](_Fields, Payload):
    """One record of an event log. ``value`` is what was appended, and ``content`` has its frames.

    ``writer`` is the identity of the node that appended the record, and ``name`` is that node's name. ``life``
    identifies one run of the writer, and ``number`` counts the records of that run from 1. ``time`` is the cluster's
    time in seconds since 1970. With ``order="time"``, ``late`` is true if the record arrived after later ones had
    already been returned.
    """

    __slots__ = ()

    @property
    def value(self) -> T:
        """A new copy of what was appended, as the type of the log. Raises PayloadError if it does not fit."""
        name = f"record {self.number} of {self.name!r}: value"
        value: T = decode_value(self.form, self.content, self.annotation, name)
        return value

    @property
    def peer(self) -> PeerId:  # type: ignore[override]
        """The writer."""
        return self.writer


class Missed(MessagesLost):
    """Records of the event log of ``group`` were removed before a reader got them. You can read on.

    These are the records ``first`` to ``last`` of the run ``life`` of a node. ``writer`` is the identity of that node,
    and ``name`` is its name.
    """

    def __init__(self, group: str, writer: PeerId, name: str, life: int, first: int, last: int) -> None:
        super().__init__(group, name, writer, last - first + 1)
        self.args = group, writer, name, life, first, last
        self.group, self.writer, self.name, self.life, self.first, self.last = group, writer, name, life, first, last

    @property
    def number(self) -> int:
        """Number of the last missing record."""
        return self.last

    def __str__(self) -> str:
        return (
            f"the event log of {self.group!r} has lost {self.count:,} of the records of {self.name!r} before this "
            "program read them. Catch zyre.MessagesLost to read on. If the program has read too slowly or was cut off "
            "for too long, raise keep=, keep_bytes= or keep_seconds= of node.eventlog()"
        )


def records_of(batch: Batch, first: int, annotation: Any = Any) -> list[Record]:
    """Return the records of a batch, beginning with the record number ``first``."""
    writer, writer_id = batch.key
    # Creating a Record with ``tuple.__new__`` is three times as fast as calling its constructor, which is Python code.
    make: Any = tuple.__new__
    if first == batch.end == batch.first:  # the usual case if records arrive one by one
        (content,) = batch.contents()
        time = batch.time / 1e6
        return [make(Record, (writer, batch.name, writer_id, first, time, content, False, batch.form, annotation))]
    times = [moment / 1e6 for moment in batch.times()]
    numbers = range(batch.first, batch.end + 1)
    rest = repeat(False), repeat(batch.form), repeat(annotation)
    fields = zip(
        repeat(writer), repeat(batch.name), repeat(writer_id), numbers, times, batch.contents(), *rest, strict=False
    )
    records: list[Record] = list(map(make, repeat(Record), fields))
    return records[first - batch.first :]
