"""Finds out what libzmq knows about the sender of a message: its address, its connection, and its public key."""

from __future__ import annotations

from typing import TYPE_CHECKING

import zmq

from zyre.core.admission.hello import IDENTITY_SIZE
from zyre.core.effects import HelloFrom
from zyre.core.own_addresses import is_address
from zyre.engine.network.dns_lookup import without_mapping
from zyre.wire import zre
from zyre.wire.direct import LINK
from zyre.wire.security.revocations import BULLETIN

if TYPE_CHECKING:
    from zyre.engine.security.curve_protection import Protection
    from zyre.engine.transport.connections import Connections

__all__ = ["FIRST_MESSAGE_IDS", "need_screening", "note", "proven_key", "screen"]

_MESSAGE_ID = slice(2, 3)
_HELLO = bytes((zre.HELLO,))
_BULLETIN = bytes((BULLETIN,))
#: Types of messages that a peer sends first on a new connection. When a peer's connection breaks, the peer opens a new
#: one, so these messages show which connection it uses now.
FIRST_MESSAGE_IDS = frozenset(bytes((message,)) for message in (zre.HELLO, zre.PING, zre.PING_OK, BULLETIN, LINK))
_SCREENED = _HELLO, _BULLETIN


def note(
    frames: list[bytes], frame: zmq.Frame, protection: Protection | None, connections: Connections | None
) -> HelloFrom | None:
    """Remember by which connection a message came. Call this for messages of a type in ``FIRST_MESSAGE_IDS``, which a
    peer sends first on a new connection. ``frame`` is any frame of the message, as pyzmq returned it.

    For a HELLO, return the sender's address and permissions, if they are known. Otherwise return None.
    """
    if connections is not None:
        connections.note(frames[0], frame)
    if frames[1][_MESSAGE_ID] != _HELLO:
        if protection is not None and connections is not None and protection.admits_strangers:
            _note_member(frames, frame, protection, connections)
        return None
    try:
        address = without_mapping(str(frame.get("Peer-Address")))
    except zmq.ZMQError:  # connections within this process (inproc) have no addresses
        address = ""
    if not is_address(address):  # for ipc endpoints, libzmq returns "localhost:uid:gid:pid"
        address = ""
    if protection is None:
        return HelloFrom(frames[0], address) if address else None
    key = proven_key(frame).decode()
    standing = protection.on_hello(address, key, frames[0][:IDENTITY_SIZE], frames[1])
    if standing.refused is None and connections is not None:
        connections.mark_identified(frame)
    return HelloFrom(frames[0], address, standing.groups, standing.refused, standing.rekeyed)


def _note_member(frames: list[bytes], frame: zmq.Frame, protection: Protection, connections: Connections) -> None:
    """Mark a connection as belonging to a known peer, if its key is accepted. Normally a HELLO does that, but a peer
    that reconnects after an interruption sends no new HELLO. If the message is a BULLETIN of revoked keys, also process
    it.
    """
    if protection.standing("", frames[0][IDENTITY_SIZE:].decode()).refused is not None:
        return
    connections.mark_identified(frame)
    if frames[1][_MESSAGE_ID] == _BULLETIN:
        protection.on_bulletin(frames[1])


def need_screening(messages: list[list[bytes]]) -> bool:
    """Whether any of these messages is a HELLO or a BULLETIN of revoked keys. Only these rare messages need the
    security checks in ``screen``.
    """
    for frames in messages:  # noqa: SIM110  (a generator is slower)
        if frames[1][_MESSAGE_ID] in _SCREENED:
            return True
    return False


def screen(messages: list[list[bytes]], protection: Protection, address: str) -> list[HelloFrom]:
    """Run the security checks on messages that came by a direct connection from ``address``: decide whether the sender
    of each HELLO is admitted, and process each BULLETIN of revoked keys. Returns the decisions on the HELLOs.

    A HELLO is checked against the key in the identity frame. CURVE verified that key when the two nodes negotiated the
    direct connection.
    """
    senders = []
    for identity, frame, *_ in messages:
        if frame[_MESSAGE_ID] == _BULLETIN:
            protection.on_bulletin(frame)
        elif frame[_MESSAGE_ID] == _HELLO:
            standing = protection.on_hello(address, identity[IDENTITY_SIZE:].decode(), identity[:IDENTITY_SIZE], frame)
            senders.append(HelloFrom(identity, "", standing.groups, standing.refused, standing.rekeyed))
    return senders


def proven_key(frame: zmq.Frame) -> bytes:
    """Return the public key of a message's sender. libzmq has verified that the sender has the matching secret key.
    Empty without encryption.
    """
    try:
        return str(frame.get("User-Id")).encode()
    # Connections within this process (inproc) have no encryption. Without it, the sender can set any bytes here.
    except zmq.ZMQError, UnicodeError:
        return b""
