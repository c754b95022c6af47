"""A cluster with a shared secret on real sockets: nodes with the secret find each other, all others are refused."""

import os
import re
import socket
import subprocess
import sys
import threading
import time
from contextlib import closing, suppress
from pathlib import Path
from unittest.mock import Mock, call

import pytest
import zmq

import zyre
from tests.engine.helpers import see_each_other
from tests.peers import raw
from tests.peers.harness import ReferencePeer, require, unused_port
from tests.support.nodes import drain, expect, maker, until
from tests.support.patience import PATIENCE
from zyre.core.effects import PeerJudged
from zyre.core.own_addresses import Interface
from zyre.endpoint import Endpoint
from zyre.engine.security import secret as module
from zyre.engine.security.certificate_files import pair_from
from zyre.engine.security.secret import SealedBeacons, SecretProtection
from zyre.engine.security.secret_text import new_secret
from zyre.security.beacon_seal import BeaconSeal, SecretProof
from zyre.security.secret import cluster_keys
from zyre.services.runtime import runtime_of
from zyre.sim.replay import Replay
from zyre.support.system.socket_options import share_port
from zyre.wire.discovery.beacon import Beacon, encode_beacon
from zyre.wire.discovery.sealed_beacon import sealed_time
from zyre.wire.zre import identity_frame

pytestmark = [pytest.mark.lan, pytest.mark.veth]

SECRET = "correct horse battery staple"
LO = Interface("lo", "127.0.0.1", 8, "127.255.255.255")
SOON = zyre.Timing(beacon=0.1, handshake=0.5)


@pytest.fixture
def nodes(port):
    """Makes running nodes, by default with the secret."""
    with maker(port=port, interface="va", secret=SECRET) as make:
        yield make


def test_another_secret_is_no_refused_certificate(nodes):
    """Regression test: the doctor told a machine without a certificate to renew it."""
    base, visitor = nodes("base"), nodes("visitor", secret="another secret")
    visitor.connect(base.endpoint, peer=base.uuid)
    until(lambda: visitor.statistics().pending, "it waits for an answer")
    assert "certificate-refused" not in visitor.diagnose(0.2).codes


def count(node, kind):
    return node.statistics().violations.get(kind, 0)


def meet(one, two):
    see_each_other(one, two)
    assert one.whisper(two.uuid, "hello")
    expect(two, zyre.Whisper, peer=one.uuid, content=(b"hello",))


@pytest.mark.slow
def test_members_meet_and_strangers_do_not(nodes):
    one, two = nodes("one"), nodes("two")
    wrong, bare = nodes("wrong", secret="another secret altogether"), nodes("bare", secret="")
    meet(one, two)
    until(lambda: count(wrong, "beacon_forged") > 4 and count(bare, "beacon_secured") > 4, "beacons")
    until(lambda: count(one, "beacon_forged") > 2 and count(one, "beacon_open") > 2, "beacons")
    assert not wrong.peers
    assert not bare.peers
    assert {event.code for event in drain(wrong) if isinstance(event, zyre.Refused)} == {"wrong secret", "open peer"}
    refused = [event for event in drain(bare) if isinstance(event, zyre.Refused)]
    assert {event.code for event in refused} == {"secured peer"}
    # The peers may be heard at an IPv4 and an IPv6 address.
    assert len(refused) == len({event.address for event in refused}), "each address is reported once"
    assert len(one.peers) == len(two.peers) == 1


def test_the_secret_may_come_from_the_environment(nodes, tmp_path, monkeypatch):
    monkeypatch.setenv("ZYRE_SECRET", SECRET)
    one = nodes("one", secret=None)
    monkeypatch.delenv("ZYRE_SECRET")
    (tmp_path / "secret").write_text(SECRET + "\n", "utf-8-sig")  # as Windows' editors save it
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(tmp_path / "secret"))
    two = nodes("two", secret=None)
    meet(one, two)
    assert nodes("open", secret="").public_key == ""
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(tmp_path / "nowhere"))
    with pytest.raises(zyre.InvalidConfig, match="nowhere"):
        zyre.Node(interface="va")
    (tmp_path / "secret").write_text("größer", "latin-1")
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(tmp_path / "secret"))
    with pytest.raises(zyre.InvalidConfig, match="line 1 is not UTF-8"):
        zyre.Node(interface="va")


def test_a_pasted_secret_meets_the_typed_one(nodes):
    meet(nodes("typed"), nodes("pasted", secret=SECRET.replace(" ", "\N{NO-BREAK SPACE}")))


def test_a_chosen_port_needs_no_key(nodes):
    place = unused_port()
    one = nodes("one", port=0, config=zyre.NodeConfig(timing=SOON, peer_port=place))
    two = nodes("two", port=0)
    two.connect(f"tcp://10.77.0.1:{place}")
    meet(one, two)
    other = nodes("other", secret="another secret altogether", port=0)
    other.connect(f"tcp://10.77.0.1:{place}")
    with pytest.raises(zyre.RecvTimeout):
        other.recv(0.4)


