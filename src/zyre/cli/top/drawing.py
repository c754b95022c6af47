"""Draws lines on a terminal with rich. Only lines that have changed are written, so it is quick over SSH, too."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from rich.cells import cell_len
from rich.console import Console
from rich.control import Control
from rich.segment import ControlType, Segment, Segments
from rich.style import Style

from zyre.cli.top.lines import Line
from zyre.support.plain_text import safe

__all__ = ["Screen"]

_ERASE_REST: Final = Control((ControlType.ERASE_IN_LINE, 0)).segment


@lru_cache(maxsize=64)
def _style(name: str) -> Style | None:
    return Style.parse(name) if name else None


class Screen:
    """The visible lines of a terminal."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self._shown: list[Line] = []
        self._width = 0

    def clear(self) -> None:
        """Make the next ``draw`` write all lines, because another program may have written to the screen."""
        self._shown = []

    def draw(self, lines: Sequence[Line], width: int) -> None:
        segments: list[Segment] = []
        if len(lines) != len(self._shown) or width != self._width:  # first call, or the size has changed
            segments += [Control.home().segment, Control.clear().segment]
            self._shown, self._width = [()] * len(lines), width
        for number, (line, before) in enumerate(zip(lines, self._shown, strict=True)):
            if line == before:
                continue
            segments.append(Control.move_to(0, number).segment)
            segments += (Segment(safe(piece.text), _style(piece.style)) for piece in line)
            if sum(cell_len(piece.text) for piece in line) < width:
                segments.append(_ERASE_REST)
        self._shown = list(lines)
        if segments:
            self._console.print(Segments(segments), end="", crop=False)
            self._console.file.flush()
