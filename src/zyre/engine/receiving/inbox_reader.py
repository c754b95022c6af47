"""Lets a thread that waits for events read the node's socket (the inbox) itself, instead of the background thread. This
is a variant of the Leader/Followers pattern (Schmidt et al., "Leader/Followers", PLoP 2000), with the background thread
as a fallback when no thread of the program is waiting.

If the background thread reads a message, it has to wake the waiting thread, and the two compete for the GIL. A round
trip then takes 125 us, compared with 90 us if the waiting thread reads the socket.

So a thread that finds the event queue empty becomes the *leader*: it receives from the socket, runs the protocol code,
and returns the first event. Other threads wait on the event queue. Most programs soon ask for the next event, so the
background thread stays away from the socket for a short time after the leader has returned (the *lease*). If no thread
comes back, the background thread takes over again; heartbeats are thus delayed by at most two leases. A lease ends
early if a peer's connection closes, or if a sender blocks on a full queue.

    background thread reads ──a thread waits──> leader reads ──it has its event──> lease ──expires──> (start)
                                                     ^───────────comes back──────────┘

Tasks of asyncio and trio must not block, so their event loop watches the socket for them (see ``loop_reader.py``)
until nothing has been read for a whole lease. If a program waits in some other way, such as on a file descriptor or a
stream, it can't read the socket, and the background thread takes over at once.

A thread that waits for a request or a reply gets no lease (see ``read_until``), because it may run a slow function
next, which must not delay other messages. Only in a burst of calls does the background thread stay away, for 2 ms.
"""

from __future__ import annotations

import operator
import select
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from zyre.core.host import Empty, Place
from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.background_thread import Engine, EngineAlarm
from zyre.engine.direct.links import DirectLinks
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.receiving.loop_reader import AsyncParker, LoopReader, is_loop_running, watch_in_running_loop
from zyre.events import Event
from zyre.support.deadline import deadline_of, grace_after_pause
from zyre.support.signals import first_piece, interruptible, last_piece, next_piece
from zyre.support.wakeup import Signal

if TYPE_CHECKING:
    from zyre.engine.receiving.reading_parker import ReadingParker

__all__ = ["InboxReader"]

#: Initial and maximum length of a lease, in seconds. During a lease, the background thread leaves the socket alone,
#: because the program will probably come back to read it. While the program keeps coming back, the lease doubles each
#: time. In a flood, the background thread then wakes up every 10 to 25 ms instead of every 5 ms.
_INITIAL_LEASE_SECONDS = 0.01
_MAX_LEASE_SECONDS = 0.08
#: A lease is the time for which the background thread leaves the socket to the program's threads. If they read at least
#: this many times during a lease, the program counts as busy. It then gets a longer lease, so that the background
#: thread interrupts it less often.
_MIN_BUSY_READS = 2
#: Before an async task waits for an event, it tries to read the socket, in case a message has just arrived. If such a
#: speculative read finds no event, we skip about this many of the next ones, to save their cost on a quiet network.
_SKIPPED_SPECULATIVE_READS = 16
#: How many messages in a row a task may get by busy polling (``DirectLinks.busy_poll``) before it has to yield to the
#: event loop, so that other tasks can run.
_MAX_BUSY_POLLS_IN_A_ROW = 4
#: A burst of calls ends if for this many seconds no read has returned several of them.
_BURST_SECONDS = 0.002
#: Maximum timeout of one ``poll`` call, in milliseconds. A longer wait takes several calls.
_MAX_POLL_TIMEOUT_MS = 3_600_000


