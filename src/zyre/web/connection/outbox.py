"""The send queue for one page, with flow control. Sent frames stay in a retransmission buffer until the page has
acknowledged them."""

from __future__ import annotations

from collections import Counter, OrderedDict, deque
from collections.abc import Callable, Hashable, Sequence
from typing import Final, NamedTuple

from zyre.node.protocol import ANY_GROUP
from zyre.web.frames import Frame, Record, encode_frame
from zyre.web.limits import WebLimits

__all__ = ["UNKNOWN_SOURCE", "Outbox", "Source"]

#: If the queued frames exceed their size limit, messages are dropped until the queue is down to this fraction of the
#: limit. Dropping many at once is cheaper, because finding the messages among the other frames takes a scan.
_LOW_WATER_FRACTION: Final = 0.75
#: Maximum number of sources with a count of their own for dropped messages. Further ones share a count.
_MAX_SOURCES: Final = 64


class Source(NamedTuple):
    """Where messages come from, as a ``gap`` frame tells it. ``group`` is empty for whispers, and ``"*"`` if it is
    unknown. ``subscriptions`` are the page's patterns that match the group."""

    peer: str
    name: str
    group: str
    subscriptions: tuple[str, ...]

    def gap(self, missed: int) -> Frame:
        fields = {name: value for name, value in self._asdict().items() if value}
        return encode_frame({"type": "gap", "missed": missed, **fields})


UNKNOWN_SOURCE: Final = Source("", "", ANY_GROUP, ())


class _Messages(NamedTuple):
    """What a page misses without a frame: one message, or those of a gap."""

    source: Source
    missed: int


