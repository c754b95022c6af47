"""Reads sizes as people write them."""

from __future__ import annotations

import re

__all__ = ["read_size"]


def read_size(text: str) -> int | None:
    """The bytes of a size such as ``500kB``, ``100M``, ``2 GB`` or ``64 MiB``; None for other texts."""
    found = re.fullmatch(r"(\d{1,20}(?:\.\d+)?) *([kmgt]?)(i?)b?", text.strip().lower())
    if found is None:
        return None
    return int(float(found[1]) * (1024 if found[3] else 1000) ** " kmgt".index(found[2] or " "))
