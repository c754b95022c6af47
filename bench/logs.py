"""Logging with and without viewers: ``python -m bench.logs [calls] [view] [debug]``.

calls   time of ``logger.info`` with ``zyre.logs.Handler`` and no viewer, beside a ``QueueHandler`` with a list behind
        it, by turns in one process
view    ten programs log 1,000 lines a second each, and ``zyre logs --json`` shows them: are all there or counted as
        missing, are they in order, and how late are they? The programs read one clock, so the true order is known
debug   CPU time of a program that has debug lines, while a viewer lowers its level, beside the time without viewer
"""

from __future__ import annotations

import argparse
import json
import logging
import logging.handlers
import resource
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from typing import Any

import zyre
import zyre.logs
from bench.harness.children import Child
from bench.harness.network import enter, unused_port

NODES = 10
RATE = 1000
SECONDS = 10.0


# -- one call ----------------------------------------------------------------------------------------------------------


class List(list[Any]):
    """A queue that costs as little as possible."""

    put_nowait = list.append


def time_calls(handler: logging.Handler, count: int = 5000) -> float:
    """Seconds of one call."""
    log = logging.getLogger("bench")
    log.propagate = False
    log.setLevel(logging.INFO)
    log.handlers = [handler]
    began = time.process_time()
    for number in range(count):
        log.info("temperature %d °C of %s", number, "lens")
    return (time.process_time() - began) / count


def calls() -> None:
    """Compare the handlers in 40 rounds."""
    with zyre.Node(port=0, interface="lo") as node:
        ours = zyre.logs.Handler(node)
        rounds = []
        for _ in range(40):
            rounds.append((time_calls(ours), time_calls(logging.handlers.QueueHandler(List()))))  # type: ignore[arg-type]
    ratios = sorted(one / other for one, other in rounds)
    one, other = (statistics.median(times) * 1e6 for times in zip(*rounds, strict=True))
    print(
        f"calls: {one:.1f} µs with Handler, {other:.1f} µs with QueueHandler; "
        f"ratio {statistics.median(ratios):.2f} (quartiles {ratios[10]:.2f} to {ratios[30]:.2f})"
    )


# -- ten programs in one view ------------------------------------------------------------------------------------------


def talk(name: str, port: int, rate: int, seconds: float, level: int) -> None:
    """Log for some seconds. Each line has the time before it, and the time after the one before."""
    log = logging.getLogger("bench")
    log.setLevel(logging.INFO)
    with zyre.Node(name, port=port, interface="lo") as node:
        logging.getLogger().addHandler(zyre.logs.Handler(node))
        print("ready", flush=True)
        sys.stdin.readline()
        began, ended, number = time.monotonic(), 0.0, 0
        used = time.process_time()
        while (now := time.monotonic()) < began + seconds:
            while number < (now - began) * rate:
                log.log(level, "%d %.6f %.6f", number, time.monotonic(), ended)
                ended = time.monotonic()
                number += 1
            time.sleep(0.005)
        print(number, time.process_time() - used, flush=True)
        sys.stdin.readline()


def start_talker(name: str, port: int, rate: int, level: int = logging.INFO) -> Child:
    """Run ``talk`` in another process. It begins to log when it is told, and ends with its standard input."""
    call = f"from bench.logs import talk; talk({name!r}, {port}, {rate}, {SECONDS}, {level})"
    talker = Child(sys.executable, "-c", call)
    talker.hear()
    return talker


def view() -> None:
    """Check what a viewer of ten busy programs gets."""
    port = unused_port()
    talkers = [start_talker(f"node{number}", port, RATE) for number in range(NODES)]
    command = [sys.executable, "-m", "zyre", "logs", "--json", "--interface", "lo", "--port", str(port)]
    arrived: list[tuple[float, bytes]] = []
    with subprocess.Popen([*command, "--for", str(SECONDS + 12)], stdout=-1) as viewer:
        time.sleep(5)  # the clocks agree, as in any view that has run for a while
        for talker in talkers:
            talker.tell()
        assert viewer.stdout is not None
        for line in viewer.stdout:
            arrived.append((time.monotonic(), line))
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)  # of the viewer, the only one that has ended
    print(f"view: the viewer used {usage.ru_utime + usage.ru_stime:.1f} s of CPU time")
    logged = sum(int(talker.hear().split()[0]) for talker in talkers)
    for talker in talkers:
        talker.communicate()
    report(arrived, logged)


def report(arrived: list[tuple[float, bytes]], logged: int) -> None:
    """Print how complete, ordered and late the lines are."""
    records = [(at, json.loads(line)) for at, line in arrived]
    lines = [(at, record, record["text"].split()) for at, record in records if record["type"] == "log"]
    missing = sum(record["lines"] for _, record in records if record["type"] == "missing")
    ended = {(record["name"], int(words[0]) - 1): float(words[2]) for _, record, words in lines}
    wrong, before = 0, 0.0
    orders: defaultdict[str, int] = defaultdict(int)
    delays = []
    for at, record, (number, begin, _) in lines:
        orders[record["order"]] += 1
        wrong += record["order"] == "sure" and ended.get((record["name"], int(number)), before) < before
        before = float(begin)
        delays.append((at - before) * 1000)
    delays.sort()
    print(
        f"view: {logged:,} lines logged, {len(lines):,} shown, {missing:,} counted as missing, "
        f"{logged - len(lines) - missing:,} lost; {wrong} in wrong order and not marked; "
        f"marks: {dict(orders)}; late by {statistics.median(delays):.0f} ms (median), "
        f"{delays[int(0.99 * len(delays))]:.0f} ms (99 %), {delays[-1]:.0f} ms (most)"
    )


# -- lower levels ------------------------------------------------------------------------------------------------------


def debug() -> None:
    """Compare a program's CPU time with and without a viewer of its debug lines."""
    ratios = []
    for _ in range(5):
        used = []
        for is_watched in (False, True):
            port = unused_port()
            talker = start_talker("cam2", port, 100, logging.DEBUG)
            with zyre.Node(port=port, interface="lo") as node:
                viewer = zyre.logs.watch(node, level="debug") if is_watched else None
                time.sleep(4)
                talker.tell()
                used.append(float(talker.hear().split()[1]))
                if viewer is not None:
                    viewer.close()
            talker.communicate()
        ratios.append((used[1] - used[0]) / SECONDS * 100)
    print(f"debug: 100 debug lines a second cost {statistics.median(ratios):.1f} % of a core more while watched")


def main() -> None:
    """Run the chosen comparisons, by default all."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    known = {"calls": calls, "view": view, "debug": debug}
    parser.add_argument("parts", nargs="*", choices=[*known, "all"], default="all")
    chosen = parser.parse_args().parts
    if reason := enter():
        print(f"no private network: {reason}", file=sys.stderr)
    for part in known if "all" in chosen else chosen:
        known[part]()


if __name__ == "__main__":
    main()
