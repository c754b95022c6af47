"""The cases of the benchmark: for each contestant, the functions that its server and its client run.

python -m bench.everyday.cases CASE CONTESTANT server|client
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Final, NamedTuple

from bench.everyday import call_programs, fresh_programs, rivals, values, with_zyre
from bench.everyday.call_programs import Calls
from bench.everyday.measuring import TYPED_READING, Reading, ready, rest
from bench.everyday.topic_programs import Flood


class Contestant(NamedTuple):
    server: Callable[[], object]
    client: Callable[[], object]
    module: str = "zyre"
    """The library that it needs."""
    broker: str = ""
    """The program that runs on the server's computer, if it needs one."""


class Case(NamedTuple):
    about: str
    goal: float
    """The wanted ratio between zyre and the best other contestant. For a fresh program, it is that to version 1.1."""
    contestants: dict[str, Contestant]
    servers: int = 1
    is_fresh: bool = False
    """Whether a new process is timed, and not the operations of a running one."""


def _redis(server: Callable[[], object], client: Callable[[], object]) -> Contestant:
    return Contestant(server, client, "redis", "redis-server")


def _topics(flood: Flood, *, in_tasks: bool = False) -> dict[str, Contestant]:
    in_threads = flood.zyre_subscribe, flood.zyre_publish
    ours = (flood.zyre_subscribe_in_task, flood.zyre_publish_in_task) if in_tasks else in_threads
    return {"zyre": Contestant(*ours), "zenoh": Contestant(flood.zenoh_subscribe, flood.zenoh_publish, "zenoh")}


def _calls(calls: Calls) -> dict[str, Contestant]:
    return {
        "zyre": Contestant(calls.zyre_serve, calls.zyre_call),
        "Pyro5": Contestant(calls.pyro_serve, calls.pyro_call, "Pyro5"),
        "zenoh": Contestant(calls.zenoh_serve, calls.zenoh_call, "zenoh"),
        "gRPC": Contestant(calls.grpc_serve, calls.grpc_call, "grpc"),
    }


def _calls_in_tasks(calls: Calls) -> dict[str, Contestant]:
    return {
        "zyre": Contestant(calls.zyre_serve_in_tasks, calls.zyre_call_in_tasks),
        "NATS": Contestant(calls.nats_serve, calls.nats_call, "nats", "nats-server"),
    }


def _shouts(server: Callable[[], object], client: Callable[[], object]) -> dict[str, Contestant]:
    return {
        "zyre": Contestant(server, client),
        "zenoh": Contestant(rivals.zenoh_subscribe, rivals.zenoh_publish, "zenoh"),
    }


def _beside_redis(*programs: Callable[[], object]) -> dict[str, Contestant]:
    """``programs`` are the server and the client of zyre, and then those of Redis."""
    return {"zyre": Contestant(programs[0], programs[1]), "Redis": _redis(programs[2], programs[3])}


def _fresh(arguments: tuple[str, ...]) -> Callable[[], object]:
    return partial(fresh_programs.run_fresh, *arguments)


_SUM: Final = Calls(values.sum_of_two)
_FRESH_PYRO: Final = Contestant(
    partial(call_programs.pyro_serve, work=lambda _, x, y: x + y), _fresh(fresh_programs.PYRO_CALL), "Pyro5"
)

