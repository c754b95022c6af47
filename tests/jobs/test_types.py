"""Type checkers know the arguments and the result of a function's jobs."""

import re
import subprocess
import sys

import pytest

PROGRAM = """
from typing import assert_type
import zyre

node = zyre.Node()

def add(x: int, y: int = 0) -> int: ...  # type: ignore[empty-body]
async def later(text: str) -> str: return text
async def do(job: zyre.Job) -> None: pass

ticket: zyre.CallTicket[int] = node.jobs(add, priority=2, id="a", every=3).put(1, y=2)
assert_type(node.jobs(add).put(1).result(), int)
assert_type(node.jobs(later, peer="keeper").ticket("a").result(), str)
assert_type(list(node.jobs(later).map(["a"])), list[str])
assert_type(list(node.jobs(add).map([1])), list[int])
assert_type(list(node.jobs(add).map([1], [2])), list[int])
assert_type(node.jobs("RENDER").put(5), zyre.Ticket)
node.jobs(add).put("1")  # wrong
node.jobs(add).put()  # wrong
node.jobs(add).put(1).result().upper()  # wrong
node.jobs(add, priority="high")  # wrong
node.jobs("RENDER", delay=3)  # wrong

async def main() -> None:
    assert_type(await (await node.jobs(later).put_async("a")), str)
    assert_type([text async for text in node.jobs(later).map(["a"])], list[str])
    await node.jobs("RENDER").work(do)
    await node.jobs(add).put_async(1, z=2)  # wrong
"""


@pytest.mark.full
@pytest.mark.parametrize("checker", ["mypy", "pyright"])
def test_exactly_the_wrong_jobs_are_rejected(tmp_path, checker):
    pytest.importorskip(checker, reason=f"{checker} is not installed")
    (tmp_path / "program.py").write_text(PROGRAM)
    options = ["--pythonpath", sys.executable] if checker == "pyright" else []
    command = [sys.executable, "-m", checker, *options, "program.py"]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    rejected = {int(line) for line in re.findall(r"program\.py:(\d+)(?::\d+ -|:) error", output)}
    wrong = {number for number, line in enumerate(PROGRAM.splitlines(), 1) if line.endswith("# wrong")}
    assert rejected == wrong, output
