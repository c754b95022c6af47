"""A hundred nodes in ten processes: all meet, and all others soon report a crash of one process."""

import subprocess
import sys
import threading
from contextlib import ExitStack

import pytest

from tests.peers.harness import unused_port
from tests.support.nodes import until
from tests.support.patience import patience

pytestmark = [pytest.mark.slow, pytest.mark.lan]

PROCESSES = 10
NODES = 10
"""Nodes in each process."""
#: A quick, idle machine with two cores takes 6 s for the meeting and 1.5 s for the crash.
PATIENCE = patience(30.0)

PROGRAM = """
import sys
import zyre

name, port, processes, count = sys.argv[1], *map(int, sys.argv[2:])
nodes = [zyre.Node(name, interface="va", port=port) for _ in range(count)]
for node in nodes:
    node.start()
for node in nodes:
    for _ in range(processes * count - 1):
        while not isinstance(node.recv(), zyre.Enter):
            pass
print("met", flush=True)
for node in nodes:
    for _ in range(count):
        while not isinstance(event := node.recv(), zyre.Exit):
            pass
        print(event.name, event.reason, flush=True)
sys.stdin.read()
"""


class Crowd:
    """A process with several nodes, and the lines that it has printed."""

    def __init__(self, name, port):
        arguments = map(str, (name, port, PROCESSES, NODES))
        self.process = subprocess.Popen(
            [sys.executable, "-c", PROGRAM, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.lines = []
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.strip())

    def kill(self):
        self.process.kill()
        self.process.wait()
        self._reader.join()
        for stream in (self.process.stdin, self.process.stdout):
            stream.close()


@pytest.fixture
def crowds():
    port = unused_port()
    with ExitStack() as stack:
        made = []
        for number in range(PROCESSES):
            made.append(Crowd(str(number), port))
            stack.callback(made[-1].kill)
        yield made


@pytest.mark.full
def test_all_nodes_report_the_crash_of_a_process(crowds):
    """A regression: all processors were busy, and no node reported the crash for more than 20 seconds."""
    until(lambda: all(crowd.lines for crowd in crowds), "the meeting", PATIENCE)
    crashed, *others = crowds
    crashed.process.kill()
    until(lambda: all(len(crowd.lines) > NODES * NODES for crowd in others), "the exit at all nodes", PATIENCE)
    assert {line for crowd in others for line in crowd.lines} == {"met", "0 crashed"}
