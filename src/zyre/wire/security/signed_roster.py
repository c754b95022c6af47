"""The proofs that follow entries and relayed shouts in a cluster with an authority. This module verifies nothing.

Specified in docs/reference/protocol/wire-roster.md.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

from zyre.support.light.hashes import blake2b
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Layout, raw
from zyre.wire.relay import Relayed
from zyre.wire.roster import Member, escape, unescape

__all__ = ["NO_SIGNATURE", "SALT_SIZE", "SignedCopy", "SignedEntry", "digest_of"]

Signature: TypeAlias = Annotated[bytes, raw(64)]
Digest: TypeAlias = Annotated[bytes, raw(32)]

NO_SIGNATURE: Final = bytes(64)
SALT_SIZE: Final = 16


class SignedEntry(NamedTuple):
    """An entry that its member has made. Reports of other nodes about a member end before ``certificate``."""

    member: Member
    certificate: bytes = b""
    signature: Signature = NO_SIGNATURE

    @property
    def signed(self) -> bytes:
        return b"zyre entry 1\0" + _ENTRY.encode(self)[: -len(NO_SIGNATURE)]

    def encode(self) -> bytes:
        return escape(_ENTRY.encode(self))

    @staticmethod
    def decode(entry: bytes) -> SignedEntry:
        """Raises DecodeError."""
        return _ENTRY.decode(unescape(entry))


class SignedCopy(NamedTuple):
    """The fields of RELAYED. The signature covers only the digest of the contents, so a node can remove these."""

    copy: Relayed
    salt: bytes
    """Keeps nodes without the contents from testing guesses against the digest. Empty in a blank copy."""
    digest: Digest
    signature: Signature = NO_SIGNATURE

    @property
    def blank(self) -> SignedCopy:
        """The copy for a node that may not join the group."""
        return self._replace(copy=self.copy._replace(contents=()), salt=b"")

    @property
    def signed(self) -> bytes:
        return b"zyre shout 1\0" + self.blank.encode()[: -len(NO_SIGNATURE)]

    def encode(self) -> bytes:
        return _COPY.encode(self)

    @staticmethod
    def decode(fields: bytes) -> SignedCopy:
        """Raises DecodeError."""
        return _COPY.decode(fields)


class _Salted(NamedTuple):
    salt: bytes
    contents: tuple[tuple[bytes, ...], ...]


_ENTRY: Final = Layout(SignedEntry)
_COPY: Final = Layout(SignedCopy)
_SALTED: Final = Layout(_Salted)


def digest_of(copy: Relayed, salt: bytes) -> bytes:
    return blake2b(_SALTED.encode(_Salted(salt, copy.contents)), digest_size=32).digest()
