"""Messages that deliver durable messages from the sender's disk to the receiving program (extension ``durable``).

Each stream of messages needs a higher number than the sender's previous one. The number is derived from the sender's
clock and store, but a clock can be set back and a store can be lost. The sender therefore flags a stream as NEW until
it gets the first reply. If the receiver already knows a higher stream number, it replies with TOO_LOW, and the sender
picks a higher one.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.wire.codec import Number1, Number4, Number8, number

__all__ = ["ANSWER", "ASK", "GAP", "HAVE", "LETTERS", "MESSAGE_NAMES", "NEW", "OFFER", "TOO_LOW", "Have", "Offer"]

OFFER: Final = 76
LETTERS: Final = 77
HAVE: Final = 78
MESSAGE_NAMES: Final = {OFFER: "OFFER", LETTERS: "LETTERS", HAVE: "HAVE"}

#: Flag of OFFER, the message in which the sender says which messages it still has. ASK requests a HAVE in reply.
ASK: Final = 1
#: Flag of OFFER: no message of the stream was sent yet, so its number can still change.
NEW: Final = 2
#: Flags of HAVE, the receiver's acknowledgement. ANSWER means that it is the reply to an OFFER. GAP means that some
#: messages before the last received one are missing.
ANSWER: Final = 1
GAP: Final = 2
#: Flag of HAVE, used only in the reply to an OFFER with NEW. It tells the sender to pick a stream number above the
#: value in the field ``arrived``.
TOO_LOW: Final = 4

#: A stream or message number of at most 2**62. The limit leaves a wide margin below 2**63 - 1, the largest integer that
#: SQLite can store.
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
