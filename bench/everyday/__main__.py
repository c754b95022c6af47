"""Topics, calls, shared data and jobs between two computers, beside Pyro5, gRPC, zenoh, NATS and Redis.

The computers are two network namespaces, and a broker runs on the server's. The contestants take turns in each round.
A rate counts until the other side has all items. The CPU time is that of server, client and broker together.
NATS and Redis need the programs nats-server and redis-server.
"""

from __future__ import annotations

import argparse
import os
import selectors
import shutil
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from importlib.util import find_spec
from statistics import median
from typing import Final, NamedTuple

from tests.lan.lab import Host, Lab

from bench.everyday.cases import CASES, Contestant
from bench.everyday.rivals import PORT
from bench.harness.children import Child, running
from bench.harness.network import enter_or_exit
from bench.harness.redis_server import wait_until_listening

#: Seconds without a word from the contestant after which its measurement counts as failed.
_PATIENCE: Final = 60.0
_BROKER_OPTIONS: Final = {
    "nats-server": ("--port", PORT),
    "redis-server": ("--port", PORT, "--protected-mode", "no", "--save", ""),
}
#: The name of the contestant that ``--beside`` adds.
_OTHER_VERSION: Final = "other zyre"


class _Result(NamedTuple):
    rate: float
    cpu: float
    """Seconds for each operation."""


def _cpu_seconds(processes: Sequence[int]) -> float:
    # The id that clock_getcpuclockid(3) returns on Linux. Python has no function for that of another process.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in processes)


def _program(name: str) -> str | None:
    return shutil.which(name, path=f"{os.environ['PATH']}{os.pathsep}/usr/sbin")


def _lacks(contestant: Contestant) -> str:
    """Return the library or program that a contestant needs, if it is not installed."""
    if find_spec(contestant.module) is None:
        return contestant.module
    return contestant.broker if contestant.broker and _program(contestant.broker) is None else ""


def _measure(hosts: tuple[Host, Host], case: str, name: str, variables: dict[str, str]) -> _Result | None:
    """Run one contestant once. Returns None if it fails."""
    with ExitStack() as stack:
        variables = variables | {"HOME": stack.enter_context(tempfile.TemporaryDirectory())}
        processes = []
        if broker := CASES[case].contestants[name].broker:
            processes.append(stack.enter_context(running(*hosts[0].prefix, _program(broker), *_BROKER_OPTIONS[broker])))
            wait_until_listening(PORT, hosts[0].socket)
        command = sys.executable, "-m", "bench.everyday.cases", case, name
        servers = [
            stack.enter_context(Child(*hosts[0].prefix, *command, "server", env=variables | {"BENCH_NUMBER": str(one)}))
            for one in range(CASES[case].servers)
        ]
        if not all(server.hear() for server in servers):
            return None
        children = [*servers, stack.enter_context(Child(*hosts[1].prefix, *command, "client", env=variables))]
        return _await_result(children, [*processes, *(child.pid for child in children)])


def _await_result(children: Sequence[Child], processes: Sequence[int]) -> _Result | None:
    with selectors.DefaultSelector() as selector:
        for child in children:
            assert child.stdout is not None
            selector.register(child.stdout, selectors.EVENT_READ)
        cpu_before, missing = 0.0, len(children) - 1  # the last of several servers counts
        # Without a buffer, which could hide the second line from the selector.
        while (ready := selector.select(_PATIENCE)) and (words := os.read(ready[0][0].fd, 4096).split()):
            if b"begin" in words and not cpu_before:
                cpu_before = _cpu_seconds(processes)
            if b"end" in words and not (missing := missing - 1):
                count, seconds = map(float, words[-2:])
                return _Result(count / seconds, (_cpu_seconds(processes) - cpu_before) / count)
    return None


def _run_case(hosts: tuple[Host, Host], case: str, options: argparse.Namespace, variables: dict[str, str]) -> None:
    about, goal, contestants, servers, is_fresh = CASES[case]
    print(f"{case}: {about}", flush=True)
    variables = variables | {"BENCH_SERVERS": str(servers)}
    runs = {}
    for name, contestant in contestants.items():
        if missing := _lacks(contestant):
            print(f"  {name} is skipped: install {missing}")
        elif name == "zyre" or not options.alone:
            runs[name] = name, variables
    if options.beside:
        runs[_OTHER_VERSION] = "zyre", variables | {"PYTHONPATH": os.path.abspath(options.beside)}
    rounds = [{label: _measure(hosts, case, *run) for label, run in runs.items()} for _ in range(options.rounds)]
    results = {label: [found for one in rounds if (found := one[label])] for label in runs}
    for label, found in list(results.items()):
        if len(found) < options.rounds:
            print(f"  {label} has failed in {options.rounds - len(found)} of {options.rounds} rounds")
            del results[label]
        else:
            rate, cpu = map(median, zip(*found, strict=True))
            figures = f"{1000 / rate:>11,.0f} ms" if is_fresh else f"{rate:>12,.0f}/s {cpu * 1e6:>8.1f} µs of CPU each"
            print(f"  {label:<11}{figures}")
    others = [label for label in results if label not in ("zyre", _OTHER_VERSION)]
    if "zyre" in results and others:
        best = max(others, key=lambda label: median(result.rate for result in results[label]))
        print(f"  {_ratio(results['zyre'], results[best])} times {best}; the goal is {goal:g}{' times 1.1' * is_fresh}")
    if {"zyre", _OTHER_VERSION} <= results.keys():
        print(f"  {_ratio(results['zyre'], results[_OTHER_VERSION])} times the {_OTHER_VERSION}")


def _ratio(ours: Sequence[_Result], theirs: Sequence[_Result]) -> str:
    ratios = [one.rate / other.rate for one, other in zip(ours, theirs, strict=True)]
    return f"{median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})"


def main() -> None:
    """Measure the chosen cases, and print the medians."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"by default all: {', '.join(CASES)}")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--size", type=int, default=100, help="bytes in a shout or job")
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies all counts and durations")
    parser.add_argument("--beside", metavar="SRC", help="also measure the version of zyre in this folder")
    parser.add_argument("--alone", action="store_true", help="leave out the other libraries")
    parser.add_argument("--busy", action="store_true", help="let a third process keep one core busy")
    options = parser.parse_args()
    if unknown := [case for case in options.cases if case not in CASES]:
        parser.error(f"there is no case {unknown[0]!r}; choose from {', '.join(CASES)}")
    enter_or_exit()
    with Lab() as lab, ExitStack() as stack:
        hosts = lab.host("one", "lan"), lab.host("two", "lan")
        variables = {name: value for name, value in os.environ.items() if "proxy" not in name.lower()}  # for gRPC
        variables |= {"BENCH_ADDRESS": hosts[0].address, "BENCH_SIZE": str(options.size)}
        variables["BENCH_SCALE"] = str(options.scale)
        if options.busy:
            stack.enter_context(running(sys.executable, "-c", "while True: pass"))
        for case in options.cases or CASES:
            _run_case(hosts, case, options, variables)


main()
