"""Encodes small values as JSON in half the usual time."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from typing import Any

__all__ = ["make_encoder"]


def make_encoder(default: Callable[[Any], object]) -> Callable[[object, int], Iterable[str]]:
    """Return a fast JSON encoder. ``encoder(value, 0)`` returns the compact JSON of ``value`` as pieces to be joined.

    ``JSONEncoder.encode`` builds a new C encoder for every call, which takes longer than encoding a small value, so we
    build the C encoder only once. It does not check for cycles: a value that contains itself raises RecursionError.
    ``default`` has the same meaning as in ``json.dumps``.
    """
    make = json.encoder.c_make_encoder  # type: ignore[attr-defined]
    # The arguments: markers, default, encoder, indent, the two separators, sort_keys, skipkeys, allow_nan.
    return make(None, default, json.encoder.encode_basestring, None, ":", ",", False, False, False)  # type: ignore[no-any-return]
