"""A thousand real nodes on one machine: ``python -m bench.large_cluster [--nodes 1000] [--processes 10]``.

Each process has a network namespace of its own, and a bridge connects them. Each node has a thread that reads its
events. The nodes meet, idle and shout. Then processes are paused, cut off and killed. After each step, all nodes must
know exactly the nodes that they can reach, and no other node may have been reported as gone.

``--beside`` runs the same steps with the last release, and compares the figures.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from itertools import zip_longest
from pathlib import Path
from typing import Any, Final, NamedTuple

from rich.console import Console
from rich.table import Table
from tests.lan.lab import MEMBER_OF
from tests.support.releases import LAST, released

import zyre
from bench.harness.children import Child
from bench.harness.network import enter_or_exit
from zyre.engine.security.authority import Authority, join_cluster, new_request

_GROUP: Final = "all"
#: Seconds after which a step is given up.
_PATIENCE: Final = 300.0
#: Seconds until a cluster is idle again after a step.
_SETTLE: Final = 8.0
_SHOUTS: Final = 5
STEPS: Final = ("idle", "shout", "pause", "cut", "kill")


class Setup(NamedTuple):
    """How each process starts its nodes."""

    secret: str | None = None
    mesh: int = zyre.Limits().mesh
    pace: float = 0.0
    descriptors: int | None = None
    members: bool = False
    """Whether each process has a certificate of an authority."""
    release: str | None = None
    """The commit of a release that runs in place of this version."""


def main() -> None:
    """Print a table; or be one of the processes."""
    parser = argparse.ArgumentParser(prog="python -m bench.large_cluster", description="A thousand real nodes.")
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--processes", type=int, default=10)
    parser.add_argument("--steps", nargs="*", choices=STEPS, default=STEPS)
    parser.add_argument("--secret", help="encrypt with this secret")
    parser.add_argument("--members", action="store_true", help="give each process a certificate of an authority")
    parser.add_argument("--beside", nargs="?", const=LAST, metavar="COMMIT", help="compare with a release")
    parser.add_argument("--pace", type=float, default=0.0, help="seconds between two new nodes of a process")
    parser.add_argument("--descriptors", type=int, help="limit of each process; by default the highest possible one")
    parser.add_argument("--json", type=Path)
    parser.add_argument("--process", type=int, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.process is not None:
        _Process(options.process, options.nodes // options.processes).serve()
        return
    enter_or_exit()
    setup = Setup(options.secret, pace=options.pace, descriptors=options.descriptors, members=options.members)
    ours = _run(options, setup)
    theirs = _run(options, setup._replace(release=options.beside)) if options.beside else []
    title = f"{options.nodes} nodes in {options.processes} processes"
    table = Table("", title, *((options.beside, "ratio") if theirs else ()))
    for (what, value, unit), other in zip_longest(ours, theirs):
        beside = (f"{other[1]:.3g} {unit}", f"{value / other[1]:.2f}" if other[1] else "") if other else ()
        table.add_row(what, f"{value:.3g} {unit}", *beside)
    Console().print(table)
    if options.json:
        figures = {what: value for what, value, _ in ours}
        figures |= {f"{options.beside}: {what}": value for what, value, _ in theirs}
        options.json.write_text(json.dumps(figures, indent=1))


def _run(options: argparse.Namespace, setup: Setup) -> list[Figure]:
    figures = []
    with Cluster(options.nodes, options.processes, setup) as cluster:
        for figure in cluster.play(options.steps):
            figures.append(figure)
            print("{}: {} {}".format(*figure), file=sys.stderr)
    return figures


def _ip(*arguments: object) -> None:
    subprocess.run(["ip", *map(str, arguments)], check=True)


Figure = tuple[str, float, str]


class Cluster(ExitStack):
    """The processes, and their network. The calling process must be in a private network."""

    def __init__(self, nodes: int, processes: int, setup: Setup, patience: float = _PATIENCE) -> None:
        super().__init__()
        self._size, self._patience = nodes // processes, patience
        for bridge in ("large0", "large1"):
            _ip("link", "add", bridge, "up", "type", "bridge", "mcast_snooping", 0)
            self.callback(_ip, "link", "delete", bridge)
        command = ["unshare", "--net", sys.executable, "-m", "bench.large_cluster", "--nodes", nodes]
        command += ["--processes", processes]
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.processes = [
            self.enter_context(Child(*command, "--process", number, env=self._environment(setup, number)))
            for number in range(processes)
        ]
        for number, process in enumerate(self.processes):
            process.hear()
            _ip("link", "add", f"large-{number}", "type", "veth", "peer", "name", "eth0", "netns", process.pid)
            self.callback(subprocess.run, ["ip", "link", "delete", f"large-{number}"], capture_output=True, check=False)
            _ip("link", "set", f"large-{number}", MEMBER_OF, "large0", "up")
        self.ask(self.processes, "plug", *setup)

    def _environment(self, setup: Setup, number: int) -> dict[str, str]:
        environment = dict(os.environ)
        if setup.release:
            environment["PYTHONPATH"] = str(released(setup.release) / "src")
        if setup.members:
            home, request = self.folder / "authority", new_request(f"member-{number}")
            authority = Authority(home) if number else Authority.found(home, "large")
            certificate = replace(authority.issue(request.public), secret_key=request.secret_key)
            environment["ZYRE_MEMBERSHIP"] = folder = str(self.folder / str(number))
            join_cluster(folder, authority.cluster, authority.public, certificate)
        return environment

    def ask(self, processes: Sequence[Child], *command: object) -> list[Any]:
        """Let the processes run a method of ``_Process``, and return their answers."""
        for process in processes:
            process.tell(json.dumps(command))
        return [json.loads(process.hear()) for process in processes]

    def agree(self, *sides: Sequence[Child]) -> float:
        """Wait until all nodes know exactly the nodes of their side. Returns the time of the last change."""
        for side in sides:
            for process in side:
                process.tell(json.dumps(["agree", [self.processes.index(one) for one in side], self._patience]))
        answers = [json.loads(process.hear()) for side in sides for process in side]
        if None in answers:
            raise SystemExit(f"the nodes do not agree after {self._patience:g} s")
        return float(max(answers))

    def wait_for(self, question: str, is_done: Callable[[list[Any]], bool]) -> None:
        """Ask all processes until their answers satisfy ``is_done``."""
        deadline = time.monotonic() + self._patience
        while not is_done(answers := self.ask(self.processes, question)):
            if time.monotonic() > deadline:
                raise SystemExit(f"{question}: {answers} after {self._patience:g} s")
            time.sleep(0.2)

    def exits(self, processes: Sequence[Child], expected: Sequence[Child] = ()) -> int:
        """Number of new Exit events in the processes, except those about the nodes of ``expected``."""
        gone = {str(self.processes.index(process)) for process in expected}
        return sum(count for one in self.ask(processes, "exits") for about, count in one.items() if about not in gone)

    def cpu(self) -> float:
        """Seconds of processor time that all processes have used."""
        return float(sum(self.ask(self.processes, "cpu")))

    def play(self, steps: Sequence[str], settle: float = _SETTLE) -> Iterator[Figure]:
        """Start the nodes, and run the steps."""
        began, used = time.monotonic(), self.cpu()
        self.ask(self.processes, "start")
        yield "all have started after", time.monotonic() - began, "s"
        yield "all know all after", self.agree(self.processes) - began, "s"
        yield "CPU until then", self.cpu() - used, "s"
        time.sleep(settle)
        yield f"CPU until {settle:g} s later", self.cpu() - used, "s"  # connections to neighbours may come last
        for step in steps:
            time.sleep(settle)
            wrong = self.exits(self.processes)
            for what, value, unit in getattr(self, step)():
                if what:
                    yield what, value, unit
                else:
                    wrong += int(value)
            yield f"{step}: wrong Exit events", wrong, ""

    def idle(self) -> Iterator[Figure]:
        costs = self.ask(self.processes, "idle", 10.0)
        for what, unit in (("descriptors", ""), ("memory", "MB"), ("CPU", "% of a core")):
            yield f"idle: {what} of a node", max(cost[what] for cost in costs), unit

    def shout(self) -> Iterator[Figure]:
        delays, missing = [], 0
        for number in range(_SHOUTS):
            self.ask([self.processes[number % len(self.processes)]], "shout")
            time.sleep(3.0)
            delays.append(sorted(delay for one in self.ask(self.processes, "delays") for delay in one))
            missing += len(self.processes) * self._size - 1 - len(delays[-1])
        for what, share in (("99 %", 0.99), ("all", 1.0)):
            times = sorted(1000 * one[round(share * len(one)) - 1] for one in delays)
            yield f"shout: {what} have it, median of {_SHOUTS}", times[_SHOUTS // 2], "ms"
            yield f"shout: {what} have it, slowest of {_SHOUTS}", times[-1], "ms"
        yield "shout: missing", missing, ""

    def pause(self) -> Iterator[Figure]:
        paused, *others = self.processes
        paused.send_signal(signal.SIGSTOP)
        time.sleep(7.0)
        paused.send_signal(signal.SIGCONT)
        time.sleep(_SETTLE)
        yield "pause of 7 s: Exit events", self.exits(self.processes), ""
        began = time.monotonic()
        paused.send_signal(signal.SIGSTOP)
        yield "pause: all others know after", self.agree(others) - began, "s"
        began = time.monotonic()
        paused.send_signal(signal.SIGCONT)
        yield "pause: all know all again after", self.agree(self.processes) - began, "s"
        time.sleep(_SETTLE)
        yield "pause: Exit events in the paused nodes", self.exits([paused]), ""
        yield "", self.exits(others, [paused]), ""

    def cut(self) -> Iterator[Figure]:
        for count in (1, len(self.processes) // 2):
            few, others = self.processes[:count], self.processes[count:]
            began = self._move(count, "large1")
            yield f"cut of {count * self._size}: both sides know after", self.agree(few, others) - began, "s"
            time.sleep(_SETTLE / 2)
            began = self._move(count, "large0")
            yield f"cut of {count * self._size}: all know all again after", self.agree(self.processes) - began, "s"
            time.sleep(_SETTLE)
            yield "", self.exits(few, others) + self.exits(others, few), ""

    @staticmethod
    def _move(count: int, bridge: str) -> float:
        """Connect the first processes to a bridge. Returns the time."""
        began = time.monotonic()
        for number in range(count):
            _ip("link", "set", f"large-{number}", MEMBER_OF, bridge)
        return began

    def kill(self, settle: float = _SETTLE) -> Iterator[Figure]:
        *others, victim = self.processes
        holder = os.open(f"/proc/{victim.pid}/ns/net", os.O_RDONLY)  # its computer stays, and refuses connections
        self.callback(os.close, holder)
        began = time.monotonic()
        victim.kill()
        yield f"kill of {self._size}: all others know after", self.agree(others) - began, "s"
        time.sleep(settle)
        yield "", self.exits(others, [victim]), ""
        self.processes = others


class _Process:
    """One process with its nodes. The name of a node begins with the number of its process."""

    def __init__(self, number: int, size: int) -> None:
        self._number, self._size, self._setup = number, size, Setup()
        self._nodes: list[zyre.Node] = []
        self._present = [0] * size
        self._changed_at = 0.0
        self._exits: list[str] = []
        self._delays: list[float] = []
        self._before = (0, 0)

    def serve(self) -> None:
        print(flush=True)
        for line in sys.stdin:
            method, *arguments = json.loads(line)
            print(json.dumps(getattr(self, method)(*arguments)), flush=True)
        os._exit(0)

    def plug(self, *setup: Any) -> None:
        self._setup = Setup(*setup)
        import resource  # Windows lacks it, and imports this module for tests

        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (self._setup.descriptors or most, most))
        _ip("link", "set", "lo", "up")
        _ip("address", "add", f"10.78.{self._number // 250}.{self._number % 250 + 1}/16", "brd", "+", "dev", "eth0")
        _ip("link", "set", "eth0", "up")
        with zyre.Node(port=5672, interface="lo", secret=self._setup.secret):  # loads the code that all nodes share
            pass
        self._before = self._used()

    @staticmethod
    def _used() -> tuple[int, int]:
        pages = int(Path("/proc/self/statm").read_text().split()[1])
        return len(os.listdir("/proc/self/fd")), pages * os.sysconf("SC_PAGE_SIZE")

    def start(self) -> None:
        setup = self._setup
        config = zyre.NodeConfig(limits=zyre.Limits(mesh=setup.mesh))
        for number in range(self._size):
            time.sleep(setup.pace)
            name = f"{self._number}-{number}"
            node = zyre.Node(name, groups=[_GROUP], interface="eth0", secret=setup.secret, config=config)
            node.start()
            self._nodes.append(node)
            threading.Thread(target=self._read, args=(number, node), daemon=True).start()

    def _read(self, number: int, node: zyre.Node) -> None:
        for event in node:
            kind = type(event)
            if kind is zyre.Enter or kind is zyre.Exit:
                self._present[number] += 1 if kind is zyre.Enter else -1
                self._changed_at = time.monotonic()
                if kind is zyre.Exit:
                    self._exits.append(event.name)
            elif kind is zyre.Shout:
                self._delays.append(time.monotonic() - float(event.content[0]))

    def agree(self, numbers: list[int], patience: float) -> float | None:
        deadline, count = time.monotonic() + patience, len(numbers) * self._size - 1
        while time.monotonic() < deadline:
            if all(present == count for present in self._present):
                changed_at = self._changed_at
                time.sleep(2.0)  # the comparison would slow down the processes that are not done yet
                wanted = {f"{process}-{number}" for process in numbers for number in range(self._size)}
                if all({peer.name for peer in node.peers} == wanted - {node.name} for node in self._nodes):
                    return changed_at
            time.sleep(0.1)
        print(f"process {self._number}: its nodes know {Counter(self._present).most_common(5)}", file=sys.stderr)
        return None

    def cpu(self) -> float:
        return time.process_time()

    def exits(self) -> dict[str, int]:
        names, self._exits = self._exits, []
        return Counter(name.partition("-")[0] for name in names)

    def idle(self, seconds: float) -> dict[str, float]:
        began = time.process_time()
        time.sleep(seconds)
        cpu = 100 * (time.process_time() - began) / seconds
        descriptors, memory = (now - before for now, before in zip(self._used(), self._before, strict=True))
        return {"descriptors": descriptors / self._size, "memory": memory / 1e6 / self._size, "CPU": cpu / self._size}

    def shout(self) -> None:
        self._nodes[-1].shout(_GROUP, str(time.monotonic()).encode())

    def descriptors(self) -> float:
        return (self._used()[0] - self._before[0]) / self._size

    def heard(self) -> int:
        return len(self._delays)

    def delays(self) -> list[float]:
        delays, self._delays = self._delays, []
        return delays


if __name__ == "__main__":
    main()
