"""What a relay costs: ``python -m bench.relay [open secret]``.

Three computers in a row, each a network namespace. A talks to its neighbour B, and through B to C, in turns. The nodes
run in processes of their own, and the cables have no limit, so only processor time counts.
"""

from __future__ import annotations

import argparse
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final

from tests.lan.lab import Lab
from tests.lan.networks.network import Network
from tests.support.network import enter_private_network

import zyre

_TURNS: Final = 5
_ROUND_TRIPS: Final = 3000
_MEGABYTES: Final = 300
_PATIENCE: Final = 120


def main() -> None:
    """Print the figures; or be one of the nodes."""
    parser = argparse.ArgumentParser(prog="python -m bench.relay", description="What does a relay cost?")
    parser.add_argument("securities", nargs="*", default=["open", "secret"], metavar="open|secret|members")
    parser.add_argument("--node", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.node:
        with zyre.Node(options.node[0]) as node:
            (_measure if node.name == "A" else _answer)(node, Path(options.node[1]))
        return
    if not (private := enter_private_network()):
        sys.exit(private.reason)
    for security in options.securities:
        with tempfile.TemporaryDirectory(dir="/dev/shm") as folder, Lab() as lab, Network(lab, Path(folder)) as network:
            network.build("chain", security)
            nodes = [network[name].start(sys.executable, "-m", "bench.relay", "--node", name, folder) for name in "ABC"]
            print(security, nodes[0].communicate(timeout=_TURNS * _PATIENCE)[0], sep="\n", flush=True)


def _answer(node: zyre.Node, folder: Path) -> None:
    node.files.receive(folder / node.name, accept="always")
    for event in node:
        if isinstance(event, zyre.Whisper):
            node.whisper(event.peer, b"pong")


def _measure(node: zyre.Node, folder: Path) -> None:
    film = folder / "film"
    film.write_bytes(os.urandom(_MEGABYTES * 1_000_000))
    node.wait_for("C", timeout=_PATIENCE)
    _compare("round trip", "us", partial(_round_trip, node))
    _compare("large file", "MB/s", partial(_rate, node, film))
    print("  links:", {peer.name: peer.link for peer in node.peers})


def _compare(title: str, unit: str, measure: Callable[[str], float]) -> None:
    turns = [(measure("B"), measure("C")) for _ in range(_TURNS)]
    direct, relayed = map(statistics.median, zip(*turns, strict=True))
    print(f"  {title}: direct {direct:.0f} {unit}, relayed {relayed:.0f} {unit}, ratio {relayed / direct:.2f}")


def _round_trip(node: zyre.Node, name: str) -> float:
    peer, times = node.peers[name].uuid, []
    for _ in range(_ROUND_TRIPS):
        began = time.perf_counter()
        node.whisper(peer, b"ping")
        while not isinstance(node.recv(_PATIENCE), zyre.Whisper):
            pass
        times.append(time.perf_counter() - began)
    return statistics.median(times) * 1e6


def _rate(node: zyre.Node, film: Path, name: str) -> float:
    began = time.perf_counter()
    node.files.send(name, film).wait(_PATIENCE)
    seconds = time.perf_counter() - began
    (film.parent / name / film.name).unlink()
    return _MEGABYTES / seconds


if __name__ == "__main__":
    main()
