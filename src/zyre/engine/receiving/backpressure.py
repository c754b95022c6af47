"""Flow control: slows peers down when the program reads its events too slowly, and drops messages if it doesn't catch
up (load shedding).

    reads all ──queue full──> reads little ──timeout──> reads all and drops messages
      ^                          │                                   │
      └────────half empty────────┴───────────────────────────────────┘

When the event queue is half full, peers that use this package are asked to send less, so their heartbeats never get
stuck behind data. If the program then reads nothing for ``Timing.stall`` seconds, it counts as *asleep*.
Peers stop waiting for it, and all messages for it are dropped, except reliable ones.

When the queue is full, the node almost stops reading. Messages back up in libzmq and in the peers' send queues, until
the sending programs block. But heartbeats and membership messages use the same socket, and must still get through.
libzmq delivers from all peers round-robin, so the node occasionally reads one message from each peer (a *trickle
read*). From most peers that is a heartbeat. From busy senders it is data, which goes into a reserve in the queue. The
reads are spaced so that the reserve lasts for ``Limits.mailbox_patience`` seconds. After that timeout, the node reads
everything again, and drops messages until the queue is half empty. Numbered messages are refused instead, and come
again later (``core.lossless.receiver``).

Other implementations don't slow down on request. If one of them floods this node, its heartbeats and joins wait behind
all its earlier messages. If its messages are large, we drop at once instead of pausing, because libzmq limits only the
number of buffered messages, and not their size.

A full queue never raises an exception, because the sender is another program. With the policy ``"block"``, the node
logs a warning about dropped messages, at most once a minute.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from zyre.config import NodeConfig
from zyre.core.effects import Pressure, Report
from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm, shared_engine
from zyre.engine.receiving.drop_notices import DropNotices
from zyre.engine.receiving.event_queue import EventQueue

__all__ = ["Backpressure", "estimate_buffered_bytes", "receive_one_per_peer"]

#: While reading is paused, messages from other implementations pile up in libzmq. We let them take up to 1/16 of the
#: event queue's memory limit; if they could take more, we drop messages instead of pausing.
_LIBZMQ_MEMORY_DIVISOR: Final = 16
#: While the event queue is full, the node only occasionally reads one message from each peer. This is the minimum
#: interval between these reads, in seconds: long enough to admit little data, but too short for people to notice.
_MIN_TRICKLE_INTERVAL: Final = 0.02
#: If the timer of ``Backpressure`` fires at least this many seconds late, we assume that the process was suspended, and
#: don't blame the program for not reading its events. A computer that is merely busy causes shorter delays.
_MIN_SUSPENSION_SECONDS: Final = 0.5


def receive_one_per_peer(
    receive: Callable[[int], list[list[bytes]]], max_messages: int, nbytes: int
) -> list[list[bytes]]:
    """Receive about one message from each peer that has sent some.

    ``receive(1)`` serves the peers round-robin, so when a sender appears for the second time, every peer has had its
    turn. We also stop after ``max_messages`` messages or ``nbytes`` bytes.
    """
    messages: list[list[bytes]] = []
    senders: set[bytes] = set()
    while len(messages) < max_messages and nbytes > 0 and (one := receive(1)):
        messages += one
        sender = one[0][0]
        if sender in senders:
            break
        senders.add(sender)
        nbytes -= sum(map(len, one[0]))
    return messages


def estimate_buffered_bytes(
    messages: list[list[bytes]], limits_bytes: Callable[[bytes], bool], high_water_mark: int
) -> int:
    """Estimate how many bytes libzmq may buffer if the node stops reading.

    Peers for which ``limits_bytes`` returns True do their own flow control, and aren't counted. For each other peer,
    we assume that libzmq buffers ``high_water_mark`` messages of the largest size that the peer has in ``messages``.
    """
    largest: dict[bytes, int] = {}
    for sender, *frames in messages:
        if not limits_bytes(sender):
            largest[sender] = max(largest.get(sender, 0), sum(map(len, frames)))
    return high_water_mark * sum(largest.values())


class Backpressure:
    """Decides whether a node reads from the network.

    Args:
        resume_reading: restarts reading after a pause. It is called in the engine's background thread.
        trickle_read: reads about one message from each peer, also in the background thread.
        report: notifies the protocol code that the program reads too slowly, or has caught up.
        limits_bytes: returns whether a peer does flow control, and so limits the bytes that it sends ahead of our
            program's reading.
        is_held_up: see ``Host.is_held_up``.
    """

    def __init__(
        self,
        config: NodeConfig,
        on_wait: Callable[[], None],
        resume_reading: Callable[[], None],
        trickle_read: Callable[[], object],
        report: Callable[[Report], None],
        limits_bytes: Callable[[bytes], bool],
        is_held_up: Callable[[float], bool],
    ) -> None:
        self.paused = False
        self.alarm = EngineAlarm(self._on_alarm)
        self.event_queue = EventQueue(config.limits, self._on_free_space, on_wait, self._on_relief)
        self._waits = config.when_full == "block"
        self.event_queue.dropping = not self._waits
        self.drop_notices = DropNotices(self.event_queue, report, warns=self._waits)
        self.event_queue.drops_oldest = config.when_full == "drop_oldest"
        self.engine = shared_engine()
        self._timeout = config.limits.mailbox_patience
        self._stall, self._is_held_up = config.timing.stall, is_held_up
        self._high_water_mark = config.limits.inbox_messages
        self._max_libzmq_bytes = config.limits.mailbox_bytes // _LIBZMQ_MEMORY_DIVISOR
        self._limits_bytes = limits_bytes
        self._paused_at = 0.0
        self._resume_reading = resume_reading
        self._trickle_read = trickle_read
        self._report = report
        self._reported = Pressure(False)
        self._asleep_at = NEVER
        """If the program has read no event by this time, it counts as asleep, and peers stop waiting for it."""
        self._read_marker, self._read_at = self.event_queue.read_marker, 0.0
        self._due = NEVER
        """Time to which the timer was last set."""

    def check(self, messages: list[list[bytes]]) -> None:
        """Check the event queue after ``messages`` were added. If it is full, stop reading, so that the senders must
        wait.
        """
        if self._has_changed():
            self.engine.call_soon(self._report_if_changed)
        if not self.event_queue.full or self.event_queue.dropping:
            return
        if estimate_buffered_bytes(messages, self._limits_bytes, self._high_water_mark) > self._max_libzmq_bytes:
            self.event_queue.dropping = True
            if self.paused:
                self.engine.run_soon(self._resume)
        elif not self.paused:
            self.paused = True
            self._paused_at = clock.now()
            self._schedule_trickle_read(self._paused_at)

    def _schedule_trickle_read(self, now: float) -> None:
        """Schedule the next trickle read, which takes one message from each peer while the event queue is full.

        These messages go into a reserve in the queue, which has to last until ``Limits.mailbox_patience`` expires and
        we begin to drop messages. So if half of the reserve is used, for example, the next read waits until half of
        that time has passed.
        """
        delay = min(1.0, self.event_queue.reserve_used) * self._timeout
        self._wake_at(min(max(now + _MIN_TRICKLE_INTERVAL, self._paused_at + delay), self._paused_at + self._timeout))

    def _wake_at(self, deadline: float) -> None:
        self._due = min(deadline, self._asleep_at)
        self.alarm.set(self._due)

    def _on_alarm(self) -> None:
        now = clock.now()
        if now > self._due + max(_MIN_SUSPENSION_SECONDS, self._timeout / 2):
            self._restart_timeouts(now)
        if not now < self._asleep_at:
            self._check_for_sleep(now)
        if not self.paused:
            self._wake_at(NEVER)
        elif now < self._paused_at + self._timeout:
            self._trickle_read()
            if self.paused:
                self._schedule_trickle_read(now)
        else:
            # The event queue has been full for ``Limits.mailbox_patience`` seconds, so stop waiting for the program.
            # Resume reading so that heartbeats get through, and drop messages until the queue is half empty.
            self.event_queue.dropping = True
            self._resume()

    def _restart_timeouts(self, now: float) -> None:
        """Restart the timeouts after the process or the computer was suspended. The program had no chance to read
        during that time, so it shouldn't count as slow.
        """
        self._paused_at = now
        if self._asleep_at != NEVER:
            self._note_reading(now)

    def _note_reading(self, now: float) -> None:
        self._read_marker, self._read_at, self._asleep_at = self.event_queue.read_marker, now, now + self._stall

    def _check_for_sleep(self, now: float) -> None:
        if self._read_marker != self.event_queue.read_marker:
            self._note_reading(now)
            if self._reported.is_waiting:
                self._send(self._reported._replace(is_waiting=False))
        elif self._is_held_up(now - self._read_at):
            self._asleep_at = now + self._stall
            self._send(self._reported._replace(is_waiting=True))
        else:
            self._asleep_at = NEVER
            self.event_queue.dropping = True
            self._send(Pressure(True, asleep=True, is_full=self.event_queue.full))
            if self.paused:
                self._resume()

    def _on_free_space(self) -> None:
        """Called in the program's thread when a full event queue has become half empty.

        We leave resuming to the background thread. That thread may be just about to pause reading; if we resumed here
        first, its pause would take effect afterwards, although the queue has free space.
        """
        self.engine.call_soon(self._handle_free_space)

    def _handle_free_space(self) -> None:
        self.event_queue.dropping = not self._waits
        self._report_and_watch()  # if the program was reported as asleep, it has started reading again
        self._resume()

    def _on_relief(self) -> None:
        self.engine.call_soon(self._report_if_changed)

    def _has_changed(self) -> bool:
        queue, reported = self.event_queue, self._reported
        return queue.has_backpressure is not reported.high or queue.full is not reported.is_full

    def _report_if_changed(self) -> None:
        if self.event_queue.has_backpressure is not self._reported.high:
            if not self.event_queue.has_backpressure and not self.event_queue.full:
                self.event_queue.dropping = not self._waits
            self._report_and_watch()
        elif self._has_changed():
            self._send(self._reported._replace(is_full=self.event_queue.full))

    def _report_and_watch(self) -> None:
        """Tell the protocol code whether peers should slow down because our event queue is filling up. If they should,
        also set a timer to check whether the program reads any events at all.
        """
        is_high = self.event_queue.has_backpressure
        self._note_reading(clock.now())
        if not (is_high and self._waits):
            self._asleep_at = NEVER
        self._wake_at(self.alarm.deadline)
        self._send(Pressure(is_high, is_full=self.event_queue.full))

    def _send(self, pressure: Pressure) -> None:
        self._reported = pressure
        self._report(pressure)

    def _resume(self) -> None:
        self.paused = False
        self._wake_at(NEVER)
        self._resume_reading()
