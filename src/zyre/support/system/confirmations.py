"""Decides when the program has processed a durable message, so that its sender may delete it.

A message is processed when the thread or task that got it asks for another event, stops the node, or returns. If that
reader ends with an exception instead, the next reader gets the message.

A confirmation also covers the sender's earlier messages. So a processed message waits for those that other readers
still have.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable

from zyre.events import DurableShout, DurableWhisper, Event
from zyre.identity import PeerId
from zyre.support.system.callers import Work, current_worker

__all__ = ["Confirmations", "Unconfirmed"]

type Durable = DurableWhisper | DurableShout


class Unconfirmed:
    """A durable message. ``confirm`` tells its sender."""

    __slots__ = ("confirm", "event", "is_processed")

    def __init__(self, event: Durable, confirm: Callable[[Durable], object]) -> None:
        self.event, self.confirm = event, confirm
        self.is_processed = False


class Confirmations:
    """The unconfirmed durable messages of one node. Any thread may call the methods."""

    def __init__(self) -> None:
        self.in_hand: dict[Unconfirmed, Work] = {}
        """The messages that readers are processing. A reader need not call ``finish`` while this is empty."""
        self._by_stream: dict[tuple[PeerId, int], deque[Unconfirmed]] = {}
        self._lock = threading.RLock()  # reentrant, because a signal handler may read events

    def add(self, event: Durable, confirm: Callable[[Durable], object]) -> Unconfirmed:
        """Register a message, in the order of its sender."""
        message = Unconfirmed(event, confirm)
        with self._lock:
            self._by_stream.setdefault((event.peer, event.stream), deque()).append(message)
        return message

    def hand_out(self, message: Unconfirmed) -> Durable:
        """Give a message to the calling reader."""
        work = Work()
        with self._lock:
            self.in_hand[message] = work
        return message.event

    def adopt(self, event: Event) -> None:
        """Let the calling reader continue with the event of an interrupted reader."""
        with self._lock:
            for message in self.in_hand:
                if message.event is event:
                    self.in_hand[message] = Work()

    def finish(self) -> None:
        """Confirm the messages of the calling reader, and of the readers that have returned. The caller must not hold
        the node's lock."""
        caller, due = current_worker(), []
        with self._lock:
            for message, work in list(self.in_hand.items()):
                is_processed = work.caller is caller or (work.has_ended and not work.has_failed)
                if is_processed and self.in_hand.pop(message, None) is not None:
                    message.is_processed = True
                    due += self._take_processed((message.event.peer, message.event.stream))
        for message in due:
            message.confirm(message.event)

    def take_abandoned(self) -> Durable | None:
        """Give the calling reader the message of a failed reader. Returns None if there is none."""
        with self._lock:
            failed = (message for message, work in list(self.in_hand.items()) if work.has_ended and work.has_failed)
            return None if (message := next(failed, None)) is None else self.hand_out(message)

    def _take_processed(self, stream: tuple[PeerId, int]) -> list[Unconfirmed]:
        waiting, processed = self._by_stream.get(stream, deque()), []
        while waiting and waiting[0].is_processed:
            processed.append(waiting.popleft())
        if not waiting:
            self._by_stream.pop(stream, None)
        return processed

    def close(self) -> None:
        """Confirm nothing more, because the node has stopped. The senders keep the remaining messages."""
        with self._lock:
            self.in_hand.clear()
            self._by_stream.clear()
