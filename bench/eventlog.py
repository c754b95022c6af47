"""Speed of event logs compared with Redis Streams in the same run.

    python -m bench.eventlog [--rounds 5] [--records 100000] [--only late] [--json]

Needs the program redis-server and the packages redis and hiredis. The server runs on a free port of loopback, without
writing to disk. One process writes records of 100 bytes, four read them. Both contestants take turns in each round, so
that other load affects both. The ratios are medians of the ratios within a round.

*records/s*: from the first record written to the last one read by the slowest reader. Redis uses pipelines of 500.
*latency*: from append to reader, at 500 records a second. *late joiner*: a new reader gets all old records; Redis sends
them by XRANGE in pages of 1,000.
"""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from importlib import import_module
from statistics import median, quantiles
from time import perf_counter, sleep
from typing import Any

from bench.harness.children import Child
from bench.harness.contest import PATIENCE, free_port
from bench.harness.redis_server import redis_server

READERS = 4
PIPELINE = 500
PAGE = 1000
RATE = 500
TIMED = 1500
STREAM = "SCORES"
PADDING = b"x" * 70
PARTS = ("speed", "late", "latency")


def record(number: int) -> bytes:
    """A record of 100 bytes with its number and the present time."""
    return b"%012d %016.9f %s" % (number, perf_counter(), PADDING)


def spent(content: bytes) -> float:
    """Seconds since a record was written. On Linux, all processes share this clock."""
    return perf_counter() - float(content[13:29])


# -- the event log: each function runs in a process of its own ---------------------------------------------------------


@contextmanager
def zyre_log(port: int, count: int) -> Iterator[Any]:
    import zyre

    with zyre.Node(interface="lo", port=port) as node:
        yield node.eventlog(STREAM, keep=2 * count + 10, keep_bytes=1 << 30)


def zyre_write(port: int, count: int, rate: int) -> None:
    with zyre_log(port, count) as log:
        log.wait_until(lambda: len(log.members) >= READERS, PATIENCE)
        wait_for_start()
        for number in paced(count, rate):
            log.append(record(number))
        wait_for_start()  # the main process ends this one when all readers have finished


def zyre_read(port: int, count: int, rate: int) -> None:
    with zyre_log(port, count) as log:
        log.wait_until(lambda: bool(log.members), PATIENCE)
        say("ready")
        receive((entry.content[0] for entry in log.read()), count, rate)


def zyre_keep(port: int, count: int, rate: int) -> None:
    """A member that has all records."""
    with zyre_log(port, count) as log:
        for number in range(count):
            log.append(record(number))
        wait_for_start()


def zyre_join(port: int, count: int, rate: int) -> None:
    import zyre
    import zyre.clock.service  # loaded before the measurement, like the client of Redis
    import zyre.eventlog.service

    with zyre.Node(interface="lo", port=port) as node:
        while not node.peers:
            node.recv(PATIENCE)
        sleep(0.5)
        wait_for_start()
        began = perf_counter()
        reading = iter(node.eventlog(STREAM, keep=2 * count + 10, keep_bytes=1 << 30).read())
        for _ in range(count):
            next(reading)
        say(perf_counter() - began)


# -- Redis -------------------------------------------------------------------------------------------------------------


def redis_client(port: int) -> Any:
    return import_module("redis").Redis(port=port)


def redis_write(port: int, count: int, rate: int) -> None:
    client = redis_client(port)
    client.delete(STREAM)
    wait_for_start()
    if rate:
        for number in paced(count, rate):
            client.xadd(STREAM, {b"r": record(number)})
        return
    for start in range(0, count, PIPELINE):
        pipeline = client.pipeline(transaction=False)
        for number in range(start, min(start + PIPELINE, count)):
            pipeline.xadd(STREAM, {b"r": record(number)})
        pipeline.execute()


def redis_read(port: int, count: int, rate: int) -> None:
    client = redis_client(port)
    client.ping()
    say("ready")

    def contents() -> Iterator[bytes]:
        place: Any = "0"
        while True:
            for _, entries in client.xread({STREAM: place}, count=PAGE, block=int(PATIENCE * 1000)):
                yield from (fields[b"r"] for _, fields in entries)
                place = entries[-1][0]

    receive(contents(), count, rate)


def redis_join(port: int, count: int, rate: int) -> None:
    client = redis_client(port)
    client.ping()
    wait_for_start()
    began = perf_counter()
    place, seen = "-", 0
    while seen < count:
        entries = client.xrange(STREAM, min=place, count=PAGE)
        seen += len(entries)
        place = "(" + entries[-1][0].decode()
    say(perf_counter() - began)


# -- common parts of the processes -------------------------------------------------------------------------------------


def say(value: object) -> None:
    print(json.dumps(value), flush=True)


