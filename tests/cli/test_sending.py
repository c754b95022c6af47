"""Standard input as messages, for ``zyre shout``, ``whisper``, ``log``, ``jobs put`` and ``sockets``."""

import io
import os
import sys

import pytest

from zyre.cli.common.input_lines import input_lines_and_pauses
from zyre.cli.common.sending import messages


def test_lines_come_as_they_were_typed(monkeypatch, capsys):
    """A file from Windows begins with a byte order mark, which belongs to no message."""
    data = b"\xef\xbb\xbfone\r\n\r\n50 %\r100 %\n\xff\xef\xbb\xbf"
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data)))
    assert list(messages(("-",))) == [(b"one",), (b"",), (b"50 %\r100 %",), (b"\xff\xef\xbb\xbf",)]
    assert "line 4 of the input is not text in UTF-8" in capsys.readouterr().err


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_a_list_in_utf_16_has_the_same_lines(monkeypatch, encoding):
    """Notepad and the > of PowerShell save texts like this. Messages, records and jobs were full of zeros."""
    data = "\ufeffkitchen\r\nBüro\r\n\r\n👩 1".encode(encoding)
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BufferedReader(Drops(data))))
    assert list(messages(("-",))) == [(b"kitchen",), ("Büro".encode(),), (b"",), ("👩 1".encode(),)]


class Drops(io.RawIOBase):
    """A pipe that delivers one byte at a time."""

    def __init__(self, data):
        self._data = iter(data)

    def readable(self):
        return True

    def readinto(self, buffer):
        for byte in self._data:
            buffer[0] = byte
            return 1
        return 0


def test_an_input_that_goes_on_has_pauses(monkeypatch):
    reading, writing = os.pipe()
    with open(reading) as stdin:
        monkeypatch.setattr(sys, "stdin", stdin)
        lines = input_lines_and_pauses()
        assert next(lines) is None
        os.write(writing, b"\xef\xbb\xbfone\r\n\ntw")
        assert [next(lines), next(lines), next(lines)] == [b"one", b"", None]
        os.write(writing, b"o\n")
        assert [next(lines), next(lines)] == [b"two", None]
        os.write(writing, b"three")
        os.close(writing)
        assert list(lines) == [b"three"]


def test_a_person_at_a_terminal_is_told_that_lines_are_sent(monkeypatch, capsys):
    """The command showed nothing, and seemed to hang."""
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"one\n")))
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    assert list(messages(())) == [(b"one",)]
    assert "each line that you type is sent" in capsys.readouterr().err
