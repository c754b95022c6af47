"""The flight recorder (a "black box"): keeps the events of a node's last minutes in memory, for the command
``zyre collect``.

All membership events are recorded. Messages are rate-limited by a token bucket, so that the history covers more than a
minute. When the bucket is empty, messages are only counted, which costs a fraction of a microsecond for each batch. For
a large message, we record only its size and first bytes, so that its buffer can be freed.

The history is divided into segments, each of which begins with a snapshot of the node's state. So the oldest segments
can be discarded without making the others unreadable.
"""

from __future__ import annotations

import threading
import weakref
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import count
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias

from zyre.config import NodeConfig
from zyre.core.driver import Driver
from zyre.core.messaging.bundles import ReceivedBundle
from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm
from zyre.engine.receiving import recent_warnings
from zyre.events import Enter, Join, Shout, Whisper
from zyre.large_content import frames_of
from zyre.roster import Roster
from zyre.statistics import Statistics
from zyre.support.environment import from_environment
from zyre.support.token_bucket import TokenBucket

if TYPE_CHECKING:
    from zyre.engine.receiving.event_queue import EventQueue

__all__ = ["VARIABLE", "FlightRecorder", "LargeMessage", "Segment", "Skipped", "new_flight_recorder"]

#: Environment variable that turns the recorder off: 0, no, off or false.
VARIABLE: Final = "ZYRE_FLIGHT_RECORDER"
#: Memory in bytes for the histories of all nodes of a process.
_MAX_MEMORY_BYTES: Final = 16 << 20
#: Segments that ended more than this many seconds ago are discarded.
_MAX_HISTORY_SECONDS: Final = 600.0
#: Seconds between two snapshots of a node's state.
_SNAPSHOT_INTERVAL: Final = 30.0
#: A new segment begins when the current one has used 1/16 of the recorder's memory.
_SEGMENTS_PER_HISTORY: Final = 16
#: The token bucket refills at a rate at which messages would fill the recorder's memory in this many seconds. We aim
#: for a history of one minute, and allow extra because membership events need memory, too.
_MIN_HISTORY_SECONDS: Final = 80.0
#: When the token bucket is empty, messages are only counted for this many seconds before we check it again.
_SKIP_SECONDS: Final = 0.05
#: For a message above this size, only the first ``_PREFIX_BYTES`` bytes are recorded.
_MAX_MESSAGE_BYTES: Final = 16384
_PREFIX_BYTES: Final = 256
#: The capacity of the token bucket: a burst of messages may use 1/16 of the recorder's memory at once.
_BURST_DIVISOR: Final = 16
#: A bundle (small messages that were sent together) is recorded or skipped as a whole. Above this size it is skipped,
#: because it comes from a stream that is too fast to record completely anyway.
_MAX_BUNDLE_BYTES: Final = 65536
#: Estimated memory in bytes of one entry in the history, without its content.
_ENTRY_OVERHEAD_BYTES: Final = 250


class LargeMessage(NamedTuple):
    """What the recorder keeps of a message that is too large to record: its origin, size and first bytes."""

    kind: str
    """The name of the event's class."""
    peer: str
    name: str
    group: str
    """The group to which the message was sent. Empty for a whisper."""
    begin: bytes
    """The first bytes of the first frame that is not empty."""
    size: int


class Skipped(NamedTuple):
    """The number of messages that were only counted, and not kept."""

    messages: int


#: A time, and a list of the events that arrived then. LargeMessage and Skipped objects can take the place of messages.
Entry: TypeAlias = tuple[float, list[Any]]


@dataclass(slots=True)
class Segment:
    """A part of the history, which begins with the state of the node. ``started`` and the times of the entries come
    from ``engine.clock.now``.
    """

    started: float
    peers: Roster
    groups: frozenset[str]
    headers: Mapping[str, str]
    counters: Statistics | None
    entries: list[Entry]
    weight: int = 0
    """Estimated memory in bytes."""


#: The ids of the open recorders of this process, which divide the memory among themselves. We rely on atomic dictionary
#: operations instead of a lock, because a lock that is held during a fork stays locked in the child.
_open: Final[dict[int, None]] = {}
_numbers: Final = count()


def _begin_of(event: Whisper | Shout, size: int) -> LargeMessage:
    for frame in event.content if type(event) is Whisper else frames_of(event):
        if len(frame):
            break
    begin = bytes(frame[:_PREFIX_BYTES])
    group = event.group if isinstance(event, Shout) else ""
    return LargeMessage(type(event).__name__, event.peer, event.name, group, begin, size)


