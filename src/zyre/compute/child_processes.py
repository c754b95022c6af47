"""Starts the processes in which Dask's schedulers and workers run (``zyre.compute.process``), gives them orders and
reads their reports."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

from zyre.support.system.processes import WITHOUT_CTRL_C

__all__ = ["Child"]


class Child:
    """A child process that runs a scheduler or a worker.

    ``put`` is called with the pair (this object, report) for each report of the process. The last report is the event
    ``ended``.
    """

    def __init__(self, role: str, folder: Path, put: Callable[[tuple[object, dict[str, Any]]], None]) -> None:
        self.role = role
        self.is_warm = False
        self._put = put
        self._guard = threading.Lock()
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", "zyre.compute.process", role],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=folder,
            env=_environment(folder),
            # keep Ctrl-C from reaching the child: `zyre dask` gets it, and shuts its children down in order
            start_new_session=True,
            creationflags=WITHOUT_CTRL_C,
        )
        threading.Thread(target=self._read, name=f"zyre dask {role}", daemon=True).start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        with self._process.stdout as reports:
            for line in reports:
                report = json.loads(line)
                self.is_warm = self.is_warm or report["event"] == "warm"
                self._put((self, report))
        self._put((self, {"event": "ended", "code": self._process.wait()}))

    def order(self, op: str, **fields: Any) -> None:
        """Send an order. It is lost if the process has just ended."""
        assert self._process.stdin is not None
        with self._guard:
            try:
                self._process.stdin.write(json.dumps({"op": op, **fields}).encode() + b"\n")
                self._process.stdin.flush()
            except OSError, ValueError:
                pass

    def wait(self, seconds: float) -> bool:
        """Wait until the process has ended. Returns False after ``seconds``."""
        try:
            self._process.wait(seconds)
        except subprocess.TimeoutExpired:
            return False
        return True

    def kill(self) -> None:
        """End the process at once. A second call does nothing."""
        assert self._process.stdin is not None
        self._process.kill()
        self._process.wait()
        with self._guard:
            try:
                self._process.stdin.close()
            except OSError:  # an order was still in the buffer
                pass


def _environment(folder: Path) -> dict[str, str]:
    """Return the environment for a child process. Its temporary files go into ``folder``, and DASK_SCHEDULER_ADDRESS is
    removed, so that it doesn't connect to another cluster.
    """
    environment = {name: value for name, value in os.environ.items() if name != "DASK_SCHEDULER_ADDRESS"}
    environment["DASK_TEMPORARY_DIRECTORY"] = str(folder)
    paths = environment.get("PYTHONPATH")
    if paths:
        environment["PYTHONPATH"] = os.pathsep.join(os.path.abspath(path) for path in paths.split(os.pathsep) if path)
    return environment