CASES: Final = {
    "float": Case("a float, to a loop", 1.5, _topics(Flood(values.number))),
    "callback": Case("a float, to a callback", 1.5, _topics(Flood(values.number, has_callback=True))),
    "dataclass": Case("a dataclass", 2, _topics(Flood(values.reading))),
    "async": Case("a dataclass, in asyncio", 2, _topics(Flood(values.reading), in_tasks=True)),
    "retain": Case("a dataclass, retained", 2, _topics(Flood(values.reading, retain=True))),
    "subscribers": Case("a dataclass, to 8 subscribers", 2, _topics(Flood(values.reading)), servers=8),
    "topics2": Case("two topics in turn", 2, _topics(Flood(values.number, topics=2))),
    "topics1000": Case("a thousand topics in turn", 2, _topics(Flood(values.number, topics=1000))),
    "receipts": Case("a dataclass, with receipts", 1.2, _topics(Flood(values.reading, mode="reliable"))),
    "pydantic": Case("a model of pydantic", 1.2, _topics(Flood(values.invoice))),
    "nested": Case("50 nested records", 0.95, _topics(Flood(values.hotel))),
    "floats": Case("10,000 floats", 0.95, _topics(Flood(values.curve))),
    "call": Case("calls, one at a time", 1.2, _calls(_SUM)),
    "threads": Case("calls from 8 threads", 1.2, _calls(Calls(values.sum_of_two, 8))),
    "tasks": Case("calls from 64 tasks", 1.5, _calls_in_tasks(Calls(values.sum_of_two, 64))),
    "records": Case("calls with 50 records", 1, _calls(Calls(values.open_doors))),
    "megabyte": Case("calls with an array of 1 MB", 1, _calls(Calls(values.megabyte))),
    "object": Case(
        "calls of an object",
        1.2,
        {
            "zyre": Contestant(call_programs.zyre_offer_object, call_programs.zyre_call_method),
            "Pyro5": _calls(_SUM)["Pyro5"],
        },
    ),
    "generator": Case(
        "a generator's items",
        2,
        {
            "zyre": Contestant(call_programs.zyre_offer_lines, call_programs.zyre_read_lines),
            "zenoh": Contestant(call_programs.zenoh_offer_lines, call_programs.zenoh_read_lines, "zenoh"),
        },
    ),
    "bytes": Case("shouts to a loop", 1, _shouts(with_zyre.receive, with_zyre.shout)),
    "abytes": Case("shouts in asyncio", 1.2, _shouts(with_zyre.receive_in_task, with_zyre.shout_in_task)),
    "handler": Case("shouts to a handler", 1.2, _shouts(with_zyre.receive_by_callback, with_zyre.shout)),
    "write": Case(
        "keys of a state, until a watcher has seen them",
        1.2,
        _beside_redis(with_zyre.watch_keys, with_zyre.write_keys, rivals.redis_watch_keys, rivals.redis_write_keys),
    ),
    "typed": Case(
        "the same, with dataclasses",
        1.2,
        _beside_redis(
            with_zyre.watch_typed_keys,
            with_zyre.write_typed_keys,
            partial(rivals.redis_watch_keys, Reading),
            partial(rivals.redis_write_keys, TYPED_READING),
        ),
    ),
    "read": Case(
        "reads of a key",
        1,
        {
            "zyre": Contestant(with_zyre.hold_keys, with_zyre.read_key),
            "msgspec": Contestant(ready, rivals.decode_locally),
        },
    ),
    "newcomer": Case(
        "keys that a new program fetches",
        1,
        _beside_redis(with_zyre.hold_keys, with_zyre.fetch_keys, rivals.redis_hold_keys, rivals.redis_fetch_keys),
    ),
    "eventlog": Case(
        "records of an event log",
        2,
        _beside_redis(
            with_zyre.read_records, with_zyre.append_records, rivals.redis_read_records, rivals.redis_append_records
        ),
    ),
    "lock": Case(
        "a lock, taken and released",
        1,
        _beside_redis(with_zyre.grant_lock, with_zyre.take_lock, ready, rivals.redis_take_lock),
    ),
    "jobs": Case(
        "jobs of a function: put, done, result read",
        2,
        _beside_redis(with_zyre.work, with_zyre.put_jobs, rivals.redis_work, rivals.redis_put_jobs),
    ),
    "first-call": Case(
        "a program that makes one call",
        2,
        {"zyre": Contestant(_SUM.zyre_serve, _fresh(fresh_programs.ZYRE_CALL)), "Pyro5": _FRESH_PYRO},
        is_fresh=True,
    ),
    "zyre-call": Case(
        "the command zyre call",
        2,
        {"zyre": Contestant(_SUM.zyre_serve, _fresh(fresh_programs.ZYRE_CALL_COMMAND)), "Pyro5": _FRESH_PYRO},
        is_fresh=True,
    ),
    "first-value": Case(
        "a program that publishes one value",
        1.33,
        {
            "zyre": Contestant(fresh_programs.zyre_listen, _fresh(fresh_programs.ZYRE_PUBLISH)),
            "zenoh": Contestant(fresh_programs.zenoh_listen, _fresh(fresh_programs.ZENOH_PUBLISH), "zenoh"),
        },
        is_fresh=True,
    ),
    "zyre-state": Case(
        "the command zyre state get",
        1.33,
        _beside_redis(
            fresh_programs.zyre_hold_level,
            _fresh(fresh_programs.ZYRE_GET_COMMAND),
            fresh_programs.redis_hold_level,
            _fresh(fresh_programs.REDIS_GET),
        ),
        is_fresh=True,
    ),
}


def _play(case: str, contestant: str, side: str) -> None:
    server, client, *_ = CASES[case].contestants[contestant]
    result = (server if side == "server" else client)()
    if isinstance(result, Coroutine):
        asyncio.run(result)
    rest()


if __name__ == "__main__":
    _play(*sys.argv[1:])
