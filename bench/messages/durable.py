"""Durable messages while the sender and the receiver are killed at random.

    python -m bench.messages.durable [--seconds 60] [--every 1.0] [--seed 1]

The sender logs which messages are on its disk and which are acknowledged, each line in one write, which a SIGKILL
cannot split. The receiver records its work in a database with ``zyre.once``, which detects duplicates. At the end,
each message that was on disk, acknowledged or not, must have been processed exactly once.
"""

from __future__ import annotations

import argparse
import os
import random
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections import Counter, deque
from pathlib import Path
from typing import NamedTuple

import zyre
from bench.harness.network import enter_or_exit

_PATIENCE = 60.0
_BURST = 20


class Result(NamedTuple):
    """Counts of a run."""

    kills: int
    stored: int
    """Messages on the sender's disk."""
    confirmed: int
    """Messages that the receiver has acknowledged."""
    taken: int
    missing: int
    """Messages that were on disk and never processed."""
    twice: int
    """Messages that were processed twice."""
    again: int
    """Duplicates that were detected by their number."""

    @property
    def right(self) -> bool:
        """Whether each message was processed exactly once."""
        return not self.missing and not self.twice and self.confirmed <= self.taken


def _appender(path: Path) -> int:
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)


def receive(folder: Path, port: int, interface: str | None) -> None:
    """Receive messages until the process is killed."""
    log, again = _appender(folder / "taken"), _appender(folder / "again")
    database = sqlite3.connect(folder / "work.db")
    database.execute("PRAGMA synchronous = OFF")  # only processes die here
    database.execute("CREATE TABLE IF NOT EXISTS work (name BLOB NOT NULL)")
    with zyre.Node("receiver", store=folder / "receiver.db", port=port, interface=interface) as node:
        (folder / "receiver").write_text(node.uuid)
        for event in node:
            if isinstance(event, zyre.DurableWhisper):
                with zyre.once(database, event) as fresh:
                    if fresh:
                        database.execute("INSERT INTO work VALUES (?)", (event.content[0],))
                os.write(log if fresh else again, event.content[0] + b"\n")


def send(folder: Path, port: int, interface: str | None, finish: bool) -> None:
    """Send messages until the process is killed; with ``finish``, only those that are left on disk."""
    stored, confirmed = _appender(folder / "stored"), _appender(folder / "confirmed")
    target = (folder / "receiver").read_text()
    unstored: deque[tuple[bytes, zyre.Receipt]] = deque()
    unconfirmed: deque[tuple[bytes, zyre.Receipt]] = deque()
    with zyre.Node("sender", store=folder / "sender.db", port=port, interface=interface) as node:
        count = 0
        while not finish:
            for _ in range(_BURST):
                count += 1
                name = b"%d-%d" % (os.getpid(), count)
                pair = name, node.whisper(target, name, mode="durable")
                unstored.append(pair)
                unconfirmed.append(pair)
            while unstored and unstored[0][1].stored:
                os.write(stored, unstored.popleft()[0] + b"\n")
            while unconfirmed and unconfirmed[0][1].fate is zyre.Fate.DELIVERED:
                os.write(confirmed, unconfirmed.popleft()[0] + b"\n")
            time.sleep(0.005)
        end = time.monotonic() + _PATIENCE
        while node.statistics().fates.in_flight and time.monotonic() < end:
            time.sleep(0.05)


def _lines(path: Path) -> list[bytes]:
    return path.read_bytes().splitlines() if path.exists() else []


def _judge(folder: Path, kills: int) -> Result:
    database = sqlite3.connect(folder / "work.db")
    taken = Counter(name for (name,) in database.execute("SELECT name FROM work"))
    database.close()
    stored, confirmed = set(_lines(folder / "stored")), set(_lines(folder / "confirmed"))
    return Result(
        kills=kills,
        stored=len(stored | confirmed),
        confirmed=len(confirmed),
        taken=len(taken),
        missing=len((stored | confirmed) - set(taken)),
        twice=sum(count > 1 for count in taken.values()),
        again=len(_lines(folder / "again")),
    )


def _wait_for_more(path: Path, known: int) -> int:
    """Wait until a file has more than so many bytes, or for a timeout; return its size."""
    end = time.monotonic() + _PATIENCE
    while True:
        size = path.stat().st_size if path.exists() else 0
        if size > known or time.monotonic() > end:
            return size
        time.sleep(0.02)


def run(folder: Path, seconds: float, every: float, *, seed: int, port: int, interface: str | None = "lo") -> Result:
    """Kill one of the two processes about every ``every`` seconds; return the counts."""
    chance, kills = random.Random(seed), 0
    begin = time.monotonic()

    def spawn(role: str, *more: str) -> subprocess.Popen[bytes]:
        command = [
            sys.executable,
            "-m",
            "bench.messages.durable",
            "--role",
            role,
            "--folder",
            str(folder),
            "--port",
            str(port),
        ]
        return subprocess.Popen([*command, *more, *(["--interface", interface] if interface else [])])

    def restart(role: str, *more: str) -> None:
        processes[role].kill()
        processes[role].wait()
        processes[role] = spawn(role, *more)

    processes = {"receiver": spawn("receiver")}
    try:
        _wait_for_more(folder / "receiver", 0)
        processes["sender"] = spawn("sender")
        done = 0
        while time.monotonic() < begin + seconds or not kills:
            done = _wait_for_more(folder / "taken", done)  # or they would never meet on a busy machine
            time.sleep(chance.uniform(0.2, 1.8) * every)
            for role in chance.choice((["sender"], ["receiver"], ["sender", "receiver"])):
                restart(role)
                kills += 1
        restart("sender", "--finish")
        processes["sender"].wait(_PATIENCE + 10)
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
    return _judge(folder, kills)


def main() -> None:
    """Enter a private network and run; or be one of the two processes."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--every", type=float, default=1.0)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--role", choices=("sender", "receiver"), help=argparse.SUPPRESS)
    parser.add_argument("--folder", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--port", type=int, default=5695, help=argparse.SUPPRESS)
    parser.add_argument("--interface", help=argparse.SUPPRESS)
    parser.add_argument("--finish", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.role == "receiver":
        receive(options.folder, options.port, options.interface)
    elif options.role == "sender":
        send(options.folder, options.port, options.interface, options.finish)
    else:
        enter_or_exit()
        with tempfile.TemporaryDirectory() as folder:
            result = run(Path(folder), options.seconds, options.every, seed=options.seed, port=options.port)
        print(*(f"{name}: {value}" for name, value in result._asdict().items()), sep="\n")
        raise SystemExit(not result.right)


if __name__ == "__main__":
    main()
