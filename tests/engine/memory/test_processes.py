"""Shared memory between real processes, which die, fork, or belong to another user."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.lan
IS_ROOT = os.geteuid() == 0 and int(Path("/proc/self/uid_map").read_text().split()[2]) > 65535


@pytest.mark.parametrize(
    "scene",
    [
        "forked_view",
        "few_descriptors",
        pytest.param("other_user", marks=pytest.mark.skipif(not IS_ROOT, reason="only root can become another user")),
        pytest.param("kills 15", marks=pytest.mark.full),
        pytest.param("kills 500", marks=[pytest.mark.full, pytest.mark.timeout(3600)]),
    ],
)
def test_scene(scene):
    command = [sys.executable, "-m", "tests.engine.memory.processes", *scene.split()]
    done = subprocess.run(command, cwd=Path(__file__).parents[3], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "Traceback" not in done.stderr
