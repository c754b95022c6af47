"""Sums up the messages that a bridge has dropped, until it can send notices in their place."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from zyre.bridge.wire import Shout, Whisper
from zyre.core.guests import loss_notice
from zyre.core.guests.loss_notice import LossNotice
from zyre.core.guests.numbers import MAX_STREAMS
from zyre.errors import DecodeError
from zyre.guests.fields import is_internal
from zyre.identity import PeerId

__all__ = ["Dropped", "renamed"]

#: A sender, its group or receiver, and for a notice that was whispered, the group that it is about.
type _Key = tuple[PeerId, str, str]


def renamed(whisper: Whisper, name_of: Callable[[str], str | None]) -> Whisper | None:
    """Give the group in a whispered notice its name at the other end of a connection. Returns None if the group does
    not cross, or if the notice is invalid."""
    try:
        notice = loss_notice.decode(whisper.content)
    except DecodeError:
        return None
    group = notice.group and name_of(notice.group)
    return None if group is None else whisper._replace(content=loss_notice.encode(notice._replace(group=group)))


class Dropped:
    """One notice for each stream with dropped messages. Beyond ``MAX_STREAMS``, receivers notice a loss only by the
    number of the next message."""

    def __init__(self) -> None:
        self._notices: dict[_Key, tuple[Whisper | Shout, LossNotice]] = {}

    def __bool__(self) -> bool:
        return bool(self._notices)

    def add(self, message: Whisper | Shout) -> None:
        """Count a dropped message, which may be a notice itself. Requests and files have timeouts instead."""
        if loss_notice.is_notice(message.content):
            with suppress(DecodeError):
                self._add(message, loss_notice.decode(message.content))
        elif not is_internal(message.content):
            self._add(message, LossNotice(message.number, 1))

    def _add(self, message: Whisper | Shout, notice: LossNotice) -> None:
        key = message.sender, message[1], notice.group
        if key in self._notices:
            earlier = self._notices[key][1]
            notice = notice._replace(messages=earlier.messages + notice.messages, unsent=earlier.unsent + notice.unsent)
        elif len(self._notices) >= MAX_STREAMS:
            return
        self._notices[key] = message._replace(content=(), number=0), notice

    def take(self, before: Whisper | Shout | None = None) -> list[Whisper | Shout]:
        """Remove and return all notices, or only the one that must precede a message."""
        keys = list(self._notices) if before is None else [(before.sender, before[1], "")]
        found = filter(None, (self._notices.pop(key, None) for key in keys))
        return [message._replace(content=loss_notice.encode(notice)) for message, notice in found]
