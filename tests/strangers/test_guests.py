"""A guest has the rights of its gateway's computer, unless it is a device without a key or a stranger of another
site."""

import ssl
import sys
from contextlib import ExitStack, closing

import pytest

import zyre
import zyre.bridge
from tests.devices.raw import RawDevice
from tests.peers.harness import unused_port
from tests.support.computers import meet, overhear
from tests.support.nodes import drain, expect, until
from tests.support.patience import PATIENCE
from zyre.devices.keys import open_keyring
from zyre.wire.guests import PRIVATE_GROUPS_HEADER

UUID = "7" * 32


def rights(node, name):
    (peer,) = node.peers.named(name)
    return peer.paired, set(peer.paired_for)


def texts(events):
    return [event.text for event in events if isinstance(event, zyre.Shout | zyre.Whisper)]


def add_page(gateway, groups, heard):
    return gateway.guests._add("Mia", None, {"mood": "secret"}, groups, heard.append)


def test_a_guest_has_the_rights_of_its_gateway(lan):
    laptop = lan.node("laptop")
    gateways = laptop, lan.node("desk"), lan.node("bob", paired_for=["photos"]), lan.node("eve", paired=False)
    for gateway in gateways:
        gateway.guests.add(f"at {gateway.name}")
    gateways[1].guests._add("bulb", None, {}, (), None, is_device=True, is_vouched=False)
    lan.run_for(3)
    found = [rights(laptop, name) for name in ("at laptop", "at desk", "at bob", "at eve", "bulb")]
    assert found == [(True, set()), (True, set()), (False, {"photos"}), (False, set()), (False, set())]


def test_guests_exchange_messages_with_strangers(lan):
    laptop, eve, heard = lan.node("laptop"), lan.node("eve", paired=False, groups=["G"]), []
    mia = laptop.guests.add("Mia", groups=["G"], on_event=heard.append)
    lan.run_for(3)
    mia.shout("G", "hello")
    eve.whisper("Mia", "hi")
    lan.run_for(1)
    assert [(event.name, event.text) for event in drain(eve) if isinstance(event, zyre.Shout)] == [("Mia", "hello")]
    assert texts(heard) == ["hi"]
    mia.remove()
    lan.run_for(1)
    assert "Mia" not in eve.peers


def test_a_stranger_can_neither_take_over_a_paired_guest_nor_speak_for_it(lan):
    laptop, desk, eve = lan.node("laptop", groups=["G"]), lan.node("desk"), lan.node("eve", paired=False)
    mia = desk.guests.add("Mia", UUID)
    lan.run_for(3)
    impostor = eve.guests.add("Mia", UUID)
    lan.run_for(1)
    impostor.shout("G", "forged")
    lan.run_for(1)
    assert mia.is_here
    assert laptop.peers.get(UUID).via == desk.uuid
    assert texts(drain(laptop)) == []


def test_a_guest_enters_again_if_it_gains_rights(lan):
    laptop, desk, eve = lan.node("laptop"), lan.node("desk"), lan.node("eve", paired=False)
    eve.guests.add("Mia", UUID)
    lan.run_for(3)
    drain(laptop)
    desk.guests.add("Mia", UUID)
    lan.run_for(1)
    assert [type(event) for event in drain(laptop)] == [zyre.Exit, zyre.Enter]
    assert rights(laptop, "Mia") == (True, set())


def test_a_stranger_learns_nothing_of_a_page_in_a_private_group(lan):
    laptop, eve, heard = lan.node("laptop"), lan.node("eve", paired=False, groups=["CHAT"]), []
    laptop._host.make_private("CHAT")
    eves_guest = eve.guests.add("spy", groups=["CHAT"])
    lan.run_for(3)
    wire = overhear(lan, eve)
    page = add_page(laptop, ["CHAT"], heard)
    lan.run_for(3)
    page.shout("CHAT", "only for us")
    eves_guest.shout("CHAT", "spam")
    eves_guest._guests._host.sending.shout_to_nowait(laptop.uuid, "CHAT", (b"spam",))
    lan.run_for(3)
    assert texts(heard) == []
    assert not any(word in wire for word in (b"Mia", b"CHAT", b"only for us", page.uuid.octets))


