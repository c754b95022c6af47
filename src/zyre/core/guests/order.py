"""A reorder buffer for messages from other sites. They can travel over several bridges, and so arrive out of order.
This module restores their order, and reports the missing ones.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from typing import Final, NamedTuple

from zyre.core.guests.initial_loss import Answer, Question
from zyre.core.guests.numbers import MAX_STREAMS, Stream, missed_between, place_of, process_of
from zyre.identity import PeerId

__all__ = ["ReorderBuffer"]

#: Seconds for which a message is held back while earlier ones are missing. Bridges need up to 4.5 s to replace a silent
#: connection.
_REORDER_TIMEOUT: Final = 5
#: Maximum number of messages of one stream that are held back. It must stay below 4,095, where the sequence numbers
#: within a stream wrap around.
_MAX_HELD_MESSAGES: Final = 4000
#: Seconds after a stream's first message at which the query about earlier, lost messages is retried.
_QUERY_RETRY_SECONDS: Final = (10, 30)


class _Held(NamedTuple):
    number: int
    is_lost: bool
    """Whether this only stands for a message that a bridge has dropped."""
    second: int
    content: tuple[bytes, ...]


class _Progress:
    """The receiver's state for one stream: the numbers of the first and the last delivered message, and the messages
    that are held back."""

    __slots__ = ("asked_at", "first", "has_detour", "held", "last", "reported", "untraced")

    def __init__(self, number: int) -> None:
        self.first = self.last = number
        self.has_detour = False
        """Whether a missing message may still arrive by another route. This is set when a duplicate or a change of
        route has shown that a second route exists. Otherwise a gap is reported at once."""
        self.held: list[_Held] = []
        """The messages that wait for earlier ones, as a heap that is ordered by number."""
        self.asked_at: int | None = None
        """The second in which the sender was asked how many messages were lost before ``first``. None if no reply is
        outstanding."""
        self.reported = 0
        """How many messages after ``last`` were already reported as lost."""
        self.untraced = 0
        """The number of messages before ``first`` that the sender has reported, minus those that have arrived late. It
        keeps a message from being reported as lost twice."""


class ReorderBuffer:
    """Delivers each stream in order. ``report`` is called with a stream and the number of its lost messages."""

    def __init__(
        self, deliver: Callable[[Stream, Sequence[bytes]], object], report: Callable[[Stream, int], object]
    ) -> None:
        self._deliver = deliver
        self._report = report
        self._streams: dict[Stream, _Progress] = {}
        self._second = 0
        self.queries: list[tuple[PeerId, Question]] = []
        """Queries to send, each with its receiver. A query asks how many messages were lost at the start of a stream;
        see ``initial_loss``."""

    def arrive(self, stream: Stream, number: int, content: Sequence[bytes]) -> None:
        """Handle a message that is not a duplicate. Deliver it now, hold it back until the earlier ones have arrived,
        or drop it if a later one was already delivered."""
        progress = self._streams.get(stream)
        if number and not place_of(number):
            self._deliver(stream, content)
        elif progress is None or process_of(number) != process_of(progress.last):
            # Begin a new stream: this is the sender's first message, or the sender has restarted. A message without a
            # number also ends the old stream. Its gateway may have left the number out, which would look like a gap
            # later.
            self._end(stream)
            if number:
                progress = self._begin(stream, number)
                if place_of(number) > 1:
                    progress.asked_at = self._second
                    self._ask(stream, progress)
            self._deliver(stream, content)
        elif number > progress.last:
            heappush(progress.held, _Held(number, False, self._second, tuple(map(bytes, content))))
            self._release(stream, progress)
        elif number < progress.first:
            # This message is older than the first one that was delivered, so it is too late and is dropped. Report it
            # as lost, unless the sender's reply about the start of the stream has already covered it. Other late
            # messages need no report here: they were reported when they were skipped.
            progress.untraced -= 1
            if progress.untraced < 0:
                self._report(stream, 1)

    def _begin(self, stream: Stream, number: int) -> _Progress:
        if len(self._streams) >= MAX_STREAMS:
            self._end(next(iter(self._streams)))
        progress = self._streams[stream] = _Progress(number)
        return progress

    def knows(self, stream: Stream) -> bool:
        return stream in self._streams

    def give_up(self, stream: Stream, number: int, messages: int) -> None:
        """Report the messages up to ``number`` that have not arrived. If the numbers do not tell how many these are,
        they are ``messages``."""
        progress = self._streams.get(stream)
        if not place_of(number):
            if progress is not None:
                progress.reported += messages
        elif progress is None or process_of(number) != process_of(progress.last):
            self._end(stream)
            self._begin(stream, number)
        else:
            heappush(progress.held, _Held(number, True, self._second, ()))
            self._release(stream, progress)
            return
        if messages:
            self._report(stream, messages)

    def _ask(self, stream: Stream, progress: _Progress) -> None:
        self.queries.append((stream[0], Question(progress.first, self._second, stream[1])))

    def on_answer(self, sender: PeerId, answer: Answer) -> None:
        """Report the messages that were lost before the first one of a stream."""
        progress = self._streams.get((sender, answer.group))
        if progress is not None and progress.asked_at is not None and progress.first == answer.number:
            progress.asked_at = None
            progress.untraced = max(0, progress.untraced + answer.missed)
            if progress.untraced:
                self._report((sender, answer.group), progress.untraced)

    def on_duplicate(self, stream: Stream) -> None:
        """Record that a duplicate has arrived. This shows that there is a second route from its sender, by which a
        missing message may still arrive, so it is worth waiting for one. That applies to this stream and to the
        sender's whispers."""
        for progress in filter(None, map(self._streams.get, (stream, (stream[0], "")))):
            progress.has_detour = True

    def _release(self, stream: Stream, progress: _Progress) -> None:
        while progress.held:
            number, is_lost, second, content = progress.held[0]
            if number > progress.last:
                if missed := missed_between(progress.last, number) + is_lost:
                    if (
                        progress.has_detour
                        and self._second <= second + _REORDER_TIMEOUT
                        and len(progress.held) < _MAX_HELD_MESSAGES
                    ):
                        return
                    progress.has_detour = False
                    if missed > progress.reported:
                        self._report(stream, missed - progress.reported)
                progress.last, progress.reported = number, 0
                if not is_lost:
                    self._deliver(stream, content)
            heappop(progress.held)

    def _end(self, stream: Stream) -> None:
        if (progress := self._streams.pop(stream, None)) is not None:
            progress.has_detour = False
            self._release(stream, progress)

    def on_route(self, sender: PeerId, *, has_left: bool) -> None:
        """Handle a change of the route to a sender: missing messages may now arrive by the new route. If the sender has
        left instead, stop waiting, and deliver the messages that were held back."""
        for stream in [stream for stream in self._streams if stream[0] == sender]:
            self._streams[stream].has_detour = not has_left
            self._release(stream, self._streams[stream])

    def age(self, is_wanted: Callable[[str], bool]) -> None:
        """Advance the timeouts by one second. Streams to groups that are not wanted any more are forgotten, so that
        their messages are not reported as lost."""
        self._second += 1
        for stream, progress in list(self._streams.items()):
            if not is_wanted(stream[1]):
                del self._streams[stream]
            else:
                self._release(stream, progress)
                if progress.asked_at is not None and self._second - progress.asked_at in _QUERY_RETRY_SECONDS:
                    self._ask(stream, progress)
