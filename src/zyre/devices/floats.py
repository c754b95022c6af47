"""Finds the numbers that a board with 32-bit floats would read as infinity. The board has no memory for this check."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from typing import Final

from zyre.errors import UsageError

__all__ = ["require_float32"]

#: Just below the largest float of 32 bits, because MicroPython's parser may round the last digits up.
_LARGEST: Final = 3.4e38
#: Only frames that match are parsed.
_MAY_BE_LARGER: Final = re.compile(rb"[0-9][eE]\+?[0-9]|[0-9]{39}")


def require_float32(content: Sequence[bytes]) -> None:
    """Raise UsageError if a frame is JSON with a float that 32 bits cannot hold."""
    for frame in filter(_MAY_BE_LARGER.search, content):
        for text in _floats_in(frame):
            if abs(float(text)) > _LARGEST:
                raise UsageError(f"the number {text:.30} is too large for the 32-bit floats of the device")


def _floats_in(frame: bytes) -> list[str]:
    floats: list[str] = []
    try:
        json.loads(frame.decode(), parse_float=floats.append)
    except ValueError, RecursionError:  # the frame is not JSON
        return []
    return floats
