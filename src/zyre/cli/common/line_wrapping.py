"""Breaks long lines between words for a terminal, which would break them within words."""

from __future__ import annotations

import shutil
import textwrap
from typing import IO, Any

from zyre.support.plain_text import safe, safe_join

__all__ = ["fit"]


def fit(text: str, stream: IO[Any]) -> str:
    """Escape a text, and break lines that are wider than the terminal. A pipe gets whole lines.

    Words stay whole, however long, so that people can copy addresses and keys. So do lines that are indented by
    four spaces: they are commands.
    """
    text = safe(text)
    if not stream.isatty():
        return text
    width = shutil.get_terminal_size().columns
    wrapper = textwrap.TextWrapper(
        width=max(20, width), replace_whitespace=False, break_long_words=False, break_on_hyphens=False
    )
    return safe_join(
        line if len(line) <= width or line.startswith("    ") else safe_join(wrapper.wrap(line))
        for line in text.split("\n")
    )
