"""Runs the programs of two contestants in turns, each program in a process of its own.

Both take turns in each round, so that other load affects both. The ratios are medians of the ratios within a round.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from multiprocessing.connection import Connection
from statistics import median
from typing import Any, Self

from bench.harness.children import spawn

__all__ = ["PATIENCE", "Figures", "Program", "compare", "free_port", "pause"]

PATIENCE = 120.0
"""Timeout in seconds for each step of a program."""

Figures = dict[str, float]


class Program:
    """Calls ``function(connection, *arguments)`` in a new process, which ends with the ``with`` block."""

    def __init__(self, function: Callable[..., None], *arguments: object) -> None:
        self._process, self._connection = spawn(function, *arguments)

    def hear(self) -> Any:
        """Return the next thing that the program says."""
        if not self._connection.poll(PATIENCE):
            raise SystemExit("a program of the benchmark says nothing")
        return self._connection.recv()

    def go(self) -> None:
        """Let the program go on."""
        self._connection.send(None)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.join()
        self._connection.close()


def pause(connection: Connection, word: object = None) -> None:
    """Say something, and wait until the program may go on."""
    connection.send(word)
    connection.recv()


def free_port() -> int:
    """Return a TCP port on loopback that nothing uses."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def compare(ours: Callable[[], Figures], theirs: Callable[[], Figures], name: str, rounds: int) -> None:
    """Print the medians of all figures, and the ratios of ours to those of ``name``."""
    found = [(ours(), theirs()) for _ in range(rounds)]
    print(f"{'':<28}{'zyre':>12}{name:>18}{'ratio':>8}")
    for figure in found[0][0]:
        pairs = [(one[figure], other[figure]) for one, other in found]
        one, other = (median(values) for values in zip(*pairs, strict=True))
        print(f"{figure:<28}{one:>12,.2f}{other:>18,.2f}{median(a / b for a, b in pairs):>8.2f}")
