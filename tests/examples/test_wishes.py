"""The examples in examples/wishes, each checked by a count or a hash.

Computers are processes, phones are pages in Chromium.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

from tests.support.patience import patience
from tests.web.browser import CHROMIUM

WISHES = Path(__file__).parents[2] / "examples" / "wishes"

pytestmark = [
    pytest.mark.slow,
    pytest.mark.lan,
    pytest.mark.timeout(patience(150)),
    pytest.mark.skipif(not CHROMIUM, reason="needs Chromium"),
]


def run(name: str, folder: Path, *options: str) -> dict[str, Any]:
    """Run an example, and return the facts that it prints."""
    command = [sys.executable, "-W", "error", str(WISHES / f"{name}.py"), "--json", "--folder", str(folder), *options]
    environment = {name: value for name, value in os.environ.items() if name != "ZYRE_INTERFACE"}
    done = subprocess.run(command, capture_output=True, text=True, timeout=patience(120), env=environment, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stderr == ""
    facts = json.loads(done.stdout)
    with Image.open(facts["picture"]) as picture:
        assert picture.width >= 720
    return facts


def needs(*tools: str) -> pytest.MarkDecorator:
    """Skip a test where programs are not installed."""
    missing = [tool for tool in tools if shutil.which(tool) is None]
    return pytest.mark.skipif(bool(missing), reason=f"needs {', '.join(missing)}")


@contextmanager
def lost_packets(percent: int) -> Iterator[None]:
    """Drop packets between the devices, chosen at random."""
    losses = f"""table inet zyre_losses {{
        chain losses {{ type filter hook input priority 0; iif lo numgen random mod 100 < {percent} drop; }}
    }}"""
    subprocess.run(["nft", "-f", "-"], input=losses, text=True, check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete", "table", "inet", "zyre_losses"], check=True)


@pytest.mark.full
@needs("ip", "nft", "unshare", "nsenter")
def test_hearts_from_both_sides_of_a_cut_count_once(tmp_path):
    facts = run("vote", tmp_path)
    assert facts["north"] == facts["south"] == {"Goal.jpg": 2, "The save.jpg": 2, "The cup.jpg": 1, "Kick-off.jpg": 0}
    assert [sum(counts.values()) for counts in facts["apart"]] == [3, 3]


@pytest.mark.full
@needs("ffmpeg")
def test_a_film_goes_on_when_its_computer_is_killed(tmp_path):
    mia, ben, zoe = run("films", tmp_path)["places"].values()
    assert 60 < mia < 600 < ben < 1500 < zoe


@pytest.mark.full
def test_photos_go_home_when_the_folder_is_back(tmp_path):
    facts = run("home", tmp_path)
    assert facts["before"] == 1
    assert len(facts["phone"]) == 11
    assert facts["home"] == facts["phone"]
    assert list((tmp_path / "home").rglob(".*")) == []


@pytest.mark.full
@needs("ffmpeg", "ip", "nft", "unshare", "nsenter")
def test_only_viewers_see_the_room_and_what_they_see_is_live(tmp_path):
    facts = run("room", tmp_path)
    open_traffic, secret_traffic = facts["found"]
    assert open_traffic > 0
    assert secret_traffic == 0
    assert facts["numbers"][-1] - facts["numbers"][0] > 12, "a backlog would give the next three pictures"


@pytest.mark.full
@needs("nft")
def test_a_round_with_lost_packets_ends_without_its_computer(tmp_path):
    with lost_packets(1):
        facts = run("game", tmp_path)
    assert sorted(facts["scores"]) == ["Ben", "Mia"]
    assert sum(facts["scores"].values()) > facts["before"]
