"""Run ``zyre top`` in a pseudo terminal, press keys, and look at the screen as text."""

from __future__ import annotations

import os
import select
import signal
import struct
import subprocess
import sys
import time

from tests.cli.top.emulator import Emulator
from tests.support.patience import PATIENCE
from tests.systems.left_out import not_on_windows

if os.name != "nt":
    import fcntl
    import termios

COMMAND = [sys.executable, "-c", "from zyre.cli import main; main()"]


class Session:
    """``zyre ARGUMENTS``, or another program, in a terminal of its own, during a ``with`` block."""

    def __init__(self, *arguments, program=COMMAND, width=80, height=24):
        self.screen = Emulator(width, height)
        not_on_windows("has no pseudo-terminals")
        self._terminal, self._inner = os.openpty()
        self.resize(width, height)
        self.modes = termios.tcgetattr(self._inner)
        self.process = subprocess.Popen(
            [*program, *map(str, arguments)],
            stdin=self._inner,
            stdout=self._inner,
            stderr=self._inner,
            env=os.environ | {"TERM": "xterm-256color"},
            preexec_fn=self._take_terminal,
        )

    def _take_terminal(self):
        os.setsid()
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)

    def resize(self, width, height):
        fcntl.ioctl(self._terminal, termios.TIOCSWINSZ, struct.pack("HHHH", height, width, 0, 0))
        self.screen.resize(width, height)

    def press(self, keys):
        os.write(self._terminal, keys.encode())

    def read(self, seconds):
        """Show the output that arrives within this time at most."""
        if select.select([self._terminal], [], [], seconds)[0]:
            try:
                self.screen.feed(os.read(self._terminal, 65536))
            except OSError:  # the program has closed its end
                return False
        return True

    def until(self, *texts, but=()):
        """Wait until the screen has all ``texts``, and none of ``but``."""
        deadline = time.monotonic() + PATIENCE
        while not all(text in self.screen.text for text in texts) or any(text in self.screen.text for text in but):
            assert time.monotonic() < deadline, f"{texts} without {but} did not appear:\n{self.screen.text}"
            assert self.read(0.1), f"ended before {texts}: {self.screen.normal}"

    def wait_until(self, condition):
        deadline = time.monotonic() + PATIENCE
        while not condition():
            assert time.monotonic() < deadline, f"the condition did not come true:\n{self.screen.text}"
            self.read(0.05)

    def end(self):
        """Wait for the end of the program. Return its exit code."""
        self.wait_until(lambda: self.process.poll() is not None)
        while select.select([self._terminal], [], [], 0)[0] and self.read(0):
            pass
        return self.process.returncode

    @property
    def is_restored(self):
        """Whether the terminal is as the program has found it."""
        screen = self.screen
        return screen.has_cursor and not screen.is_alternate and termios.tcgetattr(self._inner) == self.modes

    def close(self):
        """Close the window of the terminal. The program gets a SIGHUP."""
        for descriptor in {self._inner, self._terminal} - {-1}:
            os.close(descriptor)
        self._inner = self._terminal = -1

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGKILL)
            self.process.wait()
        self.close()