def wait_for_start() -> None:
    say("ready")
    sys.stdin.readline()


def paced(count: int, rate: int) -> Iterator[int]:
    """Yield the numbers of records, at most ``rate`` a second."""
    began = perf_counter()
    for number in range(count):
        if rate:
            sleep(max(0.0, began + number / rate - perf_counter()))
        yield number


def receive(contents: Iterator[bytes], count: int, rate: int) -> None:
    """Read all records. Tell the delay of each, or when the last one came."""
    if rate:
        say([spent(next(contents)) for _ in range(count)])
    else:
        for _ in range(count):
            content = next(contents)
        say(perf_counter())
        assert content.startswith(b"%012d" % (count - 1))


ROLES = {
    role.__name__: role for role in (zyre_write, zyre_read, zyre_keep, zyre_join, redis_write, redis_read, redis_join)
}


# -- the main process --------------------------------------------------------------------------------------------------


class Process(Child):
    """One role in a process of its own."""

    def __init__(self, role: str, port: int, count: int, rate: int = 0) -> None:
        super().__init__(sys.executable, "-m", "bench.eventlog", "--role", role, port, count, rate)

    def hear(self) -> Any:
        """The next thing that the process says."""
        line = super().hear()
        if not line:
            raise SystemExit("a process of the benchmark has ended early")
        return json.loads(line)

    def go(self) -> float:
        """Let the process go on. Return the time."""
        now = perf_counter()
        self.tell()
        return now


def stream(kind: str, port: int, count: int, rate: int) -> tuple[float, list[Any]]:
    """One writer and its readers. Return the start time, and what the readers say at the end."""
    with ExitStack() as stack:
        writer = stack.enter_context(Process(f"{kind}_write", port, count, rate))
        if kind == "redis":
            writer.hear()  # it has emptied the stream
        readers = [stack.enter_context(Process(f"{kind}_read", port, count, rate)) for _ in range(READERS)]
        for reader in readers:
            reader.hear()
        if kind == "zyre":
            writer.hear()
        began = writer.go()
        return began, [reader.hear() for reader in readers]


def join(kind: str, port: int, count: int) -> float:
    """Seconds until a new reader has all old records."""
    with ExitStack() as stack:
        if kind == "zyre":
            stack.enter_context(Process("zyre_keep", port, count)).hear()
        reader = stack.enter_context(Process(f"{kind}_join", port, count))
        reader.hear()
        reader.go()
        return float(reader.hear())


def measure(kind: str, port: int, records: int, parts: Sequence[str]) -> dict[str, float]:
    """The figures of one contestant."""
    figures = {}
    if "speed" in parts:
        began, ends = stream(kind, port, records, 0)
        figures["records/s"] = records / (max(ends) - began)
    if "late" in parts:
        if "speed" not in parts and kind == "redis":
            stream(kind, port, records, 0)  # write the records
        figures["late joiner, s"] = join(kind, port, records)
    if "latency" in parts:
        delays = [delay for reader in stream(kind, port, TIMED, RATE)[1] for delay in reader]
        figures["latency median, ms"] = median(delays) * 1e3
        figures["latency 99 %, ms"] = quantiles(delays, n=100)[98] * 1e3
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--records", type=int, default=100_000)
    parser.add_argument("--only", action="append", choices=PARTS, help="measure only this part")
    parser.add_argument("--server", default="redis-server", help="program of the Redis server")
    parser.add_argument("--json", action="store_true", help="print one JSON object")
    parser.add_argument("--role", nargs=4, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.role:
        role, *numbers = options.role
        ROLES[role](*map(int, numbers))
        return
    rounds = []
    with redis_server(options.server) as port:
        for _ in range(options.rounds):
            parts = options.only or PARTS
            rounds.append({"zyre": measure("zyre", free_port(), options.records, parts)})
            rounds[-1]["redis"] = measure("redis", port, options.records, parts)
    report(rounds, options.json)


def report(rounds: list[dict[str, dict[str, float]]], as_json: bool) -> None:
    found = {}
    for name in rounds[0]["zyre"]:
        pairs = [(figures["zyre"][name], figures["redis"][name]) for figures in rounds]
        ours, theirs = (median(values) for values in zip(*pairs, strict=True))
        found[name] = {"zyre": ours, "redis": theirs, "ratio": median(one / other for one, other in pairs)}
    if as_json:
        say(found)
        return
    print(f"{'':<20}{'zyre':>12}{'redis':>12}{'ratio':>8}")
    for name, figures in found.items():
        print(f"{name:<20}{figures['zyre']:>12,.2f}{figures['redis']:>12,.2f}{figures['ratio']:>8.2f}")


if __name__ == "__main__":
    main()
