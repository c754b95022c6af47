"""The live table of ``zyre top``: its content as a state machine, its drawing, and the keys."""

from zyre.cli.top.entries import Entry
from zyre.cli.top.navigation import Overview

__all__ = ["Entry", "Overview"]
