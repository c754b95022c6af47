"""Distinguishes the processes of a node, and detects two that run at the same time (extension ``incarnation``).

Specified in docs/reference/protocol/wire-membership.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from zyre.support.light.tuples import NamedTuple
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
    """Return the value of the header for a HELLO. If a node is told to connect to an endpoint, it does not know which
    peer is there: it then sends the endpoint as ``dialled``. The peer repeats ``dialled`` in its answer, so that the
    node can tell to which of its attempts the answer belongs."""
    digits = f"{incarnation:0{_DIGITS}x}"
    if not answer and not dialled:
        return digits
    return f"{digits} {_ANSWER if answer else _DIAL} {dialled}".rstrip()


def read_incarnation(headers: Mapping[str, str]) -> tuple[int, bool]:
    """The number of the sender's process, and whether this HELLO is an answer. ``(0, False)`` if the header is missing
    or malformed."""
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
