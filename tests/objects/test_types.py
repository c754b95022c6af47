"""Type checkers see the members of a proxy."""

import re
import subprocess
import sys

import pytest

PROGRAM = """
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Iterator
from typing import Protocol, assert_type
import zyre

class Supply(ABC):
    @property
    def volts(self) -> float: return 0
    @abstractmethod
    def set(self, volts: float) -> None: ...
    def ramp(self, to: float) -> Iterator[float]: yield to

class AsyncSupply(Protocol):
    @property
    async def volts(self) -> float: ...
    async def set(self, volts: float) -> None: ...
    def ramp(self, to: float) -> AsyncIterator[float]: ...

class Lamp:
    def on(self) -> bool: return True

node, other = zyre.Node(), zyre.AsyncNode()
assert_type(node.object(Lamp(), name="hall").on(), bool)
psu = node.remote(Supply, name="psu1", raises=(ValueError, OSError))
assert_type(psu.volts, float)
assert_type(next(psu.ramp(3)), float)
psu.set("high")  # wrong
psu.sett(1)  # wrong
psu.volts = 3  # wrong
node.remote(Supply, raises="ValueError")  # wrong
def add(x: int) -> int: return x
assert_type(node.remote(add)(1), int)
assert_type(node.remote(Lamp).on(), bool)

async def main() -> None:
    psu = other.remote(AsyncSupply, name="psu1")
    assert_type(await psu.volts, float)
    await psu.set("high")  # wrong
    async for volts in psu.ramp(3):
        assert_type(volts, float)
"""


@pytest.mark.full
def test_wrong_uses_of_a_proxy_are_reported(tmp_path):
    pytest.importorskip("mypy", reason="the extra dev is not installed")
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", "--cache-dir", str(tmp_path / "cache"), "program.py"]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    wrong = {number for number, line in enumerate(PROGRAM.splitlines(), 1) if line.endswith("# wrong")}
    assert set(map(int, re.findall(r"program\.py:(\d+): error", output))) == wrong, output
