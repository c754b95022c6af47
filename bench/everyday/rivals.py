"""The servers and clients that use other libraries. Each imports only its own, so that a missing one skips only it.

Each library does the same work as zyre, in its fastest usual set-up: values are encoded with msgspec, subscriptions
name an exact key, and commands are pipelined wherever zyre's call does not wait for the other side either.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Any, Final

from msgspec.json import decode, encode

from bench.everyday.measuring import (
    ADDRESS,
    DATA,
    JOBS,
    KEYS,
    READING,
    TOPIC,
    Stopwatch,
    add,
    counter,
    ready,
    repeat,
    repeat_in_tasks,
    rest,
)

PORT: Final = 5000
#: Number of commands that a client of Redis sends together.
_PIPELINE: Final = 100
#: Largest number of keys or results that a client of Redis fetches together.
_MAX_FETCHED: Final = 1000
#: Number of jobs that a worker of Redis reads together: as many as the worker of zyre prefetches.
_JOBS_AT_ONCE: Final = 256


# -- zenoh -------------------------------------------------------------------------------------------------------------


def _zenoh_session(role: str) -> Any:
    import zenoh

    config = zenoh.Config()
    config.insert_json5("scouting/multicast/enabled", "false")
    config.insert_json5("transport/shared_memory/enabled", "false")  # the namespaces share their memory
    config.insert_json5(f"{role}/endpoints", json.dumps([f"tcp/{ADDRESS}:{PORT}"]))
    session = zenoh.open(config)
    if role == "connect":
        time.sleep(1.0)  # zenoh sends nothing until it knows the subscriber
    return session


def zenoh_answer() -> None:
    with _zenoh_session("listen") as session:
        session.declare_queryable("echo", lambda query: query.reply("echo", query.payload))
        ready()
        rest()


def zenoh_query() -> None:
    import zenoh

    with _zenoh_session("connect") as session:
        querier = session.declare_querier("echo", express=True, consolidation=zenoh.ConsolidationMode.NONE)
        repeat(lambda: next(iter(querier.get(payload=DATA))).ok.payload.to_bytes())


def zenoh_subscribe(total: int, read: Callable[[bytes], object]) -> None:
    count = counter(total)
    with _zenoh_session("listen") as session:
        session.declare_subscriber(TOPIC, lambda sample: count(read(sample.payload.to_bytes())))
        ready()
        rest()


def zenoh_publish(total: int, write: Callable[[int], bytes]) -> None:
    import zenoh

    with _zenoh_session("connect") as session:
        publisher = session.declare_publisher(TOPIC, congestion_control=zenoh.CongestionControl.BLOCK)
        for number in range(total):
            publisher.put(write(number))
        rest()


# -- gRPC, Pyro5 and NATS ----------------------------------------------------------------------------------------------


def grpc_serve() -> None:
    import grpc

    methods = {"echo": grpc.unary_unary_rpc_method_handler(lambda data, context: data)}
    server = grpc.server(ThreadPoolExecutor(8), [grpc.method_handlers_generic_handler("bench", methods)])
    server.add_insecure_port(f"{ADDRESS}:{PORT}")
    server.start()
    ready()
    rest()


def grpc_call() -> None:
    import grpc

    echo = grpc.insecure_channel(f"{ADDRESS}:{PORT}").unary_unary("/bench/echo")
    repeat(lambda: echo(DATA))


def pyro_serve() -> None:
    from Pyro5 import api

    class Calculator:
        def echo(self, data: bytes) -> bytes:
            return data

        def add(self, x: float, y: float) -> float:
            return add(x, y)

    daemon = api.Daemon(ADDRESS, PORT)
    daemon.register(api.expose(Calculator)(), "bench")
    ready()
    daemon.requestLoop()


def pyro_call(method: str, *arguments: object) -> None:
    from Pyro5 import api

    api.config.SERIALIZER = "marshal"  # its fastest one
    remote = getattr(api.Proxy(f"PYRO:bench@{ADDRESS}:{PORT}"), method)
    repeat(lambda: remote(*arguments))


async def nats_answer() -> None:
    import nats

    async def echo(message: Any) -> None:
        await message.respond(message.data)

    link = await nats.connect(f"nats://{ADDRESS}:{PORT}")
    await link.subscribe("echo", cb=echo)
    await link.flush()
    ready()
    await asyncio.Event().wait()


async def nats_request(tasks: int) -> None:
    import nats

    link = await nats.connect(f"nats://{ADDRESS}:{PORT}")
    await repeat_in_tasks(lambda: link.request("echo", DATA, timeout=5), tasks)


# -- Redis -------------------------------------------------------------------------------------------------------------


def _redis() -> Any:
    import redis

    link = redis.Redis(ADDRESS, PORT)
    link.ping()
    return link


def redis_watch_keys() -> None:
    """A notification has only the name of a key, and zyre's watcher gets the decoded value. So this watcher fetches
    the values, with one command for all notifications that have arrived."""
    link, count = _redis(), counter(KEYS)
    link.config_set("notify-keyspace-events", "E$")
    watcher = link.pubsub(ignore_subscribe_messages=True)
    watcher.subscribe("__keyevent@0__:set")
    ready()
    for first in watcher.listen():
        keys = [message["data"] for message in (first, *islice(iter(watcher.get_message, None), _MAX_FETCHED - 1))]
        for value in link.mget(keys):
            count(decode(value))


def redis_write_keys() -> None:
    pipeline = _redis().pipeline(transaction=False)
    for number in range(KEYS):
        pipeline.set(f"key {number}", encode(READING))
        if len(pipeline) == _PIPELINE:
            pipeline.execute()
    pipeline.execute()


def redis_hold_keys() -> None:
    _redis().hset("S", mapping={f"key {number}": encode(READING) for number in range(KEYS)})
    ready()


def redis_fetch_keys() -> None:
    link, stopwatch = _redis(), Stopwatch()
    stopwatch.finish(len({key.decode(): decode(value) for key, value in link.hgetall("S").items()}))


def redis_work() -> None:
    """A consumer group, in which a job stays pending until its worker acknowledges it."""
    link = _redis()
    link.xgroup_create("jobs", "workers", mkstream=True)
    ready()
    while True:
        for _, entries in link.xreadgroup("workers", "one", {"jobs": ">"}, count=_JOBS_AT_ONCE, block=0):
            pipeline = link.pipeline(transaction=False).rpush("results", *(b"done" for _ in entries))
            pipeline.xack("jobs", "workers", *(entry for entry, _ in entries)).execute()


def redis_put_jobs() -> None:
    link, stopwatch = _redis(), Stopwatch()
    pipeline = link.pipeline(transaction=False)
    for _ in range(JOBS):
        pipeline.xadd("jobs", {"job": DATA})
        if len(pipeline) == _PIPELINE:
            pipeline.execute()
    pipeline.execute()
    left = JOBS
    while left:
        left -= len(link.blmpop(0, 1, "results", direction="LEFT", count=_MAX_FETCHED)[1])
    stopwatch.finish(JOBS)


def decode_locally() -> None:
    """What it costs to read a local copy of JSON values."""
    copy = {"key": encode(READING)}
    repeat(lambda: decode(copy["key"]))
