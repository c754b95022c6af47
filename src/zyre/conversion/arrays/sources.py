"""Get type, shape and bytes from the arrays of programs: NumPy's, buffers, and objects that NumPy can convert."""

from __future__ import annotations

import sys
from typing import Any, Final, TypeAlias

from zyre.conversion.arrays.element_types import buffer_type, describe_dtype, load_numpy

__all__ = ["Elements", "elements_of"]

#: "array" or "scalar", the type as JSON, the shape, and the bytes in C order.
Elements: TypeAlias = tuple[str, str, tuple[int, ...], bytes | memoryview]

#: Attributes of pandas, xarray, pint and Pillow objects that give the elements their meaning. An object with one of
#: them is refused, because only its elements would arrive.
_MEANINGS: Final = ("axes", "coords", "units", "palette")
_ELEMENTS_ALONE: Final = "if the elements suffice, send numpy.asarray(value)"
#: The longest last axis that counts as the channels of an image: red, green, blue and alpha.
_MAX_CHANNELS: Final = 4


def elements_of(value: Any) -> Elements | None:
    """Return None unless the value is an array. An array in C order is not copied. Raises ValueError."""
    numpy = sys.modules.get("numpy")
    if numpy is not None:
        if type(value) is numpy.ndarray:
            return _from_numpy(value, "array")
        if isinstance(value, numpy.generic):
            return _from_numpy(numpy.asarray(value), "scalar")
    if hasattr(type(value), "__array__") or hasattr(type(value), "__array_interface__"):
        return _from_numpy(_convert(value), "array")
    try:
        view = memoryview(value)
    except TypeError:
        return None
    name = buffer_type(view.format, view.itemsize)
    if name is None:
        return _from_numpy(_convert_buffer(value, view), "array")
    return "array", f'"{name}"', view.shape or (), view.cast("B") if view.c_contiguous and view.nbytes else bytes(view)


def _from_numpy(array: Any, tag: str) -> Elements:
    description, has_padding = describe_dtype(array.dtype)
    if has_padding:
        # Padding can hold private data: in table[["x", "y"]], it has all the other fields of the table.
        cleared = load_numpy().zeros(array.shape, array.dtype)
        _copy_fields(array, cleared)
        array = cleared
    elif not array.flags.c_contiguous and _has_scattered_channels(array):
        array = _gather_channels(array)
    return tag, description, array.shape, array.ravel().view("B").data


def _has_scattered_channels(array: Any) -> bool:
    """Whether the array is an image with non-contiguous rows, such as ``image[..., ::-1]`` or ``image[::2, ::2]``. An
    image that is merely cropped has contiguous rows."""
    return array.ndim == 3 and array.shape[2] <= _MAX_CHANNELS and not array[0].flags.c_contiguous


def _gather_channels(array: Any) -> Any:
    """Copy an image into contiguous memory, one channel at a time. NumPy's own copy would run an inner loop for each
    pixel, which takes several times as long."""
    gathered = load_numpy().empty(array.shape, array.dtype)
    for channel in range(array.shape[2]):
        gathered[..., channel] = array[..., channel]
    return gathered


def _copy_fields(source: Any, target: Any) -> None:
    if source.dtype.names is None:
        target[...] = source
        return
    for name in source.dtype.names:
        _copy_fields(source[name], target[name])


def _convert(value: Any) -> Any:
    """Convert to a plain NumPy array, unless that loses a mask, labels or units."""
    numpy, name = _require_numpy(value), type(value).__name__
    for attribute in _MEANINGS:
        if not isinstance(value, numpy.ndarray) and getattr(value, attribute, None) is not None:
            remedy = 'send value.to_dict("records")' if name == "DataFrame" else _ELEMENTS_ALONE
            raise ValueError(f"a {name} would lose its {attribute}: {remedy}")
    array = numpy.asanyarray(value)
    if type(array) in (numpy.ndarray, numpy.memmap, numpy.recarray, numpy.matrix):
        return numpy.asarray(array)
    if isinstance(array, numpy.ma.MaskedArray):
        raise ValueError('a masked array would lose its mask: send {"data": array.data, "mask": array.mask}')
    raise ValueError(f"a {name} would lose its attributes: {_ELEMENTS_ALONE}")


def _convert_buffer(value: Any, view: memoryview) -> Any:
    numpy = _require_numpy(value)
    if hasattr(value, "_b_base_"):  # ctypes, whose buffer formats don't describe unions
        return numpy.frombuffer(value, numpy.dtype(type(value))).reshape(view.shape)
    return numpy.asarray(view)


def _require_numpy(value: object) -> Any:
    numpy = load_numpy()
    if numpy is None:
        raise ValueError(f"sending a {type(value).__name__} needs NumPy: pip install numpy")
    return numpy
