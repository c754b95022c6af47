"""Several ways at once, and refusals, with real brokers."""

from contextlib import closing
from itertools import permutations

import pytest

import zyre
import zyre.bridge
from tests.bridge.mqtt.broker import Broker
from tests.bridge.nats.server import NatsServer
from tests.bridge.support import new_node, shouts, wait_for_one_active
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.bridge.mqtt import MqttBridge
from zyre.bridge.nats import NatsBridge

pytestmark = pytest.mark.slow

BRIDGES = {"mqtt": MqttBridge, "nats": NatsBridge}
#: Access rules that allow nothing but the messages of the group lab-1.
RULES = {
    "mqtt": "acl_file RULES",
    "nats": 'no_auth_user: a\nauthorization {users: [{user: a, password: a, permissions: {publish: "zyre.lab-1"}}]}',
}


@pytest.fixture
def start(stack, tmp_path):
    def start(way, setting=""):
        broker = (Broker if way == "mqtt" else NatsServer)(tmp_path)
        stack.callback(broker.stop)
        if setting:
            (tmp_path / "rules").write_text("topic readwrite zyre/group/lab-1\n")
            broker.stop()
            broker.settings.write_text(broker.settings.read_text() + setting.replace("RULES", str(tmp_path / "rules")))
            broker.start()
        return broker

    return start


def connect(stack, node, url):
    bridge = stack.enter_context(BRIDGES[url[:4]](node, url, ["lab-*"]))
    until(lambda: not bridge._is_next, "the bridge has started")
    return bridge


def talk(*members):
    """Check that equal shouts arrive as often as they are sent, and that requests are answered."""
    for one, other in permutations(members):
        until(lambda one=one, other=other: one.uuid in other.peers and other.uuid in one.peers, "the members meet")
        other.service("echo", open=True)(lambda request: request.text)
        for text in ("open", "open", "last"):
            one.shout("lab-1", text)
        assert one.request(other.uuid, "echo", "hello", timeout=PATIENCE).text == "hello"
        assert [(event.name, event.text) for event in shouts(other, 3)] == [
            (one.name, text) for text in ("open", "open", "last")
        ]


@pytest.mark.full
@pytest.mark.parametrize("ways", ["trunk mqtt", "trunk nats", "mqtt nats"])
def test_two_ways_make_one_copy(ways, start, stack, tmp_path):
    sites, devices = [[new_node(stack, name, groups=["lab-1"])] for name in ("alice", "bob")], {}
    members = [site[0] for site in sites]
    for way in ways.split():
        for site in sites:
            site.append(new_node(stack, way, *site))
        if way == "trunk":
            first = zyre.bridge.trunk(sites[0][-1], groups=["lab-1"], port=0, keys=tmp_path / "a")
            options = {"port": first.port, "keys": tmp_path / "b", "code": first.code}
            stack.enter_context(first)
            stack.enter_context(zyre.bridge.trunk(sites[1][-1], "127.0.0.1", groups=["lab-1"], **options))
            until(lambda: all(member.peers_in("lab-1") for member in members), "the trunk is up")
            continue
        broker = start(way)
        devices[broker.topic_of_lab] = stack.enter_context(closing(broker.listener(broker.topic_of_lab)))
        bridges = [connect(stack, site[-1], broker.url) for site in sites]
        until(lambda bridges=bridges: bridges[1].node.uuid in bridges[0]._last_seen, "one bridge knows the other")

    def sees_own_brokers(member):
        return sum("X-BRIDGES" not in peer.headers for peer in member.peers_in("lab-1")) == len(devices)

    until(lambda: all(map(sees_own_brokers, members)), "the brokers are members")
    talk(*members)
    for topic, device in devices.items():
        device.publish(topic, b"ring")
    expected = sorted(2 * [b"open", b"open", b"last"] + len(devices) * [b"ring"])
    until(lambda: all(sorted(one.payloads(topic)) == expected for topic, one in devices.items()), "one copy of each")
    for member in members:
        assert [event.text for event in shouts(member, len(devices))] == ["ring"] * len(devices)


@pytest.mark.full
@pytest.mark.parametrize(
    ("way", "setting", "group", "frames"),
    [
        ("mqtt", RULES["mqtt"], "lab-2", [b"x"]),
        ("mqtt", "message_size_limit 1000", "lab-1", [bytes(2000)]),
        ("mqtt", "", "lab-1", [bytes(10)] * 30_000),
        ("mqtt", "max_packet_size 1000", "lab-1", [bytes(2000)]),
        ("nats", RULES["nats"], "lab-2", [b"x"]),
        ("nats", "max_payload: 1000", "lab-1", [bytes(2000)]),
        ("nats", "max_control_line: 400", "lab-" + "." * 200, [b"x"]),
    ],
    ids=["mqtt-rules", "mqtt-size", "mqtt-frames", "mqtt-packet", "nats-rules", "nats-size", "nats-disconnect"],
)
def test_a_refused_message_is_counted_and_told_and_blocks_no_other(way, setting, group, frames, start, stack, caplog):
    broker, node = start(way, setting), new_node(stack, "gateway", groups=["lab-1", group])
    device = stack.enter_context(closing(broker.listener(broker.topic_of_lab)))
    bridge = connect(stack, node, broker.url)
    until(lambda: node.peers_in(group), "the broker is a member")
    node.shout(group, *frames)
    node.shout("lab-1", "next")
    until(lambda: device.messages and bridge.statistics()[:3] == (1, 0, 1), "one is sent, and one is dropped")
    assert device.payloads(broker.topic_of_lab) == [b"next"]
    until(lambda: f"refuses a message on {bridge._topics.group(group)[:50]}" in caplog.text)  # after the count


@pytest.mark.parametrize("way", BRIDGES)
def test_each_name_of_a_group_crosses(way, start, stack):
    groups = [f"lab-{end}" for end in ("\uffff", "\ufdd0", "\U0001fffe", "/" * 250, "+#*> .", "\r\n\x1b\x85")]
    broker, nodes = start(way), [new_node(stack, name, groups=groups) for name in groups[:2]]
    bridges = [connect(stack, node, broker.url) for node in nodes]
    until(lambda: nodes[0].uuid in nodes[1].peers, "the nodes meet")
    for group in groups:
        nodes[0].shout(group, "x")
    assert [event.group for event in shouts(nodes[1], len(groups))] == groups
    assert [bridge._outbox.connection for bridge in bridges] == [0, 0]


@pytest.mark.parametrize("way", BRIDGES)
def test_two_names_are_one_broker_also_if_its_rules_hide_the_bridges(way, start, stack):
    broker, lamp = start(way, RULES[way]), new_node(stack, "lamp", groups=["lab-1"])
    one = new_node(stack, "one", lamp)
    bridges = [connect(stack, one, broker.url)]
    bridges.append(connect(stack, new_node(stack, "two", lamp, one), broker.url.replace("127.0.0.1", "localhost")))
    wait_for_one_active(lamp, "lab-1", *bridges)
