"""Lines of the screen: pieces of text with a style, and columns that fit into the width of the terminal."""

from __future__ import annotations

import textwrap
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple, TypeAlias

from rich.cells import cell_len, set_cell_size

from zyre.support.plain_text import safe
from zyre.support.system.terminal_encoding import as_shown

__all__ = ["Column", "Line", "Piece", "fit", "heading", "layout", "natural", "pad", "paragraph", "row", "sentence"]


class Piece(NamedTuple):
    """A part of a line. ``style`` is a style of rich, such as ``bold red``."""

    text: str
    style: str = ""


Line: TypeAlias = tuple[Piece, ...]


class Column[T](NamedTuple):
    """A column of a table. Columns with the highest ``rank`` are left out first if the terminal is too narrow."""

    title: str
    width: int
    text: Callable[[T], str]
    rank: int = 0
    is_text: bool = False
    """Whether the column has text, which is left-aligned and gets a share of any spare width."""
    style: Callable[[T], str] = lambda _: ""


def fit(text: str, width: int) -> str:
    """Escape a text, and truncate it to ``width`` terminal cells. Wide characters take two cells."""
    text = as_shown(safe(text))
    if cell_len(text) <= width:
        return text
    dots = as_shown("…")
    return "" if width < len(dots) else set_cell_size(text, width - len(dots)).rstrip() + dots


def sentence(text: str, width: int, style: str = "") -> Line:
    """A line with one text, which is cut if it is too long."""
    return (Piece(f" {fit(text, width - 1)}", style),)


def paragraph(text: str, width: int, style: str = "") -> list[Line]:
    """Wrap a text at its spaces into lines of at most ``width`` cells."""
    return [sentence(line, width, style) for line in textwrap.wrap(text, max(1, width - 1))]


def pad(text: str, width: int, *, is_text: bool = True) -> str:
    """Return a text with exactly ``width`` cells."""
    text = fit(text, width)
    space = " " * (width - cell_len(text))
    return text + space if is_text else space + text


def layout[T](columns: Sequence[Column[T]], width: int) -> list[Column[T]]:
    """Choose the columns that fit into ``width`` cells, with a space before each. Text columns share the
    spare width.
    """
    shown = list(columns)
    while len(shown) > 1 and sum(column.width + 1 for column in shown) > width:
        shown.remove(max(reversed(shown), key=lambda column: column.rank))
    spare = max(0, width - sum(column.width + 1 for column in shown))
    growing = sum(column.is_text for column in shown)
    for index, column in enumerate(shown):
        if column.is_text:
            more = spare // growing
            spare, growing = spare - more, growing - 1
            shown[index] = column._replace(width=column.width + more)
    return shown


def natural[T](columns: Sequence[Column[T]], items: Sequence[T]) -> list[Column[T]]:
    """Make all columns so wide that nothing is cut, for output that does not go to a terminal."""
    return [
        column._replace(width=max(len(column.title), *(cell_len(safe(column.text(item))) for item in items)))
        for column in columns
    ]


def row[T](columns: Iterable[Column[T]], item: T, style: str = "") -> Line:
    """One line of a table. ``style`` replaces the styles of the columns."""
    return tuple(
        Piece(" " + pad(column.text(item), column.width, is_text=column.is_text), style or column.style(item))
        for column in columns
    )


def heading[T](columns: Iterable[Column[T]], sorted_by: str = "") -> Line:
    """The titles of a table. The column by which it is sorted is green."""
    return tuple(
        Piece(
            " " + pad(column.title, column.width, is_text=column.is_text),
            "bold green" if column.title == sorted_by else "bold",
        )
        for column in columns
    )
