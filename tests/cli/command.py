"""Run the command ``zyre`` in a process, and wait for its output line by line."""

import os
import queue
import re
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress

from tests.support.patience import PATIENCE

#: The code of the installed ``zyre``. ``python -m zyre`` does the same, but if Ctrl-C interrupts code from a string,
#: such as the methods of dataclasses, Python ends it by the signal, whatever its exit code.
_ZYRE = "from zyre_command import main; main()"
#: The file of ``make program``, if the commands of the tests are to be run by it.
PROGRAM = os.environ.get("ZYRE_TEST_PROGRAM") and os.path.abspath(os.environ["ZYRE_TEST_PROGRAM"])


def halting(owner, name, calls):
    """Code for a process in which a function waits forever after this number of calls. So a test can kill the process
    in the middle of its work, however fast that is. ``owner`` is a class or module, such as ``package.module:Class``.
    """
    return f"""if True:
        import itertools, pkgutil, threading
        owner, count = pkgutil.resolve_name({owner!r}), itertools.count()
        def halt(*arguments, call=owner.{name}):
            return call(*arguments) if next(count) < {calls} else threading.Event().wait()
        owner.{name} = halt
"""


class Command:
    """Runs ``zyre ARGUMENTS`` during a ``with`` block, and kills it at the end. ``first`` is code that the process runs
    before the command."""

    line_end = os.linesep

    def __init__(self, *arguments, stdin=None, first=""):
        self.lines = []
        self._queue = queue.SimpleQueue()
        self.process = self._start(
            [*([PROGRAM] if PROGRAM and not first else [sys.executable, "-c", first + _ZYRE]), *map(str, arguments)],
            stdin=subprocess.DEVNULL if stdin is None else subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env={key: value for key, value in os.environ.items() if key != "COLUMNS"} | {"PYTHONFAULTHANDLER": "1"},
        )
        self._threads = [threading.Thread(target=self._read)]
        if stdin is not None:
            self._threads.append(threading.Thread(target=self._feed, args=(stdin,)))
        for thread in self._threads:
            thread.start()

    def _start(self, command, **options):
        return subprocess.Popen(command, **options)

    def _read(self):
        assert self.process.stdout is not None
        for line in self.process.stdout:
            self._queue.put(self._text(line).rstrip("\n"))
        self._queue.put(None)

    def _text(self, data):
        return data.decode().replace(self.line_end, "\n")

    def _feed(self, data):
        with suppress(BrokenPipeError):
            self.process.stdin.write(data)
            self.process.stdin.close()

    def wait_for(self, pattern):
        """Return the next line that matches."""
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                line = self._queue.get(timeout=max(0.0, deadline - time.monotonic()))
            except queue.Empty:
                raise AssertionError(f"no line matched {pattern!r} in time; there were: {self.lines}") from None
            if line is None:
                _, error = self.end()
                raise AssertionError(f"ended without a line {pattern!r}: {self.lines} {error}")
            self.lines.append(line)
            if re.search(pattern, line):
                return line

    def interrupt(self):
        """Send the signal of Ctrl-C."""
        self.process.send_signal(signal.SIGINT)

    def end(self):
        """Wait for the end. Return the exit code and standard error; standard output is in ``lines``."""
        try:
            code = self.process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            self.process.send_signal(signal.SIGABRT)  # faulthandler prints what all threads were doing
            raise AssertionError(f"does not end: {self.process.stderr.read().decode()}") from None
        for thread in self._threads:
            thread.join(PATIENCE)
        error = "" if self.process.stderr.closed else self._text(self.process.stderr.read())
        while not self._queue.empty():
            if (line := self._queue.get()) is not None:
                self.lines.append(line)
        return code, error

    def __enter__(self):
        return self

    def __exit__(self, kind, error, traceback):
        if self.process.poll() is None:
            self.process.kill()
        self.end()
        for stream in (self.process.stdin, self.process.stdout, self.process.stderr):
            if stream is not None:
                stream.close()


def run(*arguments, stdin=None, first=""):
    """Run ``zyre ARGUMENTS`` to the end. Return the exit code, the lines of output, and standard error."""
    with Command(*arguments, stdin=stdin, first=first) as command:
        code, error = command.end()
        return code, command.lines, error


def run_among(peers, *arguments):
    """Like `run`, for a command that looks at its peers for a fixed time. That time begins when its node has met this
    number of peers, which takes longer on a busy machine."""
    first = f"""if True:
        import time, zyre
        def meet(node, start=zyre.Node.__enter__):
            start(node)
            while len(node.peers) < {peers}:
                time.sleep(0.01)
            return node
        zyre.Node.__enter__ = meet
"""
    return run(*arguments, first=first)
