"""The connections of paired computers on real sockets: who is paired by which route, and what the wire shows."""

import os
import subprocess
import sys
from dataclasses import replace

import pytest
import zmq

import zyre
from tests.engine.test_capture import capture
from tests.peers import raw
from tests.peers.harness import unused_port
from tests.support.computers import meet
from tests.support.nodes import SOON, drain, expect, until
from tests.support.patience import PATIENCE
from zyre.endpoint import Endpoint
from zyre.files.data_connection import _Channel
from zyre.security.grants import PAIRED
from zyre.sim.replay import Replay


def talk(one, other):
    for sender, receiver in ((one, other), (other, one)):
        sender.whisper(receiver.uuid, "hello")
        expect(receiver, zyre.Whisper, peer=sender.uuid)


def are_paired(one, other):
    return [getattr(a.peers.get(b.uuid), "paired", None) for a, b in ((one, other), (other, one))]


def trust(computer, other):
    computer.pairings.grants = {**computer.pairings.grants, other.pairings.keys.public: PAIRED}


def go_direct(one, *others):
    for other in others:
        one.whisper(other.uuid, "first")
    for other in others:
        until(lambda other=other: one.peers[other.uuid].link != "zeromq", f"a direct link to {other.name}")


IPC = pytest.param("ipc", marks=pytest.mark.not_on_windows("has no ipc transport"))


@pytest.mark.parametrize("route", ["beacons", "connect", "host name", IPC, "inproc"])
def test_paired_nodes_meet_once_and_without_violations(route, own, tmp_path_factory):
    place = {"ipc": f"ipc://{tmp_path_factory.mktemp('i')}/", "inproc": f"inproc://{os.urandom(4).hex()}"}.get(route)
    options = {} if route == "beacons" else {"port": 0}
    one, other = (own(name, config=zyre.NodeConfig(endpoint=place and place + name), **options) for name in "ab")
    if route != "beacons":
        one.connect(other.endpoint.replace("127.0.0.1", "localhost" if route == "host name" else "127.0.0.1"))
    meet(one, other)
    talk(one, other)
    assert are_paired(one, other) == [True, True]
    assert [(node.statistics().violations, node.statistics().exits) for node in (one, other)] == [({}, {})] * 2


@pytest.mark.parametrize("route", ["beacons", "dialled by the trusting one", "dialled by the other"])
def test_one_sided_trust_settles_on_the_encrypted_port(route, home, computer):
    desk = computer()
    trust(home, desk)
    options = {} if route == "beacons" else {"port": 0}
    one, other = home.node("one", **options), desk.node("other", **options)
    if route != "beacons":
        one.connect(other.endpoint) if "trusting" in route else other.connect(one.endpoint)
    until(lambda: are_paired(one, other) == [True, False], "both have entered")
    until(lambda: other._host.machine.directory.endpoint_of(one.uuid).is_paired_port, "the move")
    meet(one, other)
    talk(one, other)
    with pytest.raises(AssertionError):
        expect(other, zyre.Exit, timeout=3 * SOON.timing.handshake)


def test_a_gossip_hub_introduces_paired_nodes_and_strangers(own, stranger):
    with zyre.Gossip("hub") as hub:
        options = {"port": 0, "gossip_connect": hub.bind("tcp://127.0.0.1:*")}
        one, other, eve = own("one", **options), own("other", **options), stranger("eve", **options)
        meet(one, other, eve)
    talk(one, other)
    talk(one, eve)
    assert (are_paired(one, other), are_paired(one, eve)) == ([True, True], [False, False])


def test_running_nodes_follow_a_pairing_and_a_removal(home, computer):
    desk = computer()
    one, other = home.node("one"), desk.node("other")
    meet(one, other)
    go_direct(one, other)
    before = home.pairings.grants, desk.pairings.grants
    home.pair(desk)
    until(lambda: are_paired(one, other) == [True, True], "the pairing")
    talk(one, other)
    home.pairings.grants, desk.pairings.grants = before
    until(lambda: are_paired(one, other) == [False, False], "the removal")
    talk(one, other)


def test_a_node_that_restarts_on_a_fixed_port_is_dialled_again(own):
    config, uuid = replace(SOON, peer_port=unused_port()), "A" * 32
    client, server = own("client", port=0), own("server", port=0, config=config, uuid=uuid)
    client.connect(server.endpoint)
    meet(client, server)
    server.stop()
    expect(client, zyre.Exit)
    server = own("server", port=0, config=config, uuid=uuid)
    meet(client, server)
    assert are_paired(client, server) == [True, True]


def test_the_encrypted_port_mirrors_the_plain_one_unless_it_is_fixed(own, port):
    first, fixed = own("first"), own("fixed", config=replace(SOON, paired_port=(wanted := unused_port())))
    assert first._host.transport.paired_port == port + 63 - (Endpoint.parse(first.endpoint).port - port)
    assert fixed._host.transport.paired_port == wanted
    meet(first, fixed)
    with pytest.raises(zyre.AddressInUse):
        own("second", config=replace(SOON, paired_port=wanted))
    with pytest.raises(zyre.InvalidConfig, match="paired_port"):
        zyre.NodeConfig(peer_port=5555, paired_port=5555)


