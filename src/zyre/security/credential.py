"""Credentials: the part of a node's certificate that a certificate authority signs. The signature covers the node's
keys, their period of validity, and the certificate's metadata.

The signature is stored in the metadata of the node's certificate, so that the file keeps CZMQ's format:

    metadata
        name = "alice"          groups, domains and any other metadata
        signing-key = "..."     Ed25519, in Z85: signs the node's announcements
        issued, expires = "..." seconds since 1970
        salt = "..."            prevents guessing the metadata from its digest
        signature = "..."       Ed25519, by the authority, of ``Credential.signed``

Only a hash of the metadata is signed, so beacons can contain a credential without revealing the node's name. This
module does not sign or verify; zyre.engine.security.signing does.

Specified in docs/reference/protocol/wire-security.md.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import struct
from collections.abc import Mapping
from typing import Final, NamedTuple

from zyre.errors import DecodeError, InvalidKey
from zyre.security.certificate import Certificate
from zyre.security.keys import KEY_TEXT, decode_key, encode_key
from zyre.wire.fields import Cursor, pack_dictionary

__all__ = [
    "CREDENTIAL_SIZE",
    "EXPIRES",
    "ISSUED",
    "NAME",
    "SALT",
    "SIGNATURE",
    "SIGNATURE_SIZE",
    "SIGNING_KEY",
    "Credential",
    "credential_of",
    "decode_signature",
    "digest_of",
    "encode_signature",
    "format_certificate",
    "parse_certificate",
]

NAME: Final = "name"
SIGNING_KEY: Final = "signing-key"
ISSUED: Final = "issued"
EXPIRES: Final = "expires"
SALT: Final = "salt"
SIGNATURE: Final = "signature"

SIGNATURE_SIZE: Final = 64
_PURPOSE: Final = b"zyre certificate 1\0"
_SIGNED: Final = struct.Struct(">32s32sQQ32s")
#: Size in bytes of a credential in a beacon.
CREDENTIAL_SIZE: Final = _SIGNED.size + SIGNATURE_SIZE

#: Limits for a certificate that a peer sends in its first message (HELLO): its size in bytes, and the number of its
#: metadata items. Authorities issue no larger certificates.
_MAX_CERTIFICATE_BYTES: Final = 4096
_MAX_METADATA_ITEMS: Final = 64
_KEY: Final = 32


class Credential(NamedTuple):
    """The signed data of a certificate, and the authority's signature. ``issued`` and ``expires`` are in seconds since
    1970."""

    key: bytes
    signing_key: bytes
    issued: int
    expires: int
    digest: bytes
    signature: bytes = bytes(SIGNATURE_SIZE)

    @property
    def signed(self) -> bytes:
        """The bytes that the authority signs."""
        return _PURPOSE + _SIGNED.pack(*self[:-1])

    def pack(self) -> bytes:
        """Encode the credential for a beacon."""
        return _SIGNED.pack(*self[:-1]) + self.signature

    @classmethod
    def unpack(cls, data: bytes) -> Credential:
        """Decode a credential from a beacon, without verifying the signature. Raises DecodeError."""
        if len(data) != CREDENTIAL_SIZE:
            raise DecodeError("a credential has the wrong size")
        key, signing_key, issued, expires, digest = _SIGNED.unpack_from(data)
        return cls(key, signing_key, issued, expires, digest, data[_SIGNED.size :])


def digest_of(metadata: Mapping[str, str]) -> bytes:
    """A hash of a certificate's metadata, without the signature in it. The order of the items does not matter. Raises
    InvalidKey if the metadata are not text."""
    items = {name: metadata[name] for name in sorted(metadata) if name != SIGNATURE}
    try:
        packed = pack_dictionary(items)
    except UnicodeEncodeError:  # from a file in another encoding
        raise InvalidKey("certificate", "has metadata that are not UTF-8 text; save the file as UTF-8") from None
    return hashlib.blake2b(packed, digest_size=_KEY, person=b"zyre metadata").digest()


def credential_of(certificate: Certificate) -> Credential:
    """The credential in a certificate. The signature is not verified. Raises InvalidKey if there is no credential."""
    metadata = certificate.metadata
    missing = next((name for name in (SIGNING_KEY, ISSUED, EXPIRES, SIGNATURE) if name not in metadata), None)
    if missing is not None:
        raise InvalidKey("certificate", f"is not signed by an authority: it has no {missing}")
    try:
        issued, expires = (_seconds(metadata[name]) for name in (ISSUED, EXPIRES))
    except ValueError:
        raise InvalidKey("certificate", "has a time that is not a number of seconds") from None
    return Credential(
        decode_key(certificate.public_key),
        decode_key(metadata[SIGNING_KEY], "signing key"),
        issued,
        expires,
        digest_of(metadata),
        decode_signature(metadata[SIGNATURE]),
    )


def _seconds(text: str) -> int:
    value = int(text)
    if not 0 <= value < 1 << 63:
        raise ValueError(text)
    return value


def encode_signature(signature: bytes) -> str:
    """Encode the 64 bytes of a signature as 80 characters (Z85)."""
    return encode_key(signature[:_KEY]) + encode_key(signature[_KEY:])


def decode_signature(text: str) -> bytes:
    """Decode the 64 bytes of a signature. Raises InvalidKey."""
    return decode_key(text[:KEY_TEXT], "signature") + decode_key(text[KEY_TEXT:], "signature")


def format_certificate(certificate: Certificate) -> str:
    """Encode a certificate without its secret key as one line, for a header in HELLO, a node's first message to a peer.
    Raises InvalidKey if it is too large."""
    packed = decode_key(certificate.public_key) + pack_dictionary(certificate.metadata)
    if len(packed) > _MAX_CERTIFICATE_BYTES or len(certificate.metadata) > _MAX_METADATA_ITEMS:
        raise InvalidKey(
            "certificate",
            f"is too large: at most {_MAX_CERTIFICATE_BYTES} bytes and {_MAX_METADATA_ITEMS} metadata items",
        )
    return base64.b64encode(packed).decode("ascii")


def parse_certificate(text: str) -> Certificate:
    """Decode a certificate from the HELLO header of a peer, without verifying it. Raises DecodeError, InvalidKey."""
    if len(text) > 2 * _MAX_CERTIFICATE_BYTES:
        raise DecodeError("a certificate is too long")
    try:
        packed = base64.b64decode(text.encode(), validate=True)
    except binascii.Error, UnicodeEncodeError:
        raise DecodeError("a certificate is not valid base64") from None
    cursor = Cursor(packed)
    key = cursor.raw(_KEY, "key")
    metadata = cursor.dictionary("metadata")
    if cursor.left or len(metadata) > _MAX_METADATA_ITEMS:
        raise DecodeError("a certificate has too many metadata items or trailing bytes")
    return Certificate(encode_key(key), None, metadata)
