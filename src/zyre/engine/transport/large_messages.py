"""Sends and receives large messages: limits the bytes that libzmq queues for each peer (backpressure), and avoids
copies.

libzmq's high-water mark limits the number of queued messages, but not their size, and libzmq doesn't report what it has
sent. However, if a frame is passed without a copy, libzmq releases the frame's memory after sending it, and we can
observe that. So about every 64 KiB, one frame of any size is passed without a copy, as a *marker*. When libzmq releases
the marker, it has also sent all earlier frames. Small messages aren't counted, because the high-water mark is enough
for them.
"""

from __future__ import annotations

import time
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from typing import Final, TypeAlias

import zmq

from zyre.engine.threads import HAS_GIL
from zyre.large_content import LARGE_FROM, LargeFrames
from zyre.process.allocator import keep_memory
from zyre.wire import bundle, chunk, lossless, zre

__all__ = ["COUNTED_FROM", "LAST", "MORE", "LargeSends", "carries_payload", "with_large"]

# These constants are plain integers, because pyzmq's enumerations take longer than the calls that use them.
MORE: Final = int(zmq.SNDMORE | zmq.NOBLOCK)
LAST: Final = int(zmq.NOBLOCK)

#: The bytes of a message are counted if its last frame has at least this many bytes, or if it has more than two frames.
COUNTED_FROM: Final = 1024
#: Frames of at least this many bytes are passed to libzmq without a copy. This takes 4 us instead of 21 us for 64 KiB,
#: and 13 us instead of 270 us for 1 MiB. For smaller frames, a copy is faster. pyzmq has the same threshold.
_ZERO_COPY_FROM_BYTES: Final = LARGE_FROM
#: We find out how far libzmq has got with sending by passing it some frames without a copy (markers), and watching when
#: it releases them. This is the minimum number of bytes between two markers. One marker costs a tenth of the time that
#: copying this many bytes takes. On a connection with a high queue limit, markers are further apart, because
#: ``_MARKERS_PER_QUEUE`` of them are enough to tell how full the queue is.
_MIN_BYTES_BETWEEN_MARKERS: Final = 65536
_MARKERS_PER_QUEUE: Final = 16
#: If a full queue drains to half within this many seconds, the connection counts as fast, and its limit doubles, for
#: example from 2 MiB to 4 MiB. The sender is then woken less often, and libzmq doesn't run dry after two messages of 1
#: MiB. Because the connection is fast, other messages still don't wait long behind the large ones.
_FAST_DRAIN_SECONDS: Final = 0.02

#: A marker works like a weak reference to a frame: calling it returns None once libzmq has released the frame.
_Marker: TypeAlias = Callable[[], object]


class _TrackedMarker:
    """Shows when libzmq has released a frame, in Python without the GIL, where a weak reference to the frame's
    memoryview can't show that.

    There, only the thread that created the view can free it (PEP 703, "biased reference counting"), and that thread may
    be blocked, waiting for this very marker. So we hook into the event of pyzmq's tracker, which is set in any case.
    """

    def __init__(self, frame: zmq.Frame, on_released: Callable[[_Marker], object]) -> None:
        self._is_held, self._on_released = True, on_released
        for event in frame.tracker.events:
            event.set = self._release

    def _release(self) -> None:
        self._is_held = False
        self._on_released(self)

    def __call__(self) -> object:
        return self if self._is_held else None


def _tracked(data: bytes, on_released: Callable[[_Marker], object]) -> tuple[zmq.Frame, _Marker]:
    frame = zmq.Frame(data, track=True, copy=False)
    return frame, _TrackedMarker(frame, on_released)


def _weakly_marked(data: bytes, on_released: Callable[[_Marker], object]) -> tuple[zmq.Frame, _Marker]:
    view = memoryview(data)
    return zmq.Frame(view, copy=False), weakref.ref(view, on_released)


