"""The parts that all contestants share: their data, and how a process times its work and reports to the parent."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from threading import Barrier
from typing import Final, NoReturn

#: The server's address, and the size of a message in bytes. The parent sets both.
ADDRESS: Final = os.environ.get("BENCH_ADDRESS", "")
DATA: Final = b"x" * int(os.environ.get("BENCH_SIZE", "100"))
#: Multiplies all counts and durations.
_SCALE: Final = float(os.environ.get("BENCH_SCALE", "1"))
#: The number of servers, and which of them this process is.
SERVERS: Final = int(os.environ.get("BENCH_SERVERS", "1"))
NUMBER: Final = int(os.environ.get("BENCH_NUMBER", "0"))


def scaled(count: int) -> int:
    """More servers share the cores, so each gets fewer items."""
    return round(count * _SCALE / SERVERS**0.5)


MESSAGES: Final = scaled(400_000)
RECORDS: Final = scaled(100_000)
KEYS: Final = scaled(30_000)
JOBS: Final = scaled(5000)
_SECONDS: Final = _SCALE
_WARM_UP: Final = 200
TOPIC: Final = "climate/kitchen"
READING: Final = {"sensor": "kitchen", "celsius": 21.5, "at": 1700000000.25, "is_valid": True}


@dataclass
class Reading:
    sensor: str
    number: int
    celsius: float
    is_valid: bool


TYPED_READING: Final = Reading("kitchen", 7, 21.5, True)


def _report(line: str) -> None:
    os.write(1, f"{line}\n".encode())  # in one piece, which ``print`` does not promise


def ready() -> None:
    """Let the parent start the client."""
    _report("ready")


def rest() -> None:
    """Wait until the parent ends this process."""
    time.sleep(3600)


class Stopwatch:
    """Times the work from its creation on. The parent reads the CPU time of all processes at both ends."""

    def __init__(self) -> None:
        _report("begin")
        self._began = time.perf_counter()

    def finish(self, count: int) -> NoReturn:
        _report(f"end {count} {time.perf_counter() - self._began}")
        while True:
            rest()


def counter(total: int, expected: object = None) -> Callable[[object], None]:
    """Return a function to call with each received item. It times the items from the first to the last, and compares
    the last one with ``expected``."""
    left, stopwatch = total, None

    def count(item: object) -> None:
        nonlocal left, stopwatch
        if stopwatch is None:
            stopwatch = Stopwatch()
        left -= 1
        if not left:
            assert expected in (None, item), item
            stopwatch.finish(total)

    return count


def repeat(connect: Callable[[], Callable[[], object]], threads: int = 1) -> NoReturn:
    """Let each thread repeat the action that it gets from ``connect``."""
    stopwatches: list[Stopwatch] = []
    start = Barrier(threads, lambda: stopwatches.append(Stopwatch()))

    def loop() -> int:
        action = connect()
        for _ in range(_WARM_UP // threads):
            action()
        start.wait()
        count, end = 0, time.perf_counter() + _SECONDS
        while time.perf_counter() < end:
            action()
            count += 1
        return count

    with ThreadPoolExecutor(threads) as pool:
        others = [pool.submit(loop) for _ in range(threads - 1)]
        total = loop() + sum(other.result() for other in others)
    stopwatches[0].finish(total)


async def repeat_in_tasks(action: Callable[[], Awaitable[object]], tasks: int) -> NoReturn:
    async def loop() -> int:
        count = 0
        while time.perf_counter() < end:
            await action()
            count += 1
        return count

    for _ in range(_WARM_UP):
        await action()
    stopwatch, end = Stopwatch(), time.perf_counter() + _SECONDS
    stopwatch.finish(sum(await asyncio.gather(*(loop() for _ in range(tasks)))))
