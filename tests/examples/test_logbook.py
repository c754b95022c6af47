"""The logbook: each tent has the contacts of all, also after its computer was killed."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.patience import PATIENCE

LOGBOOK = Path(__file__).parents[2] / "examples" / "logbook.py"

pytestmark = [pytest.mark.slow, pytest.mark.lan]


class Tent(subprocess.Popen[str]):
    """A program in a terminal."""

    def __init__(self, name: str, folder: Path) -> None:
        command = [sys.executable, "-W", "error", str(LOGBOOK), name]
        environment = {**os.environ, "ZYRE_INTERFACE": "lo"}
        super().__init__(command, cwd=folder, env=environment, stdin=-1, stdout=-1, text=True, bufsize=1)

    def __exit__(self, *error) -> None:
        self.kill()  # after a failed test it would wait forever
        super().__exit__(*error)

    def type(self, line: str) -> None:
        self.stdin.write(f"{line}\n")

    def shows(self, *texts: str) -> None:
        """Wait for lines of output, in any order."""
        missing = set(texts)
        while missing:
            line = self.stdout.readline().rstrip()
            assert line, f"ended without the lines {missing}"
            missing.discard(line)


@pytest.mark.full
def test_a_killed_tent_has_all_contacts_again(tmp_path):
    with Tent("north", tmp_path) as north, Tent("south", tmp_path) as south:
        north.type("use 20m")
        north.shows("* north transmits on 20M")
        north.type("20m w1aw")
        south.shows("north: 20M W1AW")
        south.type("20m w1aw")
        south.shows("* north has this contact already")
        south.type("use 20m")  # waits until north has gone
        south.type("40m k5abc")
        north.shows("north: 20M W1AW")
        north.kill()
        south.shows("* south transmits on 20M")
        south.shows("south: 40M K5ABC")
        with Tent("north", tmp_path) as again:
            again.shows("north: 20M W1AW", "south: 40M K5ABC")
            again.stdin.close()
            south.stdin.close()
            assert again.wait(PATIENCE) == south.wait(PATIENCE) == 0
