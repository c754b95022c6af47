"""The file of known peers: restarted nodes find others without beacons, and outdated entries do no harm."""

import errno
import json
import socket
import threading
import time
from unittest.mock import Mock

import pytest

import zyre
from tests.support import network
from tests.support.features import has_mode
from tests.support.nodes import expect, until, unused_port
from zyre.engine.discovery import known_peers
from zyre.engine.discovery.known_peers import KnownPeers, read_places, write_places

pytestmark = pytest.mark.lan

NOW = 1_790_000_000.0
UUID = "0123456789ABCDEF" * 2
SOON = zyre.Timing(handshake=0.5)


def node(name, **options):
    return zyre.Node(name, port=0, interface="lo", **options)


def test_a_node_that_starts_again_finds_the_others(tmp_path):
    file = tmp_path / "state" / "peers"
    with node("one") as one, node("two", join=one.endpoint):
        with node("three", join=one.endpoint, remember=file) as three:
            expect(three, zyre.Enter, name="two")
        assert has_mode(file, 0o600)
        assert len(read_places(file, NOW + 1e9)) == 2, "one start with a wrong clock loses no address"
        with node("three again", remember=file) as again:
            until(lambda: {peer.name for peer in again.peers} == {"one", "two"})
            assert {peer.found_by for peer in again.peers} <= {"remembered", "introduced", "hello"}


def test_the_file_stays_where_it_was_when_the_program_changes_its_folder(tmp_path, monkeypatch):
    """Regression test: the file was written in the new folder, and was missing at the next start."""
    monkeypatch.chdir(tmp_path)
    with node("one") as one, node("two", join=one.endpoint, remember="peers") as two:
        (tmp_path / "elsewhere").mkdir()
        monkeypatch.chdir(tmp_path / "elsewhere")
        expect(two, zyre.Enter, name="one")
    assert str(one.uuid) in (tmp_path / "peers").read_text()


def test_the_file_survives_a_killed_process(tmp_path, monkeypatch):
    monkeypatch.setattr(known_peers, "_SAVE_INTERVAL", 0.05)
    file = tmp_path / "peers"
    monkeypatch.setenv("ZYRE_REMEMBER", str(file))
    with node("two") as two:
        monkeypatch.delenv("ZYRE_REMEMBER")
        with node("one") as one:
            two.connect(one.endpoint)
            expect(two, zyre.Enter, name="one")
            until(lambda: str(one.uuid) in file.read_text() if file.exists() else False)


def test_a_file_that_cannot_be_written_causes_one_warning(tmp_path, monkeypatch, caplog):
    attempts = []

    def fail(path, places):
        attempts.append(path)
        raise OSError(errno.EROFS, "Read-only file system")

    monkeypatch.setattr(known_peers, "_SAVE_INTERVAL", 0.02)
    monkeypatch.setattr(known_peers, "write_places", fail)
    with node("two") as two, node("one", remember=tmp_path / "peers") as one:
        one.connect(two.endpoint)
        until(lambda: len(attempts) > 3)
    assert caplog.messages == [f"cannot save the known peers in {tmp_path / 'peers'}: Read-only file system"]


def test_one_remaining_peer_introduces_new_ones(tmp_path):
    """One of the old peers is left, and there are new ones."""
    file = tmp_path / "peers"
    with node("left") as left, node("new", join=left.endpoint) as new:
        gone = {f"{number:032X}": (f"tcp://127.0.0.1:{unused_port()}", time.time()) for number in range(1, 9)}
        write_places(file, {**gone, str(left.uuid): (left.endpoint, time.time())})
        with node("one", remember=file) as one:
            until(lambda: {peer.name for peer in one.peers} == {"left", "new"})
            until(lambda: one.statistics().pending == 0, "nobody is waited for who did not answer")
        assert new.statistics().violations == {}


@pytest.mark.only_on_linux("has no network namespaces")
def test_peers_are_found_when_the_network_comes_after_the_node(tmp_path):
    """Regression test: a service that started together with its computer tried the addresses once, and too early."""
    file = tmp_path / "peers"
    with zyre.Node("server", port=0, interface="*") as server:
        write_places(file, {str(server.uuid): (f"tcp://10.79.9.1:{server.endpoint.rpartition(':')[2]}", time.time())})
        with zyre.Node("robot", port=0, interface="*", remember=file) as robot:
            until(lambda: not any(thread.name == "zyre-remember" for thread in threading.enumerate()))
            assert not robot.peers
            network.add_veth("zlate0", "zlate1", "10.79.9.1/24")
            try:
                expect(robot, zyre.Enter, name="server")
            finally:
                network.delete_link("zlate0")


