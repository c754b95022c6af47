"""The message between two partners in a tree. Specified in docs/reference/protocol/wire-tree.md."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.wire.fields import Cursor, pack_string

__all__ = ["Branch", "decode_branch", "encode_branch"]

#: The sender has the receiver as a partner. A message without any flag ends the partnership.
OPEN: Final = 1
#: The sender has chosen the receiver. A partnership lasts as long as one side sets this flag.
KEEP: Final = 2
#: The receiver is the sender's parent.
CHILD: Final = 4
#: The receiver must send its digest, and a message with ANSWER.
ASKS: Final = 8
ANSWER: Final = 16
#: The sender has the content that the other users had when it opened the object.
INFORMED: Final = 32
#: To a parent: the sender or a member below it waits for further waves.
DEMAND: Final = 64
#: To a child: its answer to the previous wave has reached the root.
COUNTED: Final = 128

_FIELDS: Final = struct.Struct(">BQI")


class Branch(NamedTuple):
    """The sender's whole view of a partnership, so each message replaces all earlier ones."""

    flags: int = 0
    wave: int = 0
    """To a child, the latest wave. To a parent, the latest wave that the sender has answered."""
    members: int = 0
    """To a child, the result of the previous wave. To a parent, the number of members that the answer stands for."""


def encode_branch(name: str, branch: Branch) -> bytes:
    return pack_string(name) + _FIELDS.pack(*branch)


def decode_branch(frames: Sequence[bytes | memoryview]) -> tuple[str, Branch] | None:
    """Returns the name of the object and the message, or None if it is truncated."""
    try:
        fields = Cursor(bytes(frames[0]) if frames else b"")
        return fields.string("name"), Branch(*_FIELDS.unpack(fields.raw(_FIELDS.size, "branch")))
    except DecodeError:
        return None
