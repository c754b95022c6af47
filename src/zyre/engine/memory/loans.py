"""Tracks the zero-copy views that the program holds of peers' shared memory, so that each slot is returned to its peer
when the last view is gone.

Only the thread that reads the node's sockets uses this module.
"""

from __future__ import annotations

import mmap
import weakref
from collections import deque
from itertools import count
from typing import Any, Final, NamedTuple

from zyre.engine.memory.segments import slot_type
from zyre.process.forks import on_fork
from zyre.process.switch import hooks_are_on
from zyre.wire.direct_stream import INHERITED

__all__ = ["Loans", "PeerSegment", "Usage"]

_fork_numbers: Final = count(1)
#: A generation number that changes before and after each fork. If it has changed during a loan, a child process may
#: have inherited the view. We can't know when the child is done with it, so the peer must never reuse that slot.
_fork = 0


def _note_fork() -> None:
    global _fork
    _fork = next(_fork_numbers)


on_fork(before=_note_fork, in_parent=_note_fork)


class Usage:
    """Counts how many slots of a peer's segment the program still has views of (open loans). ``size`` is the segment's
    size in bytes.

    The count isn't stored in the segment, because a reference to the segment would keep it mapped. When a loan ends,
    its number is appended to ``returned``, from where the connection sends it to the peer.
    """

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
    """Hands out zero-copy views of slots. A view keeps its whole segment in memory, so views are refused once these
    segments would exceed ``limit`` bytes.
    """

    def __init__(self, limit: int) -> None:
        # Without fork hooks we wouldn't notice a fork, and could return a slot that a child process is still reading.
        # In that case, allow no views, so that all frames are copied.
        self._remaining_bytes = limit if hooks_are_on() else 0
        self._open: dict[weakref.ref[Any], tuple[Usage, int, int]] = {}
        self._ended: deque[weakref.ref[Any]] = deque()
        """Weak references to slots that have lost their last view. Their callback is ``deque.append``, which runs no
        Python code, and so is safe in any thread.
        """

    def view(self, segment: PeerSegment, index: int, size: int, loan: int) -> memoryview | None:
        """Return a zero-copy view of a frame, or None if the program's views already keep too much memory mapped."""
        self.collect()
        usage = segment.usage
        if not usage.loans:
            if usage.size > self._remaining_bytes:
                return None
            self._remaining_bytes -= usage.size
        usage.loans += 1
        holder = slot_type(segment.slot_size).from_buffer(segment.memory, index * segment.slot_size)
        self._open[weakref.ref(holder, self._ended.append)] = usage, loan, _fork
        return memoryview(holder).cast("B")[:size].toreadonly()

    def collect(self) -> None:
        """End the loans that have no views left, by adding them to the list that their connection returns
        to the peer.
        """
        while self._ended:
            usage, loan, fork = self._open.pop(self._ended.popleft())
            usage.returned.append(loan if fork == _fork else loan | INHERITED)
            usage.loans -= 1
            if not usage.loans:
                self._remaining_bytes += usage.size
