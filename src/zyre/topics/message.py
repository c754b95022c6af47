"""The object in which a subscriber gets a value."""

from __future__ import annotations

from dataclasses import dataclass

from zyre.identity import PeerId

__all__ = ["Message"]


@dataclass(slots=True)
class Message[T]:
    """A published value, with its topic and its sender."""

    topic: str
    """The topic to which the value was published."""
    value: T
    """The value, converted to the type that was given to ``subscribe``."""
    sender: str
    """The name of the node that has published the value."""
    peer: PeerId
    """The identity of that node. Every method that takes a peer accepts it."""
    retained: bool = False
    """True if this is a retained value: the sender published it before it knew of this subscription, and kept it for
    late subscribers."""
