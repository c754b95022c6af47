"""Keys and output of ``zyre top``, with a pseudo terminal in this process."""

import io
import os
import sys
from unittest.mock import Mock

import pytest
from rich.console import Console

from tests.support.patience import PATIENCE
from zyre.cli.top.drawing import Screen
from zyre.cli.top.lines import Piece
from zyre.cli.top.terminal import Terminal, _read_windows


@pytest.mark.not_on_windows("has no pseudo-terminals")
def test_keys_arrive_without_enter_until_the_terminal_is_restored_or_closed(monkeypatch):
    import termios

    outer, inner = os.openpty()
    with open(outer, "wb", buffering=0) as keyboard, open(inner, "w") as device, monkeypatch.context() as patch:
        patch.setattr(sys, "stdin", device)
        patch.setattr(sys, "stdout", device)
        modes = termios.tcgetattr(device)
        with Terminal(Mock()) as terminal:
            assert terminal.size == (80, 24), "this terminal reports no size"
            for typed, key in ((b"q", "q"), (b"\x1b", "escape")):
                keyboard.write(typed)
                assert terminal.read(PATIENCE) == [key]
        assert termios.tcgetattr(device) == modes
        with Terminal(Mock()) as terminal:
            keyboard.close()
            terminal.read(PATIENCE)
            raise AssertionError("the block must end without an exception")


def test_special_keys_have_the_same_names_on_windows(monkeypatch):
    typed = list("a\xe0H\0?\x1b")
    monkeypatch.setitem(sys.modules, "msvcrt", Mock(kbhit=lambda: bool(typed), getwch=lambda: typed.pop(0)))
    assert _read_windows(0.0) == ["a", "up", "escape"]


def test_only_changed_lines_are_written_and_a_new_size_clears_the_screen():
    console = Console(force_terminal=True, legacy_windows=False, _environ={})
    screen = Screen(console)
    for texts, width, written in (
        (("one", "two"), 4, "\x1b[H\x1b[2J\x1b[1;1Hone\x1b[0K\x1b[2;1Htwo\x1b[0K"),
        (("one", "full"), 4, "\x1b[2;1Hfull"),  # after the last column, erasing would remove its character
        (("full",), 4, "\x1b[H\x1b[2J\x1b[1;1Hfull"),
    ):
        console.file = io.StringIO()
        screen.draw([(Piece(text),) for text in texts], width)
        assert console.file.getvalue() == written
