"""Numbered messages, which checkers recognize and follow from the sender to the receiver.

Steps of a scenario send them. The first frame begins with a mark that other programs do not use. So a program under
test may send any other text, such as the colour ``#000000``, as often as it likes.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

__all__ = ["message", "number_of"]

_MARK: Final = b"\0#"


def message(number: int, size: int = 0) -> tuple[bytes, ...]:
    """The frames of a test message: the mark with its ``number`` and, unless ``size`` is 0, a second frame of that many
    bytes."""
    first = _MARK + b"%d" % number
    if not size:
        return (first,)
    words = b"%d " % number
    return first, (words * (size // len(words) + 1))[:size]


def number_of(content: Sequence[bytes]) -> int | None:
    """The number of a test message; None for any other message."""
    if not content or not content[0].startswith(_MARK):
        return None
    digits = content[0][len(_MARK) :]
    return int(digits) if digits.isdigit() else None
