"""Processor time and memory of a new process, beside zeromq-pyre: ``python -m bench.weight [NAME=SOURCE_FOLDER ...]``.

Each argument adds another version of zyre. All run in a private network, on Linux. The first round writes the byte
code, and does not count. Ends with 1 if a running node misses a goal.
"""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys

from tests.support.network import enter_new_network

ROUNDS = 11
#: For a running node, as multiples of pyre's processor time and memory.
GOALS = 2.0, 1.5
ECHO = """
import zyre
with zyre.Node("echo", groups=["ALL"]) as node:
    print(flush=True)
    for event in node:
        if isinstance(event, zyre.Whisper):
            node.whisper(event, "answer")
"""
PYRE = "import pyre; node = pyre.Pyre('a'); node.start(); node.uuid()"
ZYRE = "import zyre; node = zyre.Node('a'); node.start()"
PYRE_TALKS = """
events = node.events()
node.whisper(next(event for event in events if event.peer_name == "echo").peer_uuid, b"question")
next(event for event in events if event.type == "WHISPER")
"""
ZYRE_TALKS = """
import time
node.whisper(next(event for event in node if event.name == "echo"), "question")
next(event for event in node if isinstance(event, zyre.Whisper))
while node.peers["echo"].link == "zeromq":
    time.sleep(0.01)
"""
COMMAND = """
import sys, zyre_command
sys.argv[1:] = "shout", "ALL", "hello"
try:
    zyre_command.main()
except SystemExit as end:
    assert not end.code
"""
MEMORY = "\nprint(next(line.split()[1] for line in open('/proc/self/status') if 'VmRSS' in line), flush=True)"
END = "\nimport os; os._exit(0)"


def cost(program: str, source: str) -> tuple[float, float]:
    """Milliseconds of processor time, and megabytes at the end of the program."""
    environment = os.environ | {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPATH": source}
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, timeout=60, check=True)
    seconds = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    return seconds * 1000, int(done.stdout.split()[-1]) / 1024


def compare(title: str, of_pyre: str, of_zyre: str, sources: dict[str, str]) -> list[float]:
    """Print a row for each contestant. Returns the ratios of this version."""
    runs = {"pyre": (of_pyre, "")} if of_pyre else {}
    runs |= {name: (of_zyre, source) for name, source in (sources | {"zyre": ""}).items()}
    rounds = [{name: cost(*run) for name, run in runs.items()} for _ in range(ROUNDS + 1)][1:]
    for name in runs:
        time, memory = (statistics.median(one[name][i] for one in rounds) for i in (0, 1))
        ratios = [statistics.median(one[name][i] / one["pyre"][i] for one in rounds) for i in (0, 1) if of_pyre]
        times = ", ".join(f"{ratio:.2f}" for ratio in ratios)
        print(f"| {title} | {name} | {time:.0f} ms | {memory:.1f} MB | {times} |", flush=True)
    return ratios


def main() -> None:
    sources = dict(argument.split("=", 1) for argument in sys.argv[1:])
    enter_new_network()
    print("| until | | processor time | memory | times pyre |\n|---|---|---|---|---|")
    ratios = compare("the node runs", PYRE + MEMORY + END, ZYRE + MEMORY + END, sources)
    with subprocess.Popen([sys.executable, "-c", ECHO], stdout=subprocess.PIPE) as echo:
        try:
            echo.stdout.readline()
            compare("`zyre shout` has ended", "", COMMAND + MEMORY, sources)
            compare("a peer has answered", PYRE + PYRE_TALKS + MEMORY + END, ZYRE + ZYRE_TALKS + MEMORY + END, sources)
        finally:
            echo.kill()
    sys.exit(any(ratio > goal for ratio, goal in zip(ratios, GOALS, strict=True)))


if __name__ == "__main__":
    main()
