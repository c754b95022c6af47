"""Messages: immutable tuples of bytes.

libzmq transfers frames; a ``Message`` has all frames of one message. It is a non-empty tuple of bytes, so it can be
compared, hashed, unpacked, pickled, and used in ``match``:

    match socket.recv():
        case Message((b"GET", key)): ...
        case Message((b"PUT", key, value)): ...
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import TypeAlias

from zyre.errors import InvalidFrame
from zyre.sockets.errors import Fault, InvalidMessage, UnexpectedMessage

__all__ = ["Content", "FrameLike", "Message", "as_frame", "as_text", "encode", "only_frame"]

#: Types that are accepted as a frame. Text is encoded as UTF-8.
FrameLike: TypeAlias = bytes | str | bytearray | memoryview

#: Types that are accepted as a message: one frame, or several.
Content: TypeAlias = FrameLike | Iterable[FrameLike]

#: How the error for a frame of a wrong type suggests to encode it.
_REMEDY = "json.dumps(...)"


class Message(tuple[bytes, ...]):
    """A whole message: ``Message("hello")`` has one frame, ``Message([b"key", "value"])`` two."""

    __slots__ = ()
    __match_args__ = ("frames",)

    def __new__(cls, frames: Content) -> Message:
        """Create a message from one frame or several, and encode text. Raises InvalidFrame or InvalidMessage."""
        return tuple.__new__(cls, encode(frames))

    def __getnewargs__(self) -> tuple[tuple[bytes, ...]]:
        return (tuple(self),)

    @property
    def frames(self) -> tuple[bytes, ...]:
        """The frames as a plain tuple."""
        return tuple(self)

    @property
    def string(self) -> str:
        """The text of a message with one frame. Raises UnexpectedMessage for any other message."""
        return as_text(self, Fault("Message.string"))

    @property
    def strings(self) -> tuple[str, ...]:
        """The text of each frame. Raises UnexpectedMessage if a frame is not UTF-8."""
        return tuple(as_text((frame,), Fault("Message.strings")) for frame in self)

    def __repr__(self) -> str:
        return f"Message({self[0]!r})" if len(self) == 1 else f"Message({list(self)!r})"


def encode(content: Content) -> tuple[bytes, ...]:
    """Return the frames of ``content`` as bytes. Raises InvalidFrame or InvalidMessage.

    All frames are checked before the first one is sent, because the beginning of a message cannot be taken back.
    """
    if type(content) is Message:
        return content
    if isinstance(content, (bytes, str, bytearray, memoryview)):
        return (as_frame(0, content),)
    if not isinstance(content, Iterable) or isinstance(content, Mapping):  # a mapping would send only its keys
        raise InvalidFrame(0, content, _REMEDY, is_plain=True)
    frames = tuple(as_frame(index, frame) for index, frame in enumerate(content))
    if not frames:
        raise InvalidMessage(Fault("Message", strerror="a message has at least one frame"))
    return frames


def as_frame(index: int, frame: object) -> bytes:
    """Return ``frame`` as bytes. ``index`` is its position, for the error message."""
    if isinstance(frame, bytes):
        return frame
    if isinstance(frame, str):
        # text may carry bytes that aren't UTF-8; nodes encode it the same way
        return frame.encode("utf-8", "surrogateescape")
    if isinstance(frame, (bytearray, memoryview)):
        return bytes(frame)
    raise InvalidFrame(index, frame, _REMEDY, is_plain=True)


def as_text(message: tuple[bytes, ...], fault: Fault) -> str:
    """Return the text of a message with one frame. Otherwise raises UnexpectedMessage, which contains the message."""
    frame = only_frame(message, fault)
    try:
        return frame.decode()
    except UnicodeDecodeError as error:
        why = f"byte {error.start} of {len(frame)} is not UTF-8"
        raise UnexpectedMessage(replace(fault, strerror=why), message) from None


def only_frame(message: tuple[bytes, ...], fault: Fault) -> bytes:
    """Return the frame of a message with one frame. Otherwise raises UnexpectedMessage, which contains the message."""
    if len(message) != 1:
        why = f"a message of {len(message)} frames is not a single frame"
        raise UnexpectedMessage(replace(fault, strerror=why), message)
    return message[0]
