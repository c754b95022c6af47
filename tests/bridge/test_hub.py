"""Bridges to MQTT brokers and NATS servers, in virtual time."""

import json
from unittest.mock import Mock

import pytest

import zyre
from tests.bridge.hub import Hub
from tests.guests.support import events_of
from zyre.bridge.broker_records import PeerRecord
from zyre.cli.common.errors_and_exit_codes import SystemFailure
from zyre.cli.messages.broker_bridge import run_bridge
from zyre.identity import PeerId
from zyre.version import PROTOCOL

MQTT, NATS = (pytest.mark.parametrize("hub", [scheme], indirect=True) for scheme in ("mqtt", "nats"))
FAR, FAR_BRIDGE = PeerId("FA" * 16), "FB" * 16


@pytest.fixture(params=["mqtt", "nats"])
def hub(request, lan, monkeypatch, caplog):
    yield Hub(lan, monkeypatch, request.param)
    assert [record for record in caplog.get_records("call") if record.exc_info] == [], "bridges only log their defects"


@pytest.fixture
def lamp(lan):
    return lan.node("lamp", cluster="east", groups=["lab-1", "private"], headers={"room": "hall"})


def heard(lan, node):
    """Let half a second pass. Returns the sender and the text of each message that a node has got."""
    lan.run_for(0.5)
    return [(event.name, event.text) for event in events_of(node) if isinstance(event, (zyre.Shout, zyre.Whisper))]


def describe(hub, *peers, bridge=FAR_BRIDGE, guest=""):
    """Publish the peers of another bridge."""
    records = [PeerRecord(peer, "far", frozenset({"lab-1"}), {}, bridge, guest) for peer in peers]
    if hub.scheme == "nats":
        listed = [{"uuid": record.uuid, **record.fields()} for record in records]
        hub.publish("zyre.@peers", json.dumps({"bridge": bridge, "guest": guest, "peers": listed}).encode())
    for record in records if hub.scheme == "mqtt" else ():
        hub.publish(f"zyre/peer/{record.uuid}", record.encode().encode(), retain=True)
    hub.lan.run_for(0.5)


@pytest.mark.parametrize(("told", "place"), [({}, "there"), ({"protocol": PROTOCOL + 1}, "here")])
def test_the_peers_of_a_bridge_with_another_protocol_are_no_guests(hub, lamp, told, place, monkeypatch, caplog):
    hub.bridge()
    fields = {"name": "far", "groups": ["lab-1"], "headers": {}, **told}
    monkeypatch.setattr(PeerRecord, "fields", lambda record: fields)
    for _ in range(2):
        describe(hub, FAR)
    assert FAR not in lamp.peers
    (warning,) = caplog.messages
    assert (warning.startswith("'far'"), warning.endswith(f"upgrade zyre {place}")) == (True, True)
    if hub.scheme == "mqtt":
        hub.publish(f"zyre/bridge/{FAR_BRIDGE}", b"offline")
        hub.lan.run_for(0.5)
        assert hub.retained[f"zyre/peer/{FAR}"].payload == b"", "its bridge has crashed"


def test_peers_of_another_cluster_come_change_and_go(hub, lan, lamp):
    screen = lan.node("screen", cluster="west", groups=["lab-1"])
    east, west = hub.bridge(), hub.bridge("west")
    assert (screen.peers["lamp"].groups, lamp.peers["screen"].via) == ({"lab-1"}, east.node.uuid)
    assert east.node.uuid not in screen.peers, "it is in no connected group"
    lamp.set_header("room", "attic")
    lamp.join("lab-2")
    lan.run_for(1)
    assert (screen.peers["lamp"].headers["room"], screen.peers["lamp"].groups) == ("attic", {"lab-1", "lab-2"})
    lamp.shout("private", "secret")
    lamp.shout("lab-1", "shout")
    lamp.whisper("screen", "whisper")
    assert heard(lan, screen) == [("lamp", "shout"), ("lamp", "whisper")]
    east.node.whisper("screen", "from no member")
    assert heard(lan, screen) == [("gateway", "from no member")]
    assert (east.statistics(), west.statistics()) == ((3, 0, 0, 0), (0, 3, 0, 0))
    lamp.leave("lab-1")
    lamp.leave("lab-2")
    screen.stop()
    lan.run_for(1)
    assert (lamp.uuid in west.node.peers, screen.uuid in lamp.peers) == (False, False)


