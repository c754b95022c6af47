"""The cost of 100 and of 1,000 phones, beside Socket.IO: ``python -m bench.pages.crowd``. It needs Linux.

vote       all phones join, and vote
talk       they follow three slides, answer a question, and like a question of the room
photos     they get three new photos with their previews, and give a heart
socketio   the vote with Socket.IO, which collects the counts for as long as zyre does
uncrowded  the vote of zyre, with pages that see all guests and all votes; only if it is named

The phones run in one process of Node.js, with the library of their server. They make the calls of the ready pages, but
load no scripts. First get the libraries: ``python -m bench.pages --install``.
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

from PIL import Image

from bench.pages.__main__ import HERE, PATIENCE, WORK
from zyre.web.files.client_folder import CLIENT

KINDS = ("vote", "talk", "photos", "socketio")
VOTE = ("vote", "Eat?", "Pizza", "Ramen", "Falafel")
COMMANDS = {"vote": VOTE, "uncrowded": VOTE, "talk": ("talk",), "photos": ("photos", "--hearts")}
#: Most shells have this soft limit for descriptors.
USUAL_LIMIT = 1024
#: Phones that join or vote at the same moment. With more, their one process can miss its own timeouts.
AT_ONCE = 100


class Cost(NamedTuple):
    """The figures of one run."""

    joining: float
    """Bytes on the WebSocket of the average phone, until all have joined."""
    voting: float
    """Its further bytes, until all show the result."""
    cpu: float
    """Seconds of the server, from the first phone on."""
    memory: float
    """The server's largest resident memory in MB."""
    growth: float
    """The part of it that has come with the phones."""


def prepare(work: Path) -> None:
    """Copy the scripts to a folder with ``node_modules``."""
    shutil.copytree(HERE / "crowd", work / "crowd", dirs_exist_ok=True)
    shutil.copytree(CLIENT, work / "zyre", dirs_exist_ok=True)
    for number in range(3):
        Image.effect_mandelbrot((1600, 1200), (-2, -1, 1, 1), 20 + number).save(work / "crowd" / f"{number}.jpg")


def server_of(kind: str, phones: int) -> list[str]:
    """Return the command of a server, which prints its links as JSON."""
    if kind not in COMMANDS:
        return ["node", "crowd/socketio.js"]
    options = ["--guests", str(phones), "--http", "0", "--interface", "lo", "--port", "0", "--json"]
    return [sys.executable, "-m", "zyre", "web", *COMMANDS[kind], *options]


def _limit_descriptors() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (USUAL_LIMIT, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))


def _links(output: Path, server: subprocess.Popen[Any]) -> list[str]:
    deadline = time.monotonic() + PATIENCE
    while server.poll() is None and time.monotonic() < deadline:
        records = map(json.loads, output.read_text().split("\n")[:-1])
        if len(links := [record["url"] for record in records if "url" in record]) == 2:
            return links
        time.sleep(0.1)
    raise RuntimeError("the server does not start")


def measure(kind: str, phones: int, seconds: float, at_once: int = AT_ONCE, work: Path = WORK) -> Cost:
    """Let phones join within ``seconds``, and then vote within as many."""
    with ExitStack() as stack:
        home = stack.enter_context(tempfile.TemporaryDirectory())
        output = Path(home, "output")
        options = {"cwd": work, "env": os.environ | {"HOME": home}, "stdout": stack.enter_context(output.open("w"))}
        server = stack.enter_context(
            subprocess.Popen(server_of(kind, phones), preexec_fn=_limit_descriptors, **options)
        )
        stack.callback(server.terminate)
        numbers = map(str, (server.pid, phones, seconds, at_once))
        command = ["node", "crowd/phones.js", kind, *_links(output, server), *numbers]
        done = subprocess.run(command, cwd=work, stdout=subprocess.PIPE, check=True, timeout=PATIENCE)
        return Cost(**json.loads(done.stdout))


def main() -> None:
    """Print the costs of both sizes, and their ratios."""
    parser = argparse.ArgumentParser(prog="python -m bench.pages.crowd", description=__doc__.partition("\n")[0])
    parser.add_argument("kinds", nargs="*", default=KINDS, metavar="|".join((*KINDS, "uncrowded")))
    parser.add_argument("--phones", type=int, default=1000, help="they are compared with a tenth as many")
    parser.add_argument("--seconds", type=float, default=10, help="time in which all join, and in which all vote")
    parser.add_argument("--at-once", type=int, default=AT_ONCE, help="most phones that join or vote at one moment")
    options = parser.parse_args()
    if unknown := set(options.kinds) - {*KINDS, *COMMANDS}:
        parser.error(f"there is no measurement {min(unknown)!r}")
    if not (WORK / "node_modules").exists():
        sys.exit("first get the other libraries: python -m bench.pages --install")
    prepare(WORK)
    _print_row("", "phones", ["join, bytes", "vote, bytes", "CPU, s", "memory, MB", "growth, MB"])
    for kind in options.kinds:
        costs = []
        for phones in (options.phones // 10, options.phones):
            costs.append(measure(kind, phones, options.seconds, options.at_once))
            _print_row(kind, str(phones), [f"{value:,.{0 if value >= 100 else 2}f}" for value in costs[-1]])
        _print_row(kind, "ratio", [f"{many / few:.2f}" if few else "-" for few, many in zip(*costs, strict=True)])
    _print_row("goal", "ratio", ["", "2", "12", "12", "12"])


def _print_row(kind: str, size: str, cells: list[str]) -> None:
    print(f"{kind:<10}{size:>6}", *(f"{cell:>12}" for cell in cells), flush=True)


if __name__ == "__main__":
    main()
