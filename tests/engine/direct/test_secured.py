"""Direct connections of secured nodes, on real sockets: their kinds, a recorder, and faults on the wire."""

import random
import socket
import threading
from contextlib import suppress
from dataclasses import replace

import pytest

import zyre
from tests.engine.direct.helpers import SECRET, await_data_connections, connected, connection_of, receive
from tests.engine.direct.wire_faults import FAULTS, Relay, recording
from tests.engine.helpers import meet_all
from tests.support.clusters import look
from tests.support.nodes import drain, expect, maker, meeting, until
from tests.support.patience import PATIENCE
from zyre.core.membership import direct_links
from zyre.engine.direct import handshakes, links, opening
from zyre.engine.direct.ciphers import AES_GCM, CHACHA20_POLY1305, NO_CIPHER
from zyre.engine.direct.encrypted_connection import EncryptedConnection
from zyre.engine.direct.states import FULL
from zyre.engine.security.authority import save_revoked
from zyre.engine.transport.transport import ZmqTransport
from zyre.sim.replay import Replay
from zyre.wire import zre

pytestmark = [pytest.mark.lan, pytest.mark.veth]
only_linux = pytest.mark.only_on_linux("has no abstract Unix domain sockets")

MODES = ["secret", "certificates", "authority"]


@pytest.fixture
def far(monkeypatch):
    """Let nodes connect as if they ran on different computers."""
    monkeypatch.setattr(ZmqTransport, "is_own_address", lambda transport, host: False)
    monkeypatch.setattr("zyre.files.own_node.OwnNode.is_near", lambda self, peer: False)


@pytest.fixture
def soon(monkeypatch):
    """Short pauses between direct connections, and quick checks for missing records."""
    for name in ("_REOFFER_DELAY", "_FIRST_BACKOFF", "_MAX_BACKOFF"):
        monkeypatch.setattr(direct_links, name, 0.05)
    monkeypatch.setattr(links, "_RECORD_CHECK_INTERVAL", 0.1)
    monkeypatch.setattr(opening, "_HANDSHAKE_TIMEOUT", 1.0)  # a full ZeroMQ link may refuse an offer


@pytest.fixture
def relay(far, monkeypatch):
    monkeypatch.setattr(opening, "ways_to", made := Relay())
    yield made
    made.close()


@pytest.fixture
def cluster(lab, unpair):
    """Starts nodes in a mode, and lets them meet."""
    unpair()
    options = {
        "open": lambda name: {"open": True},
        "secret": lambda name: {"secret": SECRET},
        "certificates": lambda name: {"certificate": zyre.new_certificate(), "access": "*"},
        "authority": lambda name: {"membership": lab.member(name)},
    }
    timing = zyre.Timing(beacon=0.1, send_patience=PATIENCE)  # queues fill up while records are withheld
    with maker(interface="va", config=zyre.NodeConfig(timing=timing)) as start:

        def make(mode, names=("alice", "bob")):
            nodes = [start(name, **options[mode](name)) for name in names]
            meet_all(*nodes)
            return nodes

        yield make


def exchange(alice, bob):
    for size in (0, 100, 65_536, 131_073, 900_000, 3_000_000):
        body = random.Random(size).randbytes(size)
        alice.whisper(bob, body, b"tail")
        bob.whisper(alice, body)
        assert expect(bob, zyre.Whisper).content == (body, b"tail")
        assert expect(alice, zyre.Whisper).content == (body,)


@only_linux
@pytest.mark.parametrize("mode", MODES)
def test_processes_of_one_user_talk_in_plain_over_a_unix_socket(cluster, mode):
    alice, bob = cluster(mode)
    connection = connected(alice, bob)
    assert connection.socket.family == socket.AF_UNIX
    assert not isinstance(connection, EncryptedConnection)
    exchange(alice, bob)
    assert {alice.peers[bob.uuid].link, bob.peers[alice.uuid].link} <= {"direct", "shared memory"}


@only_linux
def test_processes_of_two_users_encrypt(cluster, monkeypatch):
    monkeypatch.setattr(opening, "is_own_user", lambda connection: False)
    alice, bob = cluster("secret")
    assert isinstance(connected(alice, bob), EncryptedConnection)
    exchange(alice, bob)


