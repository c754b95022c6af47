"""Type checkers reject wrong calls through ``remote`` and wrong values of states and logs, and accept right ones."""

import re
import subprocess
import sys

import pytest

PROGRAM = """
from collections.abc import AsyncIterator, Iterator
from typing import Any, assert_type
import zyre
import zyre.eventlog, zyre.state

node, other = zyre.Node(), zyre.AsyncNode()

@node.function
def add(x: int, y: int = 0) -> int: return x + y
@other.function(name="echo", traceback=True)
async def later(text: str) -> str: return text
def lines() -> Iterator[str]: yield ""
async def ticks() -> AsyncIterator[int]: yield 1

assert_type(node.remote(add, peer="arm", timeout=3)(1, y=2), int)
assert_type(node.remote(later)("a"), str)
assert_type(node.remote(lines)(), Iterator[str])
assert_type(node.remote(ticks)(), Iterator[int])
assert_type(node.remote(add, all=True)(1)["arm"], int)
node.remote("add")("anything")
node.remote(add)("1")  # wrong
node.remote(add)(1, z=2)  # wrong
node.remote(add)()  # wrong
node.remote(add)(1).upper()  # wrong
node.remote(later, all=True)(1)  # wrong
node.lock("a")  # wrong
node.jobs("A").submit(1)  # wrong
node.publish("a", 1, reliable=True)  # wrong
node.shout("A", "a", reliable=True)  # wrong

levels, goals = node.state("LEVELS", float), node.eventlog("GOALS", int)
assert_type(levels["a"], float)
assert_type(levels.get("a"), float | None)
assert_type(levels.pop("a"), float)
assert_type(levels.setdefault("a", 1.5), float)
assert_type(levels.map("m")["a"], float)
assert_type(levels.map("m", type=str)["a"], str)
assert_type(levels.changes().get().value, float)
assert_type(node.state("ANY")["a"], Any)
assert_type(node.state("LISTS", list[int])["a"], list[int])
node.state("UNION", int | str)["a"] = 1
levels["a"] = "high"  # wrong
levels.update(a="high")  # wrong
assert_type(goals.read().get().value, int)
assert_type(node.eventlog("ORDERS", str, order="agreed").append("pie").agreed, bool)
node.eventlog("ANY").append(b"several", "frames")
node.eventlog("ANY").append([1], codec="json")
goals.append("one")  # wrong
node.eventlog("ORDERS", str, order="agreed").append(1)  # wrong
@goals.on_record
def count(record: zyre.eventlog.Record[int]) -> None: ...
@goals.on_record(since="now")
async def count_new(record: zyre.eventlog.Record[int]) -> None: ...
def show(change: zyre.state.Change[str]) -> None: ...
levels.on_change(show)  # wrong

async def main() -> None:
    async with other.state("LEVELS", float) as opened:
        assert_type(opened["a"], float)
    async for record in other.eventlog("GOALS", int).read():
        assert_type(record.value, int)
    await other.eventlog("GOALS", int).append_async("one")  # wrong
    assert_type(await other.remote(add)(1), int)
    assert_type(await other.remote(later)("a"), str)
    assert_type(other.remote(lines)(), AsyncIterator[str])
    assert_type(other.remote(ticks)(), AsyncIterator[int])
    assert_type((await other.remote(later, all=True)("a"))["arm"], str)
    await other.call("add", 1)
    async for _ in other.call("lines"): pass
    await other.remote(add)("1")  # wrong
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