class Outbox:
    """The queue of frames to one page. A frame gets its number when it is sent, and is kept until the page has
    confirmed it.

    If too many frames wait to be sent, the oldest messages are replaced by gaps. The newest frame is always kept, so a
    message may be larger than the limit. A frame with a key replaces a waiting frame with the same key. Frames about
    peers and groups are not dropped one by one, because the page would then show wrong peers. If there are too many of
    them, all waiting frames are dropped and ``is_overrun`` is set. The page must then get the descriptions of all peers
    again.

    Requests and answers do not count for this limit, because a page or a peer waits for each of them. Their number is
    limited by ``PeerCalls``.
    """

    def __init__(self, limits: WebLimits) -> None:
        self._limits = limits
        self._waiting: OrderedDict[Hashable, Frame] = OrderedDict()
        self._messages: dict[Hashable, _Messages] = {}
        self._is_call: set[Hashable] = set()
        self._waiting_bytes = 0
        self._sent: deque[tuple[Frame, _Messages | None]] = deque()
        self._sent_bytes = 0
        self._again = 0
        """Number of unacknowledged frames that were already sent on the current connection. The rest of ``_sent`` must
        be retransmitted."""
        self._serial = 0
        self.confirmed = 0
        """Number of the latest frame that the page has confirmed."""
        self._missed: Counter[Source] = Counter()
        """The dropped messages that the page has not been told of. They were older than all waiting ones."""
        self.is_overrun = False

    @property
    def calls(self) -> int:
        """Number of requests and answers that wait to be sent."""
        return len(self._is_call)

    @property
    def has_dropped(self) -> bool:
        """Whether messages were dropped of which the page has not been told yet."""
        return bool(self._missed)

    def put(
        self, frame: Frame, *, key: Hashable = None, source: Source | None = None, count: int = 1, is_call: bool = False
    ) -> None:
        """Add a frame at the end of the queue. If a waiting frame has the same key, it is replaced. A frame with a
        ``source`` stands for ``count`` messages. ``is_call`` marks requests and answers."""
        if key is None:
            self._serial += 1
            key = self._serial
        if is_call:
            self._waiting[key] = frame
            self._is_call.add(key)
            return
        if self._waiting_bytes > self._limits.waiting:
            self._drop_oldest()
        self._waiting_bytes += len(frame) - len(self._waiting.get(key, ""))
        self._waiting[key] = frame
        if source is not None:
            self._messages[key] = _Messages(source, count)

    def put_gap(self, source: Source, missed: int) -> None:
        """Tell the page that messages are missing after the waiting ones. ``missed`` is 0 for an unknown number."""
        self.put(source.gap(missed), source=source, count=missed)

    def put_call(self, record: Record, content: Sequence[bytes] | None = None) -> None:
        """Queue a request or a reply, which is exempt from the size limit. An error reply has no ``content``, and
        counts towards the limit."""
        self.put(encode_frame(record, content), is_call=content is not None)

    def _drop_oldest(self) -> None:
        room = self._limits.waiting * _LOW_WATER_FRACTION
        for key in list(self._waiting):
            if self._waiting_bytes <= room:
                return
            if key in self._messages:
                self._waiting_bytes -= len(self._waiting.pop(key))
                self._miss(*self._messages.pop(key))
        if self._waiting_bytes > room:
            self.is_overrun = True
            self._forget_waiting()

    def _miss(self, source: Source, count: int) -> None:
        if source not in self._missed and len(self._missed) >= _MAX_SOURCES:
            source = UNKNOWN_SOURCE
        self._missed[source] += count

    def _forget_waiting(self) -> None:
        self._waiting.clear()
        self._messages.clear()
        self._is_call.clear()
        self._waiting_bytes = 0

    def next(self) -> Frame | None:
        """Return the next frame to send. On a new connection, unconfirmed frames are sent again first. Returns None if
        no frame waits, or if the page must first confirm earlier ones, because too many bytes are unconfirmed."""
        if self._again < len(self._sent):
            self._again += 1
            return self._sent[self._again - 1][0]
        if self._sent_bytes >= self._limits.window:
            return None
        if self._missed:
            missed = self._missed.pop(source := next(iter(self._missed)))
            return self._keep(source.gap(missed), _Messages(source, missed))
        if not self._waiting:
            return None
        key, frame = self._waiting.popitem(last=False)
        if key in self._is_call:
            self._is_call.discard(key)
        else:
            self._waiting_bytes -= len(frame)
        return self._keep(frame, self._messages.pop(key, None))

    def _keep(self, frame: Frame, messages: _Messages | None) -> Frame:
        self._sent.append((frame, messages))
        self._sent_bytes += len(frame)
        self._again += 1
        return frame

    def confirm(self, number: int) -> bool:
        """Remove the frames up to ``number``, because the page has received them. Returns False for an impossible
        number."""
        if not self.confirmed <= number <= self.confirmed + len(self._sent):
            return False
        while self.confirmed < number:
            self._sent_bytes -= len(self._sent.popleft()[0])
            self._again = max(0, self._again - 1)
            self.confirmed += 1
        return True

    def retransmit_after(self, number: int) -> bool:
        """Prepare for a new connection of a page that has received the frames up to ``number``, so that the later ones
        are retransmitted. Returns False if ``number`` is outside the retransmission buffer."""
        if not self.confirm(number):
            return False
        self._again = 0
        return True

    def restart(self, seen: int | None) -> Callable[[], None]:
        """Forget all frames, and number the next ones from 1. Returns a function that queues the waiting messages
        again. If the same page goes on, and has the frames up to ``seen``, it is told of the messages in later ones."""
        waiting = [(key, self._waiting[key], *messages) for key, messages in self._messages.items()]
        if seen is not None:
            self.confirm(seen)
            for messages in filter(None, (messages for _, messages in self._sent)):
                self._miss(*messages)

        def put_again() -> None:
            for key, frame, source, count in waiting:
                self.put(frame, key=key, source=source, count=count)

        self._forget_waiting()
        self._sent.clear()
        self._sent_bytes = self._again = self.confirmed = 0
        self.is_overrun = False
        return put_again
