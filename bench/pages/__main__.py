"""The speed of pages, beside Socket.IO, PartyKit and Yjs: ``python -m bench.pages``.

zyre, socketio, partykit, yjs   a sign-up list: the delay from a tap on one page until each of 200 others has it
maps                            a write to a map of 45,000 keys, beside one to a map of 100
people                          the age of the positions on a page, while 200 people move

Pages use the client library of each server, all in one process of Node.js on loopback. ``--install`` gets these
libraries from npm first; run the measurement itself in a private network, because PartyKit listens on all addresses.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import Any

from zyre.web.files.client_folder import CLIENT

HERE = Path(__file__).resolve().parent
WORK = HERE.parents[1] / ".cache" / "pages"
SIGNUP = HERE.parents[1] / "examples" / "web" / "signup.html"
KINDS = ("zyre", "socketio", "partykit", "yjs")
PARTS = (*KINDS, "maps", "people")
#: The goals for the delay of zyre, as a multiple of each other one.
GOALS = {"socketio": "at most 1.5", "partykit": "below 1", "yjs": "below 1"}
SMALL_MAP = 100
#: Seconds for the start of a server, and for one measurement.
PATIENCE = 300.0


def lines_of(kind: str) -> tuple[int, int]:
    """Return the number of files of a program, and of their lines that are not empty."""
    files = [SIGNUP] if kind == "zyre" else [path for path in (HERE / kind).rglob("*") if path.is_file()]
    return len(files), sum(bool(line.strip()) for path in files for line in path.read_text().splitlines())


def server_of(kind: str, port: int, store: str) -> list[object]:
    """Return the command that serves the list."""
    modules = WORK / "node_modules"
    ours = ["--http", port, "--key", "bench", "--guests", 1000, "--store", store, "--interface", "lo", "--port", 0]
    return {
        "zyre": [sys.executable, "-m", "zyre", "web", SIGNUP, *ours],
        "socketio": ["node", "server.js"],
        "partykit": ["node", modules / "partykit" / "dist" / "bin.mjs", "dev", "--port", port, "--persist", store],
        "yjs": ["node", modules / "y-websocket" / "bin" / "server.cjs"],
    }[kind]


@contextmanager
def serving(kind: str) -> Iterator[int]:
    """Run the server of the list, and yield its port."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with ExitStack() as stack:
        command = server_of(kind, port, stack.enter_context(tempfile.TemporaryDirectory()))
        environment = os.environ | {"PORT": str(port), "HOST": "127.0.0.1"}
        quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, "stdin": subprocess.PIPE}
        server = stack.enter_context(subprocess.Popen([*map(str, command)], cwd=WORK / kind, env=environment, **quiet))
        stack.callback(server.terminate)
        _wait_for(port, server)
        yield port


def run_pages(script: str, *arguments: object) -> Any:
    """Run the pages of one measurement, and return their result."""
    command = ["node", script, *map(str, arguments)]
    done = subprocess.run(command, cwd=WORK, stdout=subprocess.PIPE, check=True, timeout=PATIENCE)
    return json.loads(done.stdout.splitlines()[-1])


def p99(times: list[float]) -> float:
    """Return the time that 1% of all exceed."""
    return sorted(times)[len(times) * 99 // 100]


def summary(times: list[float]) -> str:
    """Return the median and the p99 of milliseconds."""
    return f"median {median(times):6.1f} ms   p99 {p99(times):6.1f} ms"


def compare_lists(kinds: list[str], pages: int, changes: int, rounds: int) -> None:
    """Print the delays of a sign-up in each round, and the ratios for all rounds together."""
    delays: dict[str, list[float]] = {kind: [] for kind in kinds}
    for kind in kinds * rounds:
        with serving(kind) as port:
            times = run_pages("clients.js", kind, port, pages, changes)
        delays[kind] += times
        files, lines = lines_of(kind)
        print(f"{kind:<9} {lines} lines in {files} files   {summary(times)}", flush=True)
    for kind, goal in GOALS.items():
        if {"zyre", kind} <= delays.keys():
            middle, late = (figure(delays["zyre"]) / figure(delays[kind]) for figure in (median, p99))
            print(f"zyre / {kind:<9} median {middle:.2f}   p99 {late:.2f}   (goal: {goal})", flush=True)


def compare_maps(keys: int, changes: int) -> None:
    """Print the time of each kind of write to a large and to a small map."""
    _compare_maps("follow", "goal: at most 2", keys, changes)
    _compare_maps("subscribe", "no goal: each change copies all keys", keys, changes)


def _compare_maps(call: str, goal: str, keys: int, changes: int) -> None:
    with serving("zyre") as first, serving("zyre") as second:
        small, large = run_pages("maps.js", call, changes, first, SMALL_MAP, second, keys)
    print(f"a write to a map of {keys:,} keys / of {SMALL_MAP} keys, with {call}   ({goal})")
    for kind in small:
        slow, fast = median(large[kind]), median(small[kind])
        late = f"p99 {p99(large[kind]):.1f} / {p99(small[kind]):.1f} ms"
        print(f"  {kind:<12} median {slow:.2f} / {fast:.2f} ms = {slow / fast:.2f}   {late}", flush=True)


def measure_people(people: int, seconds: float) -> None:
    """Print the age of the positions that pages show."""
    with serving("zyre") as port:
        ages = run_pages("people.js", port, people, seconds)
    print(f"age of a position while {people} people move   (goal: at most 150 ms)")
    print(f"  {summary(ages)}   oldest {max(ages)} ms   p99 / goal {p99(ages) / 150:.2f}", flush=True)


def _wait_for(port: int, server: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            socket.create_connection(("127.0.0.1", port)).close()
            return
        except OSError:
            assert server.poll() is None, "the server has ended"
            assert time.monotonic() < deadline, "the server does not start"
            time.sleep(0.1)


def main() -> None:
    """Measure all programs."""
    parser = argparse.ArgumentParser(prog="python -m bench.pages", description=__doc__.partition("\n")[0])
    parser.add_argument("parts", nargs="*", default=PARTS, metavar="|".join(PARTS))
    parser.add_argument("--install", action="store_true", help="only get the other libraries from npm")
    parser.add_argument("--pages", type=int, default=200)
    parser.add_argument("--changes", type=int, default=200)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--keys", type=int, default=45_000, help="size of the large map")
    parser.add_argument("--seconds", type=float, default=10, help="time for which people move")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"there is no measurement {min(unknown)!r}; choose from {', '.join(PARTS)}")
    shutil.copytree(HERE, WORK, dirs_exist_ok=True)
    shutil.copytree(CLIENT, WORK / "zyre", dirs_exist_ok=True)
    if options.install:
        subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=WORK, check=True)
        return
    if not (WORK / "node_modules").exists():
        sys.exit("first get the other libraries: python -m bench.pages --install")
    compare_lists([part for part in options.parts if part in KINDS], options.pages, options.changes, options.rounds)
    if "maps" in options.parts:
        compare_maps(options.keys, options.changes)
    if "people" in options.parts:
        measure_people(options.pages, options.seconds)


if __name__ == "__main__":
    main()
