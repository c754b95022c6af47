"""Messages that are encoded and decoded by the types of their fields.

A message is a ``typing.NamedTuple``, and a ``Codec`` knows all messages of a protocol:

    class Put(NamedTuple):
        key: str
        value: bytes
        note: str = ""

    codec: Codec[Put | Delete] = Codec(Put, Delete)  # the type tells type checkers the result of ``decode``
    codec.decode(codec.encode(Put("a", b"1")))

An encoded message begins with one byte for its kind, which is the position of its class in the codec, counted from 1.
The fields follow in order; docs/reference/protocol/wire-services.md specifies the encoding of each type.

A later version of a protocol can add fields at the end of a message, and classes at the end of a codec. A decoder
ignores fields that it does not know. If the new fields have defaults, messages without them can still be
decoded. A NamedTuple within a message cannot get new fields.

zyre's own protocols also need other encodings, such as smaller integers; see ``Form`` and the aliases such as
``Number1``. A few frequent messages bypass this module and have faster, hand-written functions.
"""

from __future__ import annotations

import math
import reprlib
import struct
from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import attrgetter
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    Final,
    NamedTuple,
    TypeAlias,
    Union,
    get_args,
    get_origin,
    get_type_hints,
)

from zyre.errors import DecodeError, UsageError
from zyre.identity import PeerId
from zyre.wire.fields import pack_longstr, pack_string, short_text

__all__ = [
    "Codec",
    "Count",
    "Dictionary",
    "Finite",
    "Form",
    "Layout",
    "Number1",
    "Number2",
    "Number4",
    "Number8",
    "Rest",
    "ShortStr",
    "number",
    "raw",
]


_COUNT: Final = struct.Struct(">I")
_TYPES: Final = (
    "bool, int, float, str, bytes, PeerId, list[T], tuple[T, ...], tuple[A, B], dict[K, V], T | None, or a NamedTuple"
)


class Form(NamedTuple):
    """The encoding of one type: a function that packs a value, and one that reads it back. To give a field a custom
    encoding, declare its type as ``Annotated[T, form]``.
    """

    pack: Callable[[Any], bytes]
    take: Callable[[bytes, int], tuple[Any, int]]
    """``take(data, offset)`` decodes one value, and returns it with the offset of the next byte. It raises IndexError
    or struct.error if the data is truncated, and ValueError if the value is invalid.
    """
    least: int
    """Minimum size of an encoded value in bytes. The decoder uses it to reject an element count that the remaining data
    cannot hold, so that a forged count cannot exhaust memory.
    """


class Count(NamedTuple):
    """An annotation that sets how the element count of a list, tuple or dictionary is encoded.

    ``code`` is the ``struct`` format of the count, and ``most`` is the largest count that is accepted. For example,
    ``Annotated[list[T], Count("B", 16)]`` has a one-byte count and at most 16 elements. If ``code`` is empty, no count
    is sent, and the elements fill the rest of the message.
    """

    code: str
    most: int = 1 << 32


_FOUR_BYTES: Final = Count("I")
#: The largest finite number.
_LARGEST: Final = math.nextafter(math.inf, 0.0)


# -- forms of values ---------------------------------------------------------------------------------------------------


def number(code: str, least: float | None = None, most: float = math.inf) -> Form:
    """Return the encoding of a number with the ``struct`` format ``code``. If ``least`` is given, the decoder rejects
    NaN and all values outside the range from ``least`` to ``most``.
    """
    layout = struct.Struct(f">{code}")
    unpack, size = layout.unpack_from, layout.size

    def take_checked(data: bytes, start: int) -> tuple[float, int]:
        value = unpack(data, start)[0]
        if not least <= value <= most:
            raise ValueError(f"is {value}")
        return value, start + size

    take = take_checked if least is not None else lambda data, start: (unpack(data, start)[0], start + size)
    return Form(layout.pack, take, size)


def raw(size: int) -> Form:
    """Return the form of bytes that always have the same size."""

    def pack(value: bytes) -> bytes:
        if len(value) != size:
            raise ValueError(f"{size} bytes are needed")
        return b"" + value

    return Form(pack, lambda data, start: _cut(data, start, size), size)


def _cut(data: bytes, start: int, size: int) -> tuple[bytes, int]:
    end = start + size
    if end > len(data):
        raise IndexError
    return data[start:end], end


def _pack_bool(value: bool) -> bytes:
    if value not in (True, False):  # ``struct`` would take any other object as True
        raise TypeError("True or False is needed")
    return b"\1" if value else b"\0"


def _pack_bytes(value: bytes) -> bytes:
    return _COUNT.pack(len(value)) + value


def _take_bytes(data: bytes, start: int) -> tuple[bytes, int]:
    return _cut(data, start + 4, _COUNT.unpack_from(data, start)[0])


def _take_str(data: bytes, start: int) -> tuple[str, int]:
    content, end = _take_bytes(data, start)
    return content.decode("utf-8", "replace"), end


def _take_short_str(data: bytes, start: int) -> tuple[str, int]:
    content, end = _cut(data, start + 1, data[start])
    return short_text(content), end


