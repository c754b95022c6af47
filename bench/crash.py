"""How soon do all nodes know of a crash: ``python -m bench.crash [--nodes 10 50 100 200]``.

Processes with ten nodes each start at once. When all nodes know each other, one process is killed.
"""

from __future__ import annotations

import argparse
import time
from contextlib import ExitStack
from typing import Final

from rich.console import Console
from rich.table import Table

import zyre
from bench.harness.children import Child, python
from bench.harness.network import enter

_OF_PROCESS: Final = 10
#: Seconds after which a size is given up.
_PATIENCE: Final = 120


def main() -> None:
    """Print a table; or be one of the processes."""
    parser = argparse.ArgumentParser(prog="python -m bench.crash", description="How soon do all know of a crash?")
    parser.add_argument("--nodes", type=int, nargs="+", default=[10, 50, 100, 200])
    parser.add_argument("--process", type=int, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.process is not None:
        _take_part(options.nodes[0], options.process)
        return
    enter()
    table = Table("nodes", "all have met after", "all know of the crash after")
    for count in options.nodes:
        met, known = measure(count)
        table.add_row(str(count), f"{met:.1f} s", f"{known:.1f} s")
    Console().print(table)


def measure(count: int) -> tuple[float, float]:
    """Seconds until all nodes have met, and seconds from the crash until all others know of it."""
    size = min(_OF_PROCESS, count // 2)
    command = ("bench.crash", "--nodes", count, "--process", size)
    began = time.monotonic()
    with ExitStack() as stack:
        processes = [stack.enter_context(python(*command)) for _ in range(count // size)]
        _wait_for_all(processes)
        met = time.monotonic() - began
        time.sleep(2.0)
        processes[0].kill()
        began = time.monotonic()
        _wait_for_all(processes[1:])
        return met, time.monotonic() - began


def _wait_for_all(processes: list[Child]) -> None:
    if not all(process.hear() for process in processes):
        raise SystemExit(f"the nodes were not ready after {_PATIENCE} s")


def _take_part(count: int, size: int) -> None:
    """Run ``size`` of all nodes, and print a line when they know all others, and when some of these are gone."""
    deadline = time.monotonic() + _PATIENCE
    nodes = [zyre.Node(port=5671, interface="lo") for _ in range(size)]
    for node in nodes:
        node.start()
    for is_done in (lambda known: known == count - 1, lambda known: known < count - size):
        while not all(is_done(len(node.peers)) for node in nodes):
            if time.monotonic() > deadline:
                raise SystemExit(1)
            time.sleep(0.02)
        print(flush=True)
    time.sleep(_PATIENCE)


if __name__ == "__main__":
    main()
