"""Reads a node's messages from libzmq and from direct connections, and passes them to the protocol code."""

from __future__ import annotations

import threading
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from zyre.config import Limits
from zyre.core.driver import Driver
from zyre.core.host import Lifecycle
from zyre.engine.background_thread import Engine
from zyre.engine.direct.connection import Connection
from zyre.engine.direct.corking import MIN_BURST_MESSAGES
from zyre.engine.direct.links import DirectLinks
from zyre.engine.direct.states import CLOSED, NOTHING
from zyre.engine.receiving.backpressure import Backpressure, receive_one_per_peer
from zyre.engine.receiving.inbox_reader import InboxReader
from zyre.engine.receiving.loop_reader import READING
from zyre.engine.sending.sending import Sending
from zyre.engine.transport.sender_info import need_screening, screen
from zyre.engine.transport.transport import ZmqTransport

if TYPE_CHECKING:
    from zyre.engine.security.curve_protection import Protection

__all__ = ["Intake"]


class Intake:
    """Reads a node's sockets, and feeds the messages to the protocol code. ``reader`` decides which thread does that.

    For each HELLO, ``before_hello`` is called with the sender's address before the protocol code sees the message, and
    ``after_hello`` is called afterwards. Both run with the node's lock held.
    """

    def __init__(
        self,
        lock: threading.Lock,
        driver: Driver,
        transport: ZmqTransport,
        sending: Sending,
        backpressure: Backpressure,
        limits: Limits,
        *,
        direct_links: DirectLinks | None,
        protection: Protection | None,
        before_hello: Callable[[str], None],
        after_hello: Callable[[], None],
        on_defect: Callable[[Exception], None],
    ) -> None:
        self._lock, self._driver, self._sending = lock, driver, sending
        self._transport, self._direct, self._limits = transport, direct_links, limits
        self._backpressure, self._event_queue = backpressure, backpressure.event_queue
        self._protection = protection
        self._signatures = None if protection is None else protection.signatures
        self._before_hello, self._after_hello, self._on_defect = before_hello, after_hello, on_defect
        self._engine: Engine | None = None
        self._inbox = -1
        self.reader = InboxReader(
            event_queue=self._event_queue,
            take_in=self._take_in,
            has_unread=self._has_unread,
            batch=limits.batch,
            before_wait=sending.flush_batches,
            direct_links=direct_links,
        )

    def open(self, engine: Engine) -> None:
        """Begin to read. Called in the engine's background thread."""
        self._engine, self._inbox = engine, self._transport.inbox_descriptor
        if self._direct is not None:
            self._inbox = self._direct.open(self._inbox, self._on_inbox)
        self.reader.open(engine, self._inbox, self._on_inbox)

    def _on_inbox(self) -> bool:
        """Read the inbox, unless another thread does or reading is paused. Returns whether there is more to read."""
        return not self._backpressure.paused and self.read()

    def read(self) -> bool:
        """Read one batch of messages, even if backpressure has paused reading. Returns whether there is more to read.

        This does nothing if another thread is reading.
        """
        if self._sending.lifecycle is not Lifecycle.RUNNING or not self.reader.reading.acquire(False):
            return False
        try:
            return self._take_in(self._limits.batch) > 0 and self._has_unread()
        finally:
            self.reader.reading.release()

    def resume_reading(self) -> None:
        """Make the background thread check the sockets again, for example after backpressure has paused reading."""
        if self._sending.lifecycle is Lifecycle.RUNNING and self._engine is not None:
            self._engine.poke(self._inbox)

    def nudge(self) -> None:
        """Wake the thread that reads the ZeroMQ socket, even without a message. Some work, such as binding new
        addresses, may be done only by that thread.
        """
        if self._direct is not None:
            self._direct.inbox_is_ready = True
        self.reader.nudge()

    def take_in_more(self) -> bool:
        """Read one more batch, unless the event queue is filling up. Returns whether there were any messages.

        The caller holds the lock ``reading``.
        """
        return (
            self._sending.lifecycle is Lifecycle.RUNNING
            and not self._event_queue.has_backpressure
            and self._take_in(self._limits.batch) > 0
        )

    def _has_unread(self) -> bool:
        """Whether the latest call of ``_take_in`` has left messages in libzmq."""
        return not self._transport.drained and (self._direct is None or self._direct.inbox_is_ready)

    def _take_in(self, limit: int) -> int:
        """Read messages and pass them to the protocol code. The engine's background thread calls this, or a thread that
        waits for events.
        """
        try:
            direct, taken = self._direct, 0
            if direct is not None:
                if direct.is_muted is not self._backpressure.paused:
                    with self._lock:
                        direct.mute(muted=self._backpressure.paused)
                for connection in direct.take_ready():
                    taken += self._take_in_from(direct, connection)
                if not direct.inbox_is_ready:
                    return taken
            taken += self._take_in_from_inbox(limit)
            if direct is not None:
                direct.inbox_is_ready = not self._transport.drained
            return taken
        except Exception as defect:
            self._on_defect(defect)
            return 0

    def _take_in_from(self, direct: DirectLinks, connection: Connection) -> int:
        """Read a direct connection once, and pass its messages to the protocol code. Returns the number of messages."""
        messages = connection.reader.read(self.reader.may_wait)
        count = len(messages)
        senders = None
        if self._protection is not None and need_screening(messages):
            senders = screen(messages, self._protection, direct.host_of(connection.link))
        if self._signatures is not None:
            self._signatures.screen(messages)
        with self._lock:
            # We read without the lock, so the connection may have been closed in the meantime. These messages weren't
            # counted as received then, so the peer retransmits them over ZeroMQ. Drop them here.
            if connection.state is CLOSED:
                return 0
            connection.received += count
            if senders:
                for sender in senders:
                    self._driver.on_hello_from(sender)
            if messages:
                self._dispatch(messages)
            if connection.reader.duty is not NOTHING:
                direct.settle(connection)
            if count >= MIN_BURST_MESSAGES and (woken := READING.get(threading.get_ident())):
                direct.corking.cork(connection, count)
                woken.append(partial(self.reader.call_in_next_pass, direct.corking.uncork))
        if self._event_queue.has_backpressure or self._event_queue.full:
            self._backpressure.check(messages)
        return count

    def _dispatch(self, messages: list[list[bytes]]) -> None:
        """Pass messages to the protocol code; the caller holds the lock. If the calling thread or task is itself
        waiting for an event, a single whisper can bypass the event queue.
        """
        if self.reader.wants_event and len(messages) == 1:
            event = self._driver.on_whisper(messages[0])
            if event is not None:
                self._event_queue.hand_over(event)
                return
        self._driver.on_messages(messages)

    def _take_in_from_inbox(self, limit: int) -> int:
        if self._backpressure.paused:
            messages = receive_one_per_peer(self._transport.receive, limit, self._limits.batch_octets)
        else:
            messages = self._transport.receive(limit)
        if messages:
            if self._signatures is not None:
                self._signatures.screen(messages)
            senders = self._transport.senders
            with self._lock:
                has_hello = bool(senders)
                while senders:
                    sender = senders.pop(0)
                    self._before_hello(sender.address)
                    self._driver.on_hello_from(sender)
                self._dispatch(messages)
                if has_hello:
                    self._after_hello()
            self._backpressure.check(messages)
        return len(messages)
