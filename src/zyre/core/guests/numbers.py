"""Sequence numbers for messages between sites (networks that are joined by bridges). The sender and the number together
identify a message, which allows deduplication. Bridges carry both unchanged, also over MQTT and NATS. A number has 64
bits:

    1 bit set | 19 bits for the sender's process | 32 bits that count its messages | 12 bits for the place

A *stream* is the messages from one sender to one group or peer. The *place* is a message's sequence number within its
stream, which lets a receiver notice a missing message.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable, Hashable
from typing import Final, NamedTuple, TypeAlias

from zyre.identity import PeerId

__all__ = [
    "MAX_STREAMS", "KnownNumbers", "Numbers", "Outgoing", "Snapshot", "Stream", "missed_between", "place_of",
    "process_of", "target_of",
]  # fmt: skip

#: Maximum number of streams that are remembered: ten for each guest that a node may have.
MAX_STREAMS: Final = 10_000
#: Size of the window for detecting duplicates: this many recent message numbers are remembered for each stream. A
#: number that is older than the window counts as a duplicate.
_DUPLICATE_WINDOW_MESSAGES: Final = 4096
_FIRST_BIT: Final = 1 << 63
_PROCESSES, _PROCESS_SHIFT = (1 << 19) - 1, 44
_PLACES, _PLACE_BITS = (1 << 12) - 1, 12

#: A sender and a group; "" for whispers.
Stream: TypeAlias = tuple[PeerId, str]
#: A stream as its sender sees it: the sender with a group or a peer, or only the group for the node's own shouts.
Outgoing: TypeAlias = str | tuple[PeerId, str]


def target_of(stream: Outgoing) -> str:
    return stream[1] if isinstance(stream, tuple) else stream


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


def _place_after(total: int) -> int:
    """The place of the last of so many messages."""
    return (total - 1) % _PLACES + 1 if total else 0


class Snapshot(NamedTuple):
    """A snapshot of a sender's counters: ``last`` is its latest message number, and ``totals`` has the number of
    messages in some of its streams."""

    last: int
    totals: dict[Outgoing, int]

    def missed_before(self, stream: Outgoing, number: int) -> int:
        """Return how many messages of a stream were sent after this snapshot and before the message ``number``. Returns
        0 if that message is older than the snapshot, or from another process."""
        if process_of(number) != process_of(self.last) or number >> _PLACE_BITS <= self.last >> _PLACE_BITS:
            return 0
        return missed_between(self.last | _place_after(self.totals.get(stream, 0)), number)


class Numbers:
    """Assigns sequence numbers to outgoing messages. ``process`` must differ after each restart."""

    def __init__(self, process: int) -> None:
        self._begin(process)

    def _begin(self, process: int) -> None:
        self._last = _FIRST_BIT | process % _PROCESSES << _PROCESS_SHIFT
        self._streams: dict[Outgoing, tuple[int, int]] = {}
        self._replaced = 0, 0

    def next(self, stream: Outgoing, is_ordered: bool = True) -> int:
        """Number a message. If it may overtake others or be overtaken, that would look like a loss. It is then not
        ``is_ordered``, and gets no place."""
        if len(self._streams) >= MAX_STREAMS and stream not in self._streams:
            # There are too many streams. Forget them all and take the next process id, which receivers treat as a
            # restart.
            self._begin(process_of(self._last))
        self._last += 1 << _PLACE_BITS
        if not is_ordered:
            return self._last
        total, _ = self._replaced = self._streams.get(stream, (0, 0))
        number = self._last | total % _PLACES + 1
        self._streams[stream] = total + 1, number
        return number

    def latest(self, selects: Callable[[str], bool]) -> dict[Outgoing, tuple[int, int]]:
        """For each stream to the selected groups or peers: how many messages it has, and the number of the last one."""
        return {stream: latest for stream, latest in self._streams.items() if selects(target_of(stream))}

    def snapshot(self, selects: Callable[[str], bool]) -> Snapshot:
        """Take a snapshot of the streams to the selected groups or peers."""
        return Snapshot(self._last, {stream: total for stream, (total, _) in self.latest(selects).items()})

    def take_back(self, stream: Outgoing, number: int) -> None:
        """Undo the last ``next`` for a message that could not be sent, so that receivers see no gap in its stream."""
        if place_of(number):
            self._streams[stream] = self._replaced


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
