"""The nodes of zyre, and its programs for shouts, shared data and jobs. The server answers or receives."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Final

import zyre
from bench.everyday.measuring import (
    DATA,
    JOBS,
    KEYS,
    MESSAGES,
    NUMBER,
    READING,
    RECORDS,
    SERVERS,
    TYPED_READING,
    Reading,
    Stopwatch,
    counter,
    ready,
    repeat,
)

#: Seconds in which the nodes open their direct connection. zenoh's clients wait as long.
_SETTLING: Final = 1.0
_PATIENCE: Final = 30.0
#: A node stops when the program drops it.
_kept: list[object] = []


def server() -> zyre.Node:
    _kept.append(node := zyre.Node(f"server {NUMBER}", groups=["G"]))
    node.start()
    return node


def client() -> zyre.Node:
    _kept.append(node := zyre.Node("client"))
    node.start()
    for number in range(SERVERS):
        node.wait_for(f"server {number}", _PATIENCE)
    time.sleep(_SETTLING)
    return node


@asynccontextmanager
async def async_client() -> AsyncIterator[zyre.AsyncNode]:
    async with zyre.AsyncNode("client") as node:
        await node.wait_for("server 0", _PATIENCE)
        await asyncio.sleep(_SETTLING)
        yield node
        await asyncio.Event().wait()


# -- streams of messages -----------------------------------------------------------------------------------------------


def receive() -> None:
    node, count = server(), counter(MESSAGES)
    ready()
    for event in node:
        if isinstance(event, zyre.Shout):
            count(event.content)


def shout() -> None:
    node = client()
    for _ in range(MESSAGES):
        node.shout("G", DATA)


def receive_by_callback() -> None:
    node, count = server(), counter(MESSAGES)
    node.on(zyre.Shout)(lambda event: count(event.content))
    ready()
    node.run()


async def receive_in_task() -> None:
    count = counter(MESSAGES)
    async with zyre.AsyncNode("server 0", groups=["G"]) as node:
        ready()
        async for event in node:
            if isinstance(event, zyre.Shout):
                count(event.content)


async def shout_in_task() -> None:
    async with async_client() as node:
        for _ in range(MESSAGES):
            await node.shout("G", DATA)


# -- shared data and jobs ----------------------------------------------------------------------------------------------


def watch_keys() -> None:
    changes, count = server().state("S").changes(), counter(KEYS)
    ready()
    for change in changes:
        count(change)


def _shared_state(*annotation: Any) -> Any:
    state = client().state("S", *annotation)
    state.sync(_PATIENCE)
    return state


def write_keys(node: zyre.Node | None = None) -> None:
    state = node.state("S") if node else _shared_state()
    for number in range(KEYS):
        state[f"key {number}"] = READING


def hold_keys() -> None:
    write_keys(server())
    ready()


def fetch_keys() -> None:
    node = client()
    node.state("other")  # imports the modules, which the client of Redis also does before its time counts
    stopwatch = Stopwatch()
    stopwatch.finish(len(node.state("S").copy()))


def read_key() -> None:
    state = client().state("S")
    repeat(lambda: lambda: state["key 0"])


def watch_typed_keys() -> None:
    changes, count = server().state("S", Reading).changes(), counter(KEYS, TYPED_READING)
    ready()
    for change in changes:
        count(change.value)


def write_typed_keys() -> None:
    state = _shared_state(Reading)
    for number in range(KEYS):
        state[f"key {number}"] = TYPED_READING


def read_records() -> None:
    records, count = server().eventlog("E").read(), counter(RECORDS, READING)
    ready()
    for record in records:
        count(record.value)


def append_records() -> None:
    log = (node := client()).eventlog("E")
    node.group("E").wait_for(1, timeout=_PATIENCE)
    for _ in range(RECORDS):
        log.append(READING)


def _lock_of(node: zyre.Node) -> Any:
    return node.group("G").lock("printer", size=2, lease=1)  # the first grant takes one lease


def grant_lock() -> None:
    _kept.append(_lock_of(server()))
    ready()


def take_lock() -> None:
    lock = _lock_of(client())
    repeat(lambda: lambda: (lock.acquire(), lock.release()))


def size_of(data: str) -> int:
    return len(data)


def work() -> None:
    node = server()
    node.function(size_of)
    ready()
    node.run()


def put_jobs() -> None:
    jobs, data = client().jobs(size_of), DATA.decode()
    jobs.put(data).result(_PATIENCE)
    stopwatch = Stopwatch()
    for ticket in [jobs.put(data) for _ in range(JOBS)]:
        ticket.result(_PATIENCE)
    stopwatch.finish(JOBS)