def test_any_other_port_needs_one(nodes):
    one, two = nodes("one", port=0), nodes("two", port=0)
    two.connect(one.endpoint, public_key=one.public_key)
    meet(one, two)
    assert one.public_key != two.public_key


def test_public_keys_alone_do_not_admit_a_peer(nodes):
    one = nodes("one")
    keys = zmq.curve_keypair()
    with raw.RawPeer(0, keys=keys) as thief:
        thief.connect(one.endpoint, one.public_key.encode())
        thief.say(raw.HELLO, raw.hello(thief.endpoint, "thief", headers=[("X-PUBLICKEY", keys[0].decode())]))
        assert expect(one, zyre.Refused).code == "wrong secret"
    assert drain(one) == []


class Attacker:
    """Receives all datagrams of a port, and sends its own from the address of a node or from another one."""

    def __init__(self, port):
        self.port = port
        self.sockets = []
        self.known = []
        self.ear = self._open("", port)
        self.ear.settimeout(PATIENCE)

    def _open(self, address, port):
        udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.sockets.append(udp)
        share_port(udp)
        udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        udp.bind((address, port))
        return udp

    def record(self, uuid):
        while True:
            data, _ = self.ear.recvfrom(2000)
            if data[4:20] == bytes.fromhex(uuid) and data not in self.known:
                self.known.append(data)
                return data

    def send(self, data, address="10.77.0.1"):
        self.known.append(data)
        self._open(address, 0).sendto(data, ("10.77.0.255", self.port))

    def replay(self, beacon, node):
        """Send a beacon until the node refuses it. At first, it may not have read a later one yet."""
        until(lambda: self.send(beacon) or count(node, "beacon_replayed") > 0, "a replayed beacon")

    def close(self):
        for udp in self.sockets:
            udp.close()


@pytest.fixture
def attacker(port):
    made = Attacker(port)
    yield made
    made.close()


@pytest.mark.slow
def test_forged_replayed_and_redirected_beacons_are_reported_and_ignored(nodes, attacker):
    one, two = nodes("one"), nodes("two")
    meet(one, two)
    beacon = attacker.record(two.uuid)
    forged = beacon[:20] + b"\0\0" + beacon[22:]  # "I am leaving"
    attacker.send(forged)
    until(lambda: count(one, "beacon_forged") == 1, "a forged beacon")
    attacker.send(b"ZRE\x03" + beacon[4:20] + b"\0\0" + beacon[22:54])
    until(lambda: count(one, "beacon_forged") == 2, "one without a seal")
    while sealed_time(attacker.record(two.uuid)) < sealed_time(beacon) + 600:
        pass  # an older beacon that was only delayed is no replay

    attacker.replay(beacon, one)
    attacker.send(attacker.record(two.uuid), "10.77.1.1")
    until(lambda: count(one, "beacon_redirected") >= 1, "a redirected beacon")
    codes = [event.code for event in drain(one) if isinstance(event, zyre.Refused)]
    assert sorted(codes) == ["redirected", "replayed", "wrong secret"]
    assert two.uuid in one.peers
    assert one.whisper(two.uuid, "still here")
    expect(two, zyre.Whisper, content=(b"still here",))


def test_a_replayed_beacon_does_not_restore_a_node(nodes, attacker):
    one, two = nodes("one"), nodes("two")
    meet(one, two)
    beacon = attacker.record(two.uuid)
    two.stop()
    expect(one, zyre.Exit, peer=two.uuid, reason="left")

    attacker.replay(beacon, one)
    assert one.statistics().pending == 0, one.statistics()
    assert not [event for event in drain(one) if isinstance(event, zyre.Enter)]


def test_a_redirected_connection_fails(nodes):
    """An attacker between two nodes redirects a connection to a third node: no message passes."""
    one, two = nodes("one", port=0), nodes("two", port=0)
    two.connect(one.endpoint, public_key=two.public_key)  # what it would be told of another node
    with pytest.raises(zyre.RecvTimeout):
        one.recv(0.4)


def test_a_man_in_the_middle_sees_no_plaintext(nodes, attacker):
    """A relay in the middle sees no names, headers, groups or messages."""
    place = unused_port()
    one = nodes("one-its-name", port=0, config=zyre.NodeConfig(timing=SOON, peer_port=place), headers={"x": "header"})
    seen = bytearray()
    with Tap("10.77.0.1", place, seen) as tap:
        two = nodes("two-its-name", groups=["its-group"])
        two.connect(tap.endpoint, public_key=one.public_key)
        meet(one, two)
        one.whisper(two.uuid, "its-payload")
        expect(two, zyre.Whisper, content=(b"its-payload",))
        beacon = attacker.record(two.uuid)
        one.stop()  # the acknowledgement needs the tap
    assert b"CURVE" in seen
    assert len(seen) > 500
    for word in (b"its-name", b"header", b"its-group", b"hello", b"its-payload", b"X-ZYRE"):
        assert word not in seen
        assert word not in beacon


