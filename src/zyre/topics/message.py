"""The object in which a subscriber gets a value."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Generic, TypeVar

from zyre.identity import PeerId

__all__ = ["Message"]

T = TypeVar("T")


@dataclass(slots=True)
class Message(Generic[T]):
    """A published value, with its topic and its sender."""

    topic: str
    value: T
    sender: str
    """The name of the node that has published the value."""
    peer: PeerId
    """The identity of that node. Every method that takes a peer accepts it."""
    retained: bool = False
    """Whether the sender had kept the value, which was published before the subscription reached the sender."""
