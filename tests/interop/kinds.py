"""The differences between the implementations as data, so that all of them share the same scenarios.

Some of the differences are flaws of other implementations, which our node must tolerate.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

Frames = tuple[bytes, ...]


def one_frame_at_least(content):
    """Our node sends one empty frame instead of none to other implementations, because libzyre and pyre cannot handle
    none."""
    return content or (b"",)


def first_frame(content):
    """zyre.js reads only the first content frame."""
    return one_frame_at_least(content)[:1]


def cut(text):
    """pyre sends the number of characters as the length, and truncates the text to that many bytes."""
    return text.encode()[: len(text)].decode(errors="replace")


@dataclass(frozen=True)
class Kind:
    """The differences of one implementation from the others."""

    name: str
    """Its name in the test harness."""

    default_name: Callable[[str], str]
    """The default name of a node, given its UUID."""

    hears: Callable[[Frames], Frames] = one_frame_at_least
    """The content that its application receives for the content that we send."""

    most_frames: int = 100
    """The highest number of content frames that it can send."""

    pronounce: Callable[[str], str] = str
    """How its text (names, groups, header values) arrives at other peers."""

    gone: Sequence[str] = ("EXIT",)
    """The events that it reports when a peer expires."""

    changes_sent: int = 300
    """The number of its own group changes that it survives."""

    wrong_status: int = 0
    """How many of its group changes have a status that violates 36/ZRE."""

    changes_taken: int = 300
    """The number of our group changes that it survives."""

    old_port_after_crash: bool = True
    """Whether our node may restart at once on the TCP port that its dead predecessor had.

    The DEALER to the dead node reconnects until it is closed. If it arrives after the new DEALER, which has the same
    identity, the ROUTER of libzmq ignores the new one from then on, but keeps its connection open. zyre.js closes the
    old DEALER only when the peer expires. libzyre and pyre close it when they meet the new node, but libzmq does that
    in another thread, which can be late on a busy computer."""

    reentries: int = 0
    """How often it may drop and readmit our node while that sends more than 65,535 messages."""


LIBZYRE = Kind("libzyre", default_name=lambda uuid: uuid[:6], old_port_after_crash=False)

PYRE = Kind(
    "pyre",
    default_name=lambda uuid: uuid[:6].lower(),
    pronounce=cut,
    # It does not reduce its status modulo 256, and the thread of its node crashes at the 256th change.
    changes_sent=255,
    old_port_after_crash=False,
    # It expects 0 after 65534. Our node detects this, possibly after the loss of that message.
    reentries=1,
)

ZYREJS = Kind(
    "zyrejs",
    default_name=lambda uuid: uuid[:12].lower(),
    hears=first_frame,
    most_frames=1,
    gone=("EXPIRED", "EXIT"),
    # It counts its status modulo 255.
    wrong_status=1,
    old_port_after_crash=False,
    # Like pyre. If a beacon of ours arrives while old messages are still coming in, it also adds and drops our node
    # once more, because it does not wait for a HELLO.
    reentries=2,
)

ZYRE = Kind(
    "zyre",
    default_name=lambda uuid: uuid[:6],
    hears=tuple,  # negotiated, so that messages without frames arrive as such
)
