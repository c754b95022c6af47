"""Runs programs with the real MicroPython, within the limits of a small board. As a command, installs it."""

import queue
import subprocess
import sys
import textwrap
import threading
import time
from pathlib import Path

import pytest

from tests.support.conda import CACHE, NotInstalled, conda_environment
from tests.support.patience import PATIENCE

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = CACHE / "micropython" / "bin"
#: Three descriptors are the standard streams, so two sockets remain.
TWO_SOCKETS = ("prlimit", "--nofile=5")


def compile_module(folder, checkout=ROOT):
    """Write zyre.mpy into a folder, or skip the test."""
    if sys.platform != "linux" or not (PROGRAMS / "micropython").exists():
        pytest.skip("needs Linux and MicroPython: python -m tests.devices.boards")
    subprocess.run(
        [PROGRAMS / "mpy-cross", "-O3", "-o", folder / "zyre.mpy", "micropython/zyre.py"], cwd=checkout, check=True
    )
    return folder


class Process:
    """A program with the lines that it prints. The end of a ``with`` block kills it."""

    def __init__(self, *command, **options):
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0, **options
        )
        self.lines = []
        self._unread = queue.SimpleQueue()
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.decode(errors="replace").rstrip())
            self._unread.put(self.lines[-1])
        self._unread.put(None)

    def expect(self, text, timeout=PATIENCE):
        """Return the next line that contains ``text``."""
        deadline = time.monotonic() + timeout
        try:
            while (line := self._unread.get(timeout=max(0, deadline - time.monotonic()))) is not None:
                if text in line:
                    return line
        except queue.Empty:
            pass
        raise AssertionError(f"no line with {text!r} in:\n" + "\n".join(self.lines[-30:]))

    def go_on(self):
        """Let a program continue that waits in ``sys.stdin.readline()``."""
        self.process.stdin.write(b"\n")

    def kill(self):
        self.process.kill()
        self.process.wait()
        self._reader.join()

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.kill()
        self.process.stdin.close()
        self.process.stdout.close()


def start_board(library, program, heap="32K", prefix=()):
    """Start a program, which is a path or a text. ``library`` is the folder with the module."""
    what = [program] if isinstance(program, Path) else ["-c", textwrap.dedent(program)]
    command = [*prefix, *TWO_SOCKETS, PROGRAMS / "micropython", "-X", f"heapsize={heap}", *what]
    return Process(*command, env={"MICROPYPATH": f"{library}:.frozen"}, cwd=library)


def start_host(*options, prefix=(), **popen):
    """Start ``zyre devices``."""
    return Process(*prefix, sys.executable, "-m", "zyre", "devices", *map(str, options), **popen)


if __name__ == "__main__":
    try:
        conda_environment("micropython", "micropython=1.29")
    except NotInstalled as error:
        sys.exit(str(error))