def _take_peer(data: bytes, start: int) -> tuple[PeerId, int]:
    content, end = _cut(data, start, 16)
    return PeerId(content.hex().upper()), end


def _optional(form: Form) -> Form:
    def take(data: bytes, start: int) -> tuple[Any, int]:
        return form.take(data, start + 1) if data[start] else (None, start + 1)

    return Form(lambda value: b"\0" if value is None else b"\1" + form.pack(value), take, 1)


def _many(form: Form, make: Callable[[list[Any]], Any], count: Count) -> Form:
    """Return the encoding of a sequence in which each element is encoded by ``form``. ``make`` converts the decoded
    list to the type of the field.

    Raises TypeError if an element can be zero bytes long. The size of the message would then not limit the count, and a
    forged count could exhaust memory.
    """
    if not form.least:
        raise TypeError
    size = struct.Struct(f">{count.code}")

    def pack(values: Iterable[Any]) -> bytes:
        if isinstance(values, (str, bytes)):  # otherwise its characters would be sent, one by one
            raise TypeError("several values are needed")
        packed = list(map(form.pack, values))
        return size.pack(len(packed)) + b"".join(packed)

    def take(data: bytes, start: int) -> tuple[Any, int]:
        number = size.unpack_from(data, start)[0]
        start += size.size
        if number > count.most:
            raise ValueError(f"has {number} elements; the limit is {count.most}")
        if number * form.least > len(data) - start:
            raise IndexError
        values = []
        for _ in range(number):
            value, start = form.take(data, start)
            values.append(value)
        return make(values), start

    def take_rest(data: bytes, start: int) -> tuple[Any, int]:
        values = []
        while start < len(data):
            value, start = form.take(data, start)
            values.append(value)
            if len(values) > count.most:
                raise ValueError(f"has too many elements; the limit is {count.most}")
        return make(values), start

    if not count.code:
        return Form(lambda values: b"".join(map(form.pack, values)), take_rest, 0)
    return Form(pack, take, size.size)


def _row(forms: Sequence[Form]) -> Form:
    """Return the form of a tuple with one value of each form."""

    def pack(values: Sequence[Any]) -> bytes:
        return b"".join([form.pack(value) for form, value in zip(forms, values, strict=True)])

    def take(data: bytes, start: int) -> tuple[Any, int]:
        values = []
        for form in forms:
            value, start = form.take(data, start)
            values.append(value)
        return tuple(values), start

    return Form(pack, take, sum(form.least for form in forms))


def _items(item: Form, count: Count) -> Form:
    """Return the form of a dictionary."""
    pack, take, least = _many(item, _first_of_each, count)
    return Form(lambda values: pack(values.items()), take, least)


def _first_of_each(items: list[tuple[Any, Any]]) -> dict[Any, Any]:
    """Return a dictionary. If a key occurs several times, the first value counts, as in libzyre."""
    found: dict[Any, Any] = {}
    for key, value in items:
        found.setdefault(key, value)
    return found


_FORMS: Final[Mapping[Any, Form]] = {
    bool: number("?")._replace(pack=_pack_bool),
    int: number("q"),
    float: number("d"),
    str: Form(pack_longstr, _take_str, 4),
    bytes: Form(_pack_bytes, _take_bytes, 4),
    PeerId: Form(attrgetter("octets"), _take_peer, 16),
}

#: Numbers without a sign, of 1, 2, 4 and 8 bytes.
Number1: TypeAlias = Annotated[int, number("B")]
Number2: TypeAlias = Annotated[int, number("H")]
Number4: TypeAlias = Annotated[int, number("I")]
Number8: TypeAlias = Annotated[int, number("Q")]
#: A number that is not infinite, and not NaN.
Finite: TypeAlias = Annotated[float, number("d", -_LARGEST, _LARGEST)]
#: A text of at most 255 bytes, with its length in one byte.
ShortStr: TypeAlias = Annotated[str, Form(pack_string, _take_short_str, 1)]
#: A dictionary as in 36/ZRE: the length of a key takes one byte.
Dictionary: TypeAlias = Mapping[ShortStr, str]
#: All remaining bytes of a message.
Rest: TypeAlias = Annotated[bytes, Form(b"".__add__, lambda data, start: (data[start:], len(data)), 0)]


def _form_of(hint: Any, count: Count = _FOUR_BYTES) -> Form:
    """Return the form of a type. Raises TypeError if there is none."""
    if hint in _FORMS:
        return _FORMS[hint]
    if hasattr(hint, "_fields"):
        return Layout(hint).form
    origin, arguments = get_origin(hint), get_args(hint)
    if origin is Annotated:
        mark = hint.__metadata__[0]
        return mark if isinstance(mark, Form) else _form_of(arguments[0], mark)
    forms = [_form_of(argument) for argument in arguments if argument not in (..., NoneType)]
    if origin in (Union, UnionType) and NoneType in arguments and len(forms) == 1:
        return _optional(forms[0])
    if origin is list or (origin is tuple and arguments[1:] == (...,)):
        return _many(forms[0], origin, count)
    if origin in (dict, Mapping):
        return _items(_row(forms), count)
    if origin is tuple:
        return _row(forms)
    raise TypeError


