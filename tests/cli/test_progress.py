"""What people read about the progress of a transfer."""

import io
import re
import sys

import pytest

from zyre.cli.common.progress import asking, follow, readable
from zyre.files.values import Progress


@pytest.mark.parametrize(
    ("size", "text"),
    [
        (0, "0 bytes"),
        (999, "999 bytes"),
        (999.9, "1 kB"),
        (123_456, "123 kB"),
        (999_999, "1 MB"),
        (3_140_000_000, "3.14 GB"),
        (999_999_999_999, "1 TB"),
        (1_500e12, "1,500 TB"),
    ],
)
def test_a_size_has_three_digits_and_a_unit(size, text):
    assert readable(size) == text


def use_terminal(monkeypatch, width):
    class Terminal(io.StringIO):
        def isatty(self):
            return True

    monkeypatch.setattr("sys.stderr", Terminal())
    monkeypatch.setenv("COLUMNS", str(width))
    monkeypatch.setenv("TERM", "xterm")


@pytest.mark.parametrize(("width", "shown"), [(40, "50%"), (80, "5/10 bytes")])
def test_the_bar_fits_into_the_terminal(width, shown, monkeypatch):
    """In a narrow terminal there was only the title, and the reason of a pause was cut."""

    use_terminal(monkeypatch, width)
    why = "the disk of receive@hall is full"
    for last in Progress(5, 10, 1.0, "running"), Progress(5, 10, 1.0, "paused", why):
        assert follow([last], "my holiday film from last summer.mkv", as_json=False) == last
    text = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", sys.stderr.getvalue())
    assert shown in text
    assert f"paused: {why}" in " ".join(text.split())


def test_a_bar_does_not_delete_the_question_about_another_transfer(monkeypatch):
    """The question stood in the line in which the bar began, and its sender waited for the answer."""
    use_terminal(monkeypatch, 80)
    with asking:
        follow([Progress(5, 10, 1.0, "running")], "film", as_json=False)
    assert sys.stderr.getvalue().startswith("\n")


def test_json_has_one_line_for_each_change(capfdbinary):
    """While a receiver had not answered, the same line came ten times a second."""
    waiting, done = Progress(0, 1, 0.0, "waiting"), Progress(1, 1, 0.0, "done")
    assert follow([waiting, waiting, done], "film", as_json=True) == done
    assert len(capfdbinary.readouterr().out.splitlines()) == 2