def test_the_last_message_of_a_cluster_arrives_and_does_not_come_back(hub, lan, lamp):
    """Regression test: the other bridge had forgotten the sender, and sent the message to the broker again."""
    _, west = hub.bridge(), hub.bridge("west", ["lab-1"])
    west.node.shout("lab-1", "last")
    west.stop()
    assert heard(lan, lamp) == [("gateway", "last")]
    assert hub.payloads(hub.topic("lab-1")) == [b"last"]
    assert west.node.uuid not in lamp.peers


def test_devices_reach_only_the_connected_groups(hub, lan, lamp):
    lamp.join("lab-1/a")
    hub.bridge()
    for group in ("private", "lab-1/a"):
        hub.publish(hub.topic(group), group.encode())
    assert heard(lan, lamp) == [(f"{hub.scheme} hub", "lab-1/a")]
    lamp.whisper(f"{hub.scheme} hub", "to the broker")
    assert heard(lan, lamp) == []
    assert [message.payload for message in hub.messages if "whisper" in message.topic] == [b"to the broker"]


@pytest.mark.parametrize("host", ["hub", "alias"])
@pytest.mark.parametrize("end", ["stop", "death"])
def test_one_of_two_bridges_is_active_and_the_other_one_replaces_it(hub, lan, lamp, host, end):
    """Regression test: both were active if they knew the broker by different names."""
    screen = lan.node("screen", cluster="west", groups=["lab-1"])
    _, *bridges = hub.bridge("west"), hub.bridge(), hub.bridge(host=host)
    lan.run_for(2)
    standby, active = sorted(bridges, key=lambda bridge: bridge.active)
    assert host == "alias" or active is bridges[1], "the newer one"
    for expected in (active, standby):
        assert [peer.via for peer in lamp.peers_in("lab-1")] == [expected.node.uuid] * 2, "the broker and the screen"
        lamp.shout("lab-1", "on")
        screen.shout("lab-1", "off")
        assert (heard(lan, screen), heard(lan, lamp)) == ([("lamp", "on")], [("screen", "off")])
        if expected is active and end == "stop":
            active.stop()
        elif expected is active:
            hub.cut(active)
            lan.kill(active.node)
        lan.run_for(2.5)


def test_a_bridge_has_its_own_guest_again_when_the_other_one_has_left_its_broker(hub, lan, lamp):
    adapted, other = hub.bridge(), hub.bridge(host="alias")
    lan.run_for(100)
    assert (other.active, adapted.active) == (True, False), "regular signs keep them together"
    hub.cut(other)
    lan.run_for(60)
    assert not adapted.active
    lan.run_for(40)
    assert adapted.active


def test_only_the_active_bridge_gives_a_sign_every_30_seconds(hub, lan):
    for _ in range(2):
        hub.bridge()
    lan.run_for(5)
    hub.messages.clear()
    lan.run_for(60)
    assert len(hub.messages) == 2


def test_a_bridge_stays_active_if_its_guest_is_described_as_a_peer(hub):
    """Regression test: the bridge replaced its own guest, and passed no message on from then on."""
    bridge = hub.bridge()
    describe(hub, bridge._uuid)
    assert bridge.node.peers[bridge._uuid].name == f"{hub.scheme} hub"


def test_a_far_peer_is_not_described_if_another_bridge_represents_it(hub, lan, lamp):
    """Regression test: the description replaced that of the peer's own cluster."""
    hub.bridge()
    describe(hub, FAR)
    lan.run_for(1)
    hub.messages.clear()
    lamp.guests.add("far", FAR, groups=["lab-1"]).shout("lab-1", "from the other cluster")
    lan.run_for(1)
    assert hub.messages == []


def test_only_so_many_far_peers_become_guests(hub, lamp, monkeypatch):
    monkeypatch.setattr("zyre.bridge.broker_peers.MAX_PEERS", 2)
    bridge = hub.bridge(groups=["lab-2"])
    for number in range(5):
        describe(hub, PeerId(f"{number:032X}"), bridge=f"{number + 10:032X}")
    assert (len(bridge._peers.far), [peer.name for peer in lamp.peers].count("far")) == (2, 2)


def test_the_broker_leaves_empty_groups_to_make_room(hub, lan, lamp, monkeypatch):
    for module in ("broker", "mqtt.bridge"):
        monkeypatch.setattr(f"zyre.bridge.{module}.MAX_GROUPS", 3)
    hub.bridge(groups=["chat", "lab-*"])
    for left, joined in (("lab-1", "lab-2"), ("lab-2", "lab-3")):
        lamp.leave(left)
        lamp.join(joined)
        lan.run_for(0.5)
    assert lamp.peers[f"{hub.scheme} hub"].groups == {"chat", "lab-3"}


