"""The slots of peers' shared memory of which a node's program holds views. Only the thread that reads uses this."""

from __future__ import annotations

import mmap
import weakref
from collections import deque
from itertools import count
from typing import Any, Final

from zyre.engine.memory.segments import slot_type
from zyre.process.forks import on_fork
from zyre.process.switch import hooks_are_on
from zyre.support.light.tuples import NamedTuple
from zyre.wire.direct_stream import INHERITED

__all__ = ["Loans", "PeerSegment", "Usage"]

_fork_numbers: Final = count(1)
#: Changes before and after each fork. A child process inherits the views of its parent, and cannot return them.
_fork = 0


def _note_fork() -> None:
    global _fork
    _fork = next(_fork_numbers)


on_fork(before=_note_fork, in_parent=_note_fork)


class Usage:
    """Counts the loans of a segment with ``size`` bytes, without keeping it in memory. ``returned`` is the list of the
    ended loans on its connection."""

    __slots__ = ("loans", "returned", "size")

    def __init__(self, size: int, returned: list[int]) -> None:
        self.size, self.returned = size, returned
        self.loans = 0


class PeerSegment(NamedTuple):
    memory: mmap.mmap
    slot_size: int
    slots: int
    usage: Usage


class Loans:
    """Makes views until they keep ``limit`` bytes of segments in memory."""

    def __init__(self, limit: int) -> None:
        # Without fork hooks, this process would hand back a slot that a child still reads. So all frames are copied.
        self._room = limit if hooks_are_on() else 0
        self._open: dict[weakref.ref[Any], tuple[Usage, int, int]] = {}
        self._ended: deque[weakref.ref[Any]] = deque()
        """Any thread that drops the last view of a slot appends here, without running Python code."""

    def view(self, segment: PeerSegment, index: int, size: int, loan: int) -> memoryview | None:
        """Return a frame without a copy, or None if the program holds too many."""
        self.collect()
        usage = segment.usage
        if not usage.loans:
            if usage.size > self._room:
                return None
            self._room -= usage.size
        usage.loans += 1
        holder = slot_type(segment.slot_size).from_buffer(segment.memory, index * segment.slot_size)
        self._open[weakref.ref(holder, self._ended.append)] = usage, loan, _fork
        return memoryview(holder).cast("B")[:size].toreadonly()

    def collect(self) -> None:
        """Put the loans whose views are gone on the lists of their connections."""
        while self._ended:
            usage, loan, fork = self._open.pop(self._ended.popleft())
            usage.returned.append(loan if fork == _fork else loan | INHERITED)
            usage.loans -= 1
            if not usage.loans:
                self._room += usage.size
