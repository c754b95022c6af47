"""Runs `cases` in a process of its own, because the imitation cannot be undone."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.patience import patience


@pytest.mark.full
@pytest.mark.lan
@pytest.mark.only_on_linux("cannot imitate macOS")
def test_the_differences_of_macos():
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", Path(__file__).with_name("cases.py")]
    environment = os.environ | {"ZYRE_TEST_SYSTEM": "macos"}
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=patience(50), check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "skipped" not in result.stdout
