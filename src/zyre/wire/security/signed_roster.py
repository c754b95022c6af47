"""The format of the signatures on roster entries and relayed shouts, in a cluster with a certificate authority. This
module only encodes and decodes them, and does not verify them.

Specified in docs/reference/protocol/wire-roster.md.
"""

from __future__ import annotations

from hashlib import blake2b
from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.wire.codec import Layout, raw
from zyre.wire.relay import Relayed
from zyre.wire.roster import Member, escape, unescape

__all__ = ["NO_SIGNATURE", "SALT_SIZE", "SignedCopy", "SignedEntry", "digest_of"]

Signature: TypeAlias = Annotated[bytes, raw(64)]
Digest: TypeAlias = Annotated[bytes, raw(32)]

NO_SIGNATURE: Final = bytes(64)
SALT_SIZE: Final = 16


class SignedEntry(NamedTuple):
    """A roster entry with the certificate and the signature of the member that it describes. If a node reports about
    another member, it cannot sign for that member, so such an entry ends before ``certificate``.
    """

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
    """The fields of a RELAYED message with the sender's signature. The signature covers a hash of the contents rather
    than the contents themselves, so a node can strip the contents without invalidating it.
    """

    copy: Relayed
    salt: bytes
    """Random bytes that are hashed with the contents, so that a node that gets only ``digest`` cannot check guesses of
    the contents. The salt is removed together with the contents.
    """
    digest: Digest
    signature: Signature = NO_SIGNATURE

    @property
    def blank(self) -> SignedCopy:
        """This message without its contents and salt, to be forwarded to nodes that may not join the group."""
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
