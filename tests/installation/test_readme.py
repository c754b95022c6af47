"""After README's install line, its examples and the guides for hosts work. ``make newest-python`` runs these tests."""

import io
import os
import shlex
import subprocess
from pathlib import Path

import pytest
from PIL import Image

from tests.cli.command import PROGRAM, Command, run
from tests.examples.test_tutorial import play_first_programs
from tests.installation.requirements import PYTHONS, VOTE
from tests.pages.content import heic
from tests.pages.host import Guest, Host
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.cli import READY_PAGES
from zyre.web.pages.questions import answers_name, new_question

pytestmark = [
    pytest.mark.not_on_windows("has other lines for the installation"),
    pytest.mark.skipif(
        "ZYRE_TEST_README" not in os.environ, reason="`make newest-python` installs zyre, and runs this test"
    ),
]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")
    monkeypatch.chdir(tmp_path)


def python(source):
    command = [Path(PROGRAM).with_name("python"), "-c", source]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.fixture
def all_features():
    version = python("import sys; print(*sys.version_info[:2], sep='.')").strip()
    if version not in PYTHONS:
        pytest.skip(
            f"Python {version} lacks some features, until the classifiers and markers in pyproject.toml name it"
        )


def test_the_first_programs_print_what_it_says():
    play_first_programs(Path(PROGRAM).with_name("python"))


def test_a_phone_votes(port):
    _zyre, _web, *arguments = shlex.split(VOTE)
    with Host(*arguments, port=port) as host:
        with Guest(host.url) as guest:
            assert "<title>" in guest.http.get(guest.base).text
            assert not guest.write({guest.uuid: "Ramen"}, answers_name(new_question(arguments[1], arguments[2:])))
        assert "Traceback" not in host.stop()
        assert host.record("votes")["votes"] == {"Pizza": 0, "Ramen": 1, "Falafel": 0}


@pytest.mark.usefixtures("all_features")
def test_all_ready_pages_start_and_a_photo_of_an_iphone_gets_its_preview(port):
    with Host("--silent", port=port) as host, Guest(host.url, "photos") as guest:
        for name in READY_PAGES:
            with Guest(host.url, name) as visitor:
                assert "<title>" in visitor.http.get(visitor.base).text
        assert guest.upload("a.heic", heic()).is_success
        assert Image.open(io.BytesIO(guest.post("preview", name="a.heic").content)).size == (120, 80)
        assert "with the extra" not in host.stop()


@pytest.mark.usefixtures("all_features")
def test_computers_can_be_made_private(port):
    assert "no-security-extra" not in "".join(run("doctor", "--json", "--port", port)[1])


def test_a_shared_folder_follows_its_ignore_file(tmp_path, port):
    (desk := tmp_path / "desk").mkdir()
    (laptop := tmp_path / "laptop").mkdir()
    (desk / ".zyreignore").write_text("*.log\n")
    for name in ("a.log", "b.txt"):
        (desk / name).write_text("words")
    with Command("share", desk, "work", "--port", port), Command("share", laptop, "work", "--port", port):
        until((laptop / "b.txt").exists)
    assert not (laptop / "a.log").exists()
