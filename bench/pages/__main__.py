"""A sign-up list with 20 places, beside Socket.IO, PartyKit and Yjs: ``python -m bench.pages``.

Prints the lines of each program, and the delay from a tap on one page until each of 200 others has the new list. The
pages use the client library of each server, all in one process of Node.js on loopback. ``--install`` gets these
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

from zyre.web.site.app import PAGES

HERE = Path(__file__).resolve().parent
WORK = HERE.parents[1] / ".cache" / "pages"
SIGNUP = HERE.parents[1] / "examples" / "web" / "signup.html"
KINDS = ("zyre", "socketio", "partykit", "yjs")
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


def measure(kind: str, pages: int, changes: int) -> list[float]:
    """Return the delays of all changes at all pages, in milliseconds, sorted."""
    with serving(kind) as port:
        clients = ["node", "clients.js", kind, str(port), str(pages), str(changes)]
        done = subprocess.run(clients, cwd=WORK, stdout=subprocess.PIPE, check=True, timeout=PATIENCE)
        return sorted(json.loads(done.stdout.splitlines()[-1]))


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
    parser.add_argument("kinds", nargs="*", default=KINDS, metavar="|".join(KINDS))
    parser.add_argument("--install", action="store_true", help="only get the other libraries from npm")
    parser.add_argument("--pages", type=int, default=200)
    parser.add_argument("--changes", type=int, default=200)
    parser.add_argument("--rounds", type=int, default=2)
    options = parser.parse_args()
    shutil.copytree(HERE, WORK, dirs_exist_ok=True)
    shutil.copytree(PAGES / "shared", WORK / "zyre", dirs_exist_ok=True)
    if options.install:
        subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=WORK, check=True)
        return
    if not (WORK / "node_modules").exists():
        sys.exit("first get the other libraries: python -m bench.pages --install")
    for kind in [*options.kinds] * options.rounds:
        (files, lines), times = lines_of(kind), measure(kind, options.pages, options.changes)
        middle, late = times[len(times) // 2], times[len(times) * 99 // 100]
        print(f"{kind:<9} {lines} lines in {files} files   median {middle:6.1f} ms   p99 {late:6.1f} ms", flush=True)


if __name__ == "__main__":
    main()