class Tap:
    """Relays a connection, and keeps a copy of its data."""

    def __init__(self, address, port, seen):
        self.server = socket.create_server((address, 0))
        self.endpoint = f"tcp://{address}:{self.server.getsockname()[1]}"
        self.target = (address, port)
        self.seen = seen
        self.open = [self.server]
        self.threads = [threading.Thread(target=self._accept)]

    def __enter__(self):
        self.threads[0].start()
        return self

    def __exit__(self, *about):
        for end in self.open:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()
        for thread in self.threads:
            thread.join()

    def _accept(self):
        try:
            near, _ = self.server.accept()
        except OSError:
            return
        far = socket.create_connection(self.target)
        self.open += [near, far]
        self.threads.append(threading.Thread(target=self._pump, args=(far, near)))
        self.threads[-1].start()
        self._pump(near, far)

    def _pump(self, source, sink):
        with suppress(OSError):
            while data := source.recv(65536):
                self.seen += data
                sink.sendall(data)


def test_the_secret_appears_in_no_output(nodes, tmp_path):
    one, two = nodes("one", journal=tmp_path / "journal"), nodes("two")
    meet(one, two)
    one.stop()
    keys = cluster_keys(SECRET)
    member = pair_from(keys.member)
    journal = (tmp_path / "journal").read_bytes()
    held = [one, runtime_of(one).protection, one._host.machine._profile]
    shown = repr([*held, *(vars(runtime_of(one).protection).items())])
    for told in (SECRET, member.secret, keys.beacon.hex()):
        assert told.encode() not in journal
        assert told not in shown


@pytest.mark.parametrize("secured_by", ["secret", "certificate"])
def test_a_journal_of_a_secured_node_replays_without_its_keys(nodes, tmp_path, secured_by):
    options = {"secret": SECRET}
    if secured_by == "certificate":
        options = {"secret": None, "certificate": zyre.new_certificate(), "access": "*"}
    one, two = nodes("one", journal=tmp_path / "journal", **options), nodes("two", **options)
    nodes("bare", secret="")
    meet(two, one)
    until(lambda: count(one, "beacon_open"), "an open node")
    two.stop()
    expect(one, zyre.Exit, peer=two.uuid)
    one.stop()
    kinds = [type(event) for moment in Replay(tmp_path / "journal") for event in moment.events]
    assert {zyre.Enter, zyre.Whisper, zyre.Refused, zyre.Exit} <= set(kinds)


@pytest.mark.slow
def test_no_command_takes_the_secret_as_an_argument():
    """Other users could see it in the process list."""
    command = [sys.executable, "-m", "zyre", "peers", "--interface", "va", "--port", str(unused_port())]
    environment = {**os.environ, "ZYRE_SECRET": SECRET}
    with subprocess.Popen([*command, "--wait", "0.3"], env=environment, stdout=-1, stderr=-1) as process:
        shown = Path(f"/proc/{process.pid}/cmdline").read_bytes()
        process.communicate(timeout=PATIENCE)
    assert SECRET.encode() not in shown
    assert process.returncode == 1


@pytest.mark.slow
@pytest.mark.interop
@pytest.mark.parametrize("kind", ["libzyre", "pyre"])
def test_nodes_of_other_implementations_are_undisturbed_and_refused(nodes, port, kind):
    require(kind)
    with ReferencePeer(kind, port=port) as peer, ReferencePeer(kind, port=port) as other:
        peer.wait_for("ENTER", peer=other.uuid)
        one = nodes("one")
        assert expect(one, zyre.Refused, address="10.77.0.1").code == "open peer"
        two = nodes("two")
        meet(one, two)
        peer.never("ENTER", within=0, peer=one.uuid)
        peer.whisper(other.uuid, b"alive")
        other.wait_for("WHISPER", peer=peer.uuid, content=[b"alive"])
    assert len(one.peers) == 1


def test_a_secret_and_a_certificate_exclude_each_other():
    with pytest.raises(zyre.InvalidConfig, match="one of them"):
        zyre.Node(secret=SECRET, certificate=zyre.new_certificate(), access="*")
    with pytest.raises(zyre.InvalidConfig, match="certificate"):
        zyre.Node(secret=SECRET, interface="va").set_access("*")


