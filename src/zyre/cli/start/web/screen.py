"""Terminal output of ``zyre web``: QR codes that should stay visible, and below them a status line (the "live line")
that is updated in place."""

from __future__ import annotations

import logging
import os
import shutil
import sys
import threading
from collections import deque
from collections.abc import Sequence
from itertools import zip_longest
from typing import Any, Final, NamedTuple, Self

from rich.cells import cell_len, set_cell_size

import zyre
from zyre.cli.common.output import JsonOutput, make_output
from zyre.cli.common.terminal import line_eraser
from zyre.cli.top.lines import fit
from zyre.guests.fields import is_internal
from zyre.support.plain_text import SafeText, safe, safe_join
from zyre.web.site.qr import has_blocks, qr_text

__all__ = ["Code", "Screen", "side_by_side"]

_GAP: Final = "  "


class Code(NamedTuple):
    """A QR code with the words above it."""

    caption: str
    text: str


def side_by_side(codes: Sequence[Code], columns: int) -> str:
    """Render QR codes side by side, in as many rows as a terminal of this width needs. The bottom row is filled first,
    because it stays visible if the terminal scrolls."""
    if not has_blocks():
        return _stacked(codes, columns)
    rows: list[list[list[str]]] = []
    for caption, text in reversed(codes):
        lines = qr_text(text).splitlines()
        block = [set_cell_size(safe(caption), cell_len(lines[0])), *lines]
        if not rows or sum(cell_len(other[0] + _GAP) for other in rows[0]) + cell_len(block[0]) > columns:
            rows.insert(0, [])
        rows[0].insert(0, block)
    result = []
    for row in rows:
        for parts in zip_longest(*row, fillvalue=""):
            cells = (set_cell_size(part, cell_len(block[0])) for part, block in zip(parts, row, strict=True))
            result.append(_GAP.join(cells))
    return safe_join(result)


def _stacked(codes: Sequence[Code], columns: int) -> str:
    """Render QR codes below each other in their large form, for terminals without block characters. A pipe or a narrow
    terminal would garble this form, so they get a hint instead."""
    lines = [line for caption, text in codes for line in (caption, *map(SafeText, qr_text(text).splitlines()))]
    if not sys.stdout.isatty() or any(line.count(" ") > columns for line in lines):
        return "QR codes need UTF-8, or a wider terminal."
    return safe_join(lines)


class Screen:
    """Prints the output of ``zyre web``; any thread may use it. The node's events are printed only if ``has_events`` or
    ``as_json`` is true."""

    def __init__(self, as_json: bool, has_events: bool) -> None:
        self.as_json = as_json
        self._output = make_output(as_json)
        self._has_events = has_events or as_json
        self._is_live = not as_json and sys.stdout.isatty() and os.environ.get("TERM") != "dumb"
        self._guard = threading.RLock()
        self._line = ""
        self._notices: deque[tuple[str, str, str]] = deque()

    def __enter__(self) -> Self:
        if logging.lastResort is not None:
            logging.lastResort.addFilter(self._before_log)
        return self

    def __exit__(self, *error: object) -> None:
        self.live("")
        if logging.lastResort is not None:
            logging.lastResort.removeFilter(self._before_log)

    def _before_log(self, record: logging.LogRecord) -> bool:
        self.live("")
        return True

    def live(self, text: str) -> None:
        """Replace the status line. The text is truncated to the terminal's width, because we could erase only the last
        row of a wrapped line."""
        text = fit(text, shutil.get_terminal_size().columns - 1)
        with self._guard:
            if self._is_live and text != self._line:
                self._line = text
                sys.stdout.write(line_eraser() + text)
                sys.stdout.flush()

    def result(self, kind: str, sentence: str, **fields: Any) -> None:
        """Print a result above the status line. A result with an empty ``sentence`` is printed only with ``--json``."""
        if sentence or isinstance(self._output, JsonOutput):
            with self._guard:
                self.live("")
                self._output.result(kind, sentence, **fields)

    def notice(self, kind: str, sentence: str, name: str) -> None:
        """Queue a notice about another computer until ``show_notices`` is called, so that it appears below the QR
        codes."""
        self._notices.append((kind, sentence, name))

    def show_notices(self) -> None:
        """Print the queued notices."""
        while self._notices:
            kind, sentence, name = self._notices.popleft()
            self.result(kind, sentence, name=name, text=sentence)

    def hint(self, sentence: str) -> None:
        """Print advice for people."""
        with self._guard:
            self.live("")
            self._output.hint(sentence)

    def event(self, event: zyre.Event) -> None:
        """Print an event, if events are wanted."""
        if self._has_events and not is_internal(getattr(event, "content", ())):
            with self._guard:
                self.live("")
                self._output.event(event)
