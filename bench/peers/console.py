"""One end of a contestant: JSON commands on standard input, JSON answers on standard output.

It reads the next command only after the current one, so that nothing disturbs a measurement. Times are those of the
monotonic clock, which all processes of a machine share.
"""

from __future__ import annotations

import asyncio
import inspect
import json
import os
import resource
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

__all__ = ["GROUP", "INTERFACE", "NAME", "End", "serve"]

GROUP = "BENCH"
NAME = "bench"
INTERFACE = os.environ.get("BENCH_INTERFACE", "va")

Answer = dict[str, Any]


class End:
    """The commands. A contestant overrides those that it supports."""

    note = ""
    """A note for the report."""

    def __init__(self, **options: Any) -> None:
        """``options``: see Contestant."""

    def new(self, port: int, groups: list[str]) -> Answer:
        """Make a node without starting it; return its ``uuid`` and, without discovery, its ``endpoint``."""
        raise NotImplementedError

    def start(self) -> float:
        """Start the node; return the time before the call."""
        raise NotImplementedError

    def meet(self, peers: list[Answer]) -> float:
        """Wait until all of these peers are known; return the time of the last one."""
        raise NotImplementedError

    def stop(self) -> None:
        """Stop and delete the node."""
        raise NotImplementedError

    def flood(self, peer: str, size: int, n: int) -> float:
        """Whisper n messages of one frame of ``size`` bytes at full speed; return the time before the first."""
        raise NotImplementedError

    def shout(self, size: int, n: int) -> float:
        """Shout n messages of one frame of ``size`` bytes at full speed; return the time before the first."""
        raise NotImplementedError

    def count(self, n: int) -> float:
        """Receive n whispers or shouts; return the time of the last one."""
        raise NotImplementedError

    def echo(self, n: int) -> None:
        """Return n whispers to their sender."""
        raise NotImplementedError

    def exchange(self, peer: str, size: int, n: int, burst: int) -> float:
        """Whisper n messages in bursts, each after the previous burst of the peer; return the time of the last one."""
        for _ in range(n // burst):
            self.flood(peer, size, burst)
            self.count(burst)
        return time.monotonic()

    def ping(self, peer: str, size: int, n: int) -> list[float]:
        """Whisper n messages, each after the previous answer; return the microseconds of each."""
        raise NotImplementedError

    def cycle(self, port: int) -> None:
        """Make, start, stop and delete a node."""
        self.new(port, [])
        self.start()
        self.stop()

    def churn(self, port: int, n: int) -> Answer:
        """Run n cycles after a warm-up; return the seconds, and the usage before and after."""
        for _ in range(min(n, 20)):
            self.cycle(port)
        before, began = self.usage(), time.monotonic()
        for _ in range(n):
            self.cycle(port)
        seconds = time.monotonic() - began
        time.sleep(0.2)  # libzmq closes descriptors in its own thread
        return {"seconds": seconds, "before": before, "after": self.usage()}

    def now(self) -> float:
        """The time, as this process sees it."""
        return time.monotonic()

    def usage(self) -> Answer:
        """CPU seconds (user and system), memory in KiB, descriptors and threads of this process."""
        times = resource.getrusage(resource.RUSAGE_SELF)
        status = dict(line.split(":", 1) for line in Path("/proc/self/status").read_text().splitlines())
        return {
            "cpu": times.ru_utime + times.ru_stime,
            "rss": int(status["VmRSS"].split()[0]),
            "fds": len(os.listdir("/proc/self/fd")),
            "threads": int(status["Threads"]),
        }


def serve(make: Callable[..., End]) -> None:
    """Run commands until standard input ends.

    The first argument of the process has the options as JSON. If the second is "asyncio" or "trio", the commands are
    coroutine functions and share one event loop.
    """
    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft_limit != hard_limit:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    end, face = make(**json.loads(sys.argv[1])), sys.argv[2]
    if face == "asyncio":
        asyncio.run(_serve(end, asyncio.to_thread))
    elif face == "trio":
        import trio

        trio.run(_serve, end, trio.to_thread.run_sync)
    else:
        _serve_plain(end)
    sys.stdout.flush()
    os._exit(0)  # CZMQ asserts in its own exit handler


def _serve_plain(end: End) -> None:
    _say({"answer": end.note})
    for line in sys.stdin:
        command = json.loads(line)
        try:
            answer = {"answer": getattr(end, command.pop("do"))(**command)}
        except Exception as error:
            answer = {"error": repr(error)}
        _say(answer)


async def _serve(end: End, in_thread: Callable[..., Awaitable[str]]) -> None:
    _say({"answer": end.note})
    while line := await in_thread(sys.stdin.readline):
        command = json.loads(line)
        try:
            answer = getattr(end, command.pop("do"))(**command)
            answer = {"answer": await answer if inspect.isawaitable(answer) else answer}
        except Exception as error:
            answer = {"error": repr(error)}
        _say(answer)


def _say(answer: Answer) -> None:
    sys.stdout.write(json.dumps(answer) + "\n")
    sys.stdout.flush()
