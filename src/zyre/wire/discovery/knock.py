"""The knock: a datagram with which ``zyre doctor`` asks a node to answer questions. See
``zyre.remote_diagnosis.messages``.

It arrives on the port for beacons. Nodes of other implementations ignore it.
"""

from __future__ import annotations

from typing import Final

from zyre.wire.discovery.beacon import MAX_SIZE

__all__ = ["KNOCK_SIZE", "KNOCK_START", "QUESTION", "QUESTION_ID", "is_knock"]

KNOCK_START: Final = b"ZYD\x01"
#: Size in bytes of a knock, the datagram with which ``zyre doctor`` asks a node to answer. It is the largest size that
#: sockets for beacons read, so that the answer is never larger than the knock.
KNOCK_SIZE: Final = MAX_SIZE

#: The first frame of a question that ``zyre doctor`` sends over a TCP connection of its own, without a HELLO. It looks
#: like the header of a 36/ZRE message with an unknown id, so other implementations ignore it. The answer begins with
#: the same frame, and uses the same connection.
QUESTION: Final = b"\xaa\xa1\x60\x01"
QUESTION_ID: Final = QUESTION[2:3]


def is_knock(data: bytes) -> bool:
    return data[:4] == KNOCK_START
