"""Sequence numbers for messages between sites (networks that are joined by bridges). The sender and the number together
identify a message, which allows deduplication. Bridges carry both unchanged, also over MQTT and NATS. A number has 64
bits:

    1 bit set | 19 bits for the sender's process | 32 bits that count its messages | 12 bits for the place

A *stream* is the messages from one sender to one group or peer. The *place* is a message's sequence number within its
stream, which lets a receiver notice a missing message.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Hashable, Sequence
from typing import Final, NamedTuple, TypeAlias

from zyre.identity import PeerId

__all__ = ["MAX_STREAMS", "KnownNumbers", "Snapshot", "Numbers", "Stream", "missed_between", "place_of", "process_of"]

#: Maximum number of streams that are remembered: ten for each guest that a node may have.
MAX_STREAMS: Final = 10_000
#: Size of the window for detecting duplicates: this many recent message numbers are remembered for each stream. A
#: number that is older than the window counts as a duplicate.
_DUPLICATE_WINDOW_MESSAGES: Final = 4096
#: Short messages may overtake long ones, which travel in pieces. That would look like a loss. So messages with more
#: than this many bytes get no sequence number within their stream (their place is 0), and receivers do not check their
#: order.
_MAX_ORDERED_BYTES: Final = 63 << 10
_FIRST_BIT: Final = 1 << 63
_PROCESSES, _PROCESS_SHIFT = (1 << 19) - 1, 44
_PLACES, _PLACE_BITS = (1 << 12) - 1, 12

#: A sender and a group; "" for whispers.
Stream: TypeAlias = tuple[PeerId, str]


def process_of(number: int) -> int:
    """Return the part of a message number that identifies the sending process. Numbers of different processes cannot be
    compared, because a restarted sender may use smaller numbers than before."""
    return number >> _PROCESS_SHIFT


def place_of(number: int) -> int:
    """Return a message's sequence number within its stream (its place), or 0 if it has none."""
    return number & _PLACES


def missed_between(earlier: int, later: int) -> int:
    """Return how many messages of a stream lie between two of its message numbers.

    The sequence number within a stream wraps around after 4,095 messages. For longer gaps, the result is exact only if
    the process sent nothing to other streams in between; otherwise it is too low.
    """
    in_stream = ((later & _PLACES) - (earlier & _PLACES) - 1) % _PLACES
    in_all = (later >> _PLACE_BITS) - (earlier >> _PLACE_BITS) - 1
    return in_all if in_stream and in_all % _PLACES == in_stream else in_stream


class Snapshot(NamedTuple):
    """A snapshot of a sender's counters: ``last`` is its latest message number, and ``places`` has the latest sequence
    number of each of its streams to one group or peer."""

    last: int
    places: dict[Hashable, int]

    def missed_before(self, stream: Hashable, number: int) -> int:
        """Return how many messages of a stream were sent after this snapshot and before the message ``number``. Returns
        0 if that message is older than the snapshot, or from another process."""
        if process_of(number) != process_of(self.last) or number >> _PLACE_BITS <= self.last >> _PLACE_BITS:
            return 0
        return missed_between(self.last | self.places.get(stream, 0), number)


class Numbers:
    """Assigns sequence numbers to outgoing messages. ``process`` must differ after each restart."""

    def __init__(self, process: int) -> None:
        self._begin(process)

    def _begin(self, process: int) -> None:
        self._last = _FIRST_BIT | process % _PROCESSES << _PROCESS_SHIFT
        self._places: dict[Hashable, int] = {}

    def next(self, stream: Hashable, content: Sequence[bytes | memoryview]) -> int:
        if len(self._places) >= MAX_STREAMS and stream not in self._places:
            # There are too many streams. Forget them all and take the next process id, which receivers treat as a
            # restart.
            self._begin(process_of(self._last))
        self._last += 1 << _PLACE_BITS
        if sum(map(len, content)) + 4 * len(content) > _MAX_ORDERED_BYTES:  # each frame has a length field
            return self._last
        place = self._places[stream] = self._places.get(stream, 0) % _PLACES + 1
        return self._last | place

    def snapshot(self, target: str) -> Snapshot:
        """Take a snapshot of the sequence numbers of all streams to the group or peer ``target``. The key of a stream
        is either the target alone, or a pair of sender and target."""
        ends = ((stream, stream[1] if isinstance(stream, tuple) else stream) for stream in self._places)
        return Snapshot(self._last, {stream: self._places[stream] for stream, end in ends if end == target})

    def take_back(self, stream: Hashable, number: int) -> None:
        """Undo ``next`` for a message that could not be sent, so that receivers see no gap in its stream."""
        if place_of(number):
            self._places[stream] -= 1


class KnownNumbers:
    """Detects duplicate messages by their numbers, with a sliding window for each stream. Nodes and all bridges use
    it."""

    def __init__(self) -> None:
        self._known: OrderedDict[Hashable, tuple[set[int], deque[int]]] = OrderedDict()
        self._forgotten: dict[Hashable, int] = {}
        """For each stream of a process, the largest number that has dropped out of the window. All numbers up to it
        count as duplicates."""

    def is_new(self, sender: PeerId, group: str, number: int) -> bool:
        """Store the number of a message. Returns False if it is known. A message without a number (0) is always new."""
        if not number:
            return True
        key = sender, group, process_of(number)
        known = self._known.get(key)
        if known is None:
            known = self._known[key] = set(), deque()
            if len(self._known) > MAX_STREAMS:
                self._forgotten.pop(self._known.popitem(last=False)[0], None)
        numbers, order = known
        if number in numbers or number <= self._forgotten.get(key, 0):
            return False
        numbers.add(number)
        order.append(number)
        if len(order) > _DUPLICATE_WINDOW_MESSAGES:
            forgotten = order.popleft()
            numbers.discard(forgotten)
            self._forgotten[key] = max(forgotten, self._forgotten.get(key, 0))
        return True
