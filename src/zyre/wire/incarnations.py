"""The HELLO header and the messages of the extension ``incarnation``. An incarnation is a number that identifies one
process of a node. With it, peers recognise a restart, and detect two processes that use the same UUID at once.

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from zyre.wire.codec import Number8, ShortStr

__all__ = [
    "COLLISION",
    "INCARNATION_HEADER",
    "MESSAGE_NAMES",
    "TWIN",
    "Rival",
    "Twin",
    "format_incarnation",
    "read_dialled",
    "read_incarnation",
]

INCARNATION_HEADER: Final = "X-ZYRE-INC"
TWIN: Final = 45
COLLISION: Final = 46

MESSAGE_NAMES: Final = {TWIN: "TWIN", COLLISION: "COLLISION"}

_DIGITS: Final = 16
_ANSWER: Final = "answer"
_DIAL: Final = "dial"


class Twin(NamedTuple):
    """Reports that another node with the receiver's UUID is running at ``endpoint``."""

    endpoint: ShortStr


class Rival(NamedTuple):
    """The content of COLLISION: another running process with the sender's UUID."""

    incarnation: Number8
    endpoint: ShortStr
    name: ShortStr


def format_incarnation(incarnation: int, *, answer: bool = False, dialled: str = "") -> str:
    """Return the value of the incarnation header for a HELLO. ``answer`` says that the HELLO is a reply to the peer's.

    When a node connects to an endpoint that the program has given, it does not know yet which peer is there. It then
    passes that endpoint as ``dialled``, and the peer echoes it in its reply, so that the node can match the reply to
    its connection attempt.
    """
    digits = f"{incarnation:0{_DIGITS}x}"
    if not answer and not dialled:
        return digits
    return f"{digits} {_ANSWER if answer else _DIAL} {dialled}".rstrip()


def read_incarnation(headers: Mapping[str, str]) -> tuple[int, bool]:
    """Return the sender's incarnation (the number of its process) from the headers of a HELLO, and whether the HELLO is
    a reply. Returns ``(0, False)`` if the header is missing or malformed.
    """
    digits, *more = headers.get(INCARNATION_HEADER, "").split()[:2] or [""]
    try:
        incarnation = int(digits, 16) if len(digits) == _DIGITS else 0
    except ValueError:
        return 0, False
    return max(incarnation, 0), incarnation > 0 and more == [_ANSWER]


def read_dialled(headers: Mapping[str, str]) -> str:
    """Return the field ``dialled`` of the header; empty if there is none. See ``format_incarnation``."""
    words = headers.get(INCARNATION_HEADER, "").split(maxsplit=2)
    return words[2] if len(words) == 3 and words[1] in (_ANSWER, _DIAL) else ""
