"""Subscribers (observers): objects that get every event of a node, in addition to the application that reads the
events.

A subscriber first gets the result of a query about the node's state, then all later events. Both happen under the
node's lock, so that no event is missed or repeated.
"""

from __future__ import annotations

import weakref
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Protocol

from zyre.core.messaging.bundles import expand

if TYPE_CHECKING:
    from zyre.core.host import Interceptor

__all__ = ["Subscriber", "Subscriptions", "chained"]


class Subscriber[T](Protocol):
    """Gets all events of a node. Its methods are called with the node's lock held, so they must neither wait nor
    send. If it has a true attribute ``ignores_shouts``, it may get a ReceivedBundle in place of many shouts."""

    def begin(self, answer: T) -> None:
        """Called once, with the result of the subscriber's query. All later events are then passed to ``on_events``."""

    def on_events(self, events: list[Any]) -> None:
        """Called with new events. Some events are only for subscribers, for example that this node has joined a
        group."""

    def ended(self, defect: BaseException | None) -> None:
        """Called when the node has stopped. ``defect`` is the exception that broke the node, or None."""


class Subscriptions:
    """The subscribers of one node. Only weak references to them are kept."""

    __slots__ = ("subscribers",)

    def __init__(self) -> None:
        self.subscribers: tuple[weakref.ref[Subscriber[Any]], ...] = ()

    def __bool__(self) -> bool:
        return bool(self.subscribers)

    def add(self, subscriber: Subscriber[Any]) -> None:
        """Pass all later events to a subscriber."""
        self.subscribers = (*(ref for ref in self.subscribers if ref() is not None), weakref.ref(subscriber))

    def remove(self, subscriber: Subscriber[Any]) -> None:
        self.subscribers = tuple(ref for ref in self.subscribers if ref() not in (None, subscriber))

    def notify(self, events: Sequence[Any]) -> None:
        for ref in self.subscribers:
            if (subscriber := ref()) is not None:
                subscriber.on_events(expand(events, getattr(subscriber, "ignores_shouts", False)))

    def end(self, defect: BaseException | None) -> None:
        subscribers, self.subscribers = self.subscribers, ()
        for ref in subscribers:
            if (subscriber := ref()) is not None:
                subscriber.ended(defect)


def chained(first: Interceptor | None, second: Interceptor) -> Interceptor:
    """Return an interceptor that passes events through both."""
    return second if first is None else _Chain(first, second)


class _Chain:
    def __init__(self, first: Interceptor, second: Interceptor) -> None:
        self._first, self._second = first, second

    def take(self, events: list[Any]) -> list[Any]:
        rest = self._first.take(events)
        return rest and self._second.take(rest)

    def ended(self, defect: BaseException | None) -> None:
        self._first.ended(defect)
        self._second.ended(defect)

    def abandon(self) -> None:
        self._first.abandon()
        self._second.abandon()
