"""Lets retained values, and the queries for them, cross a bridge only if their topics do.

These messages are whispers that name a topic or pattern. They have no sequence numbers, so a bridge can drop one
without causing a gap. Each function returns all other whispers unchanged.
"""

from __future__ import annotations

from collections.abc import Callable

from zyre.bridge.route import Crossing
from zyre.bridge.wire import Whisper
from zyre.core.admission.hello import is_group
from zyre.wire.retained import Ask, Check, decode, encode, is_about_retained

__all__ = ["incoming", "outgoing", "taken_back"]

type _Rename = Callable[[str], str | None]


def outgoing(whisper: Whisper, crossing: Crossing) -> Whisper | None:
    """Return a whisper with the names of the other site, or None if it must not go there."""
    return _renamed(whisper, crossing.pattern_there, crossing.there, crossing.sent_as)


def incoming(whisper: Whisper, crossing: Crossing) -> Whisper | None:
    """Return a whisper with the names of this site, or None if it must not come here."""

    def received_as(topic: str) -> str | None:
        return crossing.here(topic) if crossing.directions(topic)[1] else None

    return _renamed(whisper, crossing.pattern_here, crossing.here, received_as)


def taken_back(whisper: Whisper, crossing: Crossing) -> Whisper | None:
    """Undo ``outgoing``, for a whisper that must take another route."""
    return _renamed(whisper, crossing.pattern_here, crossing.here, crossing.here)


def _renamed(whisper: Whisper, in_ask: _Rename, in_check: _Rename, in_value: _Rename) -> Whisper | None:
    if not is_about_retained(whisper.content):
        return whisper
    if (message := decode(whisper.content[1:])) is None:
        return None
    if isinstance(message, Ask):
        message = Ask(name := in_ask(message.pattern) or "")
    else:
        name = (in_check if isinstance(message, Check) else in_value)(message.topic) or ""
        message = message._replace(topic=name)
    return whisper._replace(content=encode(message)) if name and is_group(name) else None
