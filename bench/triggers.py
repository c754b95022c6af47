"""How soon a program runs after an event: ``python -m bench.triggers``, beside Serf's event handlers.

Both get events by turns: `zyre on shout` from a node on this computer, and a Serf agent over its own RPC connection, so
that the start of no command counts. The program is the same script for both. The result is the time until its first
line has run. Other load on the machine affects both. Needs `serf` and the package `msgpack`.
"""

from __future__ import annotations

import argparse
import os
import select
import shutil
import socket
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import msgpack

import zyre
from bench.harness.children import running
from bench.harness.network import enter

GROUP = "BELL"
#: Longest time in seconds for a start and for an event.
PATIENCE = 30.0
#: `zyre on` leaves 0.3 s between two starts, so the next event must come later.
PAUSE = 0.35
#: The parts of all events whose times are printed. On a busy computer, many new processes wait some milliseconds
#: for a processor, so the first quarter compares the programs best.
PARTS = {"first quarter": 0.25, "median": 0.5, "9 of 10": 0.9}


class Bell:
    """A script that writes to a pipe in its first line, and the time of that."""

    def __init__(self, folder: Path) -> None:
        self._pipe = folder / "pipe"
        os.mkfifo(self._pipe)
        self._end = os.open(self._pipe, os.O_RDWR | os.O_NONBLOCK)
        self.script = folder / "ring"
        self.script.write_text(f"#!/bin/sh\necho > {self._pipe}\n")
        self.script.chmod(0o755)

    def time(self, cause: Callable[[], object]) -> float:
        """Seconds from just before an event until the script runs."""
        began = time.perf_counter()
        cause()
        if not select.select([self._end], [], [], PATIENCE)[0]:
            sys.exit("the program did not run")
        took = time.perf_counter() - began
        os.read(self._end, 100)
        return took


@contextmanager
def serf(bell: Bell) -> Iterator[Callable[[], object]]:
    """A Serf agent with the script as its handler. Gives a function that sends it an event."""
    agent = ("serf", "agent", "-bind=127.0.0.1:7946", "-rpc-addr=127.0.0.1:7373", "-node=one")
    with running(*agent, f"-event-handler=user:ring={bell.script}"):
        connection = connect(7373)
        numbers = iter(range(1 << 30))
        answers = msgpack.Unpacker()

        def call(command: str, body: dict[str, object]) -> None:
            number = next(numbers)
            connection.sendall(msgpack.packb({"Command": command, "Seq": number}) + msgpack.packb(body))
            while True:  # the answer is read later, with that of the next call: the handler does not wait for it
                answers.feed(connection.recv(65536))
                answer = next(answers, None)
                if answer is not None:
                    assert (answer["Seq"], answer["Error"]) == (number, ""), answer
                    return

        call("handshake", {"Version": 1})
        with connection:
            yield lambda: call("event", {"Name": "ring", "Payload": b"", "Coalesce": False})


def connect(port: int) -> socket.socket:
    """Connect as soon as the agent listens."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return socket.create_connection(("127.0.0.1", port))
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)


@contextmanager
def ours(bell: Bell) -> Iterator[Callable[[], object]]:
    """`zyre on` with the script. Gives a function that sends a message to its group."""
    command = (sys.executable, "-m", "zyre", "on", "shout", "--group", GROUP, "--interface", "lo", "--", bell.script)
    with zyre.Node("door", interface="lo") as node, running(*command):
        while not isinstance(node.recv(PATIENCE), zyre.Join):
            pass
        yield lambda: node.shout(GROUP, b"ring")


def main() -> None:
    """Run both by turns."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=300, help="events for each")
    rounds = parser.parse_args().rounds
    if shutil.which("serf") is None:
        sys.exit("needs serf (Debian: serf)")
    enter()
    with tempfile.TemporaryDirectory() as folder:
        bell = Bell(Path(folder))
        with serf(bell) as ring_serf, ours(bell) as ring_zyre:
            ways = {"Serf's handler": ring_serf, "zyre on": ring_zyre}
            times: dict[str, list[float]] = {way: [] for way in ways}
            for _ in range(rounds + 3):
                for way, ring in ways.items():
                    times[way].append(bell.time(ring))
                    time.sleep(PAUSE / 2)
    for taken in times.values():
        del taken[:3]  # the first ones warm up
        taken.sort()
    for way, taken in times.items():
        shown = ", ".join(f"{name} {at(taken, part) * 1000:6.2f} ms" for name, part in PARTS.items())
        print(f"{way:<15} {shown}")
    theirs, mine = times.values()
    ratios = (f"{name} {at(mine, part) / at(theirs, part):6.2f}   " for name, part in PARTS.items())
    print(f"{'ratio':<15} {', '.join(ratios)}")


def at(taken: list[float], part: float) -> float:
    """The time within which this part of the sorted times lies."""
    return taken[int(part * len(taken))]


if __name__ == "__main__":
    main()
