"""Converts the values of programs to frames, and back to the types that their annotations name.

A value travels as *plain data*: None, booleans, numbers, texts, lists, dicts with texts as keys, bytes and arrays.
``writing`` makes plain data of a value, and ``frames`` encodes it. In the other direction, ``reading`` checks plain
data and builds the annotated type. A message never names a type: only the receiver's annotation does.
"""

from zyre.conversion.faults import UnsendableValue, WrongValue
from zyre.conversion.frames import from_frames, to_frames
from zyre.conversion.reading import check_annotation, from_plain
from zyre.conversion.writing import to_plain

__all__ = ["UnsendableValue", "WrongValue", "check_annotation", "from_frames", "from_plain", "to_frames", "to_plain"]
