"""Messages that keep a node's groups and headers up to date at its peers (extension ``news``).

36/ZRE sends JOIN and LEAVE once, and headers only in HELLO. These messages announce changed headers, and check that a
peer knows the current groups and headers.

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import blake2b
from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.wire.codec import Dictionary, Number1, Number8, raw
from zyre.wire.fields import pack_longstr, pack_strings

__all__ = [
    "ASK",
    "CHANGE",
    "CHECK",
    "CONFIRM",
    "FOLLOW",
    "MESSAGE_NAMES",
    "TELL",
    "Change",
    "Check",
    "Confirm",
    "Follow",
    "Tell",
    "digest_of",
]

CHANGE: Final = 40
CHECK: Final = 41
CONFIRM: Final = 42
ASK: Final = 43
TELL: Final = 44
FOLLOW: Final = 47

MESSAGE_NAMES: Final = {
    CHANGE: "CHANGE",
    CHECK: "CHECK",
    CONFIRM: "CONFIRM",
    ASK: "ASK",
    TELL: "TELL",
    FOLLOW: "FOLLOW",
}

_DIGEST_SIZE: Final = 8
_Digest: TypeAlias = Annotated[bytes, raw(_DIGEST_SIZE)]


class Change(NamedTuple):
    """Changed and removed headers, and a hash of all headers after the change."""

    version: Number8
    digest: _Digest
    changed: Dictionary
    removed: tuple[str, ...]


class Check(NamedTuple):
    """A hash of the sender's groups and headers, with which a peer can check what it knows."""

    version: Number8
    digest: _Digest


class Confirm(NamedTuple):
    """Confirms that the sender knows the receiver's groups and headers, up to the change ``version``."""

    version: Number8


class Tell(NamedTuple):
    """All groups and headers of the sender. ``status`` counts its group changes."""

    version: Number8
    status: Number1
    groups: tuple[str, ...]
    headers: Dictionary


class Follow(NamedTuple):
    """Adds one pattern to the sender's header X-PATTERNS, or removes it."""

    is_added: bool
    word: str


def digest_of(groups: Iterable[str], headers: Mapping[str, str]) -> bytes:
    """A hash of groups and headers. Their order does not matter."""
    digest = blake2b(pack_strings(sorted(groups)), digest_size=_DIGEST_SIZE)
    for name in sorted(headers):
        digest.update(pack_longstr(name) + pack_longstr(headers[name]))
    return digest.digest()