@pytest.mark.parametrize("cipher", [AES_GCM, CHACHA20_POLY1305])
@pytest.mark.parametrize("mode", MODES)
def test_computers_encrypt(cluster, far, monkeypatch, mode, cipher):
    monkeypatch.setattr(handshakes, "fastest_cipher", lambda: cipher)
    alice, bob = cluster(mode)
    connection = connected(alice, bob)
    exchange(alice, bob)
    assert connection.written > 10
    assert connection is connection_of(alice, bob)
    assert "direct_altered" not in bob.statistics().violations


@pytest.mark.parametrize("is_near", [pytest.param(True, marks=only_linux), False])
def test_without_cryptography_only_plain_unix_sockets_are_used(cluster, monkeypatch, is_near):
    monkeypatch.setattr(ZmqTransport, "is_own_address", lambda transport, host: is_near)
    monkeypatch.setattr(handshakes, "ciphers", dict)
    for module in (handshakes, links):
        monkeypatch.setattr(module, "fastest_cipher", lambda: NO_CIPHER)
    alice, bob = cluster("secret")
    if is_near:
        connected(alice, bob)
    exchange(alice, bob)
    assert alice.peers[bob.uuid].link in (("direct", "shared memory") if is_near else ("zeromq",))


@pytest.mark.parametrize("mode", ["open", *MODES])
@pytest.mark.only_on_linux("has no packet sockets")
def test_a_recorder_in_the_network_finds_no_content(cluster, far, soon, monkeypatch, tmp_path, mode):
    """Messages and a file travel before, during and after changes of the way. The open cluster tests the recorder."""
    words = [b"short and confidential", b"long and confidential", b"a confidential file"]
    noise = random.Random(1).randbytes  # compression would hide the word in an open cluster, too
    (tmp_path / "file").write_bytes(b"".join(words[2] + noise(4000) for _ in range(1000)))
    requests = await_data_connections(monkeypatch)
    with recording() as packets:
        alice, bob = cluster(mode)
        for _ in range(3):
            for _ in range(100):
                alice.whisper(bob, words[0])
            alice.whisper(bob, words[1] * 4000, b"last")
            expect(bob, zyre.Whisper, content=(words[1] * 4000, b"last"))
            connection = connected(alice, bob)
            alice.whisper(bob, words[0])
            connection.socket.shutdown(socket.SHUT_RDWR)
            until(lambda connection=connection: not connection.is_open)
        connected(alice, bob)
        bob.files.receive(tmp_path / "in", accept="always")
        assert alice.files.send("bob", tmp_path / "file").wait(PATIENCE)
    assert "read" in requests
    assert len(packets) > 200_000
    assert [word in packets for word in (*words, b"alice")] == [mode == "open"] * 4


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_in_the_last_record_ends_the_connection_and_loses_nothing(relay, cluster, monkeypatch, fault):
    monkeypatch.setattr(links, "_RECORD_CHECK_INTERVAL", 0.2)
    alice, bob = cluster("secret")
    connections = connected(alice, bob), connection_of(bob, alice)
    relay.choose = lambda: None if relay.faults else fault
    alice.whisper(bob, b"0")
    assert receive(bob, 1) == [0]
    until(lambda: not any(connection.is_open for connection in connections), "the end of the connection")
    alice.whisper(bob, b"1")
    assert receive(bob, 1) == [1]
    assert alice.peers[bob.uuid].link == bob.peers[alice.uuid].link == "zeromq"
    assert sum(node.statistics().violations.get("direct_altered", 0) for node in (alice, bob)) >= 1


def test_a_full_connection_repeats_a_lost_count_of_its_records(relay, cluster, monkeypatch):
    monkeypatch.setattr(links, "_RECORD_CHECK_INTERVAL", 0.1)
    alice, bob = cluster("secret")
    connection, lost = connected(alice, bob), []
    until(lambda: bob._host.ask(lambda machine: machine.directory.by_id[alice.uuid].direct.was_read), "silence of bob")
    with monkeypatch.context() as patch:
        patch.setattr(bob._host._direct, "expect", lambda link, records: lost.append(records))
        relay.choose = lambda: None if relay.faults else "withheld"
        for number in range(1500):
            assert alice.whisper(bob, b"%d" % number, bytes(5000))
        until(lambda: connection.window is FULL and connection.written in lost, "the last count")
    assert receive(bob, 1500) == list(range(1500))


