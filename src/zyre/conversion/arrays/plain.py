"""Turns NumPy's numbers into plain ones, for readers that have only JSON: pages, devices, and shared state."""

from __future__ import annotations

import json
from collections.abc import Sequence
from numbers import Integral, Real
from typing import Final

from zyre.conversion.arrays.layout import MARK
from zyre.conversion.marks import MARK_END, without_zones

__all__ = ["plain_frames", "plain_number"]

#: A frame with more bytes than this is taken to contain arrays or bytes, and is forwarded without being inspected.
_MAX_INSPECTED_BYTES: Final = 2 << 20
_ZONE_END: Final = b"]" + MARK_END


def plain_number(value: object) -> bool | int | float:
    """Return a number of NumPy as one of Python. Raises TypeError for other values, as the hook of ``json`` must."""
    kind = getattr(getattr(value, "dtype", None), "kind", "")
    if kind == "b" and getattr(value, "ndim", None) == 0:
        return bool(value)
    if kind in ("i", "u") and isinstance(value, Integral):
        return int(value)
    if kind == "f" and isinstance(value, Real) and (value != value or float(value) == value):  # else a longdouble
        return float(value)
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


def plain_frames(frames: Sequence[bytes]) -> Sequence[bytes]:
    """Convert frames to plain JSON if they use the format for arrays only because they contain NumPy scalars, and take
    the names of zones from their times. Other frames are returned unchanged."""
    if any(frame[: len(MARK)] == MARK or _has_zones(frame) for frame in frames):
        return [without_zones(frame) if _has_zones(frame) else _as_json(frame) or frame for frame in frames]
    return frames


def _has_zones(frame: bytes) -> bool:
    return frame[:1] in (b"{", b"[", b'"') and _ZONE_END in bytes(frame)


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
