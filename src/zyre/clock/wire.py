"""Messages of the cluster clock: fixed layouts in one frame, integers and floats big-endian.

    version, 1 byte | kind, 1 | ...

    1 Here      ... | standing | flags, 1                    to each peer that enters
    2 Ask       ... | standing | asked, 8                    asks for the time
    3 Answer    ... | standing | asked, 8 | received, 8      ``time`` is when the answer was sent
    4 Delayed   ... | moment, 8 | group | sent               the other frames are the content
    5 Ready, 6 Start, 7 Broken
                ... | start, 8 | group | name | number of arrivals, 2 | for each: peer, 16 | time, 8

    standing    timescale, 8 | born, 8 | reference, 16 | term, 4 | reign, 8 | hops, 1 | error, 8 | time, 8
    sent        timescale, 8 | time, 8                       as the sender's program read it

A frame may be longer than this, for additions by later versions. Other versions and kinds are ignored. Groups and names
are strings with one byte for their length.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.identity import PeerId
from zyre.wire.codec import Codec, Count, Number1, Number4, ShortStr, number, raw

__all__ = [
    "CLAIM",
    "CODEC",
    "GREETING",
    "Answer",
    "Arrivals",
    "Ask",
    "Broken",
    "Delayed",
    "Here",
    "Message",
    "Ready",
    "Standing",
    "Start",
]

#: Flags of Here. With GREETING, the sender asks for a Here in return. With CLAIM, the sender tells the receiver to give
#: up its timescale and follow the sender.
GREETING: Final = 1
CLAIM: Final = 2

#: Maximum valid time in seconds, about 30,000 years. The limit keeps calculations with a peer's times from overflowing.
_MAX_TIME_SECONDS: Final = 1e12


_Time: TypeAlias = Annotated[float, number("d", -_MAX_TIME_SECONDS, _MAX_TIME_SECONDS)]
_Duration: TypeAlias = Annotated[float, number("d", 0, _MAX_TIME_SECONDS)]


class Standing(NamedTuple):
    """The report of a node about its clock."""

    timescale: Annotated[bytes, raw(8)]
    """Random bytes that identify the timescale: the common time of nodes that follow one reference."""
    born: _Time
    """The time at which the timescale began."""
    reference: PeerId
    """The node that defines the timescale with its clock."""
    term: Number4
    """How often the reference of this timescale was replaced by another node."""
    reign: _Duration
    """Seconds for which ``reference`` has been the reference, as far as the sender knows."""
    hops: Number1
    """Number of steps from the sender to the reference; 0 for the reference itself."""
    error: _Duration
    """Largest possible difference in seconds between ``time`` and the time of the reference."""
    time: _Time
    """The sender's estimate of the time."""


class Here(NamedTuple):
    """Tells a peer about the sender's clock."""

    standing: Standing
    flags: Number1


class Ask(NamedTuple):
    """Asks a peer for the time."""

    standing: Standing
    asked: _Time
    """Time at which the request was sent, by the local clock of the node that sent it."""


class Answer(NamedTuple):
    """The answer to ``Ask``, with the time of the sender."""

    standing: Standing
    asked: _Time
    received: _Time
    """Cluster time at which the request arrived, as estimated by the node that answers."""


class Delayed(NamedTuple):
    """First frame of a message that programs get at ``moment``. ``group`` is empty for a whisper."""

    moment: _Time
    group: ShortStr
    timescale: Annotated[bytes, raw(8)]
    """The timescale to which ``moment`` and ``sent`` belong."""
    sent: _Time


class Arrivals(NamedTuple):
    """The nodes that have arrived at a barrier, and the time of each arrival."""

    start: _Time
    group: ShortStr
    name: ShortStr
    arrivals: Annotated[dict[PeerId, _Time], Count("H")]


class Ready(Arrivals):
    """The sender waits at the barrier."""


class Start(Arrivals):
    """The common start is decided."""


class Broken(Arrivals):
    """The sender has stopped waiting, so that the barrier fails for all nodes."""


Message: TypeAlias = Here | Ask | Answer | Delayed | Ready | Start | Broken

CODEC: Final[Codec[Message]] = Codec(Here, Ask, Answer, Delayed, Ready, Start, Broken, begin=b"\1")  # version 1
