"""Type checkers know the fields and methods of a replica."""

import re
import subprocess
import sys

import pytest

PROGRAM = """
from dataclasses import dataclass, field
from typing import assert_type
import zyre

@dataclass
class Shop(zyre.Replicated):
    stock: dict[str, int] = field(default_factory=dict)
    def order(self, item: str, count: int) -> int: return count

shop = zyre.Node().replica("SHOP", Shop, size=3)
assert_type(shop.order("pie", 1), int)
assert_type(shop.remote(id="basket", timeout=None).order("pie", 1), int)
assert_type(next(shop.changes()).stock, dict[str, int])
shop.order("pie", "1")  # wrong
shop.remote(id=1).refund()  # wrong

async def main() -> None:
    shop = zyre.AsyncNode().replica("SHOP", Shop)
    assert_type(await shop.remote(id=1).call(Shop.order, "pie", count=1), int)
    assert_type((await shop.read()).stock, dict[str, int])
    async for now in shop.changes():
        assert_type(now, Shop)
    await shop.order("pie", 1)
    await shop.call(Shop.order, "pie")  # wrong
"""


@pytest.mark.full
@pytest.mark.parametrize("checker", ["mypy", "pyright"])
def test_exactly_the_wrong_calls_are_rejected(tmp_path, checker):
    pytest.importorskip(checker, reason=f"{checker} is not installed")
    (tmp_path / "program.py").write_text(PROGRAM)
    options = ["--pythonpath", sys.executable] if checker == "pyright" else []
    command = [sys.executable, "-m", checker, *options, "program.py"]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    rejected = {int(line) for line in re.findall(r"program\.py:(\d+)(?::\d+ -|:) error", output)}
    wrong = {number for number, line in enumerate(PROGRAM.splitlines(), 1) if line.endswith("# wrong")}
    assert rejected == wrong, output
