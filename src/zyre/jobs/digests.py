"""Hashes the arguments of a job, so that a restarted program finds the job although its call is encoded differently."""

from __future__ import annotations

from hashlib import sha256
from typing import Any

from zyre.conversion import read_plain
from zyre.conversion.arrays.packing import pack_value
from zyre.errors import ZyreError
from zyre.functions.wire import decode_names, unpack_arguments
from zyre.jobs.wire import unpack_content

__all__ = ["digest_of"]


def digest_of(content: bytes) -> bytes:
    """Equal arguments have the same digest. The defaults of the stub don't count, so it may get a new parameter."""
    try:
        parts = pack_value(_canonical(_given_arguments(content)))
    except ZyreError, ValueError, TypeError, RecursionError:  # it is nested deeply, or a defective client has sent it
        parts = [content]
    digest = sha256()
    for part in parts:
        digest.update(part)
    return digest.digest()


def _given_arguments(content: bytes) -> dict[str, Any]:
    first, *rest = unpack_content(content)
    args, kwargs = unpack_arguments(read_plain((first,)))
    names = decode_names(next(iter(rest), None))
    keys = [*names.positional, *map(str, range(len(args)))]
    arguments = dict(zip(keys, args, strict=False)) | kwargs
    return {name: value for name, value in arguments.items() if name not in names.defaults}


def _canonical(data: Any) -> Any:
    if type(data) is dict:
        return {key: _canonical(data[key]) for key in sorted(data, key=str)}
    if type(data) is list:
        return list(map(_canonical, data))
    return int(data) if type(data) is float and data.is_integer() else data
