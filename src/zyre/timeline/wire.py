"""Messages of timelines, numbers big-endian.

    Digest      version, 1 byte | 1 | wants an answer, 1 | count, 2 | for each timeline: name, stamp, 8 | writer, 16
    NamedPlan   version | 2 | name | stamp, 8 | writer, 16 | count, 1 | for each cue: at, 8 | position, 8 | speed, 8

Names are strings with one byte for their length. A second frame has a ``Reach``. If a plan is sent to a single peer in
reply to its digest, ``ANSWER`` follows as a third frame.

A message from or to an outsider (see ``outsiders``) has three frames instead: ``OUTSIDE``, a Digest or a NamedPlan, and
the sender's present time as a double.
"""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple

from zyre.timeline.plan import Plan, Rank
from zyre.wire.codec import Codec, Count, ShortStr

__all__ = ["ANSWER", "CODEC", "Digest", "NamedPlan", "OUTSIDE"]


class Digest(NamedTuple):
    """The rank of the sender's plan for each timeline. So the receiver can see which of its plans are outdated."""

    wants_answer: bool
    ranks: Annotated[dict[ShortStr, Rank], Count("H")]


class NamedPlan(NamedTuple):
    """The plan of one timeline."""

    name: ShortStr
    plan: Plan


CODEC: Final[Codec[Digest | NamedPlan]] = Codec(Digest, NamedPlan, begin=b"\1")  # version 1
ANSWER: Final = b"\x01"
OUTSIDE: Final = b"\x02"
