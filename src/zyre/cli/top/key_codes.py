"""Translates the bytes that a terminal sends for keys. ``zyre.cli.top.terminal`` reads them."""

from __future__ import annotations

import codecs
import re
from typing import Final

__all__ = ["KeyParser"]

#: Maps escape sequences, without their leading ESC, to key names. Terminals differ, so a key can have several.
_SEQUENCES: Final = {
    **dict.fromkeys(("[A", "OA"), "up"),
    **dict.fromkeys(("[B", "OB"), "down"),
    **dict.fromkeys(("[H", "OH", "[1~", "[7~"), "home"),
    **dict.fromkeys(("[F", "OF", "[4~", "[8~"), "end"),
    "[5~": "page up",
    "[6~": "page down",
}
_CHARACTERS: Final = {"\r": "enter", "\n": "enter", "\x7f": "backspace", "\b": "backspace", "\f": "redraw"}
#: A whole escape sequence: of a key, or of something that the terminal reports.
_SEQUENCE: Final = re.compile(r"\x1b(O.|\[[0-?]*[ -/]*[@-~])", re.DOTALL)
#: An escape sequence that is still incomplete after this number of characters counts as the key Escape.
_MAX_SEQUENCE_CHARS: Final = 32


class KeyParser:
    """Divides the input of a terminal into keys. A sequence may arrive in several parts."""

    def __init__(self) -> None:
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self._rest = ""

    @property
    def is_waiting(self) -> bool:
        """Whether an escape sequence has begun. If nothing follows soon, it was the key Escape; see ``flush``."""
        return bool(self._rest)

    def feed(self, data: bytes) -> list[str]:
        """Return the keys in these bytes, without those that are unknown."""
        text, self._rest = self._rest + self._decoder.decode(data), ""
        keys = []
        at = 0
        while at < len(text):
            if text[at] != "\x1b":
                if text[at] in _CHARACTERS or text[at].isprintable():
                    keys.append(_CHARACTERS.get(text[at], text[at]))
                at += 1
            elif found := _SEQUENCE.match(text, at):
                if name := _SEQUENCES.get(found[1]):
                    keys.append(name)
                at = found.end()
            elif text[at + 1 : at + 2] in ("", "[", "O") and len(text) - at < _MAX_SEQUENCE_CHARS:
                self._rest = text[at:]
                break
            else:
                keys.append("escape")
                at += 1
        return keys

    def flush(self) -> list[str]:
        """Return the keys in a sequence that was not completed."""
        rest, self._rest = self._rest, ""
        return ["escape", *rest[1:]] if rest else []
