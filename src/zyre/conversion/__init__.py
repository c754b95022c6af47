"""Converts the values of programs to frames, and back to the types that their annotations name.

A value travels as *plain data*: None, booleans, numbers, texts, lists, dicts with texts as keys, bytes and arrays. A
message never names a type: only the receiver's annotation does.

msgspec writes and reads. Left alone, it would change some values in silence, such as NaN or bytes. So ``survey`` looks
at each value first, and ``writing`` makes plain data of those that msgspec cannot be given. ``rehearsal`` refuses a
value that its own class would reject or change on arrival, and ``untyped`` one that would change in a field of the type
Any. In the other direction, ``targets`` describes an annotation to
msgspec.
"""

from zyre.conversion.faults import UnsendableValue, WrongValue
from zyre.conversion.frames import from_frames, parse_all, read_plain, to_frames
from zyre.conversion.reading import check_annotation, from_plain
from zyre.conversion.writing import to_plain

__all__ = [
    "UnsendableValue",
    "WrongValue",
    "check_annotation",
    "from_frames",
    "from_plain",
    "parse_all",
    "read_plain",
    "to_frames",
    "to_plain",
]
