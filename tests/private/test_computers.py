"""Computers that are private by a membership. Those that are private by pairing: tests/strangers/test_private.py."""

import errno
import json
import time

import pytest

import zyre
from tests.cli.command import Command, run
from tests.support.nodes import expect, until
from zyre.engine.security.authority import Authority, join_cluster, load_member, new_request
from zyre.engine.security.member_certificates import MemberProtection
from zyre.engine.security.private_computer import LIFETIME_DAYS, PrivateComputer
from zyre.services.runtime import runtime_of

pytestmark = pytest.mark.slow


@pytest.fixture
def pair(at, place):
    """Return a function that invites at "desk", and joins at another computer. It returns both exit codes."""

    def invite_and_join(name, *, inviting="", joining="", change=str):
        at("desk")
        with Command("private", "invite", "--name", "desk", "--json", *place, first=inviting) as command:
            invitation = json.loads(command.wait_for("invitation"))
            at(name)
            words = "private", "join", "--name", name.rstrip("2"), "--host", invitation["host"]
            code, _, _ = run(*words, stdin=change(invitation["code"]).encode(), first=joining)
            if change is not str:
                command.process.terminate()
            return command.end()[0], code

    return invite_and_join


def private_alone(at, name):
    """Give a computer a membership, and the key of its authority."""
    at(name)
    computer, keys = PrivateComputer(), new_request(name)
    authority = Authority.found(computer.directory, name)
    signed = authority.issue(keys, days=LIFETIME_DAYS)
    join_cluster(
        computer.directory, name, authority.public, zyre.Certificate(keys.public_key, keys.secret_key, signed.metadata)
    )
    return computer


def listed(place):
    return {one["name"]: one["online"] for one in map(json.loads, run("private", "list", "--json", *place)[1])}


def test_the_first_computer_invites_a_member_and_a_third_one_gets_nothing(at, pair, port):
    private_alone(at, "desk")
    assert pair("laptop") == (0, 0)
    nodes = []
    for name in ("desk", "laptop", "stranger"):
        at(name)
        nodes.append(zyre.Node(name, port=port, interface="lo"))
    with nodes[0] as desk, nodes[1] as laptop, nodes[2]:
        expect(desk, zyre.Refused, code="open peer")
        until(lambda: desk.peers and laptop.peers)
        assert [peer.name for node in nodes for peer in node.peers] == ["laptop", "desk"]
    certificate = load_member(at("laptop") / ".zyre-private").certificate
    assert int(certificate.metadata["expires"]) > time.time() + 99 * 365 * 86400


@pytest.mark.full
def test_a_later_computer_joins_and_a_lost_one_is_removed(at, pair, port, place):
    private_alone(at, "desk")
    assert pair("laptop") == pair("laptop2") == (0, 0)
    assert "only the first computer, desk" in run("private", "remove", "laptop")[2]
    with zyre.Node("kept", port=port, interface="lo") as kept:
        at("laptop")
        with zyre.Node("lost", port=port, interface="lo"):
            expect(kept, zyre.Enter, name="lost")
            at("desk")
            until(lambda: listed(place) == {"desk": True, "laptop": True, "laptop-2": True})
            assert run("private", "remove", "laptop", *place)[0] == 0
            with zyre.Node(port=port, interface="lo"):  # on a slow machine, the command's own node meets none
                expect(kept, zyre.Exit, name="lost", reason="revoked")
    assert listed(place) == {"desk": True, "laptop-2": False}


FULL = f"""if True:
    import zyre.engine.security.{{}} as module
    def fail(*arguments):
        raise OSError({errno.ENOSPC}, "No space left on device", "file")
    module.{{}} = fail
"""


@pytest.mark.full
@pytest.mark.parametrize(
    "trouble",
    [
        {"change": lambda code: code.rpartition("-")[0] + ("-acorn", "-actor")[code.endswith("acorn")]},
        {"joining": FULL.format("enrolling", "load_member")},
    ],
    ids=["wrong code", "full here"],
)
def test_a_failure_leaves_the_new_computer_as_it_was(at, pair, trouble):
    private_alone(at, "desk")
    assert 0 not in pair("laptop", **trouble)
    assert [*at("laptop").iterdir()] == []


@pytest.mark.full
def test_a_certificate_that_was_not_confirmed_is_revoked(at, pair, place):
    private_alone(at, "desk")
    assert 0 not in pair("laptop", joining=FULL.format("enrolling", "load_member"))
    at("desk")
    assert listed(place) == {"desk": True}


def test_arguments_and_variables_win(at, lan, monkeypatch):
    def mode(**arguments):
        return type(runtime_of(zyre.Node(port=0, **arguments)).protection).__name__

    private_alone(at, "desk")
    assert (mode(), mode(secret=""), mode(secret="a long secret")) == (
        "MemberProtection",
        "NoneType",
        "SecretProtection",
    )
    assert not lan.node("simulated").public_key
    monkeypatch.setenv("ZYRE_PRIVATE", "off")
    assert mode() == "NoneType"
    monkeypatch.delenv("ZYRE_PRIVATE")
    monkeypatch.setenv("ZYRE_SECRET", "a long secret")
    assert mode() == "SecretProtection"


def test_off_and_on_keep_the_keys(at):
    private_alone(at, "desk")
    key = zyre.Node(port=0).public_key
    assert run("private", "off")[0] == 0
    assert not zyre.Node(port=0).public_key
    assert run("private", "on")[0] == 0
    assert zyre.Node(port=0).public_key == key


@pytest.mark.parametrize("name", ["authority", "node.cert", "node.cert_secret", "*"])
def test_a_damaged_key_never_gives_an_open_node(at, name):
    for path in private_alone(at, "desk").directory.glob(name):
        if path.is_file():
            path.unlink() if name == "*" else path.write_bytes(b"")
    with pytest.raises(zyre.ZyreError):
        zyre.Node(port=0)


def test_a_removed_computer_is_told_so_in_the_words_of_its_guide(at, caplog):
    computer = private_alone(at, "laptop")
    Authority(computer.directory).revoke("laptop")
    MemberProtection(load_member(computer.directory), b"a" * 16, zyre.NodeConfig())._poll()
    assert "was removed with 'zyre private remove'" in caplog.text
    assert "certificate" not in caplog.messages[-1]


def test_zyre_pair_lists_the_members_and_says_how_to_add_one(at, place):
    private_alone(at, "desk")
    assert run("pair", "list", *place)[1] == ["desk  this computer; invites and removes"]
    code, _, error = run("pair", *place)
    assert (code, "zyre private invite" in " ".join(error.split())) == (2, True)


def test_the_membership_holds_under_sudo(at, monkeypatch):
    private_alone(at, "desk")
    key = zyre.Node(port=0).public_key
    monkeypatch.setenv("SUDO_HOME", str(at("desk")))
    monkeypatch.setenv("SUDO_USER", "ann")
    monkeypatch.setattr("zyre.support.system.users._is_root", lambda: True)
    at("root")
    assert zyre.Node(port=0).public_key == key