class InboxReader:
    """Decides which thread reads the socket (inbox) of a node.

    ``take_in(limit)`` receives at most ``limit`` messages, passes them to the protocol code, and returns their number.
    Only the thread that holds the lock ``reading`` may call it. ``has_unread`` then returns whether messages are left
    in libzmq. ``before_wait`` is called when a program asks for an event and there is none, before it waits.
    """

    #: Whether threads that wait for events can read the socket. On Windows, they cannot wait for libzmq's descriptors,
    #: so only the background thread reads.
    POSSIBLE = hasattr(select, "poll")

    def __init__(
        self,
        event_queue: EventQueue,
        take_in: Callable[[int], int],
        has_unread: Callable[[], bool],
        batch: int,
        *,
        before_wait: Callable[[], object],
        direct_links: DirectLinks | None = None,
    ) -> None:
        self.reading = threading.Lock()
        self.alarm = EngineAlarm(self._on_lease_over)
        self.burst_alarm = EngineAlarm(self._on_burst_over)
        self._after_burst: Callable[[], object] | None = None
        self._before_wait = before_wait
        self._direct_links = direct_links
        self._engine: Engine
        self._leader = 0
        self.is_crowded = False
        """Whether the process runs so many nodes that only the background thread reads, to limit contention for the
        GIL.
        """
        self.wants_event = False
        """Whether the thread that is reading the socket is itself waiting for an event. If so, a message can bypass the
        event queue.
        """
        self.may_wait = False
        """Whether the reading thread may block briefly for the rest of a large message. This is false in an
        event loop.
        """
        self._event_queue = event_queue
        self._take_in = take_in
        self._has_unread = has_unread
        self._batch = batch
        self._taken = 0
        """Number of messages that the reading thread has received after its latest wait."""
        self._descriptor = -1
        self._on_readable: Callable[[], bool] = lambda: False
        self._engine_paused = False
        self._watched = False
        """Whether the background thread watches the socket. Only that thread uses this attribute."""
        self._loop_reader: LoopReader | None = None
        self._skips = 0
        """Countdown of calls of ``read_now`` until its next speculative read; see ``_SKIPPED_SPECULATIVE_READS``."""
        self._busy_polls = 0
        """Number of messages that tasks have got by busy polling since the event loop last reported the socket as
        readable.
        """
        self._lease = _INITIAL_LEASE_SECONDS
        self._reads = 0
        """How often the program has read the socket during the current lease. If it hasn't, the background thread takes
        over when the lease ends.
        """
        self._open = False
        self.is_shared = False
        """Whether the socket must be read even while the program isn't waiting for events, as subscribers need; see
        ``share``.
        """
        self._signal: Signal | None = None
        self._poll: select.poll | DirectLinks | None = None

    # -- in the engine's background thread ---------------------------------------------------------------------------

    def open(self, engine: Engine, descriptor: int, on_readable: Callable[[], bool]) -> None:
        """Watch the socket in the background thread from now on."""
        self._engine = engine
        self._descriptor = descriptor
        self._on_readable = on_readable
        self._open = True
        self._watch()

    def _watch(self) -> None:
        """Let the background thread read the socket now, and whenever a message arrives."""
        if self._watched:
            # The background thread is still watching the socket, because a thread of the program took over and finished
            # before watching could stop. That thread may have consumed libzmq's edge-triggered signal and left messages
            # unread, so check the socket once.
            self._engine.poke(self._descriptor)
        else:
            self._watched = True
            self._engine.watch(self._descriptor, self._read_in_engine)

    def _read_in_engine(self) -> bool:
        # ``_signal`` wakes a thread of the program that waits on the socket. It may have been set just as that thread
        # stopped waiting. Clear it, or our descriptor would stay readable and the background thread would spin.
        if self._signal is not None and self._signal.is_set and self.reading.acquire(False):
            try:
                self._clear_signal()
            finally:
                self.reading.release()
        return self._on_readable()

    def close(self) -> None:
        """Stop reading in the background thread. From now on, no other thread can read the socket either."""
        if self._open:
            self._open = False
            self._unwatch()
            self._stop_loop_reader()

    def lock_out(self, stopper: int) -> bool:
        """Take the lock ``reading`` for good, so that no thread can read the socket any more.

        Returns False if another thread is still reading. The caller must not close the socket then, or libzmq would
        abort the process. If the leader is ``stopper``, the thread that is stopping the node, there is nothing to
        wait for; see ``finish``.
        """
        return self._leader == stopper or self.reading.acquire(False)

    def release(self) -> None:
        """Close the file descriptor that wakes the reading thread. Call this after ``lock_out``."""
        if self._signal is not None:
            # Wake-ups are sent under the mutex. Without it, one could write to the descriptor just after we have closed
            # it, when its number may belong to another file.
            with self._event_queue.mutex:
                self._signal.close()
            # Drop the last references now, so that the finalizers run in this thread. If they ran in the main thread
            # later, Python would swallow a KeyboardInterrupt that arrives during one of them.
            if not self._leader:
                self._signal = self._poll = None

    def abandon(self) -> None:
        """In a forked child process, stop reading. The sockets belong to the parent process."""
        self._open = False
        self.reading = threading.Lock()  # a thread of the parent process may have held the lock

    def nudge(self) -> None:
        """Let the thread that reads the socket check it again, even if no message has arrived."""
        if not self._open:
            return
        if not self.reading.locked():
            self._on_readable()
        elif self._signal is not None:
            with self._event_queue.mutex:
                self._signal.set()

    def end_lease(self) -> None:
        """Make the background thread read the socket at once, because a peer may have exited.

        Normally it stays away for a while (the lease) after a thread of the program has read. But the node could remove
        the peer during that time, and the peer's unread messages would then be lost.
        """
        if self._engine_paused:
            self._lease = _INITIAL_LEASE_SECONDS
            # Handing the socket back to the background thread fails if another thread is reading right now. Set the
            # timer first, so that we try again in that case.
            self.alarm.set(clock.now() + _INITIAL_LEASE_SECONDS)
            self._return_to_engine()

    def _on_lease_over(self) -> None:
        visits, self._reads = self._reads, 0
        # If a thread of the program is blocked waiting on a quiet socket, the background thread has nothing to take
        # over. Don't set the timer again; the waiting thread does that when it returns.
        if self._leader and visits < _MIN_BUSY_READS:
            self._lease = _INITIAL_LEASE_SECONDS
            self._stop_loop_reader()
        elif visits or self.reading.locked():
            self._lease = min(2 * self._lease, _MAX_LEASE_SECONDS)
            self.alarm.set(clock.now() + self._lease)
        else:
            self._lease = _INITIAL_LEASE_SECONDS
            self._return_to_engine()

    def _on_burst_over(self) -> None:
        if self._open:
            self._engine.resume(self._descriptor)
        if self._after_burst is not None:
            self._after_burst()

    def _on_pause(self) -> None:
        if self._engine_paused:
            self._unwatch()

    def _unwatch(self) -> None:
        self._watched = False
        self._engine.unwatch(self._descriptor)

    def _return_to_engine(self) -> None:
        # Hold the lock ``reading`` while we hand the socket back to the background thread. Otherwise a thread of the
        # program could start to read halfway through, and assume that the background thread is still paused. It might
        # then leave messages unread, and libzmq doesn't signal them again.
        if not self._engine_paused or not self._open or not self.reading.acquire(False):
            return
        try:
            self._engine_paused = False
            self._stop_loop_reader()
            self._clear_signal()
            self._watch()
        finally:
            self.reading.release()

    def _clear_signal(self) -> None:
        """Reset the wake-up descriptor.

        Another thread may have set it just after the leader stopped waiting. If it stayed readable, the engine or an
        event loop would spin.
        """
        if self._signal is not None and self._signal.is_set:
            with self._event_queue.mutex:
                self._signal.clear()

    def _read_again(self) -> None:
        """Make the background thread check the socket again.

        It may have been woken by a message while another thread held the lock ``reading`` without reading that
        message. libzmq won't signal the message a second time.
        """
        if self._open and self._watched:
            self._engine.poke(self._descriptor)

    def _stop_loop_reader(self) -> None:
        loop_reader, self._loop_reader = self._loop_reader, None
        if loop_reader is not None:
            loop_reader.end()

    # -- in any thread -----------------------------------------------------------------------------------------------

    def on_wait(self) -> None:
        """Make sure that the socket gets read while the caller waits without reading it.

        If the caller is a task, its event loop reads. Otherwise the background thread takes over, unless another thread
        is reading already.
        """
        loop_reader = self._loop_reader or self._start_loop_reader()
        if loop_reader is not None and loop_reader.is_here:
            if loop_reader.borrower is None or self.is_shared:
                loop_reader.watch()
            return
        if self._engine_paused and not self.reading.locked():
            self._engine.call_soon(self._return_to_engine)

    def give_back(self) -> None:
        """Hand the socket back to the background thread at once, unless a thread or task is reading it.

        This is called when a sender blocks on a full queue. The sender needs the peer's acknowledgements, which would
        otherwise stay unread until the background thread takes over by itself.
        """
        if self._engine_paused and not self.reading.locked() and self._event_queue.leader is None:
            self._engine.call_soon(self._return_to_engine)

    def _start_loop_reader(self) -> LoopReader | None:
        # Check everything before taking the lock. If the background thread finds the lock taken, it assumes that we
        # will read. If we then didn't, the message would stay unread, because libzmq signals it only once.
        if not self._open or self._event_queue.has_descriptor or not is_loop_running():
            return None
        if not self.reading.acquire(False):
            return None
        try:
            self._clear_signal()
            self._loop_reader = watch_in_running_loop(self._descriptor, self._on_loop_readable)
            if self._loop_reader is None:
                return None
            self._pause_engine()
            self._reads += 1
            if self.alarm.deadline == NEVER:
                self.alarm.set(clock.now() + _INITIAL_LEASE_SECONDS)
            return self._loop_reader
        except OSError:  # the process has no file descriptor left
            self._engine.call_soon(self._read_again)
            return None
        finally:
            self.reading.release()

    def _on_loop_readable(self) -> bool:
        """Read the socket in the program's event loop. Returns whether there is more to read."""
        # Copy ``_loop_reader`` to a local variable, because the background thread may set the attribute to None at any
        # moment.
        loop_reader = self._loop_reader
        if loop_reader is None or not loop_reader.is_here:  # the event loop has just been told to stop
            return False
        # While the event queue is full, we leave messages unread. The socket then stays readable, and the event loop
        # would call us again and again. To avoid that, hand the socket back to the background thread.
        if self._event_queue.full:
            self._stop_loop_reader()
            self._engine.call_soon(self._return_to_engine)
            return False
        self._reads += 1
        return self._on_readable()

    def call_in_next_pass(self, action: Callable[[], object]) -> None:
        """If the caller runs in the event loop that reads the socket, schedule ``action`` behind the tasks that are
        ready. Otherwise call it at once.
        """
        if (loop_reader := self._loop_reader) is not None and loop_reader.is_here:
            loop_reader.soon(action)
        else:
            action()

    def read_now(self) -> Event | None:
        """Read the socket in a task, and return the next event.

        Returns None if no event has arrived, if other readers are already waiting, or if the task's event loop can't
        read the socket.

        We also read speculatively when the loop hasn't reported the socket as readable, because a message may have just
        arrived. After such a read has found nothing, the next few are skipped.
        """
        event_queue = self._event_queue
        if event_queue.is_waited_for:
            return None
        loop_reader = self._loop_reader or self._start_loop_reader()
        if loop_reader is None or not loop_reader.is_here:
            return None
        is_attempt = not loop_reader.is_readable
        if not is_attempt:
            self._busy_polls = 0
        elif (
            self._busy_polls < _MAX_BUSY_POLLS_IN_A_ROW
            and self._direct_links is not None
            and self._direct_links.busy_poll()
        ):
            self._busy_polls += 1
        else:
            self._skips -= 1
            if self._skips > 0:
                return None
        loop_reader.is_readable = False
        self._before_wait()
        for resume in loop_reader.take(self._read_event):
            loop_reader.soon(resume)
        if (handed := event_queue.handed) is not None:
            event_queue.handed = None
            return handed
        event = event_queue.poll()
        if event is None and is_attempt:
            self._skips = _SKIPPED_SPECULATIVE_READS
        return event

    def _read_event(self) -> bool:
        """Read the socket once, for a task that is waiting for the next event. Returns whether there is
        more to read.
        """
        if not self._open or not self.reading.acquire(False):
            return False
        self._reads += 1
        self.wants_event = True
        try:
            return self._take_in(self._batch) > 0 and self._has_unread()
        finally:
            self.wants_event = False
            self.reading.release()

    async def wait_in_task(self, parker: AsyncParker, timeout: float | None) -> bool:
        """Suspend a task until a message may have arrived; it should then call ``read_now``.

        Returns False at once if the task can't be the reader, and has to wait on the event queue instead.
        """
        loop_reader, event_queue = self._loop_reader, self._event_queue
        if loop_reader is None or event_queue.is_waited_for or not loop_reader.is_here:
            return False
        if self.is_shared:
            loop_reader.watch()
        if event_queue.leader is not None:  # another task waits, perhaps with an earlier loop reader
            return False
        if not loop_reader.is_free or not event_queue.park_leader(parker.wake):
            return False
        self._before_wait()
        loop_reader.borrower = parker.proceed
        try:
            await parker.park(event_queue.poll_timeout(timeout), loop_reader)
        except BaseException:
            # The task was cancelled, perhaps after it had been woken for an event. Wake another reader, or that event
            # would stay in the queue unnoticed.
            event_queue.unpark_leader(parker.wake)
            event_queue.wake_next_reader()
            raise
        finally:
            self._end_loan(loop_reader, parker)
        return True

    def _end_loan(self, loop_reader: LoopReader, parker: AsyncParker) -> None:
        self._event_queue.unpark_leader(parker.wake)
        loop_reader.borrower = None
        if self._event_queue.is_waited_for:  # by another task
            self.on_wait()

    def share(self) -> None:
        """Let the background thread read whenever no other thread does. This is needed when objects have subscribed to
        events: they must get messages even while the program does not wait.
        """
        self.is_shared = True
        self.on_wait()

    def get(self, timeout: float | None) -> Event:
        """Wait for the next event, and return it. If no other thread reads the socket, the calling thread does. Raises
        Empty after ``timeout`` seconds, and Closed after the last event of a stopped node.
        """
        event = self._event_queue.poll()
        if event is not None:
            return event
        self._before_wait()
        deadline = deadline_of(time.monotonic, timeout)
        try:
            while True:
                # Try to become the thread that reads the socket. This repeats the conditions of ``_can_lead`` to save a
                # call for each message. In addition, we leave reading to the background thread if the process runs many
                # nodes (``is_crowded``).
                if (
                    not self._open
                    or self._event_queue.has_descriptor
                    or not self.POSSIBLE
                    or self.is_crowded
                    or not self.reading.acquire(False)
                ):
                    return self._event_queue.get(None if deadline is None else deadline - time.monotonic())
                if self._poll is None and not self._can_poll():
                    return self._event_queue.get(None if deadline is None else deadline - time.monotonic())
                event = self._get_as_leader(deadline) or self._event_queue.poll()
                if event is not None:
                    return event
        except Empty:
            if deadline is None or not (grace := grace_after_pause(time.monotonic() - deadline, timeout)):
                raise
        return self._event_queue.get(grace)

    def _get_as_leader(self, deadline: float | None) -> Event | None:
        """Read the socket until there is an event, and return the event.

        Returns None if a scheduled event is due within milliseconds. The caller then calls ``EventQueue.poll``, which
        sleeps until the exact moment.
        """
        self._leader = threading.get_ident()
        self.wants_event = self.may_wait = True
        try:
            return self._lead(deadline)
        except BaseException:
            # After a timeout or Ctrl-C, we may have been woken for an event that we won't take. Wake another reader for
            # it.
            self._event_queue.leader = None
            self._event_queue.wake_next_reader()
            raise
        finally:
            self.wants_event = self.may_wait = False
            self._leader = 0
            self.reading.release()
            self._begin_lease(is_shared=self.is_shared)

    def read_for(self, place: Place, timeout: float | None) -> bool | None:
        """Read the socket once, in a thread that is waiting for an item in ``place``, such as the queue of a service.

        Returns True if messages have arrived or ``place`` has an item, False after ``timeout`` seconds, and None at
        once if this thread can't read the socket now.
        """
        if self.is_crowded or not self._can_lead():
            return None
        self._leader = threading.get_ident()
        try:
            self._before_wait()
            if not self._engine_paused:
                self._pause_engine()
            poll = self._poll or self._make_poll()[0]
            if not place.park(self._wake_leader):
                return True
            try:
                # An earlier read may have left messages in the socket. libzmq doesn't signal them again, so read them
                # before waiting.
                has_leftovers = self._direct_links is None or self._direct_links.inbox_is_ready
                ready = has_leftovers and self._read(self._batch)
                if not ready:
                    piece = last_piece(self._leader)
                    limit = _milliseconds(piece if timeout is None else min(timeout, piece))
                    # DirectLinks calls ``interruptible`` itself
                    ready = bool(interruptible(poll.poll, limit) if self._direct_links is None else poll.poll(limit))
                    if ready:
                        self._read(self._batch)  # may add the item to ``place``, without waking another thread
            finally:
                place.unpark(self._wake_leader)
                self._clear_signal()
            return ready
        finally:
            self._leader = 0
            self.reading.release()
            # This thread will soon be back to read again, so keep the background thread away for a moment (a lease). We
            # do so even if there are subscribers, for which the background thread normally takes over at once.
            self._begin_lease(is_shared=False)

    def read_until(self, parker: ReadingParker, deadline: float) -> None:
        """Read the socket in the calling thread until ``parker`` is woken, or until ``deadline``.

        The background thread stays away from the socket during this call, and takes over right after it, or else at the
        end of the burst. Returns at once if this thread can't read, or if another thread or an event loop is reading.
        """
        links = self._direct_links
        if links is None or self.is_crowded or self._loop_reader is not None:
            return
        if not (self._open and self._engine.can_suspend and self._can_lead()):
            return
        self._leader = threading.get_ident()
        try:
            self._engine.suspend(self._descriptor)
            # Stop reading if the event queue fills up. The background thread then takes over, and limits how much is
            # still read.
            while not parker.is_woken and self._open and not self._event_queue.has_backpressure:
                if (left := deadline - time.monotonic()) <= 0:
                    break
                # Wait through ``operator.call``, which unlike the default doesn't let signal handlers run. If a handler
                # sent a request during the wait, no thread could read the reply, because we hold the lock ``reading``.
                if links.inbox_is_ready or links.poll(left * 1000, operator.call):
                    self._clear_signal()
                    self._read(self._batch)
        finally:
            if self._open and (self.burst_alarm.deadline == NEVER or not parker.is_woken):
                self._engine.resume(self._descriptor)
            self._leader = 0
            self.reading.release()
            if self._engine_paused:
                # The background thread is still staying away from the socket because of an earlier reader. Its timer
                # for taking over may have expired in vain while we held the lock ``reading``. Set that timer again, or
                # no thread would read the socket.
                self._begin_lease(is_shared=self.is_shared)
            elif links.inbox_is_ready:
                self._engine.call_soon(self._read_again)

    def extend_burst(self, after_burst: Callable[[], object]) -> None:
        """See ``Host.extend_burst``. One of the threads with calls will read again in a moment, and the background
        thread would only compete with them for the GIL."""
        self._after_burst = after_burst
        self.burst_alarm.set(clock.now() + _BURST_SECONDS)

    def interrupt(self, thread: int) -> None:
        """Wake a thread if it is waiting for the socket."""
        if self._leader == thread:
            self._wake_leader()

    def read_for_sender(self, seconds: float) -> bool:
        """Let a sender of large messages read the socket once, waiting up to ``seconds``, to get its
        acknowledgements.

        Waking the background thread for each acknowledgement would cost a sixth of the sender's time. Returns False if
        reading has to be left to another thread or an event loop.
        """
        is_needed_elsewhere = self.is_shared or self._loop_reader is not None or self._event_queue.full
        if self._direct_links is None or is_needed_elsewhere or not self._can_lead():
            return False
        self._leader = threading.get_ident()
        try:
            self._pause_engine()
            # Make the background thread take over soon after we return. When a flood ends, its last messages may stay
            # queued until some thread reads the peer's acknowledgements.
            self._lease = _INITIAL_LEASE_SECONDS / 2
            if seconds and not self._direct_links.inbox_is_ready:
                self._direct_links.poll(_milliseconds(seconds))
                self._clear_signal()
            self._read(self._batch)
        finally:
            self._leader = 0
            self.reading.release()
            self._begin_lease(is_shared=self.is_shared)
        return True

    def _can_lead(self) -> bool:
        """Try to become the leader by taking the lock ``reading``. Returns False if another thread holds it, or if
        the program's threads can't read this socket.
        """
        usable = self._open and self.POSSIBLE and not self._event_queue.has_descriptor
        return usable and self.reading.acquire(False) and (self._poll is not None or self._can_poll())

    def _can_poll(self) -> bool:
        """Create the poll object and the wake-up signal that a leader needs.

        If the process has run out of file descriptors, release the lock ``reading``, leave the socket to the
        background thread, and return False.
        """
        try:
            self._make_poll()
        except OSError:
            self.reading.release()
            self._engine.call_soon(self._read_again)
            return False
        return True

    def _wake_leader(self) -> None:
        """Wake the thread that reads the socket, from any thread."""
        with self._event_queue.mutex:
            if (signal := self._signal) is not None and signal.fileno() >= 0:
                signal.set()

    def finish(self, stopper: int, timeout: float) -> None:
        """Wait up to ``timeout`` seconds until no thread is reading the socket.

        Don't wait if the reader is ``stopper``, the thread that is stopping the node. That happens when a signal
        handler calls ``stop`` while its thread is waiting for a message.
        """
        if self._leader != stopper and self.reading.acquire(timeout=timeout):
            self.reading.release()

    def _begin_lease(self, *, is_shared: bool) -> None:
        self._reads += 1
        if is_shared or self._event_queue.is_waited_for:
            self.on_wait()
        elif self.alarm.deadline == NEVER:
            # Start the lease: the background thread takes over again unless a thread of the program reads the socket
            # before this timer expires.
            self._reads = 0
            self.alarm.set(clock.now() + _INITIAL_LEASE_SECONDS)

    def _pause_engine(self) -> None:
        """Stop watching the socket in the background thread. The caller holds ``reading``."""
        if not self._engine_paused:
            self._engine_paused = True
            self._engine.call_soon(self._on_pause)

    def _lead(self, deadline: float | None) -> Event | None:
        if not self._engine_paused:
            self._pause_engine()
        event_queue, direct_links = self._event_queue, self._direct_links
        piece = first_piece(self._leader)
        while True:
            # Before waiting, read any messages that an earlier read has left in the ZeroMQ socket, because libzmq
            # doesn't signal them again. Direct connections are level-triggered, and need no such care.
            has_leftovers = direct_links is None or direct_links.inbox_is_ready
            if not has_leftovers or not self._read(self._batch):
                # If messages have been arriving one at a time, read just one, so that the program can reply without
                # waiting for another read. Otherwise read a whole batch.
                alone, self._taken = self._taken <= 1, 0
                if self._wait(piece if deadline is None else min(piece, deadline - time.monotonic())):
                    self._read(1 if alone else self._batch)
                else:
                    piece = next_piece(piece)
            if (handed := event_queue.handed) is not None:
                event_queue.handed = None
                return handed
            if event_queue.held is not None and event_queue.poll_timeout(None) == 0:
                return None
            # There may be no event yet, because some messages, such as heartbeats, don't produce one.
            event = event_queue.poll()
            if event is not None:
                return event
            if deadline is not None and not time.monotonic() < deadline:
                raise Empty

    def _read(self, limit: int) -> bool:
        taken = self._take_in(limit) if self._open else 0
        self._taken += taken
        return taken > 0

    def _wait(self, seconds: float) -> bool:
        """Wait until a message arrives, or until another thread adds an event. Returns True if the socket may have a
        message.

        This method waits for libzmq's file descriptor. libzmq's own receive function could also wait, which would save
        four system calls. But a socket must not be closed while a thread is in that function, and a signal handler may
        stop the node during the wait.
        """
        poll, signal = self._poll, self._signal
        if poll is None or signal is None:
            poll, signal = self._make_poll()
        if not self._open or not self._event_queue.park_leader(signal.set):
            return False
        # ``_milliseconds``, inlined because this runs for each message
        limit = seconds * 1000 + 1 if 0 < seconds < _MAX_POLL_TIMEOUT_MS / 1000 else _milliseconds(seconds)
        if self._event_queue.held is not None:  # don't sleep past the moment of a scheduled event
            max_wait = self._event_queue.poll_timeout(None)
            limit = limit if max_wait is None else min(limit, max_wait * 1000)
        # DirectLinks calls ``interruptible`` itself
        ready = interruptible(poll.poll, limit) if self._direct_links is None else poll.poll(limit)
        self._event_queue.leader = None
        if signal.is_set:
            self._clear_signal()
        # ``ready`` is also true if another thread has woken us and no message has arrived. The caller then reads an
        # empty socket, which is cheap, so we don't tell the two cases apart.
        return bool(ready)

    def _make_poll(self) -> tuple[select.poll | DirectLinks, Signal]:
        """Return the object that waits for the socket and for ``_signal``, and the signal itself. Other threads use the
        signal to wake the thread that reads. Both objects are created on first use."""
        if self._poll is None or self._signal is None:
            self._signal = Signal()
            self._poll = self._direct_links or select.poll()
            self._poll.register(self._descriptor, select.POLLIN)
            self._poll.register(self._signal.fileno(), select.POLLIN)
        return self._poll, self._signal


def _milliseconds(seconds: float) -> float:
    """Convert a timeout for ``poll`` to milliseconds. The result is rounded up, so that ``poll`` never returns too
    early.
    """
    return min(max(0.0, seconds) * 1000 + 1, _MAX_POLL_TIMEOUT_MS)
