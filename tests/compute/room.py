"""Machines that run ``zyre dask`` in processes of their own, and programs that use them."""

from __future__ import annotations

import json
import os
import queue
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import psutil

from tests.cli.command import PROGRAM
from tests.support.patience import PATIENCE

#: Starting Dask's processes takes seconds, several of them at the same time.
LONG = 3 * PATIENCE


class Machine:
    """Runs ``zyre dask`` during a ``with`` block. ``prefix`` is a command that enters another network namespace."""

    def __init__(self, name: str, *options: str, prefix: tuple[str, ...] = (), **environment: str) -> None:
        self.name = name
        self.reports: list[dict[str, Any]] = []
        self._queue: queue.SimpleQueue[dict[str, Any] | None] = queue.SimpleQueue()
        zyre = [PROGRAM] if PROGRAM else [sys.executable, "-m", "zyre"]
        self.process = subprocess.Popen(
            [*prefix, *zyre, "dask", "--json", "--name", name, "--cores", "1", *options],
            stdout=subprocess.PIPE,
            env={**os.environ, **environment},
        )
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            self._queue.put(json.loads(line))
        self._queue.put(None)

    def wait_for(self, kind: str, **fields: Any) -> dict[str, Any]:
        """Return the next report of a kind with these fields."""
        deadline = time.monotonic() + LONG
        while True:
            try:
                report = self._queue.get(timeout=max(0.0, deadline - time.monotonic()))
            except queue.Empty:
                raise AssertionError(f"{self.name} did not report {kind} {fields}, but {self.reports}") from None
            assert report is not None, f"{self.name} ended after {self.reports}"
            self.reports.append(report)
            if report["type"] == kind and fields.items() <= report.items():
                return report

    def child(self, role: str, *, busy: bool = True) -> psutil.Process:
        """A process of this machine. A ``busy`` scheduler listens at a port, a standby does not."""
        for child in psutil.Process(self.process.pid).children(recursive=True):
            with suppress(psutil.NoSuchProcess):  # it has just ended
                if child.cmdline()[-1:] == [role] and bool(child.net_connections("tcp")) == busy:
                    return child
        raise AssertionError(f"{self.name} has no such {role}")

    def end(self) -> int:
        """Press Ctrl-C, and return the exit code."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(LONG)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self._reader.join(LONG)  # the processes of the machine have the other end of the pipe
        assert self.process.stdout is not None
        self.process.stdout.close()


def run_program(path: Path, *arguments: str, prefix: tuple[str, ...] = (), **environment: str) -> str:
    """Run a Python program to the end, and return its output. It fails the test if it fails. The program waits longer
    for a scheduler than Dask's usual 30 seconds, because the machines may still be starting."""
    done = subprocess.run(
        [*prefix, sys.executable, str(path), *arguments],
        capture_output=True,
        text=True,
        timeout=LONG,
        cwd=path.parent,
        env={**os.environ, "DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT": f"{LONG}s", **environment},
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
