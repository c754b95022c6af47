"""Adds and removes subscribers (observers), the objects that get a node's events in addition to its program. Any thread
may do this.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from zyre.core.driver import Driver
from zyre.core.host import Interceptor
from zyre.core.node import NodeMachine
from zyre.core.subscriptions import Subscriber, chained
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.receiving.inbox_reader import InboxReader

__all__ = ["Subscribers"]


class Subscribers:
    """Passes a node's events to objects that subscribe to them, in addition to the program."""

    def __init__(
        self, lock: threading.Lock, driver: Driver, inbox_reader: InboxReader, event_queue: EventQueue
    ) -> None:
        self._lock = lock
        self._driver = driver
        self._inbox_reader = inbox_reader
        self._event_queue = event_queue
        self._adding = threading.Lock()
        self._over = False
        self._defect: BaseException | None = None

    def intercept(self, interceptor: Interceptor) -> None:
        """Let ``interceptor`` take the events that are meant for it, such as requests of peers. The program gets only
        the other events. From now on, messages are read even while the program does not wait for events.
        """
        with self._adding:
            self._event_queue.interceptor = chained(self._event_queue.interceptor, interceptor)
        self._inbox_reader.share()

    def subscribe[T](self, subscriber: Subscriber[T], question: Callable[[NodeMachine], T]) -> None:
        """Send all events to ``subscriber`` as well as to the program.

        Before the first event, the subscriber gets a snapshot: the result of calling ``question`` with the state
        machine. From now on, messages are read even while the program isn't waiting for events.
        """
        with self._lock:
            self._driver.subscribe(subscriber, question)
            over = self._over
        self._inbox_reader.share()
        if over:
            subscriber.ended(self._defect)

    def unsubscribe(self, subscriber: Subscriber[Any]) -> None:
        """Send no more events to ``subscriber``.

        When the last subscriber is gone, the background thread can leave the socket to the thread that waits for
        events, which halves the processor time of a round trip.
        """
        with self._lock:
            self._driver.subscriptions.remove(subscriber)
            self.review()

    def review(self) -> None:
        """Decide again whether the socket must be read while the program isn't waiting for events.

        Subscribers and interceptors need that. So does conflation, because its senders wait for our acknowledgements.
        The caller holds the lock.
        """
        queue = self._event_queue
        has_wishes = queue.newest is not None and queue.newest.is_used
        self._inbox_reader.is_shared = has_wishes or bool(self._driver.subscriptions) or queue.interceptor is not None

    def end(self, defect: BaseException | None) -> None:
        """Inform all subscribers that the node has stopped."""
        with self._lock:
            self._over, self._defect = True, defect
        self._driver.subscriptions.end(defect)
        if self._event_queue.interceptor is not None:
            self._event_queue.interceptor.ended(defect)

    def abandon(self, lock: threading.Lock) -> None:
        """In a forked child process, drop all subscribers. ``lock`` replaces the old lock, which a thread of the parent
        process may have held.
        """
        self._lock = lock
        self._driver.subscriptions.end(None)
        if self._event_queue.interceptor is not None:
            self._event_queue.interceptor.abandon()
