"""Everything that a program stored with an earlier version opens, whole. See samples/README.md."""

import json
import re
import shutil
import time
from pathlib import Path

import click.testing
import pytest

import zyre
from tests.compatibility.interface import command_line
from tests.peers.harness import unused_port
from tests.support.nodes import SOON, expect, until
from tests.support.releases import RELEASES

pytestmark = pytest.mark.lan  # some samples name ports

SAMPLES = Path(__file__).parent / "samples"


def samples_of(part, since="8a5a45de"):
    """The folder or file ``part`` in the samples of each release from ``since`` on. A test fails if one lacks it."""
    return [f"{commit}/{part}" for commit in RELEASES[RELEASES.index(since) :]]


@pytest.fixture(params=["b47053c", *samples_of("node")])
def stored(request, tmp_path):
    """A copy of the samples, which only this user can read, as they were written."""
    copy = shutil.copytree(SAMPLES / request.param, tmp_path / "stored")
    for path in copy.rglob("*"):
        path.chmod(0o700 if path.is_dir() else 0o600)
    return copy


def expected(folder):
    return json.loads((folder / "expected.json").read_text("utf-8"))


def set_clock(monkeypatch, moment):
    """Let the wall clock go on from an earlier moment."""
    ago = time.time() - moment
    seconds, nanoseconds = time.time, time.time_ns
    monkeypatch.setattr(time, "time", lambda: seconds() - ago)
    monkeypatch.setattr(time, "time_ns", lambda: nanoseconds() - int(ago * 1e9))


def run(*arguments):
    """What a command prints, which has to end well."""
    result = click.testing.CliRunner().invoke(command_line(), [*map(str, arguments)])
    assert result.exit_code == 0, result.output
    return result.stdout


def talk(one, other):
    """Let two nodes meet, and one of them say something."""
    expect(one, zyre.Enter, peer=other.uuid)
    expect(other, zyre.Enter, peer=one.uuid)
    one.whisper(other.uuid, "hello")
    expect(other, zyre.Whisper, peer=one.uuid, content=(b"hello",))


# -- the files of one node ---------------------------------------------------------------------------------------------


def test_an_identity_file_gives_the_same_node_a_later_life(stored):
    path = stored / "identity" / "node.identity"
    (before,) = re.findall(r'incarnation = "(\d+)"', path.read_text("utf-8"))
    with zyre.Node("service", identity=path, port=0, interface="lo") as node:
        assert node.uuid == expected(path.parent)["uuid"]
    (after,) = re.findall(r'incarnation = "(\d+)"', path.read_text("utf-8"))
    assert int(after) > int(before)


def test_remembered_peers_are_found_where_they_were(stored, monkeypatch):
    path = stored / "identity" / "peers.json"
    text = path.read_text("utf-8")
    set_clock(monkeypatch, int(re.search(r"(\d+)\]", text)[1]) + 3600)  # entries are dropped after a week
    places = [(uuid, int(port)) for uuid, port in re.findall(r'"(\w{32})", "tcp://127.0.0.1:(\d+)"', text)]
    assert len(places) == 2
    monkeypatch.setenv("ZYRE_REMEMBER", str(path))
    for uuid, port in places:
        with (
            zyre.Node("old", uuid=uuid, port=0, interface="lo", config=zyre.NodeConfig(peer_port=port), remember=""),
            zyre.Node("robot", port=0, interface="lo") as robot,
        ):
            expect(robot, zyre.Enter, peer=uuid)
            assert robot.peers[uuid].found_by == "remembered"


def test_durable_messages_arrive_that_were_not_sent_or_not_taken(stored):
    folder, port = stored / "store", unused_port()
    names = expected(folder)
    common = {"port": port, "interface": "lo"}
    with (
        zyre.Node("printer", store=folder / "printer.db", **common) as printer,
        zyre.Node("archive", uuid=names["archive"], store=folder / "archive.db", **common) as archive,
        zyre.Node("billing", store=folder / "billing.db", **common) as billing,
    ):
        assert (printer.uuid, billing.uuid) == (names["printer"], names["billing"])
        arrived = []
        for event in printer.stream().of(zyre.DurableWhisper, zyre.DurableShout):
            frames = [frame.decode("latin-1") for frame in event.content]
            arrived.append([getattr(event, "group", ""), event.stream, event.number, frames])
            if len(arrived) == len(names["arrive"]):
                break
        assert arrived == names["arrive"]
        assert expect(archive, zyre.DurableWhisper).content == (b"for another",)
        assert billing.whisper(printer.uuid, "new", mode="durable").wait_stored(20)
        assert expect(printer, zyre.DurableWhisper).content == (b"new",), "nothing else was there"


# -- keys --------------------------------------------------------------------------------------------------------------


