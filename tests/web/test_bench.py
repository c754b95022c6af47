"""The benchmark works, whatever the numbers are."""

import os
import sys

import pytest
from bench.pages.shouts import measure


@pytest.mark.slow
def test_each_message_is_measured_at_each_socket():
    command = [sys.executable, "-m", "bench.pages.shouts", "--serve", "zyre"]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    assert len(measure("zyre", command, environment, sockets=3, messages=2)) == 6
