"""A host with devices that restart, move, fall silent or break the rules."""

import json
import random
import socket
import threading
from itertools import pairwise

import pytest

import zyre
from tests.devices.raw import RawDevice, record
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.lan

LIGHT = {"HOME": {"keys": ["light"]}}


@pytest.fixture(autouse=True)
def without_the_wait_for_peers(monkeypatch):
    monkeypatch.setattr("zyre.devices.host._DISCOVERY_DELAY", 0)


@pytest.fixture(autouse=True)
def with_time_for_handovers(monkeypatch):
    monkeypatch.setattr("zyre.devices.session._HANDOVER_TIMEOUT", 2 * PATIENCE)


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
        laptop.request("bulb", "any", bytes(61_000), timeout=PATIENCE)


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
    monkeypatch.setattr("zyre.devices.mailbox._MAX_DELIVERIES_PER_KIND", 2)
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


@pytest.fixture
def attic(new_host):
    return new_host("attic")


@pytest.fixture
def handovers(monkeypatch):
    """Holds handovers back until this event is set."""
    release, encode = threading.Event(), zyre.devices.gateway.encode_handover
    monkeypatch.setattr(
        "zyre.devices.gateway.encode_handover", lambda *given: release.wait(PATIENCE) and encode(*given)
    )
    yield release
    release.set()


@pytest.fixture
def unconfirmed(host, attic, laptop, connect):
    """The first of two deliveries that wait at the host, which has also dropped a message."""
    device = connect(host)
    device.confirmed("sync", n=5)
    laptop.whisper("bulb", "first")
    head = device.next(confirm=False)
    laptop.whisper("bulb", "second", b"", b"\xff")
    laptop.whisper("bulb", bytes(2000))
    wait_for_the_mailbox(laptop)
    attic._node.wait_for("bulb", timeout=PATIENCE)
    return head


def contents_and_losses(device, count):
    heads = [device.next() for _ in range(count)]
    return [b"|".join(head["content"]) for head in heads if head["content"]], sum(h.get("missed", 0) for h in heads)


def test_a_move_keeps_order_numbers_and_losses(running, attic, laptop, port, unconfirmed, handovers):
    device = running(RawDevice(attic))
    device.send("hello", name="bulb", life="1", port=port)
    until(lambda: laptop.peers["bulb"].via == attic._node.uuid)
    laptop.whisper("bulb", bytes(1000))
    wait_for_the_mailbox(laptop)
    handovers.set()
    welcome = device.read()
    assert (welcome["got"], welcome["waiting"], device.next()) == (5, 4, unconfirmed)
    assert contents_and_losses(device, 3) == ([b"second||\xff", bytes(1000)], 1)


def test_a_move_after_a_crash_repeats_nothing(attic, connect, unconfirmed):
    device = connect(attic, life="2")
    assert (device.welcome["got"], contents_and_losses(device, 2)) == (0, ([b"second||\xff"], 2))


def test_a_late_handover_delays_and_repeats_nothing(attic, connect, unconfirmed, handovers, monkeypatch):
    monkeypatch.setattr("zyre.devices.session._HANDOVER_TIMEOUT", 0)
    device = connect(attic)
    handovers.set()
    assert contents_and_losses(device, 2) == ([b"second||\xff"], 2)


def test_a_device_hears_of_a_host_that_exits_just_as_it_moves(host, attic, connect, unconfirmed, monkeypatch):
    enter = zyre.devices.gateway.Gateway._enter

    def enter_after_the_exit(gateway, hello, rights):
        host._node.stop()
        until(lambda: not attic._node.peers.named("hall"))
        return enter(gateway, hello, rights)

    monkeypatch.setattr("zyre.devices.gateway.Gateway._enter", enter_after_the_exit)
    assert "messages may be lost" in connect(attic).next()["why"]


def test_malformed_handovers_are_dropped(host, laptop, connect, caplog):
    device, head = connect(host), {"life": "1", "got": 0, "unconfirmed": 0, "missed": 0}
    for messages in (None, [1], [{"sizes": [2]}], [{"peer": "", "name": "", "sizes": [1]}], [{"sizes": "x"}]):
        laptop.whisper("bulb", b"ZYH\1" + json.dumps(head | {"messages": messages}).encode(), b"ab")
    laptop.whisper("bulb", "real")
    assert device.next()["content"] == [b"real"]
    assert not [entry for entry in caplog.records if entry.levelname == "ERROR"]


def test_long_messages_wait_up_to_a_size_and_follow_the_device(host, attic, laptop, connect):
    connect(host, longest=60_000).confirmed("sleep", n=1, seconds=600)
    messages = [bytes([number]) * 60_000 for number in range(40)]
    for message in messages:
        laptop.whisper("bulb", message)
    wait_for_the_mailbox(laptop)
    attic._node.wait_for("bulb", timeout=PATIENCE)
    assert contents_and_losses(connect(attic, longest=60_000), 35) == (messages[6:], 6)


