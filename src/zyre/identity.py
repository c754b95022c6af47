"""The identities of nodes.

A node is identified by a UUID. It is printed as 32 upper-case hexadecimal digits without dashes, as libzyre does,
because libzyre compares identities in this form in elections. The protocol itself specifies only 16 bytes.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, Self

from zyre.errors import InvalidPeer
from zyre.support.plain_text import safe

__all__ = ["NOBODY", "GuestId", "LeaderId", "NamedPeer", "PeerId", "is_same_peer", "warn_of_comparison"]

_HEX32 = re.compile(r"[0-9A-Fa-f]{32}\Z")


class PeerId(str):
    """The UUID of a node: a ``str`` of 32 upper-case hexadecimal digits.

    It compares, hashes, sorts and prints as that text, so it can be a dictionary key, a JSON value or a log field.
    """

    __slots__ = ()

    @classmethod
    def parse(cls, value: object) -> PeerId:
        """Return the identity of a peer that is given in any accepted form.

        ``value`` may be a PeerId, 32 hexadecimal digits with or without dashes, a ``uuid.UUID``, 16 bytes, an event, a
        Peer or a Node. Raises InvalidPeer for anything else.
        """
        if type(value) is cls:
            return value
        if isinstance(value, str):
            digits = value.replace("-", "")
            if _HEX32.match(digits):
                return cls(digits.upper())
        elif isinstance(value, (bytes, bytearray)):
            if len(value) == 16:
                return cls(bytes(value).hex().upper())
        else:
            inner = getattr(value, "peer", None) or getattr(value, "uuid", None)
            if inner is not None and inner is not value:
                return cls.parse(inner)
            from uuid import UUID  # this import is cheap if ``value`` is a UUID, because the module is then loaded

            if isinstance(value, UUID):
                return cls(value.hex.upper())
        raise InvalidPeer(value)

    @property
    def octets(self) -> bytes:
        """The 16 bytes that the protocol sends."""
        return bytes.fromhex(self)

    @property
    def short(self) -> str:
        """The first six digits. This is enough for people to tell nodes apart."""
        return self[:6]

    @property
    def via(self) -> PeerId | None:
        """If the peer is a guest, the node that represents it; otherwise None. Guests, such as web browsers, have no
        node of their own.
        """
        return None

    def __repr__(self) -> str:
        return f"PeerId({str(self)!r})"


class GuestId(PeerId):
    """The identity of a guest, that is, of a peer without a node of its own, such as a web browser.

    A GuestId equals the guest's plain PeerId. In addition, ``via`` is the identity of the node that represents the
    guest.
    """

    __slots__ = ("via",)

    via: PeerId

    def __new__(cls, guest: PeerId, via: PeerId) -> GuestId:
        made = super().__new__(cls, guest[:])
        made.via = via
        return made

    def __getnewargs__(self) -> tuple[PeerId, PeerId]:  # type: ignore[override]
        return PeerId(self[:]), self.via


def is_same_peer(identity: PeerId, name: str, other: object) -> bool:
    """Implement ``==`` for objects that stand for a peer, such as Peer and Leadership.

    The result is True if ``other`` is the peer's identity in any form that ``PeerId.parse`` accepts, except an event or
    a message. It is False for a name, because two peers may share a name. If ``other`` is this peer's name, event or
    message, the programmer probably expected True, so a warning is logged.

    ``PeerId`` itself keeps the faster comparison of ``str``, because every message causes several lookups by PeerId.
    """
    if isinstance(other, PeerId):
        return str.__eq__(identity, other)
    try:
        is_same = str.__eq__(identity, PeerId.parse(other))
    except InvalidPeer:
        if isinstance(other, str) and name and other == name:
            warn_of_comparison("a peer or its uuid", "a name", "compare two names, as in peer.name == name")
        return False
    # A Leadership is a tuple with ``peer``, and may be compared.
    if is_same and hasattr(other, "peer") and not isinstance(other, tuple):
        warn_of_comparison("an event", "a peer", "compare event.peer or event.name")
        return False
    return is_same


@lru_cache(maxsize=8)  # the cache logs each warning only once, even if the comparison is in a loop
def warn_of_comparison(one: str, other: str, remedy: str) -> None:
    """Log that the program has compared two kinds of things that are never equal."""
    import logging

    logging.getLogger("zyre").warning("the program compares %s with %s, which is never equal: %s", one, other, remedy)


class _IdWithName(PeerId):
    """An identity that knows the name of its peer, and compares by the rules of ``is_same_peer``."""

    __slots__ = ("name",)

    name: str

    def __new__(cls, peer: PeerId, name: str) -> Self:
        named = super().__new__(cls, peer[:])
        named.name = name
        return named

    def __getnewargs__(self) -> tuple[PeerId, str]:  # type: ignore[override]
        return PeerId(self[:]), self.name

    def __eq__(self, other: object) -> bool:
        return is_same_peer(self, self.name, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    __hash__ = PeerId.__hash__


class LeaderId(_IdWithName):
    """The identity of a leader. It is printed like any PeerId, and also equals the leader's Node and ``uuid.UUID``."""

    __slots__ = ()


class NamedPeer(_IdWithName):
    """The identity of a peer together with its name. It is printed as ``ben (A1B2C3)``, and equals the peer's
    PeerId.
    """

    __slots__ = ()

    def __str__(self) -> str:
        return self.short if self.name == self.short else f"{safe(self.name)} ({self.short})"

    __repr__ = __str__


#: Stands for an unknown identity, in events about nodes that have not identified themselves.
NOBODY: Final = PeerId("0" * 32)