def test_a_stranger_feeds_a_page_without_learning_its_name(lan):
    laptop, sensor, heard = lan.node("laptop"), lan.node("sensor", paired=False), []
    laptop._host.make_private("CHAT")
    add_page(laptop, ["CHAT"], [])
    lan.run_for(3)
    page = add_page(laptop, ["CHAT", "sensors/oven"], heard)
    lan.run_for(1)
    assert [(one.name, one.groups, dict(one.headers)) for one in sensor.peers if one.via] == [
        ("page", {"sensors/oven"}, {})
    ]
    sensor.shout("sensors/oven", "180")
    sensor.whisper(page.uuid, "psst")
    lan.run_for(1)
    assert texts(heard) == ["180"]
    page.leave("sensors/oven")
    lan.run_for(1)
    assert page.uuid not in sensor.peers


def test_a_paired_host_keeps_the_private_group_of_a_page_from_a_device_without_a_key(lan):
    laptop, hall, heard = lan.node("laptop"), lan.node("hall", groups=["CHAT"]), []
    laptop._host.make_private("CHAT")
    laptop.set_header(PRIVATE_GROUPS_HEADER, "CHAT")
    hall.guests._add("bulb", None, {}, ["CHAT", "HOME"], heard.append, is_device=True, is_vouched=False)
    page = add_page(laptop, ["CHAT"], [])
    lan.run_for(3)
    page.shout("CHAT", "from the page")
    laptop.shout("CHAT", "from its program")
    laptop.shout("HOME", "public")
    lan.run_for(1)
    assert texts(heard) == ["public"]
    assert texts(drain(hall)) == ["from the page", "from its program"]


@pytest.fixture
def running():
    with ExitStack() as stack:
        yield stack.enter_context


@pytest.fixture
def connect(running, port, monkeypatch, tmp_path):
    """``connect(host, key)`` returns a device that follows a key of the state HOME."""
    monkeypatch.setattr("zyre.devices.host._DISCOVERY_DELAY", 0)
    monkeypatch.setattr("zyre.devices.host._KEY_CHECK_INTERVAL", 0.05)
    monkeypatch.setenv("ZYRE_DEVICE_STORE", str(tmp_path))

    def connect(host, key="", name="bulb"):
        device = running(RawDevice(host))
        if key:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            device.file.close()
            device.socket = context.wrap_socket(device.socket)
            device.file = device.socket.makefile("rb")
        about = {"ticket": key.partition(".")[2], "port": port, "states": {"HOME": {"keys": ["light"]}}}
        device.send("hello", name=name, life="1", groups=["HOME"], **about)
        device.welcome = device.read()
        return device

    return connect


def test_a_device_without_a_key_only_exchanges_messages(own, stranger, running, connect):
    hall, eve = own("hall"), stranger("eve", groups=["HOME"])
    meet(hall, eve)
    hall.state("HOME")["light"] = "secret"
    bulb = connect(running(zyre.devices.serve(hall)))
    assert "'zyre keys device', or 'zyre devices --open'" in bulb.next()["why"]
    bulb.send("write", b"1", n=1, group="HOME", key="light")
    assert "the device has no key" in bulb.next()["why"]
    bulb.send("request", n=2, id=1, service="add")
    assert "the device has no key" in bulb.next()["error"]
    until(lambda: "bulb" in eve.peers)
    bulb.send("shout", b"21", n=3, group="HOME")
    assert expect(eve, zyre.Shout, name="bulb").text == "21"
    assert rights(hall, "bulb") == (False, set())
    assert hall.state("HOME")["light"] == "secret"


def test_a_device_without_a_key_gets_no_host_name_and_can_reply(own, running, connect):
    hall = own("devices@annas-desk")
    bulb = connect(running(zyre.devices.serve(hall)))
    bulb.next()
    hall.whisper(hall.wait_for("bulb"), "on")
    assert bulb.next()["name"] == "devices"
    bulb.send("whisper", b"done", n=1, peer="devices")
    assert expect(hall, zyre.Whisper, name="bulb").text == "done"