def test_messages_wait_for_the_broker_and_count_as_lost_at_the_end(hub, lan, lamp):
    """Regression test: they counted as sent, although the broker never got them."""
    bridge = hub.bridge()
    connect = hub.cut(bridge)
    lamp.shout("lab-1", "waits")
    lan.run_for(1)
    connect()
    lan.run_for(4)
    hub.cut(bridge)
    lamp.shout("lab-1", "is lost")
    lan.run_for(1)
    assert bridge.statistics() == (2, 0, 0, 0)
    output = Mock()
    with pytest.raises(SystemFailure, match="was lost"):
        run_bridge(bridge.node, bridge, output, 0)
    assert output.result.call_args.args[1] == "1 message to the broker, 0 from it, 1 lost"
    assert hub.payloads(hub.topic("lab-1")) == [b"waits"]


@NATS
def test_the_peers_of_a_silent_bridge_leave_and_those_of_others_stay(hub, lan, lamp):
    bridge, _ = hub.bridge("west"), hub.bridge()
    describe(hub, FAR)
    lan.run_for(94)
    assert FAR in bridge.node.peers
    lan.run_for(32)
    assert (FAR in bridge.node.peers, lamp.uuid in bridge.node.peers) == (False, True)


@NATS
def test_a_list_of_peers_loses_its_headers_if_it_is_too_long(hub, lan, lamp):
    bridge = hub.bridge()
    for headers, missing in (({"room": "hall"}, 0), ({"room": "hall"}, 1), ({}, 0)):
        hub.publish("zyre.@peers", b"", reply="inbox")
        lan.run_for(0.1)
        found = json.loads(hub.payloads("inbox")[-1])
        peer = {"uuid": lamp.uuid, "name": "lamp", "groups": ["lab-1"], "headers": headers, "protocol": PROTOCOL}
        assert (found["bridge"], found["peers"]) == (bridge.node.uuid, [peer])
        bridge._connection.longest = len(hub.payloads("inbox")[-1]) - missing


@MQTT
def test_a_wrong_description_is_corrected(hub, lan, lamp):
    """The guest of another bridge can be seen before the description from the peer's own cluster arrives."""
    bridge = hub.bridge()
    lamp.guests.add("far", FAR, groups=["lab-1"])
    lan.run_for(0.5)
    describe(hub, FAR)
    assert [json.loads(one)["bridge"] for one in hub.payloads(f"zyre/peer/{FAR}")] == [bridge.node.uuid, FAR_BRIDGE]
    assert FAR not in bridge._peers.own
    describe(hub, FAR, bridge=lamp.uuid, guest="00" * 16)
    assert bridge._peers.far[FAR].bridge == FAR_BRIDGE, "the other bridge made the same mistake"
    assert bridge._uuid == "00" * 16, "the bridges recognize each other nevertheless"


@MQTT
def test_the_description_of_the_common_guest_is_withdrawn(hub, lamp):
    hub.bridge()
    describe(hub, FAR, bridge=lamp.uuid)
    assert FAR not in lamp.peers, "it is a peer of this cluster"
    describe(hub, PeerId("00" * 16), bridge=lamp.uuid, guest="00" * 16)
    assert hub.retained[f"zyre/peer/{'00' * 16}"].payload == b""


@MQTT
def test_the_broker_keeps_nothing_of_a_dead_bridge_and_everything_of_a_living_one(hub, lan, lamp):
    """Regression test: the broker kept one message for each run of a bridge."""
    describe(hub, FAR)
    bridge = hub.bridge()
    own = f"zyre/bridge/{bridge.node.uuid}", f"zyre/peer/{lamp.uuid}"
    for state in (b"online", b"offline"):
        assert FAR in lamp.peers
        hub.publish(f"zyre/bridge/{FAR_BRIDGE}", state, retain=True)
        lan.run_for(0.5)
    hub.publish(own[0], b"offline", retain=True)
    hub.publish(own[1], b"", retain=True)
    lan.run_for(0.5)
    assert FAR not in lamp.peers
    assert {topic for topic, kept in hub.retained.items() if kept.payload} == set(own)
    assert hub.retained[own[0]].payload == b"online"


@MQTT
def test_a_bridge_that_stops_deletes_only_its_own_descriptions(hub, lamp):
    bridge = hub.bridge()
    for _ in range(2):
        describe(hub, FAR)
    bridge.stop()
    assert hub.payloads(f"zyre/bridge/{bridge.node.uuid}")[-1] == b"offline"
    assert (hub.payloads(f"zyre/peer/{lamp.uuid}")[-1], len(hub.payloads(f"zyre/peer/{FAR}"))) == (b"", 2)


