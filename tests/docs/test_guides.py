"""The commands of the guides run as they are written. test_programs.py runs their Python, tests/web their pages."""

import json
import os
import re
import shlex

import httpx
import pytest
from click.testing import CliRunner
from PIL import Image

import zyre
from tests.cli.command import Command, run
from tests.docs.test_docs import BLOCK, GUIDES, ROOT
from tests.support.nodes import PATIENCE, until
from tests.web.conftest import home  # noqa: F401, a fixture
from zyre.services.testing import Network

pytestmark = [pytest.mark.slow, pytest.mark.lan]

COMMAND = re.compile(r"(?m)^(?:\w*\$ |ExecStart=\S*/)zyre (.*)")
#: The commands of each guide, without the word "zyre".
LINES = {guide.stem: COMMAND.findall(guide.read_text("utf-8")) for guide in GUIDES}
#: The gate starts the first site of each guide for hosts, and `make full` the others.
FIRST = {LINES[guide.stem][0] for guide in GUIDES if guide.parent.name == "hosts"}
SITES = [
    pytest.param(line, id=line.partition("  ")[0], marks=() if line in FIRST else pytest.mark.full)
    for line in sorted({line for lines in LINES.values() for line in lines if line.startswith("web")})
]
FILES = "film.mkv photos/a.jpg slides.md quiz.html buzzer.html bell/index.html dist/index.html garden.blend"


def arguments(line):
    return [os.path.expanduser(word) for word in shlex.split(line, comments=True)]


def succeed(line, **options):
    code, lines, error = run(*arguments(line), **options)
    assert code == 0, error
    return "\n".join(lines)


@pytest.fixture(autouse=True)
def folder(home, monkeypatch):  # noqa: F811
    """The home folder and working directory, with the files that the guides name."""
    monkeypatch.chdir(home)
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")
    for name in ("Films", "pictures"):
        (home / name).mkdir()
    for name in FILES.split():
        (home / name).parent.mkdir(exist_ok=True)
        (home / name).write_text("<title>Mine</title>")
    (home / "examples").symlink_to(ROOT / "examples")
    Image.new("RGB", (64, 48)).save(home / "slides.pdf")
    return home


@pytest.mark.parametrize("line", SITES)
def test_a_site_is_served(line, folder, monkeypatch):
    monkeypatch.setenv("PATH", str(folder))  # without ffmpeg, the webcam of this computer stays off
    with Command(*arguments(line), "--json") as command:
        serving = json.loads(command.wait_for('"serving"'))
        address = serving.get("upstream") or serving["url"]
        assert httpx.URL(address).host == "127.0.0.1"
        assert "<title>" in httpx.get(address, verify=False, trust_env=False).text
        command.interrupt()
        code, error = command.end()
    assert code == 130, error


@pytest.mark.full
def test_the_installation_can_be_checked():
    (demo,) = LINES["install"]
    succeed(demo)


@pytest.mark.full
def test_the_commands_for_several_computers_succeed():
    with zyre.Node("robot"):
        assert "robot" in "".join(map(succeed, LINES["several-computers"]))


@pytest.mark.full
def test_a_scene_is_rendered(folder):
    """A script stands in for Blender."""
    work, put = LINES["divide-work"]
    (folder / "render.sh").write_text("#!/bin/sh\necho picture\n")
    (folder / "render.sh").chmod(0o700)
    with Command(*arguments(work)):
        succeed(put.replace("*", "garden"))
    assert (folder / "pictures/garden.png").read_text() == "picture\n"


@pytest.mark.full
def test_paired_computers_send_share_and_restore(folder, monkeypatch):
    invite, join, receive, send, share_here, share_there, *trash = LINES["own-computers"]
    here, there = folder / "desk/Photos", folder / "laptop/Pictures"
    (here / "wedding").mkdir(parents=True)
    there.mkdir(parents=True)
    files = ("wedding/17.jpg", "plan.txt")
    for name in files:
        (here / name).write_text("first")
    monkeypatch.delenv("ZYRE_PAIRINGS")

    def on(computer, line):
        monkeypatch.setenv("HOME", str(folder / computer))
        return line

    with Command(*arguments(on("desk", invite))) as inviting:
        code = re.search(r"\d+-\w+-\w+", inviting.wait_for("code: "))[0]
        succeed(on("laptop", join), stdin=f"{code}\n".encode())
        assert inviting.end()[0] == 0
    with Command(*arguments(on("laptop", receive)), "--yes"):  # no person is there to ask
        succeed(on("desk", send))
    assert (folder / "laptop/Inbox/photos/a.jpg").exists()

    with Command(*arguments(on("laptop", share_there))), Command(*arguments(on("desk", share_here))) as desk:
        until(lambda: all((there / name).exists() for name in files))
        (there / "wedding/17.jpg").unlink()
        desk.wait_for("17.jpg")
        (there / "plan.txt").write_text("second")
        desk.wait_for("plan.txt")
    for line in trash[:-1]:
        succeed(line)
    assert [(here / name).read_text() for name in files] == ["first", "first"]
    assert run(*arguments(trash[-1]))[0] in (0, 1)  # 1: these files did not exist yesterday


def template_for_contributors(function):
    """Run the block of CONTRIBUTING.md that defines a function, and return its names."""
    (source,) = (
        one for one in BLOCK.findall((ROOT / "CONTRIBUTING.md").read_text("utf-8")) if f"def {function}(" in one
    )
    exec(source, module := {})
    return module


def test_the_service_in_the_page_for_contributors_works_between_nodes():
    statuses_of = template_for_contributors("statuses_of")["statuses_of"]
    with zyre.Node("ann") as ann, zyre.Node("ben") as ben:
        statuses_of(ann).set("busy")
        ben.wait_for("ann", PATIENCE)
        until(lambda: statuses_of(ben).of(ann.uuid) == "busy")
        statuses_of(ann).set("free")
        until(lambda: statuses_of(ben).of(ann.uuid) == "free")


def test_the_service_in_the_page_for_contributors_repairs_lost_messages():
    machine, network = template_for_contributors("statuses_of")["StatusMachine"], Network(1, loss=0.2)
    members = [network.add(machine()) for _ in range(4)]
    network.run_for(1)
    for member in members:
        member.service.set(member.name)
    network.run_for(30)
    for member in members:
        assert sorted(member.service.of_peers.values()) == [other.name for other in members if other is not member]


def test_the_command_in_the_page_for_contributors_works():
    module = template_for_contributors("count")
    with zyre.Node("ann", groups=["LAB"]):
        assert "members: 1" in CliRunner().invoke(module["count"], ["LAB"], catch_exceptions=False).output
