"""Speed of shared state compared with a hash in Redis, in one run.

    python -m bench.state_speed [--rounds 5] [--keys 50000] [--server redis-server]

Needs the program redis-server and the package redis. The server runs on a free port of loopback, without writing to
disk. One program writes keys with 100 bytes each, and four programs follow all changes. Redis gets them in pipelines of
500, each write with its message to subscribers.

*keys/s*: from the first write until the slowest of the four has the last one. *late joiner*: until a new program has
all keys, which is one HGETALL in Redis. *reads/s*: one key at a time.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable
from contextlib import ExitStack
from importlib import import_module
from multiprocessing.connection import Connection
from time import perf_counter

from bench.harness.contest import PATIENCE, Figures, Program, compare, free_port, pause
from bench.harness.redis_server import redis_server

FOLLOWERS = 4
PIPELINE = 500
READS = 5_000
GROUP = "SHOW"
VALUE = "x" * 98


def zyre_write(connection: Connection, port: int, keys: int) -> None:
    import zyre

    with zyre.Node(interface="lo", port=port) as node:
        show = node.state(GROUP)
        while show.sync(1.0) < FOLLOWERS:
            pass
        pause(connection)
        for number in range(keys):
            show[f"key {number}"] = VALUE
        pause(connection)
        began = perf_counter()
        for number in range(READS):
            assert show[f"key {number}"] == VALUE
        pause(connection, READS / (perf_counter() - began))


def zyre_follow(connection: Connection, port: int, keys: int) -> None:
    import zyre

    with zyre.Node(interface="lo", port=port) as node:
        changes = node.state(GROUP).changes()
        for _ in range(keys):
            changes.get(PATIENCE)
        pause(connection, perf_counter())


def zyre_join(connection: Connection, port: int, keys: int) -> None:
    import zyre
    import zyre.clock.service  # loaded before the measurement, like the client of Redis
    import zyre.state.service

    with zyre.Node(interface="lo", port=port) as node:
        while len(node.peers) <= FOLLOWERS:
            node.recv(PATIENCE)
        began = perf_counter()
        changes = node.state(GROUP).changes()
        for _ in range(keys):
            changes.get(PATIENCE)
        pause(connection, perf_counter() - began)


def redis_write(connection: Connection, port: int, keys: int) -> None:
    client = import_module("redis").Redis(port=port)
    client.delete(GROUP)
    pause(connection)
    for start in range(0, keys, PIPELINE):
        pipeline = client.pipeline(transaction=False)
        for number in range(start, min(start + PIPELINE, keys)):
            pipeline.hset(GROUP, f"key {number}", VALUE)
            pipeline.publish(GROUP, f"key {number}\0{VALUE}")
        pipeline.execute()
    pause(connection)
    began = perf_counter()
    for number in range(READS):
        assert client.hget(GROUP, f"key {number}") == VALUE.encode()
    pause(connection, READS / (perf_counter() - began))


def redis_follow(connection: Connection, port: int, keys: int) -> None:
    subscriber = import_module("redis").Redis(port=port).pubsub(ignore_subscribe_messages=True)
    subscriber.subscribe(GROUP)
    subscriber.get_message(timeout=PATIENCE)
    connection.send(None)
    content: dict[bytes, bytes] = {}
    while len(content) < keys:
        message = subscriber.get_message(timeout=PATIENCE)
        if message is not None:
            key, _, value = message["data"].partition(b"\0")
            content[key] = value
    pause(connection, perf_counter())


def redis_join(connection: Connection, port: int, keys: int) -> None:
    client = import_module("redis").Redis(port=port)
    client.ping()
    began = perf_counter()
    assert len(client.hgetall(GROUP)) == keys
    pause(connection, perf_counter() - began)


def measure(write: Callable[..., None], follow: Callable[..., None], join: Callable[..., None], *about: int) -> Figures:
    """Return all figures of one contestant."""
    with ExitStack() as stack:
        followers = [stack.enter_context(Program(follow, *about)) for _ in range(FOLLOWERS)]
        if follow is redis_follow:
            for follower in followers:
                follower.hear()
        writer = stack.enter_context(Program(write, *about))
        writer.hear()
        began = perf_counter()
        writer.go()
        ends = [follower.hear() for follower in followers]
        writer.hear()
        with Program(join, *about) as late:
            seconds = late.hear()
        writer.go()
        return {"keys/s": about[1] / (max(ends) - began), "late joiner, s": seconds, "reads/s": writer.hear()}


def main() -> None:
    """Print all figures."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--keys", type=int, default=50_000)
    parser.add_argument("--server", default="redis-server", help="program of the Redis server")
    options = parser.parse_args()
    with redis_server(options.server) as server:
        compare(
            lambda: measure(zyre_write, zyre_follow, zyre_join, free_port(), options.keys),
            lambda: measure(redis_write, redis_follow, redis_join, server, options.keys),
            "redis",
            options.rounds,
        )


if __name__ == "__main__":
    main()
