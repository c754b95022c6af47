"""A small terminal emulator: it turns the output of a full-screen program into the text that a user would see."""

from __future__ import annotations

import codecs
import re

from rich.cells import cell_len

CONTROL = re.compile(r"\x1b\[(\??)([\d;]*)([A-Za-z])")
#: Modes that only a shell sets: it wants to know where pasted text begins.
OF_SHELLS = 2004


class Emulator:
    """A terminal of this size. Output that a real terminal understands but this one does not is an error."""

    def __init__(self, width=80, height=24):
        self.width, self.height = width, height
        self.is_alternate = False
        self.has_cursor = True
        self.octets = 0
        self.normal = ""
        """The output outside of the alternate screen."""
        self._decode = codecs.getincrementaldecoder("utf-8")("surrogateescape").decode
        self._rest = ""
        self._styles = {}
        self._is_outdated = False
        self.clear()

    def clear(self):
        self.cells = [[" "] * self.width for _ in range(self.height)]
        self.row = self.column = 0

    def resize(self, width, height):
        """Change the size. The program may still write lines for the former size. They are ignored, until it clears the
        screen to draw all lines again."""
        self.width, self.height = width, height
        self._is_outdated = True
        self.clear()

    @property
    def text(self):
        return "\n".join("".join(row).rstrip() for row in self.cells)

    def line_with(self, text):
        return next((line for line in self.text.split("\n") if text in line), "")

    def feed(self, octets):
        self.octets += len(octets)
        text, self._rest = self._rest + self._decode(octets), ""
        at = 0
        while at < len(text):
            if text[at] != "\x1b":
                self._put(text[at])
                at += 1
            elif found := CONTROL.match(text, at):
                self._control(*found.groups())
                at = found.end()
            else:
                assert len(text) - at < 20, f"an unknown sequence: {text[at : at + 20]!r}"
                self._rest = text[at:]
                return

    def _control(self, private, numbers, letter):
        values = [int(number or 0) for number in numbers.split(";")]
        if private and values == [OF_SHELLS]:
            return
        if private:
            assert (values, letter) in [([mode], end) for mode in (25, 1049) for end in "hl"], (values, letter)
            if values == [25]:
                self.has_cursor = letter == "h"
            else:
                self.is_alternate = letter == "h"
                self.clear()
        elif letter == "J":
            assert values == [2]
            self._is_outdated = False
            self.cells = [[" "] * self.width for _ in range(self.height)]
        elif self._is_outdated:
            return
        elif letter == "H":
            row, column = [*values, 1][:2]
            self.row, self.column = max(row, 1) - 1, max(column, 1) - 1
            assert self.row < self.height, f"line {row} of a terminal with {self.height} lines"
        elif letter == "K":
            assert values == [0]
            self.cells[self.row][self.column :] = [" "] * (self.width - self.column)
        else:
            assert letter == "m", f"an unknown sequence: {numbers}{letter}"

    def _put(self, character):
        if not self.is_alternate:
            self.normal += character
            return
        if self._is_outdated:
            return
        assert character.isprintable(), f"the control character {character!r} on the screen"
        size = cell_len(character)
        if not size:
            return
        assert self.column + size <= self.width, f"line {self.row + 1} is too long: {self.text}"
        self.cells[self.row][self.column : self.column + size] = [character] + [""] * (size - 1)
        self.column += size
