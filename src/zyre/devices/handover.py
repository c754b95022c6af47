"""Passes the messages that wait for a device from its former host to the new one, as whispers to the device."""

from __future__ import annotations

import json
from typing import Final

from zyre.devices.mailbox import Delivery
from zyre.events import Shout, Whisper
from zyre.guests.fields import is_internal, text_field
from zyre.support.event_json import json_object

__all__ = ["delivery_of", "handover_frames"]

_MARK: Final = b"ZYH\x01"


def handover_frames(delivery: Delivery) -> tuple[bytes, ...]:
    """Return the whisper that carries a waiting message."""
    return (_MARK + json.dumps(delivery.head).encode(), *delivery.content)


def delivery_of(event: Whisper | Shout) -> Delivery | None:
    """Return the delivery for a message, or None if it is one of zyre itself. Raises DecodeError."""
    sender = {"peer": event.peer, "name": event.name, "group": event.group if isinstance(event, Shout) else ""}
    content = event.content
    if content and content[0][: len(_MARK)] == _MARK and event.via is None:  # only a node may speak for others
        head = json_object(content[0][len(_MARK) :])
        sender, content = {name: text_field(head, name, "") for name in sender}, content[1:]
    if is_internal(content):
        return None
    if not sender["group"]:
        del sender["group"]
    return Delivery({"type": "shout" if "group" in sender else "whisper", **sender}, content)
