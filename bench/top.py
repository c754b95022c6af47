"""Processor time of ``zyre top``: ``python -m bench.top [--nodes 150] [--seconds 20]``.

The command runs in a terminal of 50 lines, and watches nodes that all change each second: each sends messages to one
neighbour at a random rate. They know no other nodes, so that the computer is not busy with a full mesh. The result is
the processor time of the command's process, with its network, as a share of one core.
"""

from __future__ import annotations

import argparse
import os
import random
import time
from pathlib import Path
from typing import Final
from unittest import mock

import zyre
from bench.harness.children import python
from bench.harness.network import enter, unused_port
from zyre.config import SUPPORTED_EXTENSIONS
from zyre.core.discovery.introductions import Introductions

#: Relays and the list of members of a large cluster would connect the nodes of the crowd with each other.
_EXTENSIONS: Final = SUPPORTED_EXTENSIONS - {"circuits", "roster"}
_TICK: Final = 0.1
_SETTLE: Final = 8.0


def crowd(count: int, endpoint: str) -> None:
    """Run nodes with changing rates until the process is killed."""
    # The nodes ask for no introductions, so each knows only its neighbours and ``zyre top``.
    mock.patch.object(Introductions, "entered").start()
    nodes = [
        zyre.Node(f"node{number:03}", port=0, interface="lo", groups=["ROOM"], extensions=_EXTENSIONS)
        for number in range(count)
    ]
    for node in nodes:
        node.start()
        node.connect(endpoint)
    for node, neighbour in zip(nodes, [*nodes[1:], nodes[0]], strict=True):
        node.connect(neighbour.endpoint)
    while True:
        for node, neighbour in zip(nodes, [*nodes[1:], nodes[0]], strict=True):
            if random.random() < 0.3:
                node.whisper(neighbour.uuid, b"x" * random.randrange(100))
        time.sleep(_TICK)


def _cpu_seconds(process: int) -> float:
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def main() -> None:
    """Measure, and print one line."""
    parser = argparse.ArgumentParser(prog="python -m bench.top", description="Processor time of zyre top.")
    parser.add_argument("--nodes", type=int, default=150)
    parser.add_argument("--seconds", type=float, default=20.0, help="duration of the measurement")
    parser.add_argument("--crowd", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.crowd:
        crowd(options.nodes, options.crowd)
        return
    enter()
    from tests.cli.top.session import Session  # after the private network was entered

    # the command's node gets a certain port, so that the crowd can connect to it
    port = unused_port()
    with Session("top", "--interface", "lo", "--port", port, width=120, height=50) as session:
        with zyre.Node(port=port, interface="lo") as scout:
            endpoint = next(event.address for event in scout if isinstance(event, zyre.Enter))
        half = ("bench.top", "--nodes", options.nodes // 2, "--crowd", endpoint)
        with python(*half), python(*half):
            session.until(f"{options.nodes // 2 * 2} nodes")
            _pass(session, _SETTLE)
            octets = session.screen.octets
            before, began = _cpu_seconds(session.process.pid), time.monotonic()
            _pass(session, options.seconds)
            seconds = time.monotonic() - began
            share = (_cpu_seconds(session.process.pid) - before) / seconds
            print(session.screen.text)
            rate = (session.screen.octets - octets) / seconds / 1000
            print(f"{options.nodes} nodes: {share:.1%} of a core, {rate:.1f} kB/s to the terminal")


def _pass(session: object, seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        session.read(0.1)  # type: ignore[attr-defined]


if __name__ == "__main__":
    main()
