"""The memory of a stored log does not grow with its files."""

import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
ROOT = Path(__file__).parents[2]
FULL = [pytest.mark.slow, pytest.mark.full, pytest.mark.timeout(3600)]


@pytest.mark.parametrize("kind", ["ordinary", "agreed"])
@pytest.mark.parametrize(
    ("records", "size", "batch", "limit"),
    [
        pytest.param(15_000, 10_000, 0, 150, id="150 MB"),
        pytest.param(10_000_000, 100, 0, 200, id="ten million", marks=FULL),
        pytest.param(500_000, 20, 1, 200, id="one by one", marks=FULL),
    ],
)
def test_a_large_log_needs_little_memory(tmp_path, port, kind, records, size, batch, limit):
    def start(role):
        arguments = map(str, (role, tmp_path, port, kind, records, size, batch))
        command = [sys.executable, "-m", "tests.eventlog.large_log", *arguments]
        return subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def finish(role, process):
        began = time.monotonic()
        try:
            peaks[role] = int(process.communicate(timeout=1500)[0]) // 1_000_000
        finally:
            process.kill()
        print(f"{kind}, {role}: {peaks[role]} MB, {time.monotonic() - began:.0f} s")

    peaks = {}
    try:
        for role in ("append", "read", "resume"):
            finish(role, start(role))
        server = start("serve")
        try:
            finish("fetch", start("fetch"))
        finally:
            finish("serve", server)
    finally:
        shutil.rmtree(tmp_path)
    assert max(peaks.values()) < limit, peaks
