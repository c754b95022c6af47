"""The four processes of the demo: start them, send them commands, and always end them."""

from __future__ import annotations

import json
import queue
import secrets
import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress
from functools import cache
from typing import IO, Any, Self

from zyre.cli.start.demo.chronicle import Report
from zyre.engine.pairing.pairings import shared_pairings
from zyre.engine.security.arguments_and_environment import is_secured_by_default
from zyre.support.closing import Closing
from zyre.support.disk.temporary import temporary_file
from zyre.support.environment import environment_with
from zyre.support.system.processes import WITHOUT_CTRL_C

__all__ = ["NAMES", "Actor", "Cast"]

NAMES = ("ada", "ben", "cleo", "dan")

#: Seconds that a process gets to stop its node and exit, before it is killed.
_EXIT_TIMEOUT = 2.0


@cache
def _settings() -> dict[str, str]:
    """Further variables of the processes. Without a writable home, each would have another key, so a secret pairs
    them."""
    return {} if is_secured_by_default() or not shared_pairings().problem else {"SECRET": secrets.token_hex()}


class Actor:
    """A node of the demo in a process of its own.

    The process has its own session, so that Ctrl-C reaches only the main process of the demo, which ends the node.
    """

    def __init__(self, name: str, port: int, reports: queue.SimpleQueue[Report]) -> None:
        self.name = name
        self.uuid = ""
        self._reports = reports
        self._errors: IO[bytes] = temporary_file()  # it is closed by end()
        self._process = subprocess.Popen(
            [sys.executable, "-m", "zyre.cli.start.demo", name, str(port)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            env=environment_with(_settings()),
            start_new_session=True,
            creationflags=WITHOUT_CTRL_C,
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    @property
    def pid(self) -> int:
        return self._process.pid

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            record = json.loads(line)
            if record["type"] == "ready":
                self.uuid = record["uuid"]
            self._reports.put(Report.read(self.name, record))
        self._reports.put(Report(time.monotonic(), self.name, "ended"))

    def do(self, verb: str, **fields: Any) -> None:
        """Send a command to the node, for example to join a group."""
        assert self._process.stdin is not None
        # Writing fails if the process has ended. We can ignore that here, because the demo then reports the missing
        # events.
        with suppress(OSError):
            self._process.stdin.write(json.dumps({"do": verb, **fields}).encode() + b"\n")
            self._process.stdin.flush()

    def kill(self) -> float:
        """Kill the process without warning. Returns the time, by the monotonic clock."""
        at = time.monotonic()
        self._process.send_signal(getattr(signal, "SIGKILL", signal.SIGTERM))
        return at

    def last_words(self) -> str:
        """The last line that the process wrote to standard error, usually an error message."""
        self._errors.seek(0)
        lines = self._errors.read().decode("utf-8", "replace").strip().splitlines()
        return lines[-1] if lines else ""

    def release(self) -> None:
        """Close the input of the process. Without input, the process ends."""
        assert self._process.stdin is not None
        with suppress(OSError):
            self._process.stdin.close()

    def end(self, deadline: float) -> None:
        """Wait until the process has ended. Kill it if it still runs at the ``deadline``."""
        try:
            self._process.wait(max(0.0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._reader.join()
        assert self._process.stdout is not None
        self._process.stdout.close()
        self._errors.close()


class Cast(Closing):
    """The four nodes of the demo. They run during a ``with`` block."""

    def __init__(self) -> None:
        self.reports: queue.SimpleQueue[Report] = queue.SimpleQueue()
        self.port = _free_port()
        self.actors: list[Actor] = []

    def __enter__(self) -> Self:
        try:
            for name in NAMES:
                self.actors.append(Actor(name, self.port, self.reports))
        except BaseException:
            self.close()
            raise
        return self

    def close(self) -> None:
        for actor in self.actors:
            actor.release()
        deadline = time.monotonic() + _EXIT_TIMEOUT
        for actor in self.actors:
            actor.end(deadline)


def _free_port() -> int:
    """An unused UDP port. The nodes search for each other there, so they do not meet other nodes of this machine."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind(("", 0))
        port: int = probe.getsockname()[1]
        return port
