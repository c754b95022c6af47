"""The knock: a UDP datagram with which ``zyre doctor`` asks a node to answer diagnostic queries. See
``zyre.doctor.messages``.

It arrives on the port for beacons. Nodes of other implementations ignore it.
"""

from __future__ import annotations

from typing import Final

from zyre.wire.discovery.beacon import MAX_SIZE

__all__ = ["KNOCK_SIZE", "KNOCK_START", "QUESTION", "QUESTION_ID", "is_knock"]

KNOCK_START: Final = b"ZYD\x01"
#: Size of a knock in bytes. A knock is as large as the sockets for beacons allow, so that the reply is never larger
#: than the request.
KNOCK_SIZE: Final = MAX_SIZE

#: The first frame of a query that ``zyre doctor`` sends over its own TCP connection, without a HELLO. It looks like the
#: header of a 36/ZRE message with an unknown id, so other implementations ignore it. The reply begins with the same
#: frame, and comes back over the same connection.
QUESTION: Final = b"\xaa\xa1\x60\x01"
QUESTION_ID: Final = QUESTION[2:3]


def is_knock(data: bytes) -> bool:
    return data[:4] == KNOCK_START