def test_the_keys_of_earlier_connections_are_forgotten(host, laptop, connect):
    device = connect(host)
    laptop.whisper("bulb", "blocks the rest")
    device.next(confirm=False)
    assert [connect(host, states={"HOME": {"keys": [key]}}).welcome["waiting"] for key in "abc"] == [2, 2, 2]


def test_an_overflow_in_the_host_is_reported(host, laptop, connect, monkeypatch):
    device = connect(host)
    monkeypatch.setattr("zyre.guests.feed.MAX_QUEUED_MESSAGES", 0)
    laptop.whisper("bulb", "dropped")
    assert device.next()["missed"] == 1


def test_a_host_that_stops_names_the_messages_of_a_sleeper(host, laptop, connect, caplog):
    connect(host).confirmed("sleep", n=1, seconds=600)
    laptop.whisper("bulb", "kept")
    wait_for_the_mailbox(laptop)
    host.close()
    until(lambda: "1 message still waiting" in caplog.text)


def test_a_restarted_device_does_not_get_the_answer_to_an_earlier_request(host, laptop, connect):
    release = threading.Event()
    laptop.service("echo")(lambda request: release.wait(PATIENCE) and request.text)
    for life in ("old", "new"):
        device = connect(host, life=life)
        device.confirmed("request", life.encode(), n=1, id=1, peer="laptop", service="echo", timeout=PATIENCE)
    release.set()
    assert device.next()["content"] == [b"new"]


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
    host.close()  # without a handover, the device must repeat its record
    until(lambda: not attic._node.peers.named("bulb"))
    connect(attic, states=LIGHT).confirmed("write", b"1", n=1, group="HOME", key="light")
    assert attic._node.state("HOME")["light"] == 2


def test_a_silent_device_leaves_and_its_host_leaves_the_group(running, host, laptop, port, monkeypatch):
    monkeypatch.setattr("zyre.devices.session._SESSION_TIMEOUT", 0.1)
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
    monkeypatch.setattr("zyre.devices.listener._MAX_PENDING_CONNECTIONS", 3)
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


def test_a_device_that_had_a_host_hears_that_messages_may_be_lost(host, laptop, connect):
    device = connect(host, again=1)
    assert (device.next()["missed"], device.welcome["waiting"]) == (0, 1)
    assert connect(host, again=1).welcome["waiting"] <= 1, "the session goes on, so there is no further gap"


def test_a_reply_that_a_device_cannot_read_becomes_an_error(host, laptop, connect):
    laptop.service("read")(lambda request: {"t": float("nan")})
    device = connect(host)
    laptop.wait_for("bulb", timeout=PATIENCE)
    device.send("request", n=1, id=1, peer="laptop", service="read", timeout=PATIENCE)
    assert "nan at ['t']" in device.next()["error"]


@pytest.mark.parametrize("subscription", [{"groups": ["NEWS"]}, {"patterns": ["NEW*"]}], ids=["group", "pattern"])
def test_a_shout_arrives_while_the_new_host_waits_for_the_session(
    running, host, attic, laptop, connect, port, handovers, subscription
):
    connect(host, **subscription)
    attic._node.wait_for("bulb", timeout=PATIENCE)
    device = running(RawDevice(attic))
    device.send("hello", name="bulb", life="1", port=port, **subscription)
    until(lambda: laptop.peers["bulb"].via == attic._node.uuid)
    laptop.shout("NEWS", "meanwhile")
    laptop.whisper("bulb", "end")
    wait_for_the_mailbox(laptop)
    handovers.set()
    assert device.read()["type"] == "welcome"
    assert device.next()["content"] == [b"meanwhile"]


def test_shouts_during_many_moves_arrive_once_or_leave_a_gap(host, attic, laptop, connect):
    def shout():
        for number in range(2000):
            laptop.shout("HOME", str(number))
            if done.wait(0.001):
                return

    done, device = threading.Event(), connect(host)
    (thread := threading.Thread(target=shout)).start()
    heads = []
    try:
        for next_host in (attic, host) * 4:
            heads += (device.next() for _ in range(60))
            device = connect(next_host)
    finally:
        done.set()
        thread.join()
    laptop.shout("HOME", "end")
    while heads[-1]["content"] != [b"end"]:
        heads.append(device.next())
    # A delivery repeats with its number if its acknowledgement has not reached the former host.
    heads = [head for head, following in pairwise(heads) if head != following]
    numbers = [int(head["content"][0]) for head in heads if head["type"] == "shout"]
    gaps = [head["missed"] for head in heads if head["type"] == "gap"]
    assert numbers == sorted(set(numbers))
    assert 0 in gaps or len(numbers) + sum(gaps) > numbers[-1]
