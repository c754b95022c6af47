"""Type checkers see mistakes in calls of the public interface."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.house.checks import SRC

PROGRAM = """
import zyre
def send(node: zyre.Node, event: zyre.Whisper) -> None:
    node.whisper(event, "text", b"bytes")
    node.whisper(event, 5, codec="json")
    node.shout("G", 5)  # wrong
caught = (zyre.JobFailed, zyre.Timeout, zyre.JobFaled)
state: zyre.State
served = (zyre.web.serve, zyre.web.serv)
"""


def test_the_package_is_marked_as_typed():
    assert (SRC / "py.typed").exists()


@pytest.mark.full
def test_wrong_frames_and_misspelt_names_are_refused(tmp_path: Path) -> None:
    pytest.importorskip("mypy", reason="the extra dev is not installed")
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", "--cache-dir", str(tmp_path / "cache"), "program.py"]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    errors = [line for line in result.stdout.splitlines() if "error:" in line]
    assert len(errors) == 3, result.stdout
    assert 'Module has no attribute "JobFaled"' in errors[1]
    assert 'Module has no attribute "serv"' in errors[2]
    assert 'program.py:6: error: No overload variant of "shout" of "Node"' in errors[0]
