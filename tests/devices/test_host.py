"""A host with devices that restart, move, fall silent or break the rules."""

import random
import socket

import pytest

import zyre
from tests.devices.raw import RawDevice, record
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.lan

LIGHT = {"HOME": {"keys": ["light"]}}


@pytest.fixture(autouse=True)
def without_the_wait_for_peers(monkeypatch):
    monkeypatch.setattr("zyre.devices.host._MEETING", 0)


@pytest.fixture
def connect(running, laptop, port):
    def connect(host, **fields):
        device = running(RawDevice(host))
        device.send("hello", **{"name": "bulb", "life": "1", "groups": ["HOME"], "port": port} | fields)
        device.welcome = device.read()
        until(lambda: any(peer.via == host._node.uuid for peer in laptop.peers))
        return device

    return connect


def wait_for_the_mailbox(laptop):
    """The host refuses this request itself, after all earlier messages."""
    with pytest.raises(zyre.ServiceError, match="too long"):
        laptop.request("bulb", "any", bytes(2000), timeout=PATIENCE)


def test_bad_records_end_the_connection_before_their_rest_arrives(host, connect):
    for data, why in [
        (b"\xff\xff", "too long"),
        (record(type="shout", n=9, sizes=[3000, 3000]), "too long"),
        (record(type="shout", n=9, sizes=[-1]), "sizes"),
        (b"\0\2[]", "not a JSON object"),
        (record(type="shout"), "no number"),
        (record(type="sync", n=1) * 2, "repeated"),
    ]:
        device = connect(host)
        device.socket.sendall(data)
        assert why in device.next()["why"]


def test_odd_fields_never_raise_in_the_host(host, connect, port, caplog):
    chance = random.Random(1)
    odd = [None, True, -1, 1e300, float("nan"), 10**400, "", "\ud800", "x" * 900, [], [[]], {}, {"HOME": 1}, {"": {}}]
    hello = {"name": "odd", "id": "", "groups": [], "headers": {}, "states": LIGHT, "longest": 256, "port": port}
    usual = {"group": "HOME", "key": "light", "peer": "laptop", "service": "s", "id": 1, "timeout": 1, "seconds": 0}
    for life in range(300):
        heads = hello | {"life": str(life)}, usual | {"n": 1, "seen": 0, "error": ""}
        spoiled = chance.choice(heads)
        spoiled[chance.choice(sorted(spoiled))] = chance.choice(odd)
        kind = chance.choice(["join", "leave", "shout", "whisper", "request", "answer", "write", "sleep", "dance"])
        frame = chance.choice([b"", b"NaN", b"[" * 999, b'"\\ud800"', b"\xff"])
        with RawDevice(host) as device:
            device.socket.sendall(record(type="hello", **heads[0]) + record(frame, type=kind, **heads[1]))
            while (head := device.read())["type"] != "bye" and not head.get("got"):
                pass
    assert connect(host).welcome["type"] == "welcome"
    assert not [entry for entry in caplog.records if entry.levelname == "ERROR"]


def test_a_delivery_is_repeated_after_a_cut_but_not_after_a_crash(host, laptop, connect):
    device = connect(host)
    device.confirmed("sync", n=5)
    laptop.whisper("bulb", "reboot")
    delivery = device.next(confirm=False)
    again = connect(host)
    assert (again.welcome["got"], again.next(confirm=False)) == (5, delivery)
    assert "another device" in device.next()["why"]
    restarted = connect(host, life="2")
    assert (restarted.welcome["got"], restarted.next()["missed"]) == (0, 1)


def test_a_busy_group_displaces_no_whisper_of_a_sleeper(host, laptop, connect, monkeypatch):
    monkeypatch.setattr("zyre.devices.mailbox._MOST_WAITING", 2)
    connect(host).confirmed("sleep", n=1, seconds=600)
    laptop.whisper("bulb", "mine")
    for number in range(10):
        laptop.shout("HOME", str(number))
    wait_for_the_mailbox(laptop)
    device = connect(host, life="2")
    heads = [device.next() for _ in range(4)]
    assert [head["content"] for head in heads if head["content"]] == [[b"mine"], [b"8"], [b"9"]]
    assert sum(head.get("missed", 0) for head in heads) == 8


def test_messages_follow_a_sleeper_to_another_host(host, new_host, laptop, connect):
    connect(host).confirmed("sleep", n=1, seconds=600)
    laptop.whisper("bulb", "kept")
    wait_for_the_mailbox(laptop)
    head = connect(new_host("attic"), life="2").next()
    assert (head["name"], head["peer"], head["content"]) == ("laptop", laptop.uuid, [b"kept"])


def test_a_request_does_not_run_after_its_timeout(host, laptop, connect):
    connect(host).confirmed("sleep", n=1, seconds=600)
    with pytest.raises(TimeoutError):
        laptop.request("bulb", "open the door", timeout=0.01)
    laptop.whisper("bulb", "later")
    wait_for_the_mailbox(laptop)
    for _ in range(2):  # each Exit shows that the host has looked at its timeouts
        connect(host, name="clock").confirmed("sleep", n=1, seconds=0)
        expect(laptop, zyre.Exit, name="clock")
    assert connect(host, life="2").next()["content"] == [b"later"]


def test_a_write_counts_once_at_two_hosts(host, new_host, laptop, connect):
    home, attic = laptop.state("HOME"), new_host("attic")
    connect(host, states=LIGHT).confirmed("write", b"1", n=1, group="HOME", key="light")
    until(lambda: home.get("light") == 1)
    home["light"] = 2
    until(lambda: attic._node.state("HOME").get("light") == 2)
    connect(attic, states=LIGHT).confirmed("write", b"1", n=1, group="HOME", key="light")
    assert attic._node.state("HOME")["light"] == 2


def test_a_silent_device_leaves_and_its_host_leaves_the_group(running, host, laptop, port, monkeypatch):
    monkeypatch.setattr("zyre.devices.session._PATIENCE", 0.1)
    running(RawDevice(host)).send("hello", name="bulb", life="1", groups=["HOME"], port=port)
    expect(laptop, zyre.Exit, name="bulb")
    expect(laptop, zyre.Leave, name="hall", group="HOME")


def test_a_host_with_groups_refuses_all_others(new_host, node, connect):
    host = new_host(groups=["HOME"])
    node("safe", groups=["BANK"])
    host._node.wait_for("safe", timeout=PATIENCE)
    device = connect(host, groups=["HOME", "BANK"], states={"BANK": {"keys": ["pin"]}})
    for number, kind in enumerate(["join", "shout", "write", "whisper"], 1):
        device.send(kind, b"1", n=number, group="BANK", key="pin", peer="safe")
    device.send("whisper", b"ZYC\1", n=5, peer="laptop")
    refused = [device.next()["why"].split()[0] for _ in range(7)]
    assert refused == ["join", "state", "join", "shout", "write", "whisper", "whisper"]


def test_idle_connections_do_not_lock_a_device_out(running, host, connect, monkeypatch):
    monkeypatch.setattr("zyre.devices.listener._MOST_STRANGERS", 3)
    idle = [running(RawDevice(host)) for _ in range(5)]
    assert connect(host).welcome["type"] == "welcome"
    assert idle[0].file.read() == b""


def test_a_taken_port_is_named(laptop):
    with socket.create_server(("", 0)) as taken, pytest.raises(zyre.NetworkError, match="TCP port"):
        zyre.devices.serve(laptop, tcp_port=taken.getsockname()[1])


def test_a_host_ends_with_its_node(host, connect):
    device = connect(host)
    host._node.stop()
    assert device.file.read() == b""
