"""A durable message in the event queue. ``zyre.support.system.confirmations`` decides when it counts as processed."""

from __future__ import annotations

from zyre.events import Event
from zyre.support.system.confirmations import Confirmations, Unconfirmed

__all__ = ["DurableEvent"]


class DurableEvent:
    """An iterator over one durable message. It notes which thread or task has taken the message."""

    __slots__ = ("_confirmations", "_left")

    def __init__(self, message: Unconfirmed, confirmations: Confirmations) -> None:
        self._left = [message]
        self._confirmations = confirmations

    def __iter__(self) -> DurableEvent:
        return self

    def __next__(self) -> Event:
        try:
            message = self._left.pop()
        except IndexError:
            raise StopIteration from None
        return self._confirmations.hand_out(message)

    def withdraw(self) -> None:
        """Remove the message from the event queue, if it is unread."""
        self._left.clear()

    @property
    def unread(self) -> tuple[Event, ...]:
        """The message, or nothing if the program has received it."""
        return tuple(message.event for message in self._left)

    def __length_hint__(self) -> int:
        return len(self._left)
