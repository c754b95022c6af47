"""A pool tells its workers to return, and also sends them SIGTERM."""

import signal
import subprocess
import sys

import pytest

from tests.support.patience import PATIENCE

WORKER = """
import multiprocessing, signal
from zyre.engine.exit_and_fork import register

class Host:
    def stop_at_exit(self, timeout):
        print("stopping", flush=True)
        signal.raise_signal(signal.SIGTERM)
        print("stopped", flush=True)

multiprocessing.current_process().name = "ForkPoolWorker-1"
register(host := Host())
"""


@pytest.mark.not_on_windows("ends the workers of a pool without a signal")
def test_the_signal_lets_an_end_finish_that_has_begun():
    worker = subprocess.run([sys.executable, "-c", WORKER], capture_output=True, text=True, timeout=PATIENCE)
    assert worker.stdout.split() == ["stopping", "stopped"]
    assert worker.returncode == -signal.SIGTERM