def new_flight_recorder(
    config: NodeConfig,
    event_queue: EventQueue,
    lock: threading.Lock,
    driver: Driver,
    statistics: Callable[[], Statistics],
) -> FlightRecorder | None:
    """Create the flight recorder of a new node, and begin its history. Returns None if the node's settings or the
    environment turn the recorder off.
    """
    if not config.flight_recorder or from_environment(VARIABLE).lower() in ("0", "no", "off", "false"):
        return None
    event_queue.flight_recorder = FlightRecorder(lock, driver, statistics)
    return event_queue.flight_recorder


class FlightRecorder:
    """Keeps the latest events of one node."""

    def __init__(self, lock: threading.Lock, driver: Driver, statistics: Callable[[], Statistics]) -> None:
        self.alarm = EngineAlarm(self._on_alarm)
        self._lock = lock
        self.driver = driver
        self._statistics = statistics
        self._segments: deque[Segment] = deque()
        self._entries: list[Entry] = []
        """The entries of the newest segment."""
        self._weight = 0
        """Estimated memory of the newest segment, in bytes."""
        self._max_bytes = 0
        """Largest memory in bytes for all segments of this recorder."""
        self._bucket = TokenBucket(0, 0)
        """Limits the bytes of messages that are recorded. ``_begin_segment`` sets its rate and size."""
        self.paused_until = 0.0
        """Until this time, messages are only counted."""
        self.skipped = 0
        self.program_warnings = recent_warnings.RecentWarnings()
        """The program's own warnings, which reach the recorder through this node's ``zyre.logs.Handler``."""
        self._number = next(_numbers)
        _open[self._number] = None
        weakref.finalize(self, _open.pop, self._number, None).atexit = False
        recent_warnings.watch()
        now = clock.now()
        self._begin_segment(now, None)
        self._bucket.tokens = self._bucket.burst
        self._bucket.pause(now)  # the bucket refills from now on
        self.alarm.set(now + _SNAPSHOT_INTERVAL)

    # -- called by the event queue, with the node's lock held --------------------------------------------------------

    def add(self, items: list[Any], messages: int, nbytes: int) -> None:
        """Record events that have arrived. ``messages`` of them are messages, with a total size of ``nbytes``.

        The recorder keeps a reference to the list, so the caller must not change it afterwards.
        """
        # Reuse the driver's timestamp. Reading the clock again would take longer than the rest of this method.
        now = self.driver.now
        if messages != len(items):
            self._add_each(items, now)
        elif now < self.paused_until:
            self.skipped += messages
        # ``_add_all``, inlined
        elif nbytes <= _MAX_MESSAGE_BYTES and self._bucket.tokens > 0 and not self.skipped:
            self._entries.append((now, items))
            nbytes += _ENTRY_OVERHEAD_BYTES
            self._bucket.tokens -= nbytes
            self._weight += nbytes
            if self._weight * _SEGMENTS_PER_HISTORY > self._max_bytes:
                self._begin_segment(now, None)
        elif nbytes > _MAX_MESSAGE_BYTES:
            self._add_each(items, now)
        else:
            self._add_all(items, messages, nbytes, now)

    def add_bundles(self, items: list[Any], messages: int) -> None:
        """Keep events of which at least one is a ReceivedBundle, which contains several small messages."""
        now, nbytes = self.driver.now, 0
        for item in items:
            if type(item) is not ReceivedBundle:
                self._add_each(items, now)
                return
            nbytes += item.size_bytes
        if now < self.paused_until:
            self.skipped += messages
        elif nbytes > _MAX_BUNDLE_BYTES:
            self.skipped += messages
            self.paused_until = now + _SKIP_SECONDS
        else:
            self._add_all(items, messages, nbytes, now)

    def _add_all(self, items: list[Any], messages: int, nbytes: int, now: float) -> None:
        """Record these messages as one entry or, if the token bucket is empty, only count them."""
        if self._bucket.tokens <= 0 and not self._refill_tokens(now):
            self.skipped += messages
            return
        if self.skipped:
            self._note_skipped(now)
        self._entries.append((now, items))
        nbytes += _ENTRY_OVERHEAD_BYTES
        self._bucket.tokens -= nbytes
        self._weight += nbytes
        if self._weight * _SEGMENTS_PER_HISTORY > self._max_bytes:
            self._begin_segment(now, None)

    def _add_each(self, items: list[Any], now: float) -> None:
        if self.skipped and now >= self.paused_until:
            self._note_skipped(now)
        kept: list[Any] = []
        for item in items:
            # Fast path: a large cluster causes thousands of these events.
            if type(item) is Join or (type(item) is Enter and not item.headers):
                self._weight += _ENTRY_OVERHEAD_BYTES
                kept.append(item)
                continue
            is_bundle = type(item) is ReceivedBundle
            if not is_bundle and not isinstance(item, (Whisper, Shout)):
                headers = getattr(item, "headers", None) or getattr(item, "changed", None) or {}
                self._weight += _ENTRY_OVERHEAD_BYTES + sum(len(name) + len(value) for name, value in headers.items())
                kept.append(item)
                continue
            size = (
                item.size_bytes
                if is_bundle
                else sum(map(len, item.content if type(item) is Whisper else frames_of(item)))
            )
            if (self._bucket.tokens <= 0 and not self._refill_tokens(now)) or (is_bundle and size > _MAX_BUNDLE_BYTES):
                self.skipped += item.messages if is_bundle else 1
                continue
            if size > _MAX_MESSAGE_BYTES and not is_bundle:
                item, size = _begin_of(item, size), _PREFIX_BYTES
            size += _ENTRY_OVERHEAD_BYTES
            self._bucket.tokens -= size
            self._weight += size
            kept.append(item)
        if kept:
            self._entries.append((now, kept))
        # Start a new segment if the current one is full. Each segment begins with a snapshot of all peers, which is
        # large in a large cluster. So also wait until the segment's events take more memory than a snapshot, or the
        # history would consist mostly of snapshots.
        if self._weight * _SEGMENTS_PER_HISTORY > self._max_bytes and self._weight > _ENTRY_OVERHEAD_BYTES * len(
            self.driver.machine.directory.listed
        ):
            self._begin_segment(now, None)

    def _refill_tokens(self, now: float) -> bool:
        """Refill the token bucket, and return whether more messages may be recorded. If the bucket is still empty,
        pause for ``_SKIP_SECONDS``, during which messages are counted but not recorded.
        """
        if now < self.paused_until:
            return False
        is_empty = self._bucket.pause(now) > 0
        if is_empty:
            self.paused_until = now + _SKIP_SECONDS
        return not is_empty

    def _note_skipped(self, now: float) -> None:
        self._entries.append((now, [Skipped(self.skipped)]))
        self._weight += _ENTRY_OVERHEAD_BYTES
        self.skipped = 0

    # -- segments ----------------------------------------------------------------------------------------------------

    def _begin_segment(self, now: float, counters: Statistics | None) -> None:
        """Begin a segment with the present state, and drop the segments that are too old or too many."""
        machine, segments = self.driver.machine, self._segments
        if segments:
            segments[-1].weight = self._weight
        self._weight, self._entries = 0, []
        state = self.driver.roster, machine.own_groups, dict(machine.headers)
        segments.append(Segment(now, *state, counters, self._entries))
        self._max_bytes = _MAX_MEMORY_BYTES // max(1, len(_open))
        self._bucket.rate, self._bucket.burst = self._max_bytes / _MIN_HISTORY_SECONDS, self._max_bytes / _BURST_DIVISOR
        weight = sum(segment.weight for segment in segments)
        while len(segments) > 1 and (weight > self._max_bytes or segments[1].started < now - _MAX_HISTORY_SECONDS):
            weight -= segments.popleft().weight

    def _on_alarm(self) -> None:
        """Take a snapshot. Called in the engine's background thread."""
        counters = self._statistics()
        with self._lock:
            now = clock.now()
            self._begin_segment(now, counters)
        self.alarm.set(now + _SNAPSHOT_INTERVAL)

    def close(self) -> None:
        """Take no more snapshots."""
        self.alarm.set(NEVER)
        _open.pop(self._number, None)

    def abandon(self) -> None:
        """In a forked child process, unregister this recorder, so that the child's own nodes get its share of the
        memory.
        """
        _open.pop(self._number, None)
        recent_warnings.of_zyre.lines.clear()

    # -- for zyre.recording ------------------------------------------------------------------------------------------

    @property
    def is_first(self) -> bool:
        """Whether this is the oldest recorder of the process."""
        return self._number == min(_open, default=-1)

    def history(self, since: float) -> list[Segment]:
        """Return the segments that have events after ``since``, a time of ``engine.clock.now``."""
        with self._lock:
            found = [
                Segment(one.started, one.peers, one.groups, one.headers, one.counters, one.entries[:])
                for one in self._segments
            ]
            if self.skipped:
                found[-1].entries.append((clock.now(), [Skipped(self.skipped)]))
        while len(found) > 1 and found[1].started <= since:
            del found[0]
        return found
