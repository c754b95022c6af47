"""The cases of the benchmark: for each contestant, the functions that its server and its client run.

python -m bench.everyday.cases CASE CONTESTANT server|client
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Coroutine
from functools import partial
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec.json import Decoder, decode, encode

import zyre
from bench.everyday import rivals, with_zyre
from bench.everyday.measuring import DATA, MESSAGES, READING, VALUES, Reading, ready, rest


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
    """The wanted ratio between zyre and the best other contestant."""
    contestants: dict[str, Contestant]
    is_secured: bool = False
    """Whether zyre's nodes have a secret. The other contestants stay unencrypted."""


def _zenoh(total: int, write: Callable[[int], bytes], read: Callable[[bytes], object]) -> Contestant:
    return Contestant(
        partial(rivals.zenoh_subscribe, total, read), partial(rivals.zenoh_publish, total, write), "zenoh"
    )


def _shouts(total: int, value: object, read: Callable[[zyre.Shout], object], **options: str) -> Contestant:
    return Contestant(partial(with_zyre.receive, total, read), partial(with_zyre.shout, total, value, **options))


def _redis(server: Callable[[], object], client: Callable[[], object]) -> Contestant:
    return Contestant(server, client, "redis", "redis-server")


def _in_tasks(tasks: int) -> dict[str, Contestant]:
    return {
        "zyre": Contestant(with_zyre.serve_requests_in_tasks, partial(with_zyre.request_in_tasks, tasks)),
        "NATS": Contestant(rivals.nats_answer, partial(rivals.nats_request, tasks), "nats", "nats-server"),
    }


_CONTENT: Final = attrgetter("content")
_ZENOH_BYTES: Final = _zenoh(MESSAGES, lambda number: DATA, len)
_ZENOH_JSON: Final = _zenoh(VALUES, lambda number: encode(READING), decode)
_ZENOH_DATACLASSES: Final = _zenoh(
    VALUES, lambda number: encode(Reading("kitchen", number, 21.5, True)), Decoder(Reading).decode
)
_BYTES: Final = {"zyre": _shouts(MESSAGES, DATA, _CONTENT), "zenoh": _ZENOH_BYTES}
_REQUEST: Final = Contestant(with_zyre.serve_requests, with_zyre.request)
_FUNCTION: Final = Contestant(with_zyre.serve_function, with_zyre.call)
_PYRO_ECHO: Final = Contestant(rivals.pyro_serve, partial(rivals.pyro_call, "echo", DATA), "Pyro5")

CASES: Final = {
    "function": Case(
        "typed calls, one at a time",
        1.5,
        {
            "zyre": _FUNCTION,
            "Pyro5": Contestant(rivals.pyro_serve, partial(rivals.pyro_call, "add", 1.5, 2.5), "Pyro5"),
        },
    ),
    "conversion": Case(
        "typed calls, beside requests with JSON",
        0.85,
        {"zyre": _FUNCTION, "request": Contestant(with_zyre.serve_requests, with_zyre.request_with_json)},
    ),
    "call": Case(
        "requests, one at a time",
        1.5,
        {
            "zyre": _REQUEST,
            "Pyro5": _PYRO_ECHO,
            "zenoh": Contestant(rivals.zenoh_answer, rivals.zenoh_query, "zenoh"),
            "gRPC": Contestant(rivals.grpc_serve, rivals.grpc_call, "grpc"),
        },
    ),
    "secured-call": Case("encrypted requests", 1.0, {"zyre": _REQUEST, "Pyro5": _PYRO_ECHO}, is_secured=True),
    "acall": Case("requests in asyncio, one at a time", 1.0, _in_tasks(1)),
    "calls64": Case("requests in asyncio, 64 at once", 1.2, _in_tasks(64)),
    "publish": Case(
        "published dataclasses",
        1.5,
        {"zyre": Contestant(with_zyre.subscribe, with_zyre.publish), "zenoh": _ZENOH_DATACLASSES},
    ),
    "bytes": Case("shouts to a loop", 1.0, _BYTES),
    "secured-bytes": Case("encrypted shouts", 1.0, _BYTES, is_secured=True),
    "abytes": Case(
        "shouts, asyncio at both ends",
        1.2,
        {"zyre": Contestant(with_zyre.receive_in_task, with_zyre.shout_in_task), "zenoh": _ZENOH_BYTES},
    ),
    "callback": Case(
        "shouts to a handler",
        1.2,
        {"zyre": _BYTES["zyre"]._replace(server=with_zyre.receive_by_callback), "zenoh": _ZENOH_BYTES},
    ),
    "json": Case(
        "shouts with JSON", 1.0, {"zyre": _shouts(VALUES, READING, zyre.Shout.json, codec="json"), "zenoh": _ZENOH_JSON}
    ),
    "dict": Case("shouts of dicts", 1.0, {"zyre": _shouts(VALUES, READING, zyre.Shout.unpack), "zenoh": _ZENOH_JSON}),
    "reliable": Case(
        "reliable shouts; zenoh resends nothing",
        0.5,
        {"zyre": _shouts(VALUES, DATA, _CONTENT, mode="reliable"), "zenoh": _ZENOH_BYTES},
    ),
    "write": Case(
        "keys, until a watcher has seen them",
        1.2,
        {
            "zyre": Contestant(with_zyre.watch_keys, with_zyre.write_keys),
            "Redis": _redis(rivals.redis_watch_keys, rivals.redis_write_keys),
        },
    ),
    "read": Case(
        "reads of a key",
        1.0,
        {
            "zyre": Contestant(with_zyre.hold_keys, with_zyre.read_key),
            "msgspec": Contestant(ready, rivals.decode_locally),
        },
    ),
    "newcomer": Case(
        "keys that a new program fetches",
        1.0,
        {
            "zyre": Contestant(with_zyre.hold_keys, with_zyre.fetch_keys),
            "Redis": _redis(rivals.redis_hold_keys, rivals.redis_fetch_keys),
        },
    ),
    "jobs": Case(
        "jobs that are put and done, and their results read",
        2.0,
        {
            "zyre": Contestant(with_zyre.work, with_zyre.put_jobs),
            "Redis": _redis(rivals.redis_work, rivals.redis_put_jobs),
        },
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
