"""Run small programs in their own process, to test exits, signals and forks."""

import os
import signal
import subprocess
import sys
import textwrap
import time
from contextlib import suppress

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import expect
from tests.support.patience import PATIENCE
from zyre import Enter

PRELUDE = """
import logging, sys, time, zyre
logging.getLogger("asyncio").setLevel(logging.ERROR)  # in its debug mode it warns of whatever takes 0.1 seconds
PORT = int(sys.argv[1])
def node(name="there", kind=zyre.Node, **options):
    return kind(name, port=PORT, interface="lo", **options)
def say(text):
    sys.stdout.write(f"{text}\\n")  # at once, or the lines of two processes could mix
    sys.stdout.flush()
def met(*nodes):
    while not all(n.peers_in("MET") for n in nodes): time.sleep(0.01)
"""


class Program:
    """A program, and a node in the test process that observes its node.

    Warnings are errors in the program, so that they appear in ``errors``.
    """

    def __init__(self, code):
        self.port = unused_port()
        self.node = zyre.Node("here", port=self.port, interface="lo")
        self.errors = ""
        self.output = ""
        # imported first, as the documentation says
        loops = [f"import {loop}" for loop in ("asyncio", "trio") if f"import {loop}" in code]
        self._code = "\n".join(loops) + PRELUDE + textwrap.dedent(code)

    def __enter__(self):
        self.node.start()
        self._process = subprocess.Popen(
            [sys.executable, "-X", "dev", "-W", "error", "-c", self._code, str(self.port)],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            process_group=0,
        )
        return self

    def __exit__(self, kind, error, traceback):
        self._kill()
        self._process.communicate()
        self.node.stop()

    def _kill(self):
        """Kill the program and its forked children, which share its output."""
        if os.name == "nt":  # has neither fork nor killpg
            self._process.kill()
            return
        with suppress(ProcessLookupError):  # all have ended
            os.killpg(self._process.pid, signal.SIGKILL)

    @property
    def pid(self):
        return self._process.pid

    def met(self, name="there"):
        """Wait until the program's node has entered."""
        try:
            event = expect(self.node, Enter, name=name)
        except AssertionError as error:
            self._kill()
            raise AssertionError(f"{error}; it ended with {self.end()} and said {self.errors}") from None
        return event

    def let_go(self, name="there"):
        """Wait until the program's node has entered, and let the program continue after its call of ``met``. Without
        this, the program could end before this process has noticed its node."""
        self.met(name)
        self.node.join("MET")

    def line(self):
        """The next line of its output."""
        line = self._process.stdout.readline()
        assert line, f"it ended with {self.end()} and said {self.errors}"
        return line.rstrip("\n")

    def interrupt(self):
        """Send SIGINT, as Ctrl-C does."""
        self._process.send_signal(signal.SIGINT)

    def end(self):
        """Wait until the program has ended, and return its exit status. ``output`` and ``errors`` contain the rest of
        its output."""
        began = time.monotonic()
        self.output, self.errors = self._process.communicate(timeout=PATIENCE)
        self.took = time.monotonic() - began
        return self._process.returncode
