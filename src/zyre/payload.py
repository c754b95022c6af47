"""Codecs convert between Python objects and the frames of a message.

    node.whisper(peer, {"x": 1}, codec="json")         encodes each object as one frame
    event.json()                                       decodes a frame; or event.decode("msgpack")
    node.whisper(peer, {"image": array})               arrays and dicts need no codec
    event.unpack()                                     returns them

A codec is given by its name, or as an object with ``name``, ``encode`` and ``decode``. The built-in codecs never run
code that a peer has chosen; that is why pickle is not among them. Invalid data from a peer raises PayloadError, but
only when the receiver decodes the data.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cache
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias

from zyre.errors import InvalidConfig, InvalidFrame, InvalidPayload, PayloadError

if TYPE_CHECKING:
    from zyre.identity import PeerId

__all__ = [
    "Codec",
    "Frame",
    "FromPeer",
    "Join",
    "Payload",
    "codec_of",
    "encode_content",
    "encode_frames",
    "encode_objects",
    "plain_number",
]


class _Buffer(Protocol):
    def __buffer__(self, flags: int, /) -> memoryview: ...


class _Array(Protocol):
    def __array__(self) -> Any: ...


Frame: TypeAlias = bytes | str | bytearray | memoryview | _Buffer | _Array | Mapping[Any, Any]
"""Types that a program may use for one frame of a message."""

Join: TypeAlias = Callable[[list[bytes | memoryview]], bytes | memoryview]
"""The type of a function that copies several byte buffers into one immutable frame, such as ``b"".join``."""

#: Error messages name the codec that failed. Arrays and dicts are sent without a codec, so their errors use this text
#: instead.
_ARRAYS = "array data"


class Codec(Protocol):
    """Encodes objects as frames, and decodes them. If it raises an exception, callers get InvalidPayload or
    PayloadError instead.
    """

    @property
    def name(self) -> str:
        """The name of the codec in error messages."""

    def encode(self, value: Any) -> bytes:
        """Encode an object as one frame."""

    def decode(self, frame: bytes) -> Any:
        """Decode the object in a frame."""


class _Json:
    """JSON (RFC 8259) in UTF-8, with the standard library. It refuses NaN and the infinities, because they are not
    valid JSON."""

    name = "json"

    def __init__(self) -> None:
        import json

        encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=plain_number)
        self._write = encoder.encode
        decoder = json.JSONDecoder(parse_constant=_refuse_constant)
        self._read = decoder.decode
        self._scan: Callable[[str, int], tuple[Any, int]] = decoder.scan_once  # type: ignore[attr-defined]

    def encode(self, value: Any) -> bytes:
        return self._write(value).encode()

    def decode(self, frame: bytes) -> Any:
        text = frame.decode()
        # ``scan_once`` decodes a short value in a third of the time of ``decode``, but does not skip white space around
        # the value. So try it first, and fall back to ``decode`` if it has not consumed the whole text.
        try:
            value, end = self._scan(text, 0)
        except StopIteration:
            end = -1
        return value if end == len(text) else self._read(text)


def plain_number(value: object) -> object:
    """Convert a NumPy number to a Python number, and raise TypeError for any other value. Pass this function as the
    ``default`` argument of a JSON encoder.
    """
    from zyre.conversion.arrays import plain

    return plain.plain_number(value)


def _refuse_constant(constant: str) -> None:
    raise ValueError(f"{constant} is not JSON")


class _MsgPack:
    """MessagePack, with the library msgspec."""

    name = "msgpack"

    def __init__(self) -> None:
        from msgspec import msgpack  # imported late to keep ``import zyre`` fast

        self.encode: Callable[[Any], bytes] = msgpack.encode
        self.decode: Callable[[bytes], Any] = msgpack.decode


_KINDS: dict[str, Callable[[], Codec]] = {"json": _Json, "msgpack": _MsgPack}
_made: dict[str, Codec] = {}


def codec_of(codec: str | Codec) -> Codec:
    """Return the codec with this name; a codec object is returned unchanged. Raises InvalidConfig."""
    if not isinstance(codec, str):
        if all(hasattr(codec, part) for part in ("name", "encode", "decode")):
            return codec
        raise InvalidConfig(f"a codec must be a name, or an object with name, encode and decode; {codec!r} is neither")
    made = _made.get(codec)
    if made is None:
        kind = _KINDS.get(codec)
        if kind is None:
            raise InvalidConfig(f"unknown codec {codec!r}; choose from: {', '.join(_KINDS)}")
        made = _made[codec] = kind()
    return made


def encode_objects(codec: str | Codec, values: Sequence[object]) -> tuple[bytes, ...]:
    """Encode each object as one frame. Raises InvalidPayload, InvalidConfig."""
    made = codec_of(codec)
    frames = []
    for index, value in enumerate(values):
        try:
            frames.append(made.encode(value))
        except Exception as error:
            remedy = "send arrays without codec=, and convert other objects with zyre.conversion.to_plain()"
            raise InvalidPayload(made.name, index, f"{error}; {remedy}") from error
    return tuple(frames)


def encode_content(values: tuple[Any, ...], codec: str | Codec | None, join: Join = b"".join) -> tuple[bytes, ...]:
    """Convert the arguments of a send to frames. If ``codec`` is given, the values may be any objects that it can
    encode. Otherwise each value must be a Frame. Raises InvalidFrame, InvalidPayload, InvalidConfig.
    """
    return encode_frames(values, join) if codec is None else encode_objects(codec, values)


class FromPeer:
    """Base class of everything that comes from a ``peer``, or is about that peer."""

    __slots__ = ()

    peer: PeerId

    @property
    def via(self) -> PeerId | None:
        """If the peer is a guest, the node that represents it; otherwise None. Guests, such as web browsers, have no
        node of their own.
        """
        return self.peer.via


class Payload(FromPeer):
    """A message. ``content`` has its frames, which may contain encoded objects, and ``peer`` is the sender."""

    __slots__ = ()

    content: tuple[bytes, ...]

    def decode(self, codec: str | Codec, frame: int = 0) -> Any:
        """Decode the object in frame number ``frame``. Sender and receiver must use the same codec.

        Raises:
            PayloadError: if the message has no such frame, or its content is not valid for the codec.
            InvalidConfig: if there is no such codec.
        """
        made = codec_of(codec)
        if not 0 <= frame < len(self.content):
            raise PayloadError(made.name, frame, self.peer, _frame_count(len(self.content)))
        try:
            return made.decode(self.content[frame])
        except Exception as error:  # includes RecursionError, which deeply nested data causes
            raise PayloadError(made.name, frame, self.peer, _why_invalid(self.content[frame], error)) from error

    def unpack(self, frame: int = 0, *, copy: bool = True) -> Any:
        """Return the array or dict that was sent as frame number ``frame``.

        Arrays are NumPy arrays with the sender's type and shape, or memoryviews if NumPy is not installed. They are
        writable copies. With ``copy=False`` they are read-only views of the message, which stay valid as long as the
        program keeps them.

        Raises PayloadError if the frame is missing or invalid.
        """
        views = self.view
        if not 0 <= frame < len(views):
            raise PayloadError(_ARRAYS, frame, self.peer, _frame_count(len(views)))
        try:
            return _load_unpack()(views[frame], copy)
        except Exception as error:
            raise PayloadError(_ARRAYS, frame, self.peer, str(error) or type(error).__name__) from error

    @property
    def text(self) -> str:
        """The first frame as text, for messages that consist of one text. Bytes that are not UTF-8 are replaced by
        U+FFFD.
        """
        return self.content[0].decode("utf-8", "replace") if self.content else ""

    @property
    def view(self) -> tuple[memoryview, ...]:
        """The frames as read-only views. Frames of 64 KiB and more are not copied from the receive buffer, unless the
        program also uses ``content``.
        """
        return tuple(map(memoryview, self.content))

    def json(self, frame: int = 0) -> Any:
        """Decode the JSON value in frame number ``frame``. Raises PayloadError if the frame is missing or invalid."""
        return self.decode("json", frame)


def encode_frames(frames: tuple[Frame, ...], join: Join = b"".join) -> tuple[bytes, ...]:
    """Convert the frames that a program wants to send to bytes. Text is encoded as UTF-8.

    Frames that the program could change later are copied by ``join``. Raises InvalidFrame, InvalidPayload.
    """
    for frame in frames:
        if type(frame) is not bytes:
            if len(frames) == 1:
                return (_encode_frame(0, frame, join),)
            return tuple([_encode_frame(index, frame, join) for index, frame in enumerate(frames)])
    return frames  # type: ignore[return-value]  # all frames were just seen to be bytes


def _encode_frame(index: int, frame: object, join: Join) -> Any:
    if isinstance(frame, str):
        return frame.encode("utf-8", "surrogateescape")
    if isinstance(frame, bytes):
        return bytes(frame)
    if isinstance(frame, (bytearray, memoryview)):
        view = memoryview(frame)
        return join([view.cast("B") if view.c_contiguous and view.nbytes else bytes(view)])
    try:
        parts = _load_pack()(frame)
    except Exception as error:  # the __array__ of a program's object may raise anything
        raise InvalidPayload(_ARRAYS, index, str(error)) from error
    if parts is None:
        raise InvalidFrame(index, frame, "codec='json'; zyre.conversion.to_plain() converts a dataclass for that")
    return join(parts)


# The modules for arrays are imported on first use, to keep ``import zyre`` fast. These loaders are cached, because an
# import statement would cost a microsecond for every message.
@cache
def _load_pack() -> Callable[[object], list[bytes | memoryview] | None]:
    from zyre.conversion.arrays.packing import pack

    return pack


@cache
def _load_unpack() -> Callable[[memoryview, bool], Any]:
    from zyre.conversion.arrays.unpacking import unpack

    return unpack


def _why_invalid(frame: bytes, error: Exception) -> str:
    from zyre.conversion.arrays.layout import MARK

    if frame[: len(MARK)] == MARK:
        return "it was sent without a codec: read it with unpack()"
    return str(error) or type(error).__name__


def _frame_count(count: int) -> str:
    return f"the message has {count} frame{'s' * (count != 1)}"
