"""The two networks on which the members run, in ten parts. As a program, this module is one real part."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections import deque
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from tests.lan.lab import MEMBER_OF

import zyre
from bench.harness.children import Child
from bench.large_group.program import VOTERS, Member, Tenth
from zyre.testing import LAN, Lan

PARTS: Final = 10
#: Messages within 10 ms arrive together. That saves processor time, and makes each step slower than in a real LAN.
_CONDITIONS: Final = replace(LAN, grain=0.01)


class Simulated(ExitStack):
    """All nodes in virtual time."""

    def __init__(self, mesh: int) -> None:
        super().__init__()
        self._lan, self._config = Lan(1, _CONDITIONS, checkers=()), zyre.NodeConfig(limits=zyre.Limits(mesh=mesh))
        self.callback(self._lan.close)
        self._parts = [Tenth(part, self._new_node, self._spawn) for part in range(PARTS)]

    def _new_node(self, number: int) -> zyre.Node:
        return self._lan.node(f"n{number}", groups=["ALL", "ORDERS"], config=self._config, store=number < VOTERS)

    def _spawn(self, member: Member, kind: str) -> None:
        self._lan.spawn(member.open, kind, on=member.node)

    def _nodes(self, parts: Iterable[int]) -> list[zyre.Node]:
        return [member.node for part in parts for member in self._parts[part].members]

    def ask(self, parts: Iterable[int], method: str, *arguments: object) -> list[Any]:
        return [getattr(self._parts[part], method)(*arguments) for part in parts]

    def now(self) -> float:
        return self._lan.now

    def sleep(self, seconds: float) -> None:
        self._lan.run_for(seconds)

    def kill(self, part: int) -> None:
        for node in self._nodes([part]):
            self._lan.kill(node)

    def cut(self, parts: Iterable[int]) -> None:
        self._lan.partition(self._nodes(parts))

    def heal(self, parts: Iterable[int]) -> None:
        self._lan.heal()


def _ip(*arguments: object) -> None:
    subprocess.run(["ip", *map(str, arguments)], check=True)


class Real(ExitStack):
    """A process with a network namespace for each part. The calling process must be in a private network."""

    def __init__(self, mesh: int) -> None:
        super().__init__()
        folder = self.enter_context(tempfile.TemporaryDirectory())
        for bridge in ("main", "apart"):
            _ip("link", "add", bridge, "up", "type", "bridge", "mcast_snooping", 0)
        command = "unshare", "--net", sys.executable, "-m", "bench.large_group.networks", folder, mesh
        self._parts = [self.enter_context(Child(*command, part)) for part in range(PARTS)]
        for part, child in enumerate(self._parts):
            child.hear()
            _ip("link", "add", f"part{part}", "up", "type", "veth", "peer", "name", "eth0", "netns", child.pid)
            child.tell("plugged")
        self.heal(range(PARTS))

    def ask(self, parts: Iterable[int], method: str, *arguments: object) -> list[Any]:
        children = [self._parts[part] for part in parts]
        for child in children:
            child.tell(json.dumps([method, *arguments]))
        return [json.loads(child.hear()) for child in children]

    def now(self) -> float:
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def kill(self, part: int) -> None:
        child = self._parts[part]
        self.callback(os.close, os.open(f"/proc/{child.pid}/ns/net", os.O_RDONLY))  # its computer stays
        child.kill()

    def cut(self, parts: Iterable[int]) -> None:
        for part in parts:
            _ip("link", "set", f"part{part}", MEMBER_OF, "apart")

    def heal(self, parts: Iterable[int]) -> None:
        for part in parts:
            _ip("link", "set", f"part{part}", MEMBER_OF, "main")


def _serve(folder: Path, mesh: int, part: int) -> None:
    import resource  # Windows lacks it, and imports this module for tests

    def new_node(number: int) -> zyre.Node:
        store = folder / f"{number}.db" if number < VOTERS else None
        config = zyre.NodeConfig(limits=zyre.Limits(mesh=mesh))
        node = zyre.Node(f"n{number}", groups=["ALL", "ORDERS"], interface="eth0", store=store, config=config)
        node.start()
        threading.Thread(target=deque, args=(node, 0), daemon=True).start()  # reads its events
        return node

    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print(flush=True)
    sys.stdin.readline()
    _ip("address", "add", f"10.78.0.{part + 1}/16", "brd", "+", "dev", "eth0")
    for interface in ("lo", "eth0"):
        _ip("link", "set", interface, "up")
    tenth = Tenth(
        part, new_node, lambda member, kind: threading.Thread(target=member.open, args=[kind], daemon=True).start()
    )
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        print(json.dumps(getattr(tenth, method)(*arguments)), flush=True)
    os._exit(0)


if __name__ == "__main__":
    _serve(Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))
