"""A process of a contestant, controlled by commands and answers."""

from __future__ import annotations

import json
import os
import select
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Self

from tests.support.releases import LAST, released

from bench.peers import Contestant

__all__ = ["Failed", "PeerProcess"]

ROOT = Path(__file__).resolve().parents[2]


class Failed(Exception):
    """A command of a contestant failed or timed out."""


class PeerProcess:
    """A process of one contestant."""

    PATIENCE = 30.0
    """Timeout of a command in seconds; none takes more than a few on a slow machine."""

    def __init__(self, one: Contestant) -> None:
        self.name = one.name
        self.me: dict[str, Any] = {}
        code = released(LAST) if one.is_released else ROOT
        paths = [str(code / "src"), str(ROOT), *filter(None, [os.environ.get("PYTHONPATH")])]
        self._process = subprocess.Popen(
            [sys.executable, "-m", f"bench.peers.{one.module}", json.dumps(dict(one.options)), one.face],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=ROOT,
            env=os.environ | {"PYTHONPATH": os.pathsep.join(paths)},
        )
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._commands, self._answers = self._process.stdin, self._process.stdout
        self._unread = b""
        self.note = str(self.answer())

    def ask(self, do: str, **arguments: Any) -> None:
        """Send a command. Read its answer with ``answer``."""
        try:
            self._commands.write(json.dumps({"do": do, **arguments}).encode() + b"\n")
            self._commands.flush()
        except OSError as error:
            raise Failed(f"{self.name} is gone") from error

    def answer(self, patience: float = PATIENCE) -> Any:
        """The answer to the last command. Raises Failed."""
        deadline = time.monotonic() + patience
        while b"\n" not in self._unread:
            left = deadline - time.monotonic()
            if left <= 0 or not select.select([self._answers], [], [], left)[0]:
                raise Failed(f"{self.name} did not answer within {patience:g} s")
            data = os.read(self._answers.fileno(), 1 << 16)
            if not data:
                raise Failed(f"{self.name} is gone")
            self._unread += data
        line, _, self._unread = self._unread.partition(b"\n")
        message = json.loads(line)
        if "error" in message:
            raise Failed(f"{self.name}: {message['error']}")
        return message["answer"]

    def call(self, do: str, **arguments: Any) -> Any:
        """Send a command and wait for its answer."""
        self.ask(do, **arguments)
        return self.answer()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()  # it needs no goodbye
        self._process.wait()
        self._commands.close()
        self._answers.close()
