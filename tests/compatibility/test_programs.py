"""Programs that were written against an earlier version run: the pages and examples of commit b47053c, as they were.

They end in .txt because nobody edits them: neither formatter nor linter looks at them.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tests.support.nodes import PATIENCE

pytestmark = [pytest.mark.lan, pytest.mark.slow]

PROGRAMS = Path(__file__).parent / "programs"
PAGES = sorted(path for path in PROGRAMS.glob("*.txt") if path.stem != "chat")
ENVIRONMENT = {**os.environ, "ZYRE_INTERFACE": "lo"}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_a_page_runs(page, tmp_path):
    done = subprocess.run(
        [sys.executable, "-W", "error", page],
        env=ENVIRONMENT, cwd=tmp_path, capture_output=True, text=True, timeout=4 * PATIENCE, check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr


def test_a_program_chats():
    command = [sys.executable, "-u", str(PROGRAMS / "chat.txt")]
    with (
        subprocess.Popen([*command, "ann"], env=ENVIRONMENT, stdin=-1, stdout=-1, text=True) as ann,
        subprocess.Popen([*command, "ben"], env=ENVIRONMENT, stdin=-1, stdout=-1, text=True) as ben,
    ):
        try:
            assert ann.stdout
            assert ben.stdout
            assert ann.stdout.readline() == "* ben is here\n"
            assert ben.stdout.readline() == "* ann is here\n"
            ann.communicate("hello\n", timeout=PATIENCE)
            assert ben.stdout.readline() == "ann: hello\n"
            ben.communicate("", timeout=PATIENCE)
        finally:
            ann.kill()
            ben.kill()
    assert ann.returncode == ben.returncode == 0


def test_a_copy_of_the_game_of_0dfd30be_runs(home, web, guest):
    (folder := home / "mine").mkdir()
    (folder / "index.html").write_text("<title>My game</title>")
    shutil.copy(PROGRAMS / "game" / "program.txt", folder / "program.py")
    host = web("--add", folder, "--only", "chat")
    assert guest(host.url, "mine").welcome["groups"] == ["PAINT"]


def test_a_scenario_runs():
    command = [sys.executable, "-m", "zyre", "sim", str(PROGRAMS / "laptops.toml")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=4 * PATIENCE, check=False)
    assert done.returncode == 0, done.stderr
