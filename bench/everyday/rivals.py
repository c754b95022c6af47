"""The programs of zenoh and Redis for shouts, shared data and jobs. Each imports only its own library, so that a
missing one skips only it.

Each library does the same work as zyre, in its fastest usual set-up: values are encoded with msgspec, subscriptions
name an exact key, and commands are pipelined wherever zyre's call does not wait for the other side either.
"""

from __future__ import annotations

import json
import time
from itertools import islice
from typing import Any, Final

from msgspec.json import Decoder, decode, encode

from bench.everyday.measuring import (
    ADDRESS,
    DATA,
    JOBS,
    KEYS,
    MESSAGES,
    NUMBER,
    READING,
    RECORDS,
    SERVERS,
    TOPIC,
    Stopwatch,
    counter,
    ready,
    repeat,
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


def zenoh_session(role: str, *, has_times: bool = False) -> Any:
    import zenoh

    config, numbers = zenoh.Config(), range(SERVERS) if role == "connect" else [NUMBER]
    config.insert_json5("scouting/multicast/enabled", "false")
    config.insert_json5("transport/shared_memory/enabled", "false")  # the namespaces share their memory
    config.insert_json5("timestamping/enabled", json.dumps(has_times))
    config.insert_json5(f"{role}/endpoints", json.dumps([f"tcp/{ADDRESS}:{PORT + number}" for number in numbers]))
    session = zenoh.open(config)
    if role == "connect":
        time.sleep(1.0)  # zenoh sends nothing until it knows the subscriber
    return session


def zenoh_subscribe() -> None:
    count = counter(MESSAGES)
    with zenoh_session("listen") as session:
        session.declare_subscriber(TOPIC, lambda sample: count(sample.payload.to_bytes()))
        ready()
        rest()


def zenoh_publish() -> None:
    import zenoh

    with zenoh_session("connect") as session:
        publisher = session.declare_publisher(TOPIC, congestion_control=zenoh.CongestionControl.BLOCK)
        for _ in range(MESSAGES):
            publisher.put(DATA)
        rest()


# -- Redis -------------------------------------------------------------------------------------------------------------


def redis_link() -> Any:
    import redis

    link = redis.Redis(ADDRESS, PORT)
    link.ping()
    return link


def redis_watch_keys(annotation: Any = Any) -> None:
    """A notification has only the name of a key, and zyre's watcher gets the decoded value. So this watcher fetches
    the values, with one command for all notifications that have arrived."""
    link, count, read = redis_link(), counter(KEYS), Decoder(annotation).decode
    link.config_set("notify-keyspace-events", "E$")
    watcher = link.pubsub(ignore_subscribe_messages=True)
    watcher.subscribe("__keyevent@0__:set")
    ready()
    for first in watcher.listen():
        keys = [message["data"] for message in (first, *islice(iter(watcher.get_message, None), _MAX_FETCHED - 1))]
        for value in link.mget(keys):
            count(read(value))


def redis_write_keys(value: object = READING) -> None:
    pipeline = redis_link().pipeline(transaction=False)
    for number in range(KEYS):
        pipeline.set(f"key {number}", encode(value))
        if len(pipeline) == _PIPELINE:
            pipeline.execute()
    pipeline.execute()


def redis_hold_keys() -> None:
    redis_link().hset("S", mapping={f"key {number}": encode(READING) for number in range(KEYS)})
    ready()


def redis_fetch_keys() -> None:
    link, stopwatch = redis_link(), Stopwatch()
    stopwatch.finish(len({key.decode(): decode(value) for key, value in link.hgetall("S").items()}))


def redis_read_records() -> None:
    link, count, last = redis_link(), counter(RECORDS, READING), 0
    ready()
    while True:
        for _, entries in link.xread({"events": last}, count=_MAX_FETCHED, block=0):
            last = entries[-1][0]
            for _, fields in entries:
                count(decode(fields[b"json"]))


def redis_append_records() -> None:
    pipeline = redis_link().pipeline(transaction=False)
    for _ in range(RECORDS):
        pipeline.xadd("events", {"json": encode(READING)})
        if len(pipeline) == _PIPELINE:
            pipeline.execute()
    pipeline.execute()


def redis_take_lock() -> None:
    lock = redis_link().lock("printer", timeout=1)
    repeat(lambda: lambda: (lock.acquire(), lock.release()))


def redis_work() -> None:
    """A consumer group, in which a job stays pending until its worker acknowledges it."""
    link = redis_link()
    link.xgroup_create("jobs", "workers", mkstream=True)
    ready()
    while True:
        for _, entries in link.xreadgroup("workers", "one", {"jobs": ">"}, count=_JOBS_AT_ONCE, block=0):
            pipeline = link.pipeline(transaction=False).rpush("results", *(b"done" for _ in entries))
            pipeline.xack("jobs", "workers", *(entry for entry, _ in entries)).execute()


def redis_put_jobs() -> None:
    link, stopwatch = redis_link(), Stopwatch()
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
    repeat(lambda: lambda: decode(copy["key"]))