@MQTT
def test_the_login_comes_from_the_address_and_a_refusal_is_explained(hub):
    bridge = hub.bridge(host="ann:p%40ss@hub")
    assert (bridge._client.username, bridge._client.password, bridge._client.port) == ("ann", "p@ss", 1883)
    bridge._client.start(answer="Not authorized")
    assert bridge.problem == "the broker refuses the connection: Not authorized; give mqtt://USER:PASSWORD@HOST"


@MQTT
@pytest.mark.parametrize("has_session", [True, False])
def test_a_broker_that_returns_gets_the_last_state_and_then_the_messages(hub, lan, lamp, has_session):
    hub.publish("zyre/group/lab-1", b"retained", retain=True)
    bridge = hub.bridge()
    assert heard(lan, lamp) == [("mqtt hub", "retained")]
    describe(hub, FAR)
    connect = hub.cut(bridge)
    assert bridge.problem == "the connection to the broker was lost"
    for room in ("cellar", "attic"):
        lamp.set_header("room", room)
        lamp.shout("lab-1", room)
        lan.run_for(0.5)
    hub.messages.clear()
    del hub.retained[f"zyre/peer/{FAR}"], hub.retained[f"zyre/peer/{lamp.uuid}"]
    connect(has_session)
    lan.run_for(2.9)
    assert {json.loads(payload)["headers"]["room"] for payload in hub.payloads(f"zyre/peer/{lamp.uuid}")} == {"attic"}
    assert bool(hub.payloads("zyre/group/lab-1")) == has_session, "after a restart, other clients get 3 s to return"
    lan.run_for(18)
    assert hub.payloads("zyre/group/lab-1") == [b"cellar", b"attic"]
    assert (FAR in lamp.peers) == has_session, "a restarted broker has not described it again"
    assert f"zyre/peer/{FAR}" not in hub.retained
    assert heard(lan, lamp) == [], "retained messages arrive only at the start"


@MQTT
def test_home_assistant_gets_each_announcement_once_after_each_start(hub, lan, lamp):
    """Regression test: each new value repeated the announcements of all sensors and buttons of the node."""
    lamp.set_header("HOME-ASSISTANT", "room")
    hub.bridge(home_assistant=True)
    sensor = "homeassistant/sensor/zyre_lamp/room/config"
    lamp.set_header("room", "attic")
    for state, count in ((b"offline", 1), (b"online", 2)):
        hub.publish("homeassistant/status", state)
        lan.run_for(3.1)
        assert len(hub.payloads(sensor)) == count
    announced = json.loads(hub.payloads(sensor)[-1])
    assert json.loads(hub.retained[announced["state_topic"]].payload)["headers"]["room"] == "attic"
    assert hub.retained[announced["availability"][0]["topic"]].payload == b"online"
    lamp.stop()
    lan.run_for(0.5)
    assert hub.retained[announced["state_topic"]].payload == b""
    assert len(hub.payloads(sensor)) == 2, "the device stays, with the settings that its user has made"


@MQTT
@pytest.mark.parametrize("is_on", [True, False])
def test_buttons_of_home_assistant_call_only_the_listed_services(hub, lan, lamp, is_on):
    calls = []
    for service in ("open", "secret"):
        lamp.service(service)(lambda request, service=service: calls.append(service))
    lamp.set_header("HOME-ASSISTANT-BUTTONS", "open close")
    hub.bridge(home_assistant=is_on)
    for service in (b"secret", b"open"):
        hub.publish(f"zyre/press/{lamp.uuid}", service)
    lamp.set_header("HOME-ASSISTANT-BUTTONS", "open")
    lan.run_for(1)
    assert calls == ["open"] * is_on
    if is_on:
        button = json.loads(hub.payloads("homeassistant/button/zyre_lamp/open/config")[-1])
        assert (button["command_topic"], button["payload_press"]) == (f"zyre/press/{lamp.uuid}", "open")
        assert hub.payloads("homeassistant/button/zyre_lamp/close/config")[-1] == b""


def test_two_brokers_with_one_address_both_get_the_messages(hub, lan, lamp, monkeypatch):
    hubs = hub, Hub(lan, monkeypatch, hub.scheme, "other")
    assert all(bridge.active for bridge in [one.bridge(host="localhost") for one in hubs])
    lamp.shout("lab-1", "on")
    assert heard(lan, lamp) == []
    assert [one.payloads(one.topic("lab-1")) for one in hubs] == [[b"on"]] * 2


@MQTT
def test_a_bridge_that_stands_by_names_a_group_that_the_active_one_lacks(hub, lan, caplog):
    for group in ("door", "lamp"):
        hub.bridge(groups=[group])
    lan.run_for(2)
    assert ["the group door: another bridge" in message for message in caplog.messages] == [True]
