"""Runs a Redis server for the benchmarks that have Redis as the other contestant."""

from __future__ import annotations

import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from time import sleep

from bench.harness.contest import free_port

__all__ = ["redis_server"]

#: Attempts to connect to a new server, and seconds between them.
_ATTEMPTS = 100
_PAUSE = 0.05


@contextmanager
def redis_server(program: str, *, on_disk: bool = False) -> Iterator[int]:
    """Run a server until the end of the block. Yields its port on loopback. ``on_disk`` lets it append each change to a
    file, which is synced every second."""
    port = free_port()
    with tempfile.TemporaryDirectory() as folder:
        append = "yes" if on_disk else "no"
        options = ["--port", str(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", append, "--dir", folder]
        with subprocess.Popen([program, *options], stdout=subprocess.DEVNULL) as server:
            try:
                _wait_for(port)
                yield port
            finally:
                server.terminate()
                server.wait()


def _wait_for(port: int) -> None:
    for _ in range(_ATTEMPTS):
        try:
            socket.create_connection(("127.0.0.1", port)).close()
            return
        except OSError:
            sleep(_PAUSE)
    raise SystemExit("the Redis server does not accept connections")