def test_certificates_say_what_they_said_and_let_each_other_in(stored):
    folder, port = stored / "keys", unused_port()
    for name, said in expected(folder).items():
        certificate = zyre.load_certificate(folder / f"{name}.cert")
        assert {"public_key": certificate.public_key, "metadata": dict(certificate.metadata)} == said
        assert certificate.secret_key
    access = zyre.Access(certificates=str(folder / "peers"), domain="plant")
    common = {"port": port, "interface": "lo", "access": access}
    with (
        zyre.Node("alice", certificate=folder / "alice.cert", **common) as alice,
        zyre.Node("guest", certificate=folder / "guest.cert", groups=["lab-1", "OTHERS"], **common) as guest,
    ):
        talk(guest, alice)
        assert guest.uuid in alice.peers_in("lab-1")
        assert guest.uuid not in alice.peers_in("OTHERS"), "its certificate is not good for that"


@pytest.mark.slow
def test_every_secret_in_a_file_counts(stored, monkeypatch):
    common = {"port": unused_port(), "interface": "lo"}
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(stored / "keys" / "secrets"))
    first, second = (stored / "keys" / "secrets").read_text("utf-8").split()
    with zyre.Node("old", **common) as old, zyre.Node("new", secret=[second, first], **common) as new:
        talk(old, new)


def test_members_meet_and_a_revoked_one_stays_outside(stored, monkeypatch):
    folder = stored / "membership"
    common = {"port": unused_port(), "interface": "lo", "config": SOON}
    monkeypatch.setenv("ZYRE_MEMBERSHIP", str(folder / "lab"))
    with (
        zyre.Node("first", **common) as first,
        zyre.Node("garage", membership=folder / "garage", groups=["lab-1", "OTHERS"], **common) as garage,
    ):
        talk(garage, first)
        assert first.peers[garage].groups == {"lab-1"}, "its certificate is good for no other"
        with zyre.Node("shed", membership=folder / "shed", **common) as shed:
            assert expect(first, zyre.Refused, code="revoked")
            # The garage has stored no list of revoked members, and may still be fetching that of the first node.
            until(lambda: shed.uuid not in garage.peers)


def test_an_authority_signs_further_members(stored):
    lab, new = stored / "membership" / "lab", stored / "membership" / "new"
    new.mkdir()
    run("keys", "init", new / "node.cert", "--name", "new")
    run("keys", "sign", new / "node.cert", "--membership", lab)
    shutil.copy(lab / "authority", new)
    common = {"port": unused_port(), "interface": "lo"}
    with (
        zyre.Node("new", membership=new, **common) as node,
        zyre.Node("garage", membership=stored / "membership" / "garage", **common) as garage,
    ):
        talk(node, garage)


@pytest.mark.parametrize("stored", samples_of("node", since="480f5721"), indirect=True)
def test_private_computers_meet_and_their_data_stays_private(stored, monkeypatch):
    common = {"port": unused_port(), "interface": "lo"}
    monkeypatch.delenv("ZYRE_PRIVATE")

    def node_at(name):
        for variable in ("HOME", "USERPROFILE"):
            monkeypatch.setenv(variable, str(stored / "private" / name))
        return zyre.Node(name, **common)

    with node_at("desk") as desk, node_at("laptop") as laptop, node_at("stranger") as stranger:
        until(lambda: desk.peers and laptop.peers)
        assert [peer.name for node in (desk, laptop, stranger) for peer in node.peers] == ["laptop", "desk"]
        assert dict(desk.state("HOME", store=stored / "private" / "home.state")) == {"alarm": "off"}
    # The store is marked as secured. It opens without the membership, too, because no stranger gets a state.
    with node_at("stranger") as alone:
        assert dict(alone.state("HOME", store=stored / "private" / "home.state")) == {"alarm": "off"}


# -- gossip ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", ["hub.conf", "saved.conf"])
def test_gossip_settings_do_what_they_say(name, stored):
    folder = stored / "gossip"
    tuples = expected(folder)
    other_key, hub_key = (zyre.load_certificate(folder / f"{who}.cert") for who in ("other", "hub"))
    with (
        zyre.Gossip("other", certificate=other_key) as other,
        zyre.Gossip("hub") as hub,
        zyre.Gossip("client") as client,
    ):
        other.bind("tcp://127.0.0.1:5762")
        hub.load(folder / name)
        assert hub.verbose
        client.connect("tcp://127.0.0.1:5761", public_key=hub_key.public_key)
        for gossip in (hub, other, client):
            until(lambda gossip=gossip: gossip.tuples == tuples, f"the tuples at {gossip!r}")
        hub.save(folder / "again.conf")
    if name == "saved.conf":
        assert (folder / "again.conf").read_text("utf-8") == (folder / name).read_text("utf-8")