@pytest.mark.slow
def test_secured_nodes_are_found_again(tmp_path):
    file, options = tmp_path / "peers", {"secret": "correct horse battery"}
    with node("one", **options) as one:
        with node("two", remember=file, **options) as two:
            two.connect(one.endpoint, public_key=one.public_key)
            expect(two, zyre.Enter, name="one")
        assert one.public_key in file.read_text(), "which is no secret"
        with node("two again", remember=file, **options) as two:
            expect(two, zyre.Enter, name="one")


@pytest.mark.parametrize("secret", [None, "correct horse battery"])
@pytest.mark.veth
def test_a_peer_with_a_new_address_is_found(tmp_path, secret):
    """The peer has its old identity with a new key and address. The outdated entry must not prevent a connection."""
    file, port = tmp_path / "peers", unused_port()
    options = {"port": port, "interface": "va", "secret": secret or ""}
    with socket.create_server(("127.0.0.1", 0)) as stranger, zyre.Node("one", uuid=UUID, **options):
        key = "|" + "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7" if secret else ""
        write_places(file, {UUID: (f"tcp://127.0.0.1:{stranger.getsockname()[1]}{key}", time.time())})
        with zyre.Node("two", remember=file, config=zyre.NodeConfig(timing=SOON), **options) as two:
            assert expect(two, zyre.Enter, name="one").address.startswith("tcp://10.77.")
            assert not two.statistics().violations


@pytest.mark.parametrize(
    "text",
    [
        "",
        "{",
        "[]",
        '{"peers": 7}',
        '{"peers": [7, [], ["x", "y", "z"], [1, 2, 3]]}',
        "[" * 5000,
        "\xff",
        "0" * 200_000,
    ],
)
def test_invalid_files_are_ignored(tmp_path, text):
    file = tmp_path / "peers"
    file.write_text(text, "latin-1")
    assert read_places(file, NOW) == {}
    with node("one", remember=file):
        pass


@pytest.mark.parametrize(
    ("place", "seen", "kept"),
    [
        ("tcp://10.0.0.7:1", NOW - 6 * 86400, True),
        ("tcp://10.0.0.7:1", 0, True),  # the clock was wrong then, or is wrong now
        ("tcp://10.0.0.7:1", NOW + 1e9, True),
        ("tcp://*:1", NOW, False),
        ("ipc:///tmp/x", NOW, False),
    ],
)
def test_only_invalid_addresses_are_ignored(tmp_path, place, seen, kept):
    file = tmp_path / "peers"
    file.write_text(json.dumps({"zyre": 1, "peers": [[UUID, place, seen]]}))
    assert bool(read_places(file, NOW)) is kept


def test_the_peers_seen_last_are_kept(tmp_path):
    file = tmp_path / "peers"
    entries = [[f"{number:032X}", f"tcp://10.0.0.7:{number}", NOW - number] for number in range(1, 200)]
    file.write_text(json.dumps({"zyre": 1, "peers": entries}))
    places = read_places(file, NOW)
    assert [place for place, _ in places.values()] == [f"tcp://10.0.0.7:{number}" for number in range(1, 65)]
    write_places(file, places)
    assert read_places(file, NOW) == places


def test_an_unwritable_file_does_not_disturb_the_node(tmp_path):
    with node("one") as one, node("two", remember=tmp_path) as two:
        two.connect(one.endpoint)
        expect(two, zyre.Enter)
    with pytest.raises(zyre.InvalidConfig, match="remember"):
        zyre.Node(remember=7)


def test_addresses_are_saved_every_five_seconds_and_tried_a_second_after_a_move(virtual, tmp_path, monkeypatch):
    time, jobs = virtual(known_peers), []
    monkeypatch.setattr(KnownPeers, "_in_background", lambda self, job: jobs.append((time.at, job.__name__)))
    known = KnownPeers(tmp_path / "peers", Mock())
    known.open()
    time.ring(known.alarm)
    for _ in range(2):
        known.try_again(("10.77.0.1",))
        time.ring(known.alarm)
    known.close()
    assert [at for at, job in jobs if job == "_save"] == [105.0, 111.0, 111.0]
    assert [at for at, job in jobs if job != "_save"] == [100.0, 106.0]
