"""Speed of jobs compared with a Redis stream, in one run. The stream's consumers acknowledge each entry.

    python -m bench.jobs [--rounds 5] [--jobs 10000] [--workers 2] [--server redis-server]

Needs the program redis-server and the package redis. The server runs on a free port of loopback. It appends to a file
that is synced every second, and the issuer of zyre has a store, so both lose at most a second after a power failure.
Workers answer each job with its text. Both kinds fetch up to 256 jobs at once. Those of Redis send their results
with the acknowledgements. zyre's ``put`` waits for no other process, so Redis gets the jobs in pipelines of 100.

*jobs/s*: one program puts jobs of 100 bytes; from the first one until it has all results. *put/s*: the part
of this until all are put. *alone/s*: each job is put when the result of the one before is there.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from importlib import import_module
from multiprocessing.connection import Connection
from time import perf_counter, sleep

from bench.harness.contest import PATIENCE, Figures, Program, compare, free_port, pause
from bench.harness.redis_server import redis_server

GROUP = "RENDER"
ALONE = 500
TEXT = "x" * 92
AT_ONCE = 256
PIPELINE = 100


def zyre_issue(connection: Connection, port: int, jobs: int, workers: int) -> None:
    import zyre

    folder = tempfile.mkdtemp()
    with zyre.Node("issuer", interface="lo", port=port, store=f"{folder}/issuer.db") as node:
        queue = node.jobs(GROUP)
        for _ in range(workers):  # each has done a job, so all are here
            assert queue.put("ready").result(PATIENCE)
        while len(node.peers_in(GROUP)) < workers:
            node.recv(PATIENCE)
        pause(connection)
        began = perf_counter()
        tickets = [queue.put(f"{number:08}{TEXT}") for number in range(jobs)]
        put = perf_counter()
        for ticket in tickets:
            assert ticket.result(PATIENCE).content
        pause(connection, (put - began, perf_counter() - began))
        began = perf_counter()
        for _ in range(ALONE):
            queue.put(TEXT).result(PATIENCE)
        pause(connection, perf_counter() - began)


def zyre_work(connection: Connection, port: int) -> None:
    import zyre

    with zyre.Node(interface="lo", port=port) as node:
        for job in node.jobs(GROUP):
            job.done(job.text)


def redis_issue(connection: Connection, port: int, jobs: int, workers: int) -> None:
    client = import_module("redis").Redis(port=port)
    client.delete(GROUP, "results")
    client.xgroup_create(GROUP, "workers", mkstream=True)
    connection.send(None)
    pause(connection)
    began = perf_counter()
    for start in range(0, jobs, PIPELINE):
        pipeline = client.pipeline(transaction=False)
        for number in range(start, min(start + PIPELINE, jobs)):
            pipeline.xadd(GROUP, {"job": f"{number:08}{TEXT}"})
        pipeline.execute()
    put = perf_counter()
    left = jobs
    while left:
        client.blpop("results")
        left -= 1 + len(client.lpop("results", 100) or ())
    pause(connection, (put - began, perf_counter() - began))
    began = perf_counter()
    for _ in range(ALONE):
        client.xadd(GROUP, {"job": TEXT})
        client.blpop("results")
    pause(connection, perf_counter() - began)


def redis_work(connection: Connection, port: int) -> None:
    client = import_module("redis").Redis(port=port)
    while True:
        for _, entries in client.xreadgroup("workers", str(id(client)), {GROUP: ">"}, count=AT_ONCE, block=0):
            pipeline = client.pipeline(transaction=False).rpush("results", *(fields[b"job"] for _, fields in entries))
            pipeline.xack(GROUP, "workers", *(entry for entry, _ in entries)).execute()


def measure(issue: Callable[..., None], work: Callable[..., None], port: int, jobs: int, workers: int) -> Figures:
    """Return all figures of one contestant."""
    with ExitStack() as stack:
        issuer = stack.enter_context(Program(issue, port, jobs, workers))
        if issue is redis_issue:
            issuer.hear()  # the stream exists
        for _ in range(workers):
            stack.enter_context(Program(work, port))
        issuer.hear()
        sleep(1.0)  # all workers wait
        issuer.go()
        put, total = issuer.hear()
        issuer.go()
        return {"jobs/s": jobs / total, "put/s": jobs / put, "alone/s": ALONE / issuer.hear()}


def main() -> None:
    """Print all figures."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.add_argument("--workers", type=int, default=2)
    parser.add_argument("--server", default="redis-server", help="program of the Redis server")
    options = parser.parse_args()
    with redis_server(options.server, on_disk=True) as server:
        compare(
            lambda: measure(zyre_issue, zyre_work, free_port(), options.jobs, options.workers),
            lambda: measure(redis_issue, redis_work, server, options.jobs, options.workers),
            "redis",
            options.rounds,
        )