def test_a_unicast_beacon_names_its_source_address(attacker):
    own, theirs = (BeaconSeal(SecretProof(b"k" * 32), uuid * 16, 300.0, 10) for uuid in (b"o", b"t"))
    beacons = SealedBeacons(attacker.port, [LO], own, b"", lambda code, address: None)
    there = attacker._open("10.77.1.1", attacker.port)  # a socket that is bound to an address gets the unicasts to it
    there.settimeout(PATIENCE)
    with closing(beacons):
        beacons.targets = ("10.77.1.1", "nowhere")
        beacon = encode_beacon(Beacon(b"o" * 16, 5, b"p" * 32))
        beacons.broadcast(beacon)
        data, source = there.recvfrom(2000)
        assert source[0] != "127.0.0.1"
        assert theirs.unseal(data, source[0], time.time()) == beacon


def test_waiting_beacons_with_the_former_secret_are_not_reported(attacker):
    told = []
    old, new = (cluster_keys(secret) for secret in (SECRET, "another one, and as long"))
    member = SecretProtection((old, new), b"o" * 16, zyre.NodeConfig())
    theirs = BeaconSeal(SecretProof(old.beacon), b"t" * 16, 300.0, 10)
    beacon = encode_beacon(Beacon(b"t" * 16, 5, b"p" * 32))
    member.refuse = lambda code, address: told.append(code)
    beacons = member.beacon_sockets(attacker.port, [LO])
    with closing(beacons):
        assert beacons.unwrap([(theirs.seal(beacon, ("127.0.0.1",), time.time() - 2), ("127.0.0.1", 1))])
        late = theirs.seal(beacon, ("127.0.0.1",), time.time() - 1)
        member.use((new,))
        assert beacons.unwrap([(late, ("127.0.0.1", 1))]) == []
        assert told == []
        younger = theirs.seal(beacon, ("127.0.0.1",), time.time() + 1)
        assert beacons.unwrap([(younger, ("127.0.0.1", 1))]) == []
        assert told == ["wrong secret"]


def protection_of(*secrets, **config):
    return module.SecretProtection(tuple(map(cluster_keys, secrets)), bytes(16), zyre.NodeConfig(**config))


def with_peer(protection):
    """Let a peer greet with the present secret. Returns the peer."""
    peer = zyre.Peer(
        zyre.PeerId("1" * 32), "peer", "tcp://10.77.0.2:5", {"X-PUBLICKEY": "shown"}, frozenset(), "beacon"
    )
    protection._roster, protection._report = lambda: zyre.Roster({peer.uuid: peer}), Mock()
    protection.on_hello("10.77.0.2", protection.link_keys.public, identity_frame(peer.uuid.octets), b"")
    return peer


def test_a_peer_with_the_former_secret_lags_and_is_refused_when_that_secret_ends():
    protection, (old, new) = protection_of(SECRET), map(cluster_keys, (SECRET, "another secret"))
    peer = with_peer(protection)
    refusal = call(PeerJudged(peer.uuid, "wrong secret", None))
    for clusters, lagging, is_refused in (
        ((old, new), (), False),
        ((new, old), (peer,), False),
        ((new,), (peer,), True),
    ):
        protection.use(clusters)
        assert (protection.lagging(), refusal in protection._report.mock_calls) == (lagging, is_refused)


def test_for_a_minute_after_a_change_only_beacons_with_the_known_key_count(virtual):
    clock, protection = virtual(module), protection_of(SECRET)
    peer = with_peer(protection)
    protection.use((cluster_keys("another secret"),))
    for clock.at, expected in ((160.0, [True, False]), (161.0, [True, True])):
        assert [protection.expects(peer.uuid, key) for key in ("shown", "other")] == expected


def test_older_beacons_are_excused_for_a_minute(virtual):
    clock, change = virtual(module), module.SecretChange()
    change.note()
    for clock.at, is_excused in ((159.0, True), (160.0, False)):
        assert change.excuses("wrong secret", 99_000) == is_excused


@pytest.mark.parametrize(("port", "is_derived"), [("5", True), ("*", False)])
def test_only_a_fixed_port_has_a_key_that_follows_from_the_secret(port, is_derived):
    one, two = (protection_of(SECRET, endpoint=f"tcp://127.0.0.1:{port}") for _ in range(2))
    assert (one.public_key == two.public_key) == is_derived


def test_a_hub_has_the_key_in_its_endpoint():
    assert protection_of(SECRET).hub_key_at(Endpoint("tcp", "10.77.0.2", 5).with_key("a" * 40)) == "a" * 40


def test_a_new_secret_has_eight_groups_of_four_letters():
    assert re.search(r"([a-z2-7]{4}-){8}", new_secret())


def test_the_file_of_secrets_is_read_every_two_seconds(virtual):
    clock, protection = virtual(module), protection_of(SECRET)
    protection.file = Mock(changed=tuple)
    protection.alarm.callback()
    assert protection.alarm.deadline == clock.at + 2.0
