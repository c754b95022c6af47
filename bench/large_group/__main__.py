"""Shared data in a large group: ``python -m bench.large_group [--nodes 1000] [--real] [--kinds counter log]``.

All members open each kind of data, and change it together. A newcomer joins. Then a tenth of the members is killed, and
the others are cut into two parts, which both go on writing. Times are those until all members have the right value.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import Final

import zyre
from bench.harness.network import enter_or_exit
from bench.large_group.networks import PARTS, Real, Simulated
from bench.large_group.program import KINDS

#: Seconds after which a step is given up.
_PATIENCE: Final = 300.0
#: Seconds after which unused connections are closed.
_IDLE: Final = 66.0
#: Messages are counted for one period of the clock's requests, with this many single changes in it.
_PERIOD, _CHANGES = 8.0, 4

Figure = tuple[str, float]


class Run:
    """The steps, and the values that the members must have."""

    def __init__(self, network: Simulated | Real, nodes: int, kinds: Sequence[str]) -> None:
        self._network, self._size, self._kinds = network, nodes // PARTS, kinds
        self._parts: Sequence[int] = range(PARTS)
        self._values = dict.fromkeys(kinds, 0)

    def _wait(self, parts: Sequence[int], method: str, *arguments: object) -> None:
        deadline = self._network.now() + _PATIENCE
        while not all(self._network.ask(parts, method, *arguments)):
            if self._network.now() > deadline:
                raise SystemExit(f"not all members {method} {arguments} after {_PATIENCE:g} s")
            self._network.sleep(0.1)

    def _agree(self, began: float, kinds: Sequence[str], parts: Sequence[int] = ()) -> float:
        for kind in kinds:
            self._wait(parts or self._parts, "have", kind, self._values[kind])
        return self._network.now() - began

    def _change(self, kinds: Sequence[str], parts: Sequence[int], count: int = 1) -> float:
        """Let ``count`` members of each part make a change. Returns the time before that."""
        began = self._network.now()
        for kind in kinds:
            self._values[kind] += count * len(parts)
            self._network.ask(parts, "change", kind, count, self._values[kind])
        return began

    def _connections(self) -> int:
        return int(max(self._network.ask(self._parts, "connections")))

    def begin(self) -> Iterator[Figure]:
        network, size = self._network, self._size
        network.ask(self._parts, "start", size, [])
        self._wait(self._parts, "know", PARTS * size - 1)
        network.sleep(_PERIOD)
        for kind in self._kinds:
            began = network.now()
            network.ask(self._parts, "open", kind)
            yield f"{kind}: all open and read it, s", self._agree(began, [kind])
            if kind == "timeline":  # it has one position
                yield f"{kind}: one changes it, s", self._agree(self._change([kind], [0]), [kind])
            else:
                yield f"{kind}: all change it, s", self._agree(self._change([kind], self._parts, size), [kind])
        yield "most connections of a node after that", self._connections()

    def costs(self) -> Iterator[Figure]:
        self._network.sleep(_IDLE)
        yield "most connections of a node a minute later", self._connections()
        idle = self._count([])
        for kind in self._kinds:
            further = self._count([kind]) - idle
            yield f"{kind}: messages for each member and change", further / (_CHANGES * PARTS * self._size)

    def _count(self, kinds: Sequence[str]) -> int:
        before = sum(self._network.ask(self._parts, "messages"))
        for part in range(_CHANGES):
            self._change(kinds, [part])
            self._network.sleep(_PERIOD / _CHANGES)
        return int(sum(self._network.ask(self._parts, "messages")) - before)

    def faults(self) -> Iterator[Figure]:
        network, kinds, began = self._network, self._kinds, self._network.now()
        network.ask([PARTS - 1], "start", 1, kinds)
        yield "a newcomer has all, s", self._agree(began, kinds, [PARTS - 1])
        network.kill(PARTS - 1)
        self._parts = range(PARTS - 1)
        yield "changes just after a tenth is killed, s", self._agree(self._change(kinds, self._parts), kinds)
        near, far = self._parts[: PARTS // 2], self._parts[PARTS // 2 :]
        network.cut(far)
        yield "changes just after a cut, on their side, s", self._agree(self._change(kinds, near), kinds, near)
        self._change(kinds, far)
        for side in (near, far):
            self._wait(side, "know", len(side) * self._size - 1)
        network.heal(far)
        yield "changes of both sides after the cut, s", self._agree(network.now(), kinds)
        yield "most connections of a node after the faults", self._connections()


def _measure_other(options: argparse.Namespace) -> None:
    """Take the same steps with the zyre in the folder of ``--beside``, in a new process with a network of its own."""
    command = [sys.executable, "-m", "bench.large_group", f"--nodes={options.nodes}", f"--mesh={options.mesh}"]
    command += ["--kinds", *options.kinds, "--steps", *options.steps]
    if options.real:
        command.append("--real")
    print(f"the zyre in {options.beside}", flush=True)
    subprocess.run(command, env=os.environ | {"PYTHONPATH": os.path.abspath(options.beside)}, check=True)
    print("this zyre", flush=True)


def main() -> None:
    """Print one line for each figure."""
    parser = argparse.ArgumentParser(prog="python -m bench.large_group", description="Shared data in a large group.")
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--real", action="store_true", help="real nodes in ten processes, instead of simulated ones")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS)
    parser.add_argument("--steps", nargs="*", choices=("costs", "faults"), default=("costs", "faults"))
    parser.add_argument("--mesh", type=int, default=zyre.Limits().mesh)
    parser.add_argument("--beside", metavar="SRC", help="first measure the version of zyre in this folder")
    options = parser.parse_args()
    if options.beside:
        if not os.path.isdir(os.path.join(options.beside, "zyre")):
            parser.error(f"{options.beside} has no folder zyre: name the folder src of another version")
        _measure_other(options)
    if options.real:
        enter_or_exit()
    with (Real if options.real else Simulated)(options.mesh) as network:
        run = Run(network, options.nodes, options.kinds)
        for step in ("begin", *options.steps):
            for what, value in getattr(run, step)():
                print(f"{what:55}{round(value, 2):8g}", flush=True)


if __name__ == "__main__":
    main()
