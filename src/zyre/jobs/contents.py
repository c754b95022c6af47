"""Converts the values of jobs, results and progress reports to frames, and back.

Texts and bytes travel as they are, so that any program can read them. The frame ``5`` could thus be a text, bytes or a
number. So each frame comes with its *form*, which says how to read it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from zyre.conversion import WrongValue, from_frames, to_frames
from zyre.conversion.arrays.layout import MARK
from zyre.errors import InvalidConfig, PayloadError
from zyre.jobs.wire import Form, pack_content
from zyre.payload import Codec, Payload, encode_frames, encode_objects

__all__ = ["MAX_BYTES", "Content", "encode", "encode_returned", "pack_values", "require_size"]

MAX_BYTES: Final = 900 << 20
"""Largest size in bytes of a job, and of its result. SQLite stores at most a billion bytes in a row."""

_CODECS: Final = {"json": Form.VALUE, "msgpack": Form.MSGPACK}
_BYTES: Final = (bytes, bytearray, memoryview)


class Content(Payload):
    """A job, a result or a progress report."""

    __slots__ = ("_forms", "content")

    _forms: bytes

    @property
    def value(self) -> Any:
        """The value that was sent, or a tuple if there were several. A dataclass or model arrives as a dict.

        Raises PayloadError if the sender has used its own codec, or if zyre 1.1 or older has stored the content.
        """
        values = tuple(map(self._value_at, range(len(self.content))))
        return values if len(values) > 1 else values[0] if values else None

    def _value_at(self, index: int) -> Any:
        frame = self.content[index]
        try:
            match self._form_at(index):
                case Form.BYTES:
                    return frame
                case Form.TEXT:
                    return frame.decode("utf-8", "surrogateescape")
                case Form.VALUE:
                    return from_frames((frame,))
                case Form.TUPLE:
                    return tuple(from_frames((frame,), list[Any]))
                case Form.MSGPACK:
                    return self.decode("msgpack", index)
        except WrongValue as error:
            error.peer = self.peer
            raise
        why = "its type is not known: read it with text, content, json(), unpack() or decode(codec)"
        raise PayloadError("value", index, self.peer, why)

    def _form_at(self, index: int) -> int:
        return self._forms[index] if 0 <= index < len(self._forms) else Form.UNKNOWN

    def unpack(self, frame: int = 0, *, copy: bool = True) -> Any:
        """Return the array or dict that was sent as frame number ``frame``; see ``Payload.unpack``."""
        if self._form_at(frame) == Form.VALUE and not self.content[frame].startswith(MARK):
            return self._value_at(frame)  # a dict without arrays travels as JSON
        return super().unpack(frame, copy=copy)


def encode(values: Sequence[object], codec: str | Codec | None, name: str) -> bytes:
    """Encode each value as one frame. Errors call the values ``name``. Raises InvalidPayload, InvalidConfig."""
    if codec is not None:
        form = _CODECS.get(codec, Form.UNKNOWN) if isinstance(codec, str) else Form.UNKNOWN
        return require_size(pack_content(encode_objects(codec, values), bytes([form] * len(values))), name)
    encoded = [_encode_one(value, name) for value in values]
    return require_size(pack_content([frame for frame, _ in encoded], bytes(form for _, form in encoded)), name)


def encode_returned(result: object, codec: str | Codec | None) -> bytes:
    """Encode what the function of ``Jobs.work`` has returned. Raises InvalidPayload, InvalidConfig."""
    if codec is None and result is None:
        return pack_content(())
    if codec is None and type(result) is tuple and len(result) > 1 and all(map(_is_frame, result)):
        return encode(result, None, "result")  # such as the name and the content of a file
    return encode((result,), codec, "result")


def pack_values(frames: Sequence[bytes], name: str) -> bytes:
    """Pack frames that ``to_frames`` has encoded. Raises InvalidConfig."""
    return require_size(pack_content(frames, bytes([Form.VALUE] * len(frames))), name)


def require_size(content: bytes, name: str) -> bytes:
    if len(content) > MAX_BYTES:
        raise InvalidConfig(
            f"a {name} has at most {MAX_BYTES >> 20} MiB, not {len(content):,} bytes: send larger data with node.files"
        )
    return content


def _is_frame(value: object) -> bool:
    return isinstance(value, (str, dict, *_BYTES)) or bool(getattr(value, "ndim", 0))


def _encode_one(value: object, name: str) -> tuple[bytes, int]:
    if isinstance(value, _BYTES):
        return encode_frames((value,))[0], Form.BYTES
    if isinstance(value, str):
        with suppress(UnicodeEncodeError):
            frame = value.encode("utf-8", "surrogateescape")
            if value.isascii() or frame.decode("utf-8", "surrogateescape") == value:
                return frame, Form.TEXT
    return to_frames(value, name)[0], Form.TUPLE if type(value) is tuple else Form.VALUE
