"""The servers and clients that use zyre. The server is the side that answers or receives."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, Final

import zyre
from bench.everyday.measuring import (
    DATA,
    JOBS,
    KEYS,
    MESSAGES,
    READING,
    TOPIC,
    VALUES,
    Reading,
    Stopwatch,
    add,
    counter,
    ready,
    repeat,
    repeat_in_tasks,
    rest,
)

#: Seconds in which the nodes open their direct connection. zenoh's clients wait as long.
_SETTLING: Final = 1.0
_PATIENCE: Final = 30.0
_nodes: list[zyre.Node] = []


def _server() -> zyre.Node:
    _nodes.append(node := zyre.Node("server", groups=["G"]))
    node.start()
    return node


def _client() -> zyre.Node:
    _nodes.append(node := zyre.Node("client"))
    node.start()
    node.wait_for("server", _PATIENCE)
    time.sleep(_SETTLING)
    return node


@asynccontextmanager
async def _async_client() -> AsyncIterator[zyre.AsyncNode]:
    async with zyre.AsyncNode("client") as node:
        await node.wait_for("server", _PATIENCE)
        await asyncio.sleep(_SETTLING)
        yield node
        await asyncio.Event().wait()


# -- calls -----------------------------------------------------------------------------------------------------------


def serve_requests() -> None:
    node = _server()
    node.service("echo")(lambda request: request.content[0])
    node.service("add", codec="json")(lambda request: add(*request.json()))
    ready()
    node.run()


def request() -> None:
    node = _client()
    repeat(lambda: node.request("server", "echo", DATA))


def request_with_json() -> None:
    node = _client()
    repeat(lambda: node.request("server", "add", [1.5, 2.5], codec="json").json())


def serve_function() -> None:
    node = _server()
    node.function(add)
    ready()
    node.run()


def call() -> None:
    remote_add = _client().remote(add)
    repeat(lambda: remote_add(1.5, 2.5))


async def serve_requests_in_tasks() -> None:
    async def echo(request: zyre.Request) -> bytes:
        return request.content[0]

    async with zyre.AsyncNode("server") as node:
        node.service("echo")(echo)
        ready()
        await asyncio.Event().wait()


async def request_in_tasks(tasks: int) -> None:
    async with _async_client() as node:
        await repeat_in_tasks(lambda: node.request("server", "echo", DATA), tasks)


# -- streams of messages -----------------------------------------------------------------------------------------------


def receive(total: int, read: Callable[[zyre.Shout], object]) -> None:
    node, count = _server(), counter(total)
    ready()
    for event in node:
        if isinstance(event, zyre.Shout):
            count(read(event))


def shout(total: int, value: Any, codec: Any = None, mode: str | None = None) -> None:
    node = _client()
    for _ in range(total):
        node.shout("G", value, codec=codec, mode=mode)


def receive_by_callback() -> None:
    node, count = _server(), counter(MESSAGES)
    node.on(zyre.Shout)(lambda event: count(event.content))
    ready()
    node.run()


async def receive_in_task() -> None:
    count = counter(MESSAGES)
    async with zyre.AsyncNode("server", groups=["G"]) as node:
        ready()
        async for event in node:
            if isinstance(event, zyre.Shout):
                count(event.content)


async def shout_in_task() -> None:
    async with _async_client() as node:
        for _ in range(MESSAGES):
            await node.shout("G", DATA)


def subscribe() -> None:
    _server().subscribe(TOPIC, Reading)(counter(VALUES))
    ready()


def publish() -> None:
    node = _client()
    for number in range(VALUES):
        node.publish(TOPIC, Reading("kitchen", number, 21.5, True))


# -- shared data and jobs ----------------------------------------------------------------------------------------------


def watch_keys() -> None:
    changes, count = _server().state("S").changes(), counter(KEYS)
    ready()
    for change in changes:
        count(change)


def write_keys(node: zyre.Node | None = None) -> None:
    state = (node or _client()).state("S")
    len(state)  # waits for the other member
    for number in range(KEYS):
        state[f"key {number}"] = READING


def hold_keys() -> None:
    write_keys(_server())
    ready()


def fetch_keys() -> None:
    node = _client()
    node.state("other")  # imports the modules, which the client of Redis also does before its time counts
    stopwatch = Stopwatch()
    stopwatch.finish(len(node.state("S").copy()))


def read_key() -> None:
    state = _client().state("S")
    repeat(lambda: state["key 0"])


def work() -> None:
    jobs = _server().jobs("J")
    ready()
    jobs.work(lambda job: b"done")
    rest()


def put_jobs() -> None:
    jobs = _client().jobs("J")
    jobs.put(DATA).result(_PATIENCE)
    stopwatch = Stopwatch()
    for ticket in [jobs.put(DATA) for _ in range(JOBS)]:
        ticket.result(_PATIENCE)
    stopwatch.finish(JOBS)
