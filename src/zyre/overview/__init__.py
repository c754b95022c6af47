"""The live table of ``zyre top``: its content as a state machine, its drawing, and the keys."""

from zyre.overview.entries import Entry
from zyre.overview.navigation import Overview

__all__ = ["Entry", "Overview"]
