"""Speed of a replicated object compared with etcd and PySyncObj, in one run.

    python -m bench.replicas [--rounds 3] [--seconds 2] [--etcd etcd] [--folder DIR] [--only etcd|pysyncobj]

Needs the program etcd, and the packages etcd-client-py and pysyncobj. Each contestant has three members on loopback,
with their logs in a temporary folder within DIR. zyre and etcd sync the log before they confirm a call. PySyncObj only
writes it to a mapped file. A call adds to a counter in zyre and PySyncObj, and is a plain put in etcd.

Calls are made at each member in turn, first one at a time and then 64 at once. The figures are the means of the three
members, so they don't depend on which one is the leader.
"""

from __future__ import annotations

import argparse
import asyncio
import logging
import subprocess
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from itertools import cycle
from multiprocessing.connection import Connection
from statistics import mean
from time import perf_counter
from typing import Any

from bench.harness.contest import PATIENCE, Figures, Program, compare, free_port, pause
from bench.harness.redis_server import wait_until_listening

MEMBERS = 3
AT_ONCE = {"calls/s, one at a time": 1, "calls/s, 64 at once": 64}


@dataclass
class Counter:
    total: int = 0

    def add(self, amount: int) -> int:
        self.total += amount
        return self.total


async def take_turns(connection: Connection, call: Callable[[], Awaitable[object]], seconds: float) -> None:
    """Report the rate of calls for each entry of ``AT_ONCE``, when it is this member's turn."""

    async def repeat(until: float) -> int:
        count = 0
        while perf_counter() < until:
            await call()
            count += 1
        return count

    await asyncio.wait_for(call(), PATIENCE)
    rate = 0.0
    for tasks in AT_ONCE.values():
        pause(connection, rate)
        began = perf_counter()
        rate = sum(await asyncio.gather(*(repeat(began + seconds) for _ in range(tasks)))) / (perf_counter() - began)
    pause(connection, rate)


async def zyre_member(connection: Connection, index: int, ports: list[int], folder: str, seconds: float) -> None:
    import zyre

    async with zyre.AsyncNode(interface="lo", port=ports[0], store=f"{folder}/{index}.db") as node:
        counter = node.replica("COUNTER", Counter, size=MEMBERS).remote(timeout=PATIENCE)
        await take_turns(connection, partial(counter.add, 1), seconds)


async def pysyncobj_member(connection: Connection, index: int, ports: list[int], folder: str, seconds: float) -> None:
    library, counter = import_module("pysyncobj"), import_module("pysyncobj.batteries").ReplCounter()
    logging.disable()  # under load, it warns of each entry that it gets twice
    addresses = [f"127.0.0.1:{port}" for port in ports]
    # With the default periods, each call would wait for timers of 50 and 100 ms.
    settings = library.SyncObjConf(
        journalFile=f"{folder}/{index}.journal",
        fullDumpFile=f"{folder}/{index}.dump",
        appendEntriesUseBatch=False,
        appendEntriesPeriod=0.002,
        autoTickPeriod=0.001,
    )
    member = library.SyncObj(addresses.pop(index), addresses, settings, consumers=[counter])
    member.waitReady()
    loop = asyncio.get_running_loop()

    async def call() -> None:
        done = loop.create_future()
        counter.add(1, callback=lambda _, error: loop.call_soon_threadsafe(done.set_result, error))
        if error := await done:
            raise SystemExit(f"a call of PySyncObj has failed with the reason {error}")

    await take_turns(connection, call, seconds)


async def etcd_client(connection: Connection, index: int, ports: list[int], folder: str, seconds: float) -> None:
    # A client makes one request at a time, so each task needs its own.
    async with AsyncExitStack() as stack:
        connect = import_module("etcd_client").Client([f"http://127.0.0.1:{ports[index]}"]).connect
        clients = cycle([await stack.enter_async_context(connect()) for _ in range(max(AT_ONCE.values()))])
        await take_turns(connection, lambda: next(clients).put(b"total", b"1"), seconds)


def start_etcd(stack: ExitStack, program: str, ports: list[int], folder: str) -> None:
    peers = [f"http://127.0.0.1:{free_port()}" for _ in ports]
    cluster = ",".join(f"m{index}={peer}" for index, peer in enumerate(peers))
    for index, (port, peer) in enumerate(zip(ports, peers, strict=True)):
        client = f"http://127.0.0.1:{port}"
        command = [program, f"--name=m{index}", f"--data-dir={folder}/{index}", f"--initial-cluster={cluster}"]
        command += [f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]
        command += [f"--listen-client-urls={client}", f"--advertise-client-urls={client}"]
        stack.callback(stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL)).kill)
    for port in ports:
        wait_until_listening(port)


def run_member(connection: Connection, member: Callable[..., Any], *arguments: object) -> None:
    asyncio.run(member(connection, *arguments))


def measure(member: Callable[..., Any], options: argparse.Namespace) -> Figures:
    """Return all figures of one contestant."""
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder))
        ports = [free_port() for _ in range(MEMBERS)]
        if member is etcd_client:
            start_etcd(stack, options.etcd, ports, folder)
        programs = [
            stack.enter_context(Program(run_member, member, index, ports, folder, options.seconds))
            for index in range(MEMBERS)
        ]
        for program in programs:
            program.hear()
        return {figure: mean(map(rate_of, programs)) for figure in AT_ONCE}


def rate_of(program: Program) -> float:
    program.go()
    return float(program.hear())


def main() -> None:
    """Print all figures."""
    rivals = {"etcd": etcd_client, "pysyncobj": pysyncobj_member}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2.0, help="duration of the calls at each member")
    parser.add_argument("--etcd", default="etcd", help="program of the etcd server")
    parser.add_argument("--folder", default=".", help="a folder on the disk to measure; default: the current one")
    parser.add_argument("--only", choices=rivals, help="compare only with this contestant")
    options = parser.parse_args()
    for name in [options.only] if options.only else rivals:
        compare(partial(measure, zyre_member, options), partial(measure, rivals[name], options), name, options.rounds)


if __name__ == "__main__":
    main()
