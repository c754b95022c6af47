"""``zyre pair`` on two computers, and the programs that run meanwhile."""

import json
import os
import subprocess

import pytest
from click.testing import CliRunner

import zyre
from tests.cli.command import Command, run
from tests.support.computers import meet
from tests.support.nodes import expect, until
from tests.support.pairing import pair
from zyre.cli import cli
from zyre.engine.pairing.ceremony import Ceremony
from zyre.engine.security.enrolment import EnrolmentFailed

pytestmark = pytest.mark.slow


class Typing(Command):
    """A command whose standard input stays open."""

    def _start(self, command, **options):
        return super()._start(command, **options | {"stdin": subprocess.PIPE})

    def type(self, line):
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()


@pytest.fixture
def start(port):
    """``start(computer, *words)`` starts a command there."""

    def start(computer, *words, kind=Command):
        with computer.logged_in():
            return kind(*words, "--json", "--interface", "lo", "--port", port)

    return start


def record(command, kind):
    return json.loads(command.wait_for(f'"{kind}"'))


def is_paired(node, other):
    return (peer := node.peers.get(other.uuid)) is not None and peer.paired


def test_the_command_alone_on_both_pairs_running_programs_and_remove_parts_them(computer, start):
    desk, laptop = computer(), computer()
    here, there = desk.node("here"), laptop.node("there")
    with start(desk, "pair", "--name", "desk") as one, start(laptop, "pair", "--name", "laptop", kind=Typing) as other:
        other.type(record(one, "invitation")["code"])
        assert (record(one, "paired")["name"], record(other, "paired")["name"]) == ("laptop", "desk")
        assert one.end() == other.end() == (0, "")
    until(lambda: is_paired(here, there) and is_paired(there, here))
    with start(desk, "pair", "remove", "laptop") as command:
        assert command.end() == (0, "")
    until(lambda: there.uuid in here.peers and not is_paired(here, there))


def test_half_a_pairing_lets_only_messages_pass_until_the_second_one(computer):
    desk, laptop = computer(), computer()
    with pytest.raises(EnrolmentFailed):
        pair(desk.pairings, laptop.pairings, lost=4)
    nodes = desk.node("here"), laptop.node("there")
    for node in nodes:
        node.function(name=node.name)(lambda: 1)
    meet(*nodes)
    for node, other in (nodes, nodes[::-1]):
        node.whisper(other.uuid, "hello")
        assert expect(other, zyre.Whisper).text == "hello"
        with pytest.raises(zyre.CallError, match="zyre pair"):
            node.call(other.name)
    desk.pair(laptop)
    until(lambda: is_paired(*nodes) and is_paired(*nodes[::-1]))
    assert [node.call(other.name) for node, other in (nodes, nodes[::-1])] == [1, 1]


def test_ctrl_c_at_the_last_moment_is_reported(computer, start, monkeypatch, port):
    receive = Ceremony._receive

    async def interrupt_before_the_last_message(ceremony):
        if "done" in (message := await receive(ceremony)):
            raise KeyboardInterrupt
        return message

    monkeypatch.setattr(Ceremony, "_receive", interrupt_before_the_last_message)
    with start(computer(), "pair", "--name", "desk") as inviting, computer().logged_in():
        code, host = map(record(inviting, "invitation").get, ("code", "host"))
        result = CliRunner().invoke(cli, ["pair", code, "--host", host, "--interface", "lo", "--port", str(port)])
        assert inviting.end() == (0, "")
    assert (result.exit_code, "desk may have stored the pairing" in " ".join(result.stderr.split())) == (130, True)


@pytest.mark.full
def test_both_users_may_type_the_other_code_at_once(computer, start):
    with start(computer(), "pair", kind=Typing) as one, start(computer(), "pair", kind=Typing) as other:
        codes = [record(command, "invitation")["code"] for command in (one, other)]
        one.type(codes[1])
        other.type(codes[0])
        assert one.end() == other.end() == (0, "")


@pytest.mark.full
def test_a_wrong_code_changes_nothing_and_a_friend_joins_by_address(computer, start):
    desk, friend = computer(), computer()
    with start(desk, "pair", "--name", "desk", "--only", "photos", "--only", "music") as inviting:
        code, host = map(record(inviting, "invitation").get, ("code", "host"))
        wrong = code.rpartition("-")[0] + ("-acorn", "-actor")[code.endswith("acorn")]
        for words, expected in (((wrong,), 1), ((code, "--only", "films"), 2), (code.split("-"), 0)):
            assert not any(os.path.exists(one.pairings.folder.path_of("list")) for one in (desk, friend))
            with start(friend, "pair", *words, "--host", host, "--name", "bob") as calling:
                assert calling.end()[0] == expected
        assert inviting.end() == (0, "")
    desk.node("running")
    with start(friend, "pair", "list") as listing:
        assert listing.end() == (0, "")
    listed = [(one["name"], one["online"], one["only"]) for one in map(json.loads, listing.lines)]
    assert listed == [("bob", True, []), ("desk", True, ["music", "photos"])]


@pytest.mark.full
@pytest.mark.parametrize(
    ("words", "expected", "text"),
    [
        (("--timeout", 0.1), 1, "in time"),
        (("7-walnut-copper", "--timeout", 0.1), 1, "no invitation"),
        (("lsit",), 2, "a number and two words"),
        (("remove", "nobody"), 2, "there are: none"),
        (("--only", ""), 2, "empty"),
    ],
)
def test_exit_codes(computer, start, words, expected, text):
    with start(computer(), "pair", *words) as command:
        code, error = command.end()
    assert (code, text in " ".join(error.split())) == (expected, True)


@pytest.mark.full
def test_without_a_writable_home_the_command_names_the_remedy(tmp_path, monkeypatch, port):
    (tmp_path / "file").touch()
    monkeypatch.setenv("ZYRE_PAIRINGS", str(tmp_path / "file/folder"))
    code, _, error = run("pair", "--interface", "lo", "--port", port)
    assert (code, "ZYRE_PAIRINGS" in error) == (3, True)
    with zyre.Node(interface="lo", port=port):
        pass


def test_the_command_says_that_a_friend_gets_everything(computer, start, port):
    desk, friend = computer(), computer()
    desk.pair(friend, ["photos"])
    with start(friend, "pair", "--name", "bob") as inviting, desk.logged_in():
        code, lines, _ = run("pair", record(inviting, "invitation")["code"], "--interface", "lo", "--port", port)
        assert record(inviting, "paired")["was_only"] == ["photos"]
    text = " ".join(lines)
    assert code == 0
    assert "bob was paired only for photos, and is now one of your own computers. It may now use everything" in text
    assert "zyre pair remove bob" in text
    assert "zyre pair --only photos" in text