def _form_of_field(field: str, hint: Any) -> Form:
    try:
        return _form_of(hint)
    except TypeError:
        raise UsageError(f"{field} cannot have the type {_name_of(hint)}. Possible types are {_TYPES}") from None
    except RecursionError:
        raise UsageError(f"{field} contains the message itself, which is not possible") from None


def _name_of(hint: Any) -> str:
    """The name of a type, for errors."""
    return hint.__name__ if isinstance(hint, type) else str(hint)


# -- messages ----------------------------------------------------------------------------------------------------------


class Layout[M: tuple[Any, ...]]:
    """Encodes and decodes the fields of one NamedTuple, without a leading byte for the kind of message. ``start`` is
    the offset of the first field in a frame. Raises UsageError if a field has a type that cannot be encoded.
    """

    def __init__(self, message: type[M], start: int = 0) -> None:
        self.message = message
        self._start = start
        try:
            hints = get_type_hints(message, include_extras=True)
        except NameError as error:
            raise UsageError(
                f"{message.__name__} has a field of the type {error.name}, which is not defined. The types of a "
                "message decide how it is sent, so import them at the top of its module, not under TYPE_CHECKING"
            ) from None
        names: tuple[str, ...] = message._fields  # type: ignore[attr-defined]
        self._fields = [f"{message.__name__}.{name}" for name in names]
        forms = [_form_of_field(field, hints[name]) for field, name in zip(self._fields, names, strict=True)]
        self._packs = [form.pack for form in forms]
        self._takes = [form.take for form in forms]
        self._required = len(names) - len(message._field_defaults)  # type: ignore[attr-defined]
        self.form = Form(self.encode, self._take, sum(form.least for form in forms))
        """The form of this NamedTuple as a field of another one."""

    def encode(self, message: M, begin: bytes = b"") -> bytes:
        """Encode the fields of a message, and put them after ``begin``. Raises UsageError if the value of a field does
        not fit."""
        try:
            return b"".join([begin, *[pack(value) for pack, value in zip(self._packs, message, strict=True)]])
        except Exception:
            self._refuse(message)
            raise

    def _refuse(self, message: M) -> None:
        """Raise UsageError for the first field with a value that cannot be encoded."""
        for field, pack, value in zip(self._fields, self._packs, message, strict=True):
            try:
                pack(value)
            except UsageError:  # about a field of a NamedTuple in this one
                raise
            except Exception as error:
                kind = _name_of(get_type_hints(self.message)[field.partition(".")[2]])
                raise UsageError(f"{field} ({kind}) cannot be {reprlib.repr(value)}: {error}") from None

    def decode(self, frame: bytes | memoryview) -> M:
        """Decode the fields in a frame. Fields with defaults may be missing at the end. Raises DecodeError."""
        return self._take(bytes(frame), self._start, self._required)[0]

    def _take(self, data: bytes, start: int, required: int | None = None) -> tuple[M, int]:
        values: list[Any] = []
        try:
            for take in self._takes:
                value, start = take(data, start)
                values.append(value)
        except (IndexError, struct.error, ValueError) as error:
            if required is None or len(values) < required or start != len(data):
                if isinstance(error, DecodeError):  # from a field of a NamedTuple in this one
                    raise
                why = error if isinstance(error, ValueError) else "is truncated"
                raise DecodeError(f"{self._fields[len(values)]} {why}") from None
        return self.message(*values), start


class Codec[M: tuple[Any, ...]]:
    """Encodes and decodes the messages of one protocol; see the module's docstring for an example.

    Messages are numbered by their position in ``messages``. Pass None to reserve the number of a message that is
    encoded elsewhere. ``begin`` is a prefix for every message, such as a version byte. Raises UsageError if a class has
    a field that cannot be encoded.
    """

    def __init__(self, *messages: type[M] | None, begin: bytes = b"") -> None:
        self._begin = begin
        self._layouts = {
            kind: Layout(message, len(begin) + 1) for kind, message in enumerate(messages, 1) if message is not None
        }
        self._kinds = {layout.message: (layout, begin + bytes((kind,))) for kind, layout in self._layouts.items()}

    @property
    def messages(self) -> list[type[M]]:
        """The classes of the messages."""
        return list(self._kinds)

    def encode(self, message: M) -> bytes:
        """Encode a message. Raises UsageError if the value of a field does not fit."""
        try:
            layout, begin = self._kinds[type(message)]
        except KeyError:
            names = ", ".join(known.__name__ for known in self._kinds)
            raise UsageError(f"{type(message).__name__} is not a message of this codec, which has {names}") from None
        return layout.encode(message, begin)

    def decode(self, frame: bytes | memoryview) -> M:
        """Decode a message. Raises DecodeError, which names the message and the field."""
        data, place = bytes(frame), len(self._begin)
        layout = self._layouts.get(data[place]) if len(data) > place and data.startswith(self._begin) else None
        if layout is None:
            raise DecodeError(f"the message begins with {data[: place + 1]!r}, which is unknown")
        return layout.decode(data)
