"""The protocol by which a computer becomes a member of a secured cluster. It is built on SPAKE2, a
password-authenticated key exchange (PAKE); see the README of https://github.com/warner/python-spake2. There is no
separate round for key confirmation: decrypting the first message confirms the key.

A computer of the cluster (*inviting*) shows a short code. The user enters it at the new computer (*enrolling*). Then
both exchange these messages:

    inviting                                                  enrolling
                                  <- key exchange (33 bytes)
    key exchange (33 bytes)       ->
                                  <- encrypted: its name, and its new public keys
    encrypted: the signed certificate, the authority's key, the list of revoked keys   ->
                                  <- encrypted: done
    encrypted: done (a receipt)   ->

Pairing uses the same key exchange with other messages; see ``engine.pairing.ceremony``.

The key exchange SPAKE2 (library ``spake2``) derives a key from the code. An eavesdropper learns nothing that would help
to try codes offline, and an impostor can try only one code in each exchange. The enrolling side must prove first that
it knows the code. So the inviting side can count wrong codes. HKDF (RFC 5869) derives one key for each direction, and
ChaCha20-Poly1305 (RFC 8439) encrypts. Before each message, its length is sent in four bytes.
"""

from __future__ import annotations

import asyncio
import json
import struct
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError, InvalidConfig, PeerError
from zyre.support.event_json import json_object
from zyre.support.installation import how_to_install

__all__ = [
    "ANNOUNCEMENT_SIZE",
    "ELEMENT_SIZE",
    "MESSAGE_TIMEOUT",
    "Channel",
    "EnrolmentFailed",
    "Exchange",
    "encode_announcement",
    "read_announcement",
    "receive",
    "send",
]

#: Seconds for which each computer waits for the next message of the other one.
MESSAGE_TIMEOUT: Final = 10.0
#: Largest size of a message in bytes. It is enough for a long list of revoked keys.
_MAX_MESSAGE_BYTES: Final = 1 << 19
ELEMENT_SIZE: Final = 33

_ANNOUNCEMENT: Final = struct.Struct(">4sBH")
_START: Final = b"ZYI\x01"
ANNOUNCEMENT_SIZE: Final = _ANNOUNCEMENT.size

_INVITING: Final = b"zyre invite 1"
_ENROLLING: Final = b"zyre enroll 1"
_LENGTH: Final = struct.Struct(">I")
_KEY_BYTES: Final = 32


class EnrolmentFailed(PeerError):
    """The other side refused, sent an invalid message, or does not know the code."""


def encode_announcement(number: int, port: int) -> bytes:
    """The datagram that announces an invitation and its TCP port."""
    return _ANNOUNCEMENT.pack(_START, number, port)


def read_announcement(data: bytes) -> tuple[int, int] | None:
    """Decode the datagram that announces an invitation. Returns the invitation's number and TCP port, or None for any
    other datagram.
    """
    if len(data) != ANNOUNCEMENT_SIZE or not data.startswith(_START):
        return None
    _, number, port = _ANNOUNCEMENT.unpack(data)
    return number, port


class Exchange:
    """One side of the exchange of messages between two computers. An object can be used for one exchange only."""

    def __init__(self, code: str, *, inviting: bool) -> None:
        try:
            from spake2 import SPAKE2_A, SPAKE2_B
        except ImportError:
            raise InvalidConfig(
                f"a code needs the packages cryptography and spake2; {how_to_install('security')}"
            ) from None
        side = SPAKE2_B if inviting else SPAKE2_A
        self._pake = side(code.encode(), idA=_ENROLLING, idB=_INVITING)
        self._inviting = inviting
        self.element: bytes = self._pake.start()
        self._ciphers: dict[bool, Any] = {}
        self._counts = {True: 0, False: 0}

    def finish_key_exchange(self, element: bytes) -> None:
        """Finish the key exchange with ``element``, the SPAKE2 message of the other side. Raises DecodeError.

        This succeeds even if the two sides have different codes. The mismatch shows only when the next message fails to
        decrypt.
        """
        from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
        from cryptography.hazmat.primitives.hashes import SHA256
        from cryptography.hazmat.primitives.kdf.hkdf import HKDF

        try:
            key = self._pake.finish(element)
        except Exception as error:  # the library may raise anything, even AssertionError
            raise DecodeError(f"that is no element of SPAKE2: {type(error).__name__}") from None
        for inviting, purpose in ((True, _INVITING), (False, _ENROLLING)):
            self._ciphers[inviting] = ChaCha20Poly1305(HKDF(SHA256(), _KEY_BYTES, None, purpose).derive(key))

    def seal(self, message: dict[str, Any]) -> bytes:
        cipher, nonce = self._next(self._inviting)
        sealed: bytes = cipher.encrypt(nonce, json.dumps(message).encode(), None)
        return sealed

    def open(self, sealed: bytes) -> dict[str, Any]:
        """Decrypt a message from the other side. Raises EnrolmentFailed if the other side has entered another code, and
        DecodeError if the message is invalid.
        """
        from cryptography.exceptions import InvalidTag

        cipher, nonce = self._next(not self._inviting)
        try:
            return json_object(cipher.decrypt(nonce, sealed, None), "the message of an enrolment")
        except InvalidTag:
            raise EnrolmentFailed("the codes are not the same") from None

    def _next(self, of_inviting: bool) -> tuple[Any, bytes]:
        """Return the cipher and the nonce for the next message in one direction. The nonce is the number of earlier
        messages in that direction, so it never repeats.
        """
        count = self._counts[of_inviting]
        self._counts[of_inviting] += 1
        return self._ciphers[of_inviting], count.to_bytes(12, "big")


class Channel(NamedTuple):
    """A connection after the key exchange."""

    exchange: Exchange
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def send(self, message: dict[str, Any]) -> None:
        """Raises EnrolmentFailed."""
        try:
            await send(self.writer, self.exchange.seal(message))
        except OSError:
            raise EnrolmentFailed("the other machine has ended the exchange") from None

    async def receive(self) -> dict[str, Any]:
        """Raises EnrolmentFailed, DecodeError."""
        return self.exchange.open(await receive(self.reader))


async def send(writer: asyncio.StreamWriter, message: bytes) -> None:
    writer.write(_LENGTH.pack(len(message)) + message)
    await writer.drain()


async def receive(reader: asyncio.StreamReader, max_bytes: int = _MAX_MESSAGE_BYTES) -> bytes:
    """Wait for the next message, and return it. Raises EnrolmentFailed after a timeout, and DecodeError if the message
    is too long.
    """
    try:
        async with asyncio.timeout(MESSAGE_TIMEOUT):
            (length,) = _LENGTH.unpack(await reader.readexactly(_LENGTH.size))
            if length > max_bytes:
                raise DecodeError("that is longer than anything in an enrolment")
            return await reader.readexactly(length)
    except TimeoutError:
        raise EnrolmentFailed("the other machine does not answer") from None
    except asyncio.IncompleteReadError, OSError:
        raise EnrolmentFailed("the other machine has ended the exchange") from None