@pytest.mark.full
@pytest.mark.parametrize("seed", range(3))
def test_ten_thousand_messages_survive_random_faults(relay, cluster, soon, seed):
    alice, bob = cluster(MODES[seed])
    chance = random.Random(seed)
    sizes = [chance.choice((0, 32, 32, 32, 1000, 5000)) if chance.random() < 0.99 else 200_000 for _ in range(10_000)]
    messages = [(b"%d" % number, chance.randbytes(size)) for number, size in enumerate(sizes)]
    arrived = {alice: [], bob: []}

    def take(node):
        with suppress(zyre.RecvTimeout):
            while len(arrived[node]) < len(messages):
                event = node.recv(PATIENCE)
                if not isinstance(event, (zyre.Evasive, zyre.Silent)):
                    arrived[node].append(event.content if isinstance(event, zyre.Whisper) else event)

    def choose():
        if is_due.is_set() or chance.random() < 0.02:
            is_due.clear()
            return chance.choice(list(FAULTS))
        return None

    is_due = threading.Event()
    readers = [threading.Thread(target=take, args=(node,)) for node in arrived]
    connected(alice, bob)
    for node in arrived:
        drain(node)
    relay.choose = choose
    for reader in readers:
        reader.start()
    for number, frames in enumerate(messages):
        if not number % 250:
            until(lambda: not is_due.is_set() and connection_of(alice, bob), "a fault and a new direct connection")
            is_due.set()  # a fast computer puts many messages into one record, so chance alone brings few faults
        assert alice.whisper(bob, *frames)
        assert bob.whisper(alice, *frames)
    for reader in readers:
        reader.join()
    for got in arrived.values():
        wrong = [(at, repr(one)[:80]) for at, (one, sent) in enumerate(zip(got, messages, strict=False)) if one != sent]
        assert not wrong, wrong[:5]
        assert len(got) == len(messages)
    assert len(relay.faults) >= 20


def test_a_program_that_does_not_read_is_not_taken_for_an_attack(far, monkeypatch):
    checks = []
    is_stalled = EncryptedConnection.is_stalled
    monkeypatch.setattr(links, "_RECORD_CHECK_INTERVAL", 0.01)
    monkeypatch.setattr("zyre.engine.direct.encrypted_connection._MAX_STALLED_CHECKS", 10)
    monkeypatch.setattr(EncryptedConnection, "is_stalled", lambda *a, **k: checks.append(1) or is_stalled(*a, **k))
    limits = zyre.Limits(link_messages=200, link_bytes=1 << 20, mailbox_messages=300, mailbox_patience=600.0)
    config = zyre.NodeConfig(limits=limits, timing=zyre.Timing(stall=600.0))
    with meeting("alice", "bob", secret=SECRET, config=config) as (alice, bob):
        connection, sent = connected(alice, bob), 0

        def fill():
            nonlocal sent
            with suppress(zyre.WouldBlock):
                alice.whisper_nowait(bob, b"%d" % sent, bytes(2000))
                sent += 1
            return bob._host._backpressure.paused

        until(fill, "a full event queue")
        before = len(checks)
        until(lambda: fill() and len(checks) > before + 100)
        assert receive(bob, sent) == list(range(sent))
        assert connection.is_open


def test_revocations_travel_on_direct_connections_and_end_them(cluster, far, lab):
    one, two, bad = cluster("authority", ("one", "two", "bad"))
    connected(one, two)
    theirs = [connected(node, bad) for node in (one, two)]
    lab.authority.revoke("bad")
    save_revoked(lab.root / "one", lab.authority.revoked)
    look(one)
    for node, connection in zip((one, two), theirs, strict=True):
        expect(node, zyre.Exit, peer=bad.uuid, reason="revoked")
        assert not node._host.ask(lambda machine, connection=connection: connection.is_open)


def repeat_hello(node, peer, **changes):
    """Send HELLO again, as a node does to a silent peer, and a whisper after it."""

    def send(machine):
        record = machine.directory.by_id[peer.uuid]
        hello = zre.decode_hello(zre.pack_header(zre.HELLO, 1) + machine._own_hello.hello_to(record, answer=""))
        machine._delivery.send(record, zre.HELLO, zre.encode_hello(replace(hello, **changes)))
        node._host._driver._settle()

    node._host.ask(send)
    node.whisper(peer, b"after")