class LargeSends:
    """Counts the bytes of large messages that libzmq has queued for one connection, and enforces a limit.

    The limit is ``share`` bytes on a fast connection, and half of that on other connections. After ``is_half_empty``
    has returned False, ``on_maybe_writable`` is called once, in any thread, as soon as half of the limit is free.
    """

    __slots__ = (
        "_awaited",
        "_full_since",
        "_marker_every",
        "_marked",
        "_markers",
        "_max_bytes",
        "_on_maybe_writable",
        "_share",
        "_unmarked",
    )

    def __init__(self, share: int, on_maybe_writable: Callable[[], object]) -> None:
        self._share = share
        self._max_bytes = share - share // 2
        self._on_maybe_writable = on_maybe_writable
        self._markers: deque[tuple[_Marker, int]] = deque()
        """The markers that libzmq hasn't released yet, oldest first. Each comes with the number of bytes that were
        queued between the previous marker and this one.
        """
        self._marked = 0
        self._unmarked = 0
        self._marker_every = max(_MIN_BYTES_BETWEEN_MARKERS, share // _MARKERS_PER_QUEUE)
        self._awaited: _Marker | None = None
        """The marker that ``is_half_empty`` waits for: when libzmq releases its frame, half of the limit is free."""
        self._full_since = 0.0

    def send(self, send: Callable[..., object], frames: Sequence[bytes]) -> bool:
        """Pass a message to libzmq with ``send``. Returns False if the queue is full. If libzmq holds no other large
        message, a message of any size is accepted.
        """
        nbytes = sum(map(len, frames))
        *others, last = frames
        if not self._fits(nbytes):
            return False
        try:
            for frame in others:
                send(frame, MORE, len(frame) < _ZERO_COPY_FROM_BYTES)
            # if libzmq has accepted the first frame, it accepts all frames of the message
            marked = self._count(nbytes, last) if others else last
            send(marked, LAST, marked is last and len(last) < _ZERO_COPY_FROM_BYTES)
        except zmq.Again:
            return False
        return True

    def is_half_empty(self) -> bool:
        """Whether half of the limit is free. If not, ``on_maybe_writable`` will be called as soon as it is.

        Waking the sender after every sent message would be expensive. Waiting for half of the limit needs 0.02 wake-ups
        for each message of 64 KiB, instead of 0.87.
        """
        while not self._fits(self._max_bytes - self._max_bytes // 2):
            self._full_since = self._full_since or time.monotonic()
            awaited = self._awaited = self._marker_for_half()
            # libzmq may have released this marker frame just before we stored it in ``_awaited``. The release would
            # then never trigger ``on_maybe_writable``. So return only if libzmq still holds the marker, and otherwise
            # check the queue's size again.
            if awaited() is not None:
                return False
        self._awaited = None
        if self._full_since:
            swift = time.monotonic() < self._full_since + _FAST_DRAIN_SECONDS
            self._max_bytes = self._share if swift else self._share - self._share // 2
            self._full_since = 0.0
        return True

    def _fits(self, nbytes: int) -> bool:
        marks = self._markers
        while marks and marks[0][0]() is None:
            self._marked -= marks.popleft()[1]
        return not marks or self._marked + self._unmarked + nbytes <= self._max_bytes

    def _marker_for_half(self) -> _Marker:
        """Return the earliest marker frame after which at most half of the byte limit is queued. When libzmq releases
        this frame, the queue is half empty. If there is no such marker, return the last one.
        """
        left = self._marked + self._unmarked
        for mark, nbytes in self._markers:
            left -= nbytes
            if left <= self._max_bytes // 2:
                return mark
        return self._markers[-1][0]

    def _count(self, nbytes: int, last: bytes) -> bytes | zmq.Frame:
        """Count a message that is about to be sent, and return its last frame. That frame becomes a marker if enough
        bytes were queued since the previous marker.
        """
        self._unmarked += nbytes
        if self._unmarked < self._marker_every:
            return last
        frame, mark = (_weakly_marked if HAS_GIL else _tracked)(last, self._on_released)
        self._markers.append((mark, self._unmarked))
        self._marked += self._unmarked
        self._unmarked = 0
        return frame

    def _on_released(self, mark: object) -> None:
        """Called in a thread of pyzmq when libzmq has released a marker."""
        if mark is self._awaited:
            self._on_maybe_writable()


#: Types of messages that carry the program's data. Their content frames are forwarded to it without being decoded.
_PAYLOAD_MESSAGE_IDS: Final = tuple(
    bytes((message_id,)) for message_id in (zre.WHISPER, zre.SHOUT, chunk.WHOLE, bundle.BUNDLE, lossless.NUMBERED)
)
_MESSAGE_ID: Final = slice(2, 3)


def carries_payload(first: bytes) -> bool:
    """Whether the message with this first frame carries the program's data, so that its other frames may be
    memoryviews.
    """
    return first[_MESSAGE_ID] in _PAYLOAD_MESSAGE_IDS


def with_large(frames: list[bytes], frame: zmq.Frame) -> list[bytes]:
    """Append a large frame to the frames of a received message, and return all frames. A frame that goes to the program
    is not copied.
    """
    keep_memory(len(frame))
    if not carries_payload(frames[1]):
        frames.append(frame.bytes)
        return frames
    large = frames if type(frames) is LargeFrames else LargeFrames(frames)
    large.append(frame.buffer.toreadonly())
    return large
