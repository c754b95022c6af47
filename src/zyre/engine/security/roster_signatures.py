"""Signs and verifies the data that members of a large cluster forward for each other: roster entries, which describe
members, and relayed shouts.

``screen`` verifies the signatures in each received message before the node and its journal see it.
``core.overlay.signed_table`` and ``signed_relay`` then decide whether the signer was entitled to send that data.
"""

from __future__ import annotations

import secrets
import time
from base64 import b64encode
from functools import lru_cache
from typing import Final, NamedTuple

from zyre.core.admission.hello import IDENTITY_SIZE
from zyre.engine.security.member_records import MemberRecord, MemberRecords, record_of
from zyre.engine.security.signing import SigningKey, is_signed, signing_key_of
from zyre.errors import DecodeError, InvalidKey
from zyre.security.certificate import Certificate
from zyre.security.credential import credential_of, format_certificate, parse_certificate
from zyre.wire import relay, roster
from zyre.wire.extensions import decode_extension
from zyre.wire.security.signed_roster import SALT_SIZE, SignedCopy, SignedEntry, digest_of
from zyre.wire.zre import HEADER_SIZE

__all__ = ["RosterSignatures"]

_SCREENED: Final = frozenset(bytes((one,)) for one in (roster.STATUS, roster.REST, roster.RESTED, relay.RELAYED))
#: Each roster entry arrives several times, so the process caches the verified ones: at most this many entries, of at
#: most this many bytes each.
_MAX_CACHED_ENTRIES, _MAX_CACHED_ENTRY_BYTES = 16384, 4096


class _Signer(NamedTuple):
    key: str
    signing_key: bytes
    record: MemberRecord


@lru_cache(maxsize=1024)
def _certified(authority: bytes, packed: bytes) -> _Signer:
    """Verify that the authority has signed a packed certificate, and return its owner. Raises DecodeError and
    InvalidKey.
    """
    certificate = parse_certificate(b64encode(packed).decode())
    credential = credential_of(certificate)
    if not is_signed(authority, credential.signature, credential.signed):
        raise DecodeError("the authority has not signed a certificate")
    return _Signer(certificate.public_key, credential.signing_key, record_of(credential, certificate))


class _Verified(dict[bytes, _Signer | None]):
    """A cache that verifies an encoded roster entry on first look-up, and returns its signer.

    The result is None for an unsigned entry, in which one member only reports on another. A look-up raises DecodeError
    or InvalidKey if the entry is forged.
    """

    def __init__(self, authority: bytes, envelope: bytes) -> None:
        self._authority, self._envelope = authority, envelope

    def __missing__(self, encoded: bytes) -> _Signer | None:
        entry, signer = SignedEntry.decode(encoded), None
        if entry.certificate or entry.member.details is not None:
            signer = _certified(self._authority, entry.certificate)
            is_exact = entry.encode() == encoded  # otherwise a forwarding node could pad the entry
            if not (is_exact and is_signed(signer.signing_key, entry.signature, entry.signed + self._envelope)):
                raise DecodeError("an entry has a wrong signature")
        if len(self) >= _MAX_CACHED_ENTRIES:
            self.clear()
        if len(encoded) <= _MAX_CACHED_ENTRY_BYTES:
            self[encoded] = signer
        return signer


_verified: Final = lru_cache(maxsize=4)(_Verified)


class RosterSignatures:
    """Implements the core's ``Signer``. Several clusters can share an authority, so each signature also covers
    ``envelope``, the bytes that identify the cluster.
    """

    def __init__(self, authority: bytes, member_records: MemberRecords, envelope: bytes) -> None:
        self._member_records, self._envelope = member_records, envelope
        self._verified = _verified(authority, envelope)
        self._keys: dict[str, SigningKey] = {}

    def add(self, certificate: Certificate) -> None:
        """Add a certificate of this node. Earlier ones are kept, because the node signs with the previous certificate
        until its peers are ready for the change.
        """
        self._keys[format_certificate(certificate.public)] = signing_key_of(certificate.pair)

    def sign(self, certificate: str, data: bytes) -> bytes:
        return self._keys[certificate].sign(data + self._envelope)

    def new_salt(self) -> bytes:
        return secrets.token_bytes(SALT_SIZE)

    def screen(self, messages: list[list[bytes]]) -> None:
        """Remove from ``messages`` all content that is forged, or signed by a revoked or expired key.

        The header of a message always stays, because the node needs its sequence number. If only the header is left,
        the node counts the message as malformed.
        """
        for frames in messages:
            if frames[1][2:3] in _SCREENED:
                try:
                    frames[1] = self._valid_part(frames[0][IDENTITY_SIZE:].decode(), frames[1], time.time())
                except DecodeError, InvalidKey:
                    frames[1] = frames[1][:HEADER_SIZE]

    def _valid_part(self, sender: str, frame: bytes, now: float) -> bytes:
        if self._member_records.of(sender) is None:
            raise DecodeError("a stranger must not cause the work of verifying")
        if frame[2] == roster.STATUS:
            entries = roster.decode_status(frame)[-1]
            valid = [entry for entry in entries if self._is_valid(entry, now)]
            return frame if len(valid) == len(entries) else frame[: roster.ENTRIES_AT] + roster.SEPARATOR.join(valid)
        if frame[2] == relay.RELAYED:
            entry = self._entry_of_copy(frame[HEADER_SIZE:])
        else:
            entry = decode_extension(roster.Resting, frame).entry
        if entry and not self._is_valid(entry, now):
            raise DecodeError("the key of an entry is not valid any more")
        return frame

    def _is_valid(self, entry: bytes, now: float) -> bool:
        signer = self._verified[entry]
        return signer is None or self._member_records.admits(signer.key, signer.record, now)

    def _entry_of_copy(self, fields: bytes) -> bytes:
        """Verify a relayed shout with the certificate in its sender's roster entry, and return that entry."""
        signed = SignedCopy.decode(fields)
        copy, signer = signed.copy, self._verified[signed.copy.entry]
        is_whole = signed.digest == digest_of(copy, signed.salt) if signed.salt else not copy.contents
        if signer is None or not is_whole or signed.encode() != fields:
            raise DecodeError("a relayed shout was changed")
        if not is_signed(signer.signing_key, signed.signature, signed.signed + self._envelope):
            raise DecodeError("a relayed shout has a wrong signature")
        return copy.entry
