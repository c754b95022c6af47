"""Child processes of the benchmarks: commands with pipes, servers, and functions."""

from __future__ import annotations

import multiprocessing
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing.connection import Connection
from multiprocessing.process import BaseProcess
from typing import Any

__all__ = ["Child", "python", "running", "spawn"]


class Child(subprocess.Popen[str]):
    """A command that reads and prints lines. It is killed at the end of a ``with`` block."""

    def __init__(self, *command: object, env: dict[str, str] | None = None) -> None:
        super().__init__([*map(str, command)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env)

    def tell(self, line: str = "") -> None:
        print(line, file=self.stdin, flush=True)

    def hear(self) -> str:
        """Wait for the next line; it is empty if the command has ended."""
        assert self.stdout is not None
        return self.stdout.readline()

    def __exit__(self, *error: Any) -> None:
        self.kill()
        super().__exit__(*error)


def python(module: str, *arguments: object) -> Child:
    """Start ``python -m module``."""
    return Child(sys.executable, "-m", module, *arguments)


@contextmanager
def running(*command: object) -> Iterator[int]:
    """Run a server until the end of the block, without its output. Yields its process id."""
    process = subprocess.Popen([*map(str, command)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield process.pid
    finally:
        process.terminate()
        process.wait(30)


def spawn(function: Callable[..., None], *arguments: object) -> tuple[BaseProcess, Connection]:
    """Call ``function(connection, *arguments)`` in a new process. Return the process and the connection's other end."""
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe()
    process = context.Process(target=function, args=(theirs, *arguments), daemon=True)
    process.start()
    theirs.close()
    return process, ours
