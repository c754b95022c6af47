"""The identity of a message between sites: its sender and its number. Trunks, MQTT and NATS carry it unchanged.

    1 bit set | 19 bits for the sender's process | 32 bits that count its messages | 12 bits for the place

The *place* counts the messages of one *stream*: from one sender to one group or peer. So receivers notice a missing
message. Earlier versions have no places: the first bit is clear, and 31 bits identify the process.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Hashable, Sequence
from typing import Final, TypeAlias

from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple

__all__ = ["MOST_STREAMS", "KnownNumbers", "Mark", "Numbers", "Stream", "missed_between", "place_of", "process_of"]

#: Maximum number of streams that are remembered: ten for each guest that a node may have.
MOST_STREAMS: Final = 10_000
#: Maximum number of message numbers that are remembered for each stream. Older ones count as duplicates.
_NUMBERS: Final = 4096
#: Messages with more bytes have the place 0, because trunks of earlier versions let short messages overtake them.
_LONG: Final = 63 << 10
_HAS_PLACE: Final = 1 << 63
_PROCESSES, _PROCESS_SHIFT = (1 << 19) - 1, 44
_PLACES, _PLACE_BITS = (1 << 12) - 1, 12

#: A sender and a group; "" for whispers.
Stream: TypeAlias = tuple[PeerId, str]


def process_of(number: int) -> int:
    """Identifies the process that has given a number. After a restart, numbers may be smaller than before."""
    return number >> (_PROCESS_SHIFT if number >= _HAS_PLACE else 32)


def place_of(number: int) -> int:
    """The place of a message in its stream; 0 if it has none."""
    return number & _PLACES if number >= _HAS_PLACE else 0


def missed_between(earlier: int, later: int) -> int:
    """Count the messages of a stream between two of its numbers. Places repeat, so a count above 4,094 is too low if
    the process has also sent to other streams."""
    in_stream = ((later & _PLACES) - (earlier & _PLACES) - 1) % _PLACES
    in_all = (later >> _PLACE_BITS) - (earlier >> _PLACE_BITS) - 1
    return in_all if in_stream and in_all % _PLACES == in_stream else in_stream


class Mark(NamedTuple):
    """The ``last`` number of a process at some moment, and the places of its streams to one group or peer."""

    last: int
    places: dict[Hashable, int]

    def missed_before(self, stream: Hashable, number: int) -> int:
        """Count the messages of a stream between this moment and a number. 0 if the number is not a later one."""
        if process_of(number) != process_of(self.last) or number >> _PLACE_BITS <= self.last >> _PLACE_BITS:
            return 0
        return missed_between(self.last | self.places.get(stream, 0), number)


class Numbers:
    """Gives numbers to messages. ``process`` must differ after each restart."""

    def __init__(self, process: int) -> None:
        self._begin(process)

    def _begin(self, process: int) -> None:
        self._last = _HAS_PLACE | process % _PROCESSES << _PROCESS_SHIFT
        self._places: dict[Hashable, int] = {}

    def next(self, stream: Hashable, content: Sequence[bytes | memoryview]) -> int:
        if len(self._places) >= MOST_STREAMS and stream not in self._places:
            self._begin(process_of(self._last))  # for receivers, this looks like a restart
        self._last += 1 << _PLACE_BITS
        if sum(map(len, content)) + 4 * len(content) > _LONG:  # each frame has a length field
            return self._last
        place = self._places[stream] = self._places.get(stream, 0) % _PLACES + 1
        return self._last | place

    def mark(self, target: str) -> Mark:
        """Return the present places of the streams to a group or peer. A stream is a target, or a sender with one."""
        ends = ((stream, stream[1] if isinstance(stream, tuple) else stream) for stream in self._places)
        return Mark(self._last, {stream: self._places[stream] for stream, end in ends if end == target})

    def take_back(self, stream: Hashable, number: int) -> None:
        """Free the place of the latest message, because it was not sent."""
        if place_of(number):
            self._places[stream] -= 1


class KnownNumbers:
    """The test for duplicates, in nodes and in all bridges."""

    def __init__(self) -> None:
        self._known: OrderedDict[Hashable, tuple[set[int], deque[int]]] = OrderedDict()
        self._forgotten: dict[Hashable, int] = {}
        """For each stream of a process, the largest number that was removed from the known ones."""

    def is_new(self, sender: PeerId, group: str, number: int) -> bool:
        """Store the number of a message. Returns False if it is known. A message without a number (0) is always new."""
        if not number:
            return True
        key = sender, group, process_of(number)
        known = self._known.get(key)
        if known is None:
            known = self._known[key] = set(), deque()
            if len(self._known) > MOST_STREAMS:
                self._forgotten.pop(self._known.popitem(last=False)[0], None)
        numbers, order = known
        if number in numbers or number <= self._forgotten.get(key, 0):
            return False
        numbers.add(number)
        order.append(number)
        if len(order) > _NUMBERS:
            forgotten = order.popleft()
            numbers.discard(forgotten)
            self._forgotten[key] = max(forgotten, self._forgotten.get(key, 0))
        return True
