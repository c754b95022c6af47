"""A process with another version of zyre, which runs the code that a test sends to it."""

import ast
import json
import os
import subprocess
import sys
import threading
from contextlib import contextmanager
from pathlib import Path
from textwrap import dedent

import pytest

import zyre
from tests.support.patience import PATIENCE
from tests.support.releases import released
from zyre.version import PROTOCOL

VERSION_1_1 = "b217c3594"
#: For each protocol, the end of all errors that the node "other" causes.
NOTICES = {
    1: "'other' (1.1.0) runs an older version of zyre, with which only whispers and shouts pass: upgrade zyre there",
    PROTOCOL + 1: f"'other' ({zyre.__version__}) runs another version of zyre, with which only whispers and shouts "
    "pass: upgrade zyre on all computers",
}


def environment_of_1_1():
    return {"PYTHONPATH": str(released(VERSION_1_1) / "src")}


def why_no_file(node, receivers, path, other):
    """Send a file, and return why the node "other" does not get it. A node of 1.1 has no key, so it is a stranger, and
    ``send`` does not even choose it."""
    if other.protocol == 1:
        with pytest.raises(zyre.InvalidPeer) as raised:
            node.files.send(receivers, path)
        reason = str(raised.value)
    else:
        transfer = node.files.send(receivers, path)
        assert (transfer.wait(PATIENCE), transfer.results) == (True, {"other": "refused"})
        reason = transfer.reasons["other"]
    assert "zyre pair" not in reason
    return reason


class OtherProcess:
    def __init__(self, process, protocol):
        self._process = process
        self.protocol = protocol
        self.notice = NOTICES.get(protocol, "")

    def run(self, code):
        """Run statements. If the last one is an expression, return its ``repr``."""
        self._process.stdin.write(json.dumps(dedent(code)) + "\n")
        self._process.stdin.flush()
        timer = threading.Timer(3 * PATIENCE, self._process.kill)
        timer.start()
        line = self._process.stdout.readline()
        timer.cancel()
        assert line, "the other process has ended, or did not answer"
        result, error = json.loads(line)
        assert not error, f"in the process with protocol {self.protocol}:\n{error}"
        return result

    def get(self, code):
        """Like ``run``, for an expression whose value is a literal."""
        return ast.literal_eval(self.run(code))

    @contextmanager
    def node(self, **options):
        """Start the node "other", which the code knows as ``node``. The ``stack`` closes before the node stops."""
        self.run(f"""
            import contextlib
            received.clear()
            stack, node = contextlib.ExitStack(), zyre.Node("other", interface="lo", **{options!r})
            node.start()
        """)
        try:
            yield self
        finally:
            self.run("stack.close(); node.stop(timeout=0.1)")


@contextmanager
def other_process(protocol):
    """Protocol 1 is the released version 1.1. For any other, today's code runs with that number."""
    environment = os.environ | (environment_of_1_1() if protocol == 1 else {})
    program = Path(__file__).with_name("program.py")
    command = [sys.executable, program, str(PATIENCE), str(0 if protocol == 1 else protocol)]
    with subprocess.Popen(
        command, env=environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as process:
        try:
            yield OtherProcess(process, protocol)
        finally:
            process.kill()
