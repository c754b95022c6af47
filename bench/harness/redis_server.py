"""Runs a Redis server for the benchmarks that have Redis as the other contestant."""

from __future__ import annotations

import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from time import sleep

from bench.harness.contest import free_port

__all__ = ["redis_server", "wait_until_listening"]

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
                wait_until_listening(port)
                yield port
            finally:
                server.terminate()
                server.wait()


def _new_socket(kind: int) -> socket.socket:
    return socket.socket(type=kind)


def wait_until_listening(port: int, new_socket: Callable[[int], socket.socket] = _new_socket) -> None:
    """Wait for a server on loopback. ``new_socket`` takes a type of socket, and may create it in another network."""
    for _ in range(_ATTEMPTS):
        with new_socket(socket.SOCK_STREAM) as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        sleep(_PAUSE)
    raise SystemExit(f"the server at port {port} does not accept connections")
