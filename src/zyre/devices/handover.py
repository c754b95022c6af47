"""Passes the messages that wait for a device from its former host to the new one, as whispers to the device."""

from __future__ import annotations

import hmac
import json
from typing import Final

from zyre.devices.hello import texts_field
from zyre.devices.keys import Keyring
from zyre.devices.mailbox import Delivery
from zyre.errors import DecodeError
from zyre.events import Shout, Whisper
from zyre.guests.fields import is_internal, text_field
from zyre.identity import PeerId
from zyre.support.event_json import json_object

__all__ = ["delivery_of", "handover_frames", "is_forged"]

_MARK: Final = b"ZYH\x01"


def handover_frames(delivery: Delivery, host: PeerId, keyring: Keyring | None) -> tuple[bytes, ...]:
    """Return the whisper that carries a waiting message."""
    head = {**delivery.head, "proofs": [] if keyring is None else keyring.host_proofs(host)}
    return (_MARK + json.dumps(head).encode(), *delivery.content)


def is_forged(event: Whisper | Shout, keyring: Keyring | None) -> bool:
    """Whether a member of a secured cluster hands a message over without being a host. It could name any sender."""
    if keyring is None or not event.content or event.content[0][: len(_MARK)] != _MARK:
        return False
    try:
        shown = list(filter(str.isascii, texts_field(json_object(event.content[0][len(_MARK) :]), "proofs")))
    except DecodeError:
        return True
    return not any(hmac.compare_digest(right, proof) for right in keyring.host_proofs(event.peer) for proof in shown)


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
