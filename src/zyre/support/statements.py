"""Tells from a caller's bytecode whether it keeps the result of a call."""

from __future__ import annotations

import sys
from functools import lru_cache
from opcode import opname
from types import FrameType
from typing import Final, NamedTuple

__all__ = ["Statement", "discarding_statement"]

#: An instruction with one of these words in its name may keep a value, or decide something by it.
_KEEPING: Final = ("STORE", "RETURN", "YIELD", "JUMP", "ITER", "SEND", "RAISE")


class Statement(NamedTuple):
    """The rest of a statement, as offsets in the bytecode ``code``."""

    code: bytes
    start: int
    end: int

    @property
    def is_running(self) -> bool:
        """Whether the calling thread is in a function that this statement has called."""
        frame: FrameType | None = sys._getframe(1)
        while frame is not None and not (self.start < frame.f_lasti < self.end and frame.f_code.co_code == self.code):
            frame = frame.f_back
        return frame is not None


def discarding_statement(frame: FrameType) -> Statement | None:
    """Return the statement that a frame is running if it discards its result, as ``print(...)`` does. Return None if it
    assigns, returns or tests the result."""
    return _scan(frame.f_code.co_code, frame.f_lasti)


@lru_cache(1024)
def _scan(code: bytes, start: int) -> Statement | None:
    for offset in range(start + 2, len(code), 2):
        name = opname[code[offset]]
        if name == "POP_TOP":
            return Statement(code, start, offset)
        if any(word in name for word in _KEEPING):
            break
    return None
