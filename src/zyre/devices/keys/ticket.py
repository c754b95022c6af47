"""The ticket of a device: its name and groups, authenticated by an HMAC that only holders of the secret can create or
verify."""

from __future__ import annotations

import base64
import hmac
from collections.abc import Iterable
from typing import Final, NamedTuple

from zyre.devices.keys.marks import NUMBER_SIZE
from zyre.errors import DecodeError, InvalidConfig, ZyreError
from zyre.wire.fields import Cursor, pack_string

__all__ = ["SERIAL_SIZE", "Grant", "KeyRefused", "Ticket", "read_ticket", "write_ticket"]

#: Length of a serial number in bytes. It only has to distinguish the keys that were issued for one name.
SERIAL_SIZE: Final = 8
#: Maximum length of a ticket, which has to fit into the device's hello.
_MAX_TICKET_CHARS: Final = 600
#: Length of the truncated HMAC in bytes. This is half of SHA-256, the minimum that RFC 2104 recommends.
_PROOF_SIZE: Final = 16
_VERSION: Final = b"\1"
_REMEDY: Final = "'zyre keys device NAME --group GROUP' makes one"


class Grant(NamedTuple):
    """The rights of a device. ``groups`` are exact names, and ``serial`` differs for each key."""

    name: str
    groups: frozenset[str]
    serial: str


class KeyRefused(ZyreError):
    """Raised if a device isn't admitted. If ``is_final`` is False, the problem is with this host, and another host may
    admit the device."""

    def __init__(self, sentence: str, is_final: bool = True) -> None:
        super().__init__(sentence)
        self.is_final = is_final


class Ticket(NamedTuple):
    """The content of a ticket. ``outlives`` lists the revocations of this name that were known when the key was issued.
    Any revocation that isn't listed invalidates the key."""

    grant: Grant
    outlives: frozenset[bytes]


def write_ticket(ticket: Ticket, key: bytes) -> str:
    """Encode a ticket with its proof. Raises InvalidConfig if it is too long."""
    name, groups, serial = ticket.grant
    head = _VERSION + bytes.fromhex(serial) + len(ticket.outlives).to_bytes(2, "big")
    text = _seal(b"".join((head, *sorted(ticket.outlives), *map(pack_string, (name, *sorted(groups))))), key)
    if len(text) > _MAX_TICKET_CHARS:
        raise InvalidConfig(
            f"the key of {name!r} would be too long for a device: give it fewer or shorter groups, or, if this name "
            "was revoked very often, another name"
        )
    return text


def read_ticket(text: object, keys: Iterable[bytes]) -> Ticket:
    """Decode a ticket that was made with one of the keys. Raises KeyRefused."""
    if not isinstance(text, str) or not text:
        raise KeyRefused(f"this cluster is secured, so a device needs a key; {_REMEDY}")
    try:
        body = base64.urlsafe_b64decode(text[:_MAX_TICKET_CHARS] + "==")[:-_PROOF_SIZE]
        if any(hmac.compare_digest(_seal(body, key).encode(), text.encode()) for key in keys):
            return _decode(Cursor(body))
    except ValueError, DecodeError:
        pass
    raise KeyRefused(f"the key is incomplete, or belongs to another cluster or to a former secret; {_REMEDY}")


def _seal(body: bytes, key: bytes) -> str:
    return base64.urlsafe_b64encode(body + hmac.digest(key, body, "sha256")[:_PROOF_SIZE]).decode().rstrip("=")


def _decode(cursor: Cursor) -> Ticket:
    if cursor.raw(1, "version") != _VERSION:
        raise KeyRefused("the key was made by a later version of zyre: upgrade this host", is_final=False)
    serial = cursor.raw(SERIAL_SIZE, "serial").hex()
    outlives = frozenset(cursor.raw(NUMBER_SIZE, "revocation") for _ in range(cursor.number2("count")))
    name, groups = cursor.string("name"), set()
    while cursor.left:
        groups.add(cursor.string("group"))
    return Ticket(Grant(name, frozenset(groups), serial), outlives)
