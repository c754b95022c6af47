"""Programs that start, do one thing, and end. Each is timed from its start to its end, while its server runs."""

from __future__ import annotations

import subprocess
import sys
from typing import Final

from bench.everyday.measuring import ADDRESS, Stopwatch, ready, rest
from bench.everyday.rivals import PORT, redis_link, zenoh_session
from bench.everyday.with_zyre import server

_RUNS: Final = 3
_ZENOH: Final = f"""
import zenoh
config = zenoh.Config.from_json5('{{connect: {{endpoints: ["tcp/{ADDRESS}:{PORT}"]}}}}')
with zenoh.open(config) as session:
    session.put("level", "19.25")
"""

ZYRE_CALL: Final = "-c", "import zyre\nwith zyre.Node() as node: print(node.call('work', 1, 2))"
ZYRE_PUBLISH: Final = "-c", "import zyre\nwith zyre.Node() as node: node.publish('level', 19.25)"
ZYRE_CALL_COMMAND: Final = "-m", "zyre", "call", "work", "1", "2"
ZYRE_GET_COMMAND: Final = "-m", "zyre", "state", "S", "get", "level"
PYRO_CALL: Final = "-c", f"import Pyro5.api\nprint(Pyro5.api.Proxy('PYRO:bench@{ADDRESS}:{PORT}').work(1, 2))"
ZENOH_PUBLISH: Final = "-c", _ZENOH
REDIS_GET: Final = "-c", f"import redis\nprint(redis.Redis('{ADDRESS}', {PORT}).get('level'))"


def run_fresh(*arguments: str) -> None:
    """Run Python with these arguments several times. The first run fills the caches, and doesn't count."""

    def run() -> None:
        subprocess.run([sys.executable, *arguments], stdout=subprocess.DEVNULL, check=True, timeout=30)

    run()
    stopwatch = Stopwatch()
    for _ in range(_RUNS):
        run()
    stopwatch.finish(_RUNS)


def zyre_listen() -> None:
    node = server()
    node.subscribe("level", float, lambda level: None)
    ready()
    node.run()


def zenoh_listen() -> None:
    session = zenoh_session("listen")
    session.declare_subscriber("level", lambda level: None)
    ready()
    rest()


def zyre_hold_level() -> None:
    server().state("S")["level"] = 19.25
    ready()


def redis_hold_level() -> None:
    redis_link().set("level", 19.25)
    ready()
