"""Turns NumPy's numbers into plain ones, for readers that have only JSON: pages, devices, and shared state."""

from __future__ import annotations

import json
from collections.abc import Sequence
from numbers import Integral, Real
from typing import Final

from zyre.conversion.arrays.layout import MARK, MAX_HEADER_BYTES

__all__ = ["plain_frames", "plain_number"]

#: A frame with more bytes than this must contain arrays or bytes, so it is forwarded without being inspected.
_MAX_INSPECTED_BYTES: Final = 2 * MAX_HEADER_BYTES


def plain_number(value: object) -> bool | int | float:
    """Return a number of NumPy as one of Python. Raises TypeError for other values, as the hook of ``json`` must."""
    kind = getattr(getattr(value, "dtype", None), "kind", "")
    if kind == "b" and getattr(value, "ndim", None) == 0:
        return bool(value)
    if kind in ("i", "u") and isinstance(value, Integral):
        return int(value)
    if kind == "f" and isinstance(value, Real):
        return float(value)
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


def plain_frames(frames: Sequence[bytes]) -> Sequence[bytes]:
    """Convert frames to plain JSON if they use the format for arrays only because they contain NumPy scalars. Other
    frames are returned unchanged."""
    if any(frame[: len(MARK)] == MARK for frame in frames):
        return [_as_json(frame) or frame for frame in frames]
    return frames


def _as_json(frame: bytes) -> bytes | None:
    from zyre.conversion.arrays.unpacking import unpack

    if frame[: len(MARK)] != MARK or len(frame) > _MAX_INSPECTED_BYTES or b'"$":"scalar"' not in bytes(frame):
        return None
    try:
        value = unpack(memoryview(frame), False)
        text = json.dumps(value, default=plain_number, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
        return text.encode()
    except Exception:  # JSON cannot hold the frame's content, or the frame is malformed
        return None
