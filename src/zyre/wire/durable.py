"""Messages that deliver durable messages from the sender's disk to the receiving program (extension ``durable``).

The number of a stream comes from the sender's clock and store, and both can go back. So the sender offers a stream as
NEW until its first answer. If the receiver knows a later stream, it answers with TOO_LOW, and the sender takes a higher
number.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Number1, Number4, Number8, number

__all__ = ["ANSWER", "ASK", "GAP", "HAVE", "LETTERS", "MESSAGE_NAMES", "NEW", "OFFER", "TOO_LOW", "Have", "Offer"]

OFFER: Final = 76
LETTERS: Final = 77
HAVE: Final = 78
MESSAGE_NAMES: Final = {OFFER: "OFFER", LETTERS: "LETTERS", HAVE: "HAVE"}

#: Flag of the message OFFER, which tells the receiver which messages the sender has: the receiver must answer with
#: HAVE.
ASK: Final = 1
#: Flag of OFFER: no message of the stream was sent yet, so its number can still change.
NEW: Final = 2
#: Flags of the message HAVE, which tells the sender which messages have arrived. ANSWER: it answers an OFFER. GAP: some
#: messages before the last received one are missing.
ANSWER: Final = 1
GAP: Final = 2
#: Flag of HAVE, only in the answer to NEW: the stream needs a higher number than the one in the field ``arrived``.
TOO_LOW: Final = 4

#: Highest stream or message number. SQLite stores signed integers up to 2**63 - 1, so this leaves a wide margin.
_Number: TypeAlias = Annotated[int, number("Q", 0, 1 << 62)]


class Offer(NamedTuple):
    """Tells the receiver which messages of a stream the sender still has."""

    flags: Number1
    stream: _Number
    after: Number8
    first: _Number


class Have(NamedTuple):
    """Tells the sender which messages of a stream the receiver has, and how many more it accepts."""

    flags: Number1
    stream: Number8
    arrived: Number8
    taken: Number8
    messages: Number4
    octets: Number8