@pytest.mark.parametrize("mode", MODES)
def test_a_repeated_hello_on_a_direct_connection_changes_nothing(cluster, mode):
    alice, bob = cluster(mode)
    connection = connected(alice, bob)
    drain(bob)
    repeat_hello(alice, bob)
    assert bob.recv(PATIENCE).content == (b"after",)
    assert any(frames[0][2] == zre.HELLO for frames in connection._unacked)


def test_a_hello_on_a_direct_connection_gains_no_permission(lab):
    with maker(interface="va") as start:
        alice = start("alice", membership=lab.member("alice", groups="lab-*"))
        bob = start("bob", membership=lab.member("bob"))
        meet_all(alice, bob)
        connected(alice, bob)
        repeat_hello(alice, bob, groups=("lab-1", "secrets"))
        expect(bob, zyre.Whisper, content=(b"after",))
        assert set(bob.peers[alice.uuid].groups) == {"lab-1"}


def test_a_greeting_may_be_faster_than_the_acceptance(cluster, monkeypatch):
    accept, held = opening.Opener.accept, []
    monkeypatch.setattr(opening.Opener, "accept", lambda *arguments: held.append(arguments))
    monkeypatch.setattr(opening, "_HANDSHAKE_TIMEOUT", 10 * PATIENCE)
    alice, bob = cluster("secret")
    alice.whisper(bob, b"0")
    assert receive(bob, 1) == [0]
    until(lambda: held and any(len(one.arrived) == 49 for one in tuple(held[0][0]._attempts.values())))
    accept(*held[0])
    connected(alice, bob)


def test_silent_strangers_do_not_keep_the_peer_out(cluster, far, monkeypatch):
    ways_to, strangers = opening.ways_to, []

    def crowd_first(host, port, name):
        # The peer may dial IPv4 or IPv6. At the other listener, strangers would not be in its way.
        strangers.extend(socket.create_connection((host, port), PATIENCE) for _ in range(20))
        return ways_to(host, port, name)

    monkeypatch.setattr(opening, "_MAX_UNAUTHENTICATED_CONNECTIONS", 4)
    monkeypatch.setattr(opening, "_HANDSHAKE_TIMEOUT", 10 * PATIENCE)
    monkeypatch.setattr(opening, "ways_to", crowd_first)
    alice, bob = cluster("secret")
    try:
        connected(alice, bob)
        assert strangers[0].recv(1) == b""
    finally:
        for stranger in strangers:
            stranger.close()


@pytest.mark.parametrize("contents", [True, False])
def test_a_journal_replays_direct_connections_and_has_none_of_their_secrets(far, soon, tmp_path, monkeypatch, contents):
    secrets, derive = [], handshakes.derive_keys
    monkeypatch.setattr(handshakes, "derive_keys", lambda *some: secrets.extend(some[0]) or derive(*some))
    path = tmp_path / "journal"
    with maker(interface="va", secret=SECRET) as start:
        alice, bob = start("alice", journal=path, journal_contents=contents), start("bob")
        meet_all(alice, bob)
        for first, second in ((alice, bob), (bob, alice)):
            connection = connected(first, second)
            for number in range(600):
                alice.whisper(bob, b"%d" % number, b"confidential" * (9000 if number % 100 == 0 else 1))
                bob.whisper(alice, b"%d" % number)
                if number == 300:
                    connection.socket.shutdown(socket.SHUT_RDWR)
            assert receive(alice, 600) == receive(bob, 600) == list(range(600))
        alice.stop()
    replay = Replay(path)
    events = [event for moment in replay for event in moment.events]
    assert sum(isinstance(event, zyre.Whisper) for event in events) == 1201
    assert replay._host.refused == {}
    assert not replay._direct_links.answers
    assert replay._driver.machine.counters.sent == alice._host.machine.counters.sent
    recorded = path.read_bytes()
    assert len(secrets) >= 8
    assert not [secret for secret in secrets if secret in recorded or secret.hex().encode() in recorded]
    assert (b"confidential" in recorded) == contents
