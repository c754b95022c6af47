"""The message BUNDLE: many messages in one frame (extension ``bundle``).

A bundle is validated when it arrives, but it is split into messages only when they are read. A malformed bundle
therefore cannot make the node allocate more memory than the bundle's own size.

Specified in docs/reference/protocol/wire-delivery.md.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator, Sequence
from itertools import accumulate, chain
from typing import Any, Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.large_content import LARGE_FROM
from zyre.wire.fields import Cursor, pack_string
from zyre.wire.zre import HEADER_SIZE

__all__ = [
    "BUNDLE",
    "MESSAGE_NAMES",
    "MAX_FRAMES_PER_MESSAGE",
    "MAX_BUNDLE_MESSAGES",
    "Bundle",
    "Content",
    "decode_bundle",
    "encode_bundle",
    "size_of",
]

BUNDLE: Final = 72
MESSAGE_NAMES: Final = {BUNDLE: "BUNDLE"}
MAX_BUNDLE_MESSAGES: Final = 1024
MAX_FRAMES_PER_MESSAGE: Final = 16
"""Maximum number of frames of each message in a bundle. Messages with more frames are sent individually."""

SHOUTED: Final = 1
EQUAL: Final = 2
_HEAD: Final = struct.Struct(">BHI")

#: The frames of one message.
Content: TypeAlias = tuple[bytes, ...]


class Bundle(NamedTuple):
    group: str
    """The group of the shouts; empty for whispers."""
    frames: int
    messages: int
    body: bytes
    size: int
    """Size of every frame in bytes. 0 means that ``sizes`` has the size of each frame."""
    sizes: Sequence[int] = ()

    @property
    def has_views(self) -> bool:
        """Whether ``body`` is a memoryview of the receive buffer, which is the case if the bundle has large frames.
        ``contents`` then returns memoryviews too.
        """
        return type(self.body) is not bytes

    def contents(self) -> Iterator[Content]:
        """Iterate over the messages in order. Frames of equal size are cut out only when they are read.
        ``operator.length_hint`` returns the number of remaining messages."""
        if self.size and not self.has_views:
            return struct.iter_unpack(f"{self.size}s" * self.frames, self.body)
        ends = list(accumulate(self.sizes or [self.size] * (self.frames * self.messages)))
        pieces = map(self.body.__getitem__, map(slice, [0, *ends], ends))
        return iter(list(zip(*[pieces] * self.frames, strict=True)))


def encode_bundle(group: str, contents: Sequence[Content], join: Callable[..., Any] = b"".join) -> tuple[bytes, bytes]:
    """Encode several messages as one BUNDLE. Returns its fields, and the frame with the contents that follows them.
    ``contents`` has at most MAX_BUNDLE_MESSAGES messages, which must all have the same number of frames.
    """
    # If each message has a single frame, the comprehension takes a third of the time of ``chain``.
    frames = [frame for (frame,) in contents] if len(contents[0]) == 1 else list(chain.from_iterable(contents))
    sizes = list(map(len, frames))
    equal = sizes[0] > 0 and sizes.count(sizes[0]) == len(sizes)
    flags = (SHOUTED if group else 0) | (EQUAL if equal else 0)
    head = _HEAD.pack(flags, len(contents[0]), len(contents))
    if group:
        head += pack_string(group)
    if equal:
        del sizes[1:]
    return head + struct.pack(f">{len(sizes)}I", *sizes), join(frames)


def size_of(frame: bytes) -> int:
    """The number of messages in a BUNDLE (many messages in one frame). The frame is not checked, because this node has
    encoded it."""
    return int(_HEAD.unpack_from(frame, HEADER_SIZE)[2])


def decode_bundle(frame: bytes, contents: Sequence[bytes]) -> Bundle:
    """Decode a BUNDLE (many messages in one frame) from its first frame and the ``contents`` that follow it. Raises
    DecodeError."""
    cursor = Cursor(frame, HEADER_SIZE)
    flags, frames, messages = _HEAD.unpack(cursor.raw(_HEAD.size, "bundle"))
    if (
        flags & ~(SHOUTED | EQUAL)
        or not 0 < frames <= MAX_FRAMES_PER_MESSAGE
        or not 0 < messages <= MAX_BUNDLE_MESSAGES
    ):
        raise DecodeError("BUNDLE has unknown flags or an invalid count")
    if len(contents) != 1:
        raise DecodeError("BUNDLE does not have exactly one frame of contents")
    group = cursor.string("group") if flags & SHOUTED else ""
    pieces = frames * messages
    size = 0
    sizes: Sequence[int] = ()
    if flags & EQUAL:
        size = cursor.number4("size")
        fits = size > 0 and size * pieces == len(contents[0])
    else:
        sizes = struct.unpack(f">{pieces}I", cursor.raw(4 * pieces, "sizes"))
        fits = sum(sizes) == len(contents[0])
    if cursor.left or not fits:
        raise DecodeError("sizes in BUNDLE do not match its contents")
    if bool(flags & SHOUTED) != bool(group):
        raise DecodeError("BUNDLE of shouts has an empty group")
    body = contents[0]
    if type(body) is not bytes and (size or max(sizes)) < LARGE_FROM:
        body = bytes(body)
    return Bundle(group, frames, messages, body, size, sizes)
