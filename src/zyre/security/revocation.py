"""The list of keys that a certificate authority has revoked. Keys are only ever added to the list, so if a node sees
several versions, it uses the highest.

The file is ZPL: ``revocations`` with ``version``, ``signature``, and a ``key`` for each revoked key. This module does
not sign or verify; zyre.engine.security.signing does.

Specified in docs/reference/protocol/wire-security.md.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable
from typing import Final, NamedTuple

from zyre.errors import DecodeError, InvalidConfig, InvalidKey
from zyre.security.credential import SIGNATURE_SIZE, decode_signature, encode_signature
from zyre.security.keys import decode_key, encode_key
from zyre.wire.zpl import Setting

__all__ = ["MAX_REVOKED_KEYS", "NONE_REVOKED", "Revocations", "read_revocations"]

#: Maximum number of revoked keys; the list then has 128 KiB. An authority with more revoked keys should be replaced by
#: a new one.
MAX_REVOKED_KEYS: Final = 4096

_PURPOSE: Final = b"zyre revocations 1\0"
_ABOUT: Final = struct.Struct(">QI")
_KEY: Final = 32
_ROOT: Final = "revocations"


class Revocations(NamedTuple):
    """A signed list of revoked keys. ``keys`` are the public keys as text (Z85)."""

    version: int
    keys: frozenset[str]
    signature: bytes

    @property
    def signed(self) -> bytes:
        """The bytes that the authority signs."""
        return _PURPOSE + self._body()

    def _body(self) -> bytes:
        keys = sorted(decode_key(key) for key in self.keys)
        return _ABOUT.pack(self.version, len(keys)) + b"".join(keys)

    def pack(self) -> bytes:
        """Encode the list of revoked keys, to be sent to other nodes."""
        return self._body() + self.signature

    @classmethod
    def unpack(cls, data: bytes) -> Revocations:
        """Decode a list of revoked keys from another node, without verifying the signature. Raises DecodeError."""
        if len(data) < _ABOUT.size + SIGNATURE_SIZE:
            raise DecodeError("a revocation list is too short")
        version, count = _ABOUT.unpack_from(data)
        if count > MAX_REVOKED_KEYS or len(data) != _ABOUT.size + count * _KEY + SIGNATURE_SIZE:
            raise DecodeError("a revocation list has the wrong size")
        end = _ABOUT.size + count * _KEY
        keys = frozenset(encode_key(data[at : at + _KEY]) for at in range(_ABOUT.size, end, _KEY))
        return cls(version, keys, data[end:])

    def settings(self) -> Setting:
        """The contents of the file in which this list of revoked keys is stored."""
        root = Setting(comments=["   Keys that are revoked; signed by the authority of the cluster"])
        about = root.add(_ROOT)
        about.add("version", str(self.version))
        about.add("signature", encode_signature(self.signature))
        for key in sorted(self.keys):
            about.add("key", key)
        return root


#: The list of a cluster that has revoked no keys.
NONE_REVOKED: Final = Revocations(0, frozenset(), b"")


def read_revocations(root: Setting) -> Revocations:
    """The list of revoked keys in a parsed file. The signature is not verified. Raises InvalidConfig, InvalidKey."""
    about = root.locate(_ROOT)
    keys: Iterable[Setting] = () if about is None else about.named("key")
    try:
        version = int(root.get(f"{_ROOT}/version"))
    except ValueError:
        raise InvalidConfig("the revocation list has no version number") from None
    listed = frozenset(setting.value for setting in keys)
    for key in listed:
        decode_key(key, "revoked key")
    if len(listed) > MAX_REVOKED_KEYS or not 0 < version < 1 << 63:
        raise InvalidKey("revocation list", "has an invalid version or too many keys")
    return Revocations(version, listed, decode_signature(root.get(f"{_ROOT}/signature")))
