"""Events of nodes that use the cluster clock."""

from __future__ import annotations

from dataclasses import dataclass

from zyre.clock.schedule import Timed
from zyre.events import Shout, Whisper
from zyre.identity import PeerId

__all__ = ["Jumped", "LateShout", "LateWhisper", "event_of"]


@dataclass(frozen=True, slots=True)
class Jumped:
    """The cluster clock of this node has jumped by ``seconds``, because two clusters have merged, or because the
    computer was suspended."""

    peer: PeerId
    """The identity of this node itself, not of another one."""
    name: str
    seconds: float


@dataclass(frozen=True, slots=True)
class LateWhisper(Whisper):
    """A Whisper that the program should have got at a certain moment, but that has arrived ``late`` seconds after this
    moment."""

    late: float  # type: ignore[misc]  # a constant of Whisper


@dataclass(frozen=True, slots=True)
class LateShout(Shout):
    """A Shout that the program should have got at a certain moment, but that has arrived ``late`` seconds after this
    moment."""

    late: float  # type: ignore[misc]


def event_of(message: Timed) -> Whisper | Shout:
    """Return the event (a Whisper or Shout, perhaps a late one) with which the program gets a message."""
    _, peer, name, group, content, _, late, *_ = message
    if group:
        return LateShout(peer, name, group, content, late) if late else Shout(peer, name, group, content)
    return LateWhisper(peer, name, content, late) if late else Whisper(peer, name, content)