def test_a_blocked_encrypted_port_is_named(own, caplog):
    server, client = own("server", port=0), own("client", port=0)
    hello, closed = server._host.machine._own_hello, unused_port()
    server._host.ask(lambda _: hello.move(replace(hello.locality, key=f"{hello.locality.key[:40]}:{closed}")))
    client.connect(server.endpoint)
    until(lambda: f"does not answer at its encrypted port {closed}" in caplog.text, "the warning")
    assert not client.peers


@pytest.mark.parametrize("user_id", ["the key", "no text"])
@pytest.mark.parametrize("identity", ["long", "encrypted"])
def test_a_plain_client_cannot_name_a_key_itself(identity, user_id, home, own):
    """Speak ZMTP 3.0 by hand, because libzmq sends no property ``User-Id``."""
    node, peer = own("node"), own("peer")
    meet(node, peer)
    key, uuid = home.pairings.keys.public.encode(), peer.uuid.octets
    properties = {
        b"Socket-Type": b"DEALER",
        b"Identity": b"\x01" + uuid + key if identity == "long" else b"\x02" + os.urandom(16),
        b"User-Id": key if user_id == "the key" else b"\xff\xfe",
    }
    ready = b"\x05READY" + b"".join(bytes([len(k)]) + k + len(v).to_bytes(4) + v for k, v in properties.items())
    greeting = (b"\xff" + bytes(8) + b"\x7f\x03\x00NULL").ljust(64, b"\0")
    whisper = b"\x01\x06" + raw.header(raw.WHISPER, 2) + b"\x00\x06forged"
    with zmq.Context() as context, context.socket(zmq.STREAM) as client:
        client.linger, client.rcvtimeo = 0, int(1000 * PATIENCE)
        client.connect(node.endpoint)
        connection, _ = client.recv_multipart()
        client.send_multipart([connection, greeting + bytes([4, len(ready)]) + ready])
        received = b""
        while b"READY" not in received:
            received += client.recv_multipart()[1]
        client.send_multipart([connection, whisper])
        until(lambda: node.statistics().violations, "the refusal")
    assert not [event for event in drain(node) if isinstance(event, zyre.Whisper)]
    talk(node, peer)


def test_one_node_opens_direct_links_to_a_stranger_and_a_paired_peer_at_once(own, stranger):
    one, other, eve = own("one"), own("other"), stranger("eve")
    meet(one, other, eve)
    go_direct(one, other, eve)
    assert not one.statistics().failures


@pytest.mark.lan
@pytest.mark.only_on_linux("has no packet sockets")
@pytest.mark.parametrize("is_paired", [True, False])
def test_the_wire_shows_nothing_that_paired_computers_send(is_paired, home, computer, tmp_path, monkeypatch):
    pytest.importorskip("cryptography")
    # Use TCP, as between two computers.
    monkeypatch.setattr("zyre.engine.direct.links.IS_LINUX", False)
    monkeypatch.setattr("zyre.files.data_connection.IS_LINUX", False)
    desk, words = computer(), [b"by-zeromq", b"by-direct-link", b"in-the-file"]
    if is_paired:
        home.pair(desk)
    (tmp_path / "file").write_bytes(b"".join(os.urandom(4096) + words[2] for _ in range(2048)))
    keys, use = [], _Channel.use
    monkeypatch.setattr(_Channel, "use", lambda channel, own: keys.append(own) or use(channel, own))
    with capture() as seen:
        one, other = home.node("one", open=not is_paired), desk.node("other", open=not is_paired)
        meet(one, other)
        one.whisper(other.uuid, words[0])
        go_direct(one, other)
        expect(other, zyre.Whisper, content=(words[0],))
        one.whisper(other.uuid, words[1])
        expect(other, zyre.Whisper, content=(words[1],))
        other.files.receive(tmp_path / "inbox", accept="always")
        transfer = one.files.send(other.uuid, tmp_path / "file")
        until(lambda: list(transfer.results.values()) == ["done"], "the transfer")
        one.stop()
        other.stop()
    assert {own is not None for own in keys} == {is_paired}, "file connections were used"
    assert [word for word in words if word in seen] == ([] if is_paired else words)


def test_the_journal_of_a_redirected_node_replays(home, computer, tmp_path):
    desk = computer()
    one, other = home.node("one", journal=tmp_path / "journal"), desk.node("other")
    meet(one, other)
    home.pair(desk)
    third = desk.node("third")
    until(lambda: are_paired(one, other) == are_paired(one, third) == [True, True], "the pairing")
    talk(one, third)
    one.stop()
    assert list(Replay(tmp_path / "journal"))


@pytest.mark.only_on_linux("has no plain direct connections between the programs of one user")
def test_programs_of_one_user_do_not_import_cryptography(port):
    program = f"""
import sys, zyre
from tests.strangers.test_connections import go_direct, meet
with zyre.Node(port={port}, interface="lo") as one, zyre.Node(port={port}, interface="lo") as other:
    meet(one, other)
    go_direct(one, other)
assert "cryptography" not in sys.modules
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=2 * PATIENCE)
