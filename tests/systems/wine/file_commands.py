"""Runs the commands for files on the Linux host or the Windows computer, and acts as a program on Windows."""

import subprocess
import sys
import threading
import time
from contextlib import contextmanager
from pathlib import Path

from tests.support.patience import patience

from .computer import WindowsComputer, windows_path

#: Seconds for a step, which may include the start of Python under Wine.
STEP = patience(20)

#: Names that Windows forbids, and the names that they get there.
FORBIDDEN = {
    "CON": "%43ON",
    "nul.txt": "%6Eul.txt",
    "nul .txt": "%6Eul .txt",
    "CONOUT$": "%43ONOUT$",
    "com1.12:30": "%63om1.12%3A30",
    "aux/in a device": "%61ux/in a device",
    "a:b": "a%3Ab",
    "?": "%3F",
    '<"|*>\t': "%3C%22%7C%2A%3E%09",
    "back\\slash": "back%5Cslash",
    "dot.": "dot%2E",
    "space ": "space%20",
    "etc./in a dot": "etc%2E/in a dot",
}


def named(*names):
    """Files that have their names as content, with the bytes that text mode would change."""
    return {name: name.encode() + b"\n\r\n\x1a." for name in names}


def start_python(computer, *arguments):
    if isinstance(computer, WindowsComputer):
        words = (windows_path(one) if isinstance(one, Path) else one for one in arguments)
        return computer.start(*words, stderr=subprocess.STDOUT)
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    return subprocess.Popen([*computer.prefix, sys.executable, *arguments], encoding="utf-8", **streams)


class Program:
    """Python on either computer. It is killed at the end of the ``with`` block."""

    def __init__(self, computer, *arguments):
        self.output = ""
        self._process = start_python(computer, *arguments)
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def __enter__(self):
        return self

    def __exit__(self, kind, error, at):
        with self._process:
            self._process.kill()
            self._reader.join(STEP)
        print(self._process.args, self.output, sep="\n")  # pytest shows it after a failure
        assert "Traceback" not in self.output

    def _read(self):
        for line in self._process.stdout:
            self.output += line

    def says(self, text):
        becomes(lambda: text if text in self.output else self.output, text)

    def wait(self):
        """Wait for the end, and return the exit code."""
        self._reader.join(STEP)
        return self._process.wait(STEP)


def command(computer, *arguments):
    return Program(computer, "-m", "zyre", *arguments)


def becomes(look, expected):
    deadline = time.monotonic() + STEP
    while (found := look()) != expected:
        assert time.monotonic() < deadline, f"{found!r:.3000} is not {expected!r:.3000}"
        time.sleep(0.1)


_HOLD = """
import _winapi, sys
for path in sys.argv[2:]:
    _winapi.CreateFile(path, _winapi.GENERIC_READ, int(sys.argv[1]), 0, _winapi.OPEN_EXISTING, 0, 0)
print("open", flush=True)
input()
"""


@contextmanager
def held_open(windows, *paths, lets_read=True):
    """A Windows program has the files open, as Word does, or without ``lets_read`` as Outlook does."""
    with Program(windows, "-c", _HOLD, str(int(lets_read)), *paths) as program:
        program.says("open")
        yield