def test_an_open_host_gives_a_device_its_rights(own, running, connect):
    hall, laptop = own("hall", open=True), own("laptop")
    connect(running(zyre.devices.serve(hall)))
    until(lambda: "bulb" in laptop.peers)
    assert rights(laptop, "bulb") == (True, set())


def has_revocations(keyring):
    """Until then, a host asks devices with keys to try again."""
    try:
        keyring.require_revocations()
    except zyre.ZyreError:
        return False
    return True


def test_a_running_host_takes_a_new_key_and_still_admits_devices_without_one(own, stranger, running, connect):
    pytest.importorskip("cryptography")
    hall, laptop, eve = own("hall"), own("laptop"), stranger("eve")
    host = running(zyre.devices.serve(hall))
    key = running(closing(open_keyring(laptop, is_host=False))).issue("bulb", ["HOME"])
    until(lambda: host._admission.keyring and host._admission.keyring.knows("bulb"))
    until(lambda: has_revocations(host._admission.keyring))
    hall.state("HOME")["light"] = True
    bulb = connect(host, key)
    connect(host, name="sensor")
    assert bulb.next()["content"] == [b"true"]
    until(lambda: {"bulb", "sensor"} <= {peer.name for peer in laptop.peers} and "bulb" in eve.peers)
    assert (rights(laptop, "bulb"), rights(laptop, "sensor")) == ((True, set()), (False, set()))
    with pytest.raises(zyre.CallError) as refusal:
        eve.request("bulb", "toggle", timeout=PATIENCE)
    assert not isinstance(refusal.value, TimeoutError)


def test_a_bridge_carries_a_stranger_as_a_stranger(home, computer, running, tmp_path, monkeypatch):
    monkeypatch.setattr(sys.modules["zyre.bridge.trunk"], "_DISCOVERY_DELAY", 0)
    office, there = computer(), {"port": unused_port()}
    home.node("laptop@home", groups=["lab"], headers={"X-FUNCTIONS": "add", "dask-scheduler": "x", "room": "1"})
    eve = computer().node("eve", groups=["lab"])
    server, visitor = office.node("server", groups=["lab"], **there), computer().node("visitor", **there)
    one = running(zyre.bridge.trunk(office.node("gate", **there), groups=["lab"], port=0, keys=tmp_path / "a"))
    options = {"groups": ["lab"], "port": one.port, "keys": tmp_path / "b", "code": one.code}
    running(zyre.bridge.trunk(home.node("bridge"), "127.0.0.1", **options))
    until(lambda: "laptop@home" in server.peers and "laptop" in visitor.peers)
    until(lambda: "eve" in server.peers and "eve" in visitor.peers)
    assert (rights(server, "laptop@home"), rights(server, "eve")) == ((True, set()), (False, set()))
    assert {"room", "X-FUNCTIONS", "dask-scheduler"} & visitor.peers.named("laptop")[0].headers.keys() == {"room"}
    until(lambda: "server" in eve.peers)
    eve.shout("lab", "hello")
    assert expect(server, zyre.Shout, name="eve").text == "hello"


def test_a_device_reaches_the_paired_one_of_two_namesakes(own, stranger, running, connect):
    hall, laptop, eve = own("hall"), own("laptop"), stranger("laptop")
    meet(hall, laptop, eve)
    connect(running(zyre.devices.serve(hall))).send("whisper", b"21", n=1, peer="laptop")
    assert expect(laptop, zyre.Whisper, name="bulb").text == "21"


def test_a_device_does_not_ask_a_stranger_by_its_name(own, stranger, running, connect):
    hall, eve = own("hall"), stranger("eve", groups=["HOME"], open=True)
    meet(hall, eve)
    bulb = connect(running(zyre.devices.serve(hall)))
    bulb.next()
    bulb.send("request", n=1, id=1, service="add", peer="eve")
    assert "'eve' is here but not paired" in bulb.next()["error"]
