"""Each command runs as PID 1 of a container with a read-only root, and ends when the container is stopped."""

import re
import socket

import pytest

from tests.containers.commands import CALLS, LISTENS, all_commands, fill
from tests.containers.container import Container
from tests.peers.harness import unused_port
from tests.support.nodes import until

COMMANDS = dict(all_commands())
#: The gate runs these commands, and ``make full`` all others.
IN_THE_GATE = ("share", "jobs work", "web vote", "keys authority")
EACH_COMMAND = [
    pytest.param(name, marks=[pytest.mark.slow] if name in IN_THE_GATE else [pytest.mark.slow, pytest.mark.full])
    for name in CALLS
]
#: Many commands tell only a terminal that they are at work.
WITH_HINTS = """from zyre.cli.common.output import PeopleOutput
PeopleOutput.hint = lambda output, sentence: print(sentence, flush=True)
"""
REMEDY = "HOME to a folder in which this user may write"

pytestmark = pytest.mark.lan


@pytest.fixture(autouse=True)
def _pairings_in_the_home(monkeypatch):
    monkeypatch.delenv("ZYRE_PAIRINGS")


def test_each_command_has_a_call():
    assert set(CALLS) == set(COMMANDS)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def start(container, name, volume, port):
    fill(volume)
    options = {option for parameter in COMMANDS[name].params for option in parameter.opts}
    place = ["--interface", "lo"] * ("--interface" in options) + ["--port", unused_port()] * ("--port" in options)
    words = [re.sub(r"\bP$", str(port), re.sub("^V/", f"{volume}/", word)) for word in CALLS[name].arguments.split()]
    command = ["web", words.pop(0)] if name == "web folder" else name.split()  # the folder stands for this name
    return container.zyre(*command, *place, *words, first=WITH_HINTS, stdin=b"7-walnut-copper\n")


def check_that_it_works(container, name, volume):
    call, port = CALLS[name], unused_port()
    with start(container, name, volume, port) as command:
        if call.runs == LISTENS:
            until(lambda: is_listening(port), "the command's port")
        elif call.runs:
            command.wait_for(call.runs)
        code = command.stop() if call.runs else command.end()[0]
    assert code == (143 if call.runs else call.code) or call.code is None, command.log
    assert "Traceback" not in command.log
    assert REMEDY not in command.log or "so no state is stored" in command.log  # a host of devices goes on without


@pytest.mark.parametrize("name", EACH_COMMAND)
def test_a_command_works_if_only_the_home_folder_can_be_written(name, volume):
    check_that_it_works(Container(volume, volume, is_read_only=True), name, volume)


@pytest.mark.parametrize("name", EACH_COMMAND)
def test_an_unknown_user_without_a_home_folder_can_work_or_learns_what_to_set(name, volume):
    container = Container(volume, None, is_read_only=True)
    if not CALLS[name].needs_folder:
        check_that_it_works(container, name, volume)
        return
    with start(container, name, volume, unused_port()) as command:
        code = command.end()[0]
    assert code in ((1,) if name == "doctor" else (2, 3))  # for the doctor, it is a finding
    assert REMEDY in command.log
    assert "Traceback" not in command.log


@pytest.mark.slow
def test_a_home_folder_that_is_read_only_is_named(volume, tmp_path):
    with Container(volume, tmp_path, is_read_only=True).zyre("keys", "authority") as command:
        assert command.end()[0] == 3
    assert f"{tmp_path}/.zyre: Read-only file system; set {REMEDY}" in command.log


@pytest.mark.slow
def test_without_a_home_folder_the_files_of_earlier_versions_are_found_in_the_working_directory(volume, place):
    links = set()
    for _ in range(2):
        with Container(volume, None, directory=volume).zyre("web", "chat", "--keep-link", *place) as command:
            links.add(command.wait_for("http://").partition("#")[2])
            assert command.stop() == 143
        assert command.log.count("this user has no home folder") == 1
    assert len(links) == 1
    assert (volume / "~" / ".zyre-pages").is_dir()
