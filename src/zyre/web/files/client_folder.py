"""The place of zyre.js and the other files that all pages share."""

from __future__ import annotations

from pathlib import Path
from typing import Final

__all__ = ["CLIENT"]

CLIENT: Final = Path(__file__).parents[1] / "client"
