"""Bridges between clusters and a real MQTT broker."""

import json
import socket
import threading
from unittest.mock import Mock

import pytest
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.reasoncodes import ReasonCode

import zyre
from tests.bridge.mqtt.broker import Broker, Device
from tests.bridge.support import new_clusters, new_house, new_node, shouts, wait_for_one_active
from tests.support.nodes import drain, until
from tests.support.patience import PATIENCE
from zyre.bridge import broker_numbering as numbering
from zyre.bridge.broker_numbering import Numbering
from zyre.bridge.broker_outbox import Message
from zyre.bridge.broker_records import PeerRecord, join_frames, split_frames
from zyre.bridge.mqtt import MqttBridge
from zyre.bridge.mqtt.publisher import Publisher
from zyre.bridge.mqtt.topics import Topics, check_filter
from zyre.version import PROTOCOL


@pytest.fixture
def broker(tmp_path):
    broker = Broker(tmp_path)
    yield broker
    broker.stop()


def new_bridge(stack, node, broker, **options):
    bridge = stack.enter_context(MqttBridge(node, broker.url, ["SENSORS", "lab-1"], **options))
    until(lambda: bridge.active, "the bridge is active")
    return bridge


def new_device(stack, broker, *topics):
    device = Device(broker, *topics)
    stack.callback(device.close)
    return device


@pytest.mark.full
def test_a_broken_connection_loses_no_message_and_no_peer(broker, stack):
    """Regression test: new messages overtook those that were sent again, so the other bridge dropped the latter as
    duplicates. The peers left until the connection was back, and their messages seemed to come from the broker."""
    lamp, screen, bridge, other = new_clusters(stack, new_bridge, broker)
    drain(screen)
    heard, sent = [], 0

    def send():
        nonlocal sent
        lamp.shout("lab-1", str(sent))
        sent += 1
        heard.extend(drain(screen))

    for _ in range(2):
        bridge._client.socket().shutdown(socket.SHUT_RDWR)
        until(lambda: send() or bridge.problem, "the connection is lost")
        until(lambda: send() or not bridge.problem, "it is back")
        for _ in range(100):
            send()
    until(lambda: heard.extend(drain(screen)) or len(heard) >= sent, "all messages")
    assert [event.text for event in heard if isinstance(event, zyre.Shout)] == [str(number) for number in range(sent)]
    assert {(type(event), event.peer) for event in heard} == {(zyre.Shout, lamp.uuid)}
    assert other.statistics().missed == 0


def test_the_end_does_not_wait_for_a_broker_that_does_not_answer(stack, monkeypatch):
    """Regression test: with a broker that drops attempts to connect, ``stop`` took five seconds."""
    is_connecting, is_over = threading.Event(), threading.Event()

    def connect(client):
        is_connecting.set()
        is_over.wait(PATIENCE)
        raise TimeoutError

    monkeypatch.setattr("paho.mqtt.client.Client._create_socket_connection", connect)
    bridge = MqttBridge(new_node(stack, "gateway"), "mqtt://127.0.0.1", ["SENSORS"])
    bridge.start()
    assert is_connecting.wait(PATIENCE)
    bridge.stop()
    assert bridge._client._thread.is_alive(), "the attempt goes on in the background"
    is_over.set()
    until(lambda: bridge._client._thread is None, "it has ended")


def test_a_broker_gets_no_more_and_no_longer_messages_than_it_accepts():
    """Regression test: HiveMQ accepts ten unconfirmed ones, and ended the connection again and again."""
    sent = []
    publisher = Publisher(Mock(publish=lambda topic, payload, *options: sent.append(len(payload))))
    publisher.begin(Mock(ReceiveMaximum=2, MaximumPacketSize=100))  # the packet needs 24 bytes, a field 5, texts 3
    publisher.open(0)
    for size in (69, 68, 1, 2, 3):
        publisher.send(Message("t", bytes(size), {"a": "b"}))
    assert sent == [68, 1]
    publisher.confirm(ReasonCode(PacketTypes.PUBACK, "Not authorized"))
    assert (sent, publisher.outbox.dropped) == ([68, 1, 2], 2)


@pytest.mark.parametrize("text", ["\0", "a\n", "\x9f", "\ud800", "\ufdd0", "\U0010ffff", "ä" * 40_000], ids=range(7))
def test_no_text_that_mqtt_forbids_passes_the_outlet(text):
    publisher = Publisher(client := Mock())
    publisher.begin(None)
    publisher.open(0)
    for topic, fields in ((text, {}), ("t", {"a": text}), ("t/#", {})):
        publisher.send(Message(topic, b"", fields))
    assert (client.publish.call_count, publisher.outbox.dropped) == (0, 3)


@pytest.mark.slow
def test_retained_messages_arrive_when_the_bridge_starts_and_never_again(broker, stack):
    """Regression test: they were lost at the start, and a restarted broker repeated old commands."""
    broker.restart(f"persistence_location {broker.settings.parent}/")  # first, or the broker writes to this folder
    broker.restart("persistence true")
    device = new_device(stack, broker, "unused")
    device.publish("home/gate/set", "open", retain=True)
    device.publish("zyre/group/SENSORS", "close", retain=True)
    _, gate, bridge = new_house(stack, new_bridge, broker, "gate", "SENSORS", subscribe={"home/+/set": "SENSORS"})
    assert sorted(event.content[-1] for event in shouts(gate, 2)) == [b"close", b"open"]
    broker.stop()
    until(lambda: bridge.problem, "the bridge notices it")
    broker.start()
    until(lambda: not bridge.problem, "the bridge is back")
    later = new_device(stack, broker, "home/#")
    until(lambda: later.payloads("home/gate/set"), "the broker has kept the message")
    heard = []

    def has_arrived():
        later.publish("home/gate/set", "now")
        return heard.extend(shouts(gate, 0)) or heard

    until(has_arrived, "a new message")
    assert {event.content[-1] for event in heard} == {b"now"}


@pytest.mark.slow
def test_a_message_does_not_run_in_circles_through_connected_brokers(broker, stack, tmp_path):
    """Regression test: a bridge of Mosquitto removes the fields by which this package recognizes its own messages."""
    (tmp_path / "other").mkdir()
    other = Broker(tmp_path / "other")
    stack.callback(other.stop)
    other.restart(f"connection house\naddress 127.0.0.1:{broker.port}\ntopic # both")
    device, far = new_device(stack, broker, "zyre/#", "probe"), new_device(stack, other, "zyre/#")

    def are_connected():
        far.publish("probe", "")
        return device.payloads("probe")

    until(are_connected, "the brokers are connected")
    one, two = new_node(stack, "one"), new_node(stack, "two")
    thermo = new_node(stack, "thermo", one, two, groups=["SENSORS"])
    two.connect(one.endpoint)
    bridges = [stack.enter_context(MqttBridge(*pair, ["SENSORS"])) for pair in ((one, broker.url), (two, other.url))]
    until(lambda: device.payloads(f"zyre/bridge/{two.uuid}"), "the second bridge")
    wait_for_one_active(thermo, "SENSORS", *bridges)
    until(lambda: len(thermo.peers_in("SENSORS")) == 1, "the broker is a member")
    for text in ("21.5", "22.0"):
        thermo.shout("SENSORS", text)
    until(lambda: b"22.0" in device.payloads("zyre/group/SENSORS"), "the last message")
    assert device.payloads("zyre/group/SENSORS") == [b"21.5", b"22.0"]


@pytest.mark.parametrize("shared", ["", pytest.param("$share/zyre/", marks=pytest.mark.slow)])
def test_a_message_on_several_chosen_topics_arrives_once_in_each_group(shared, broker, stack):
    """Regression test: each group got one copy for each topic that matched."""
    subscribe = {f"{shared}home/+/temperature": "SENSORS", "#": "ALL", "home/#": "ALL"}
    _, screen, _ = new_house(stack, new_bridge, broker, "screen", "SENSORS", "ALL", subscribe=subscribe)
    until(lambda: screen.peers_in("ALL"), "the broker is a member of the other group, too")
    device = new_device(stack, broker, "unused")
    device.publish("home/kitchen/temperature", "19")
    device.publish("zyre/group/SENSORS", "last")
    first, last = (b"home/kitchen/temperature", b"19"), (b"zyre/group/SENSORS", b"last")
    assert sorted((event.group, event.content) for event in shouts(screen, 4)) == [
        ("ALL", first), ("ALL", last), ("SENSORS", first), ("SENSORS", (b"last",))
    ]  # fmt: skip


@pytest.mark.slow
def test_a_message_that_the_broker_does_not_accept_is_counted(broker, stack, caplog):
    """Regression test: a broker ends the connection when a message is too long, and the bridge sent it again and
    again."""
    broker.restart("max_packet_size 3000")
    device = new_device(stack, broker, "zyre/group/SENSORS")
    _, thermo, bridge = new_house(stack, new_bridge, broker, "thermo", "SENSORS", headers={"a": "x" * 4000})
    thermo.shout("SENSORS", bytes(5000))
    thermo.shout("SENSORS", "short")
    until(lambda: device.messages, "the second message")
    assert device.payloads("zyre/group/SENSORS") == [b"short"]
    assert bridge.statistics().dropped == 1
    rules = broker.settings.with_name("rules")
    rules.write_text("topic read zyre/#\n")
    rules.chmod(0o700)
    broker.restart(f"acl_file {rules}")
    until(lambda: "Not authorized; see its access rules" in caplog.text, "a warning")


@pytest.mark.parametrize("name", ["a/b", "a+b", "#1", "50%", "a%2Bb", "line\nfeed", "größe"])
def test_each_group_has_a_topic_of_its_own(name):
    topics = Topics(None, name)
    topic = topics.group(name)
    assert topics.group_of(topic) == name
    assert not set(topic) & set("+#\n")
    assert topics.group_of(topics.peer("A" * 32)) is None


def test_impossible_topics_are_refused():
    """Regression test: they ended the thread of the bridge, which then never connected."""
    for topic in ("home/+/temperature", "#", "+", "/", "a//b", "home/#", "$share/a/home/#"):
        assert check_filter(topic) == topic
    for topic in ("", "home/temp#", "a+/b", "#/a", "$share/a", "$share/a/", "$share/+/a"):
        with pytest.raises(zyre.InvalidConfig):
            check_filter(topic)
    for base in ("", "zyre/+", "#"):
        with pytest.raises(zyre.InvalidConfig):
            Topics(base)


def test_numbers_show_losses_and_duplicates():
    sender, receiver = Numbering("a"), Numbering("b")
    numbers = [sender.next(topic) for _ in range(10) for topic in ("topic", "other topic")][::2]
    assert [receiver.missed_before("topic", numbers[at]) for at in (2, 3, 3, 7, 5, 8)] == [0, 0, None, 3, None, 0]
    assert receiver.missed_before("other topic", numbers[9]) == 0
    for text in 2 * ("", "x", "a:", "a:-1", "a:" + "9" * 16, "a:" + "9" * 5000):
        assert receiver.missed_before("topic", text) == 0, "a message without a number is no duplicate"


def test_numbers_of_many_topics_take_little_memory(monkeypatch):
    """Regression test: the number of the last message was kept for each topic."""
    monkeypatch.setattr(numbering, "_MAX_COUNTERS", 10)
    sender, receiver = Numbering("a"), Numbering("b")
    sent = [(f"topic {at % 25}", sender.next(f"topic {at % 25}")) for at in range(100)]
    assert [receiver.missed_before(*message) for message in sent] == [0] * 100
    assert len(sender._sent) == len(receiver._received) == 10


@pytest.mark.full
def test_what_a_full_broker_loses_is_counted(broker, stack):
    """Mosquitto keeps few messages for a slow client by default."""
    broker.restart("max_queued_messages 10")
    lamp, _, _, bridge = new_clusters(stack, new_bridge, broker)
    lamp.shout("lab-1", "first")
    until(lambda: bridge.statistics().received == 1, "the first message")
    for _ in range(3000):
        lamp.shout("lab-1", "more")

    def all_are_counted():
        lamp.shout("lab-1", "last")  # shows the losses before it
        counts = bridge.statistics()
        return counts.received + counts.missed > 3000

    until(all_are_counted, "each message has arrived or counts as missed")


@pytest.mark.slow
def test_what_a_dead_bridge_left_on_the_broker_is_deleted(broker, stack):
    """Regression test: the broker kept one message for each run of a bridge."""
    device = new_device(stack, broker, "unused")
    dead = "A" * 32
    record = {"name": "lost", "groups": ["SENSORS"], "headers": {}, "bridge": dead, "protocol": PROTOCOL}
    device.publish(f"zyre/peer/{'B' * 32}", json.dumps(record), retain=True)
    device.publish(f"zyre/bridge/{dead}", "offline", retain=True)
    gateway = new_node(stack, "gateway")
    new_bridge(stack, gateway, broker)

    def kept():
        later = new_device(stack, broker, "zyre/#", "last")
        later.publish("last", "")
        until(lambda: later.payloads("last"), "all that the broker has kept")
        return later.messages[:-1]

    until(lambda: kept() == [(f"zyre/bridge/{gateway.uuid}", b"online")], "only the living bridge")


@pytest.mark.slow
def test_a_broker_that_has_kept_nothing_gets_the_descriptions_again(broker, stack):
    """Mosquitto stores no retained messages on disk by default."""
    _, thermo, bridge = new_house(stack, new_bridge, broker, "thermo", "SENSORS")
    topic = f"zyre/peer/{thermo.uuid}"
    before = new_device(stack, broker, topic)
    until(lambda: before.payloads(topic), "the description")
    broker.stop()
    until(lambda: bridge.problem, "the bridge notices it")
    broker.start()
    after = new_device(stack, broker, topic)
    until(lambda: after.payloads(topic), "the description after the restart")


def test_foreign_payloads_do_no_harm():
    frames = (b"a", b"", b"bc")
    assert split_frames(*join_frames(frames)) == frames
    for sizes in ("", "1", "9,9", "-1,4", "x", "1,,2"):
        assert split_frames(b"abc", sizes) == (b"abc",)
    uuid = "A" * 32
    for payload in (b"", b"x", b"[]", b"1", b'{"name": 1}', b'{"name":"a","groups":[""],"headers":{},"bridge":""}'):
        assert PeerRecord.decode(uuid, payload, ["G"].__contains__) is None


def test_a_computer_that_moves_to_the_other_cluster_is_a_node_there(broker, stack):
    east, west = new_node(stack, "east"), new_node(stack, "west")
    laptop = new_node(stack, "laptop", east, groups=["SENSORS"])
    device = new_device(stack, broker, "zyre/group/SENSORS")
    new_bridge(stack, east, broker)
    new_bridge(stack, west, broker)
    until(lambda: laptop.uuid in west.peers, "the peer is a guest in the west")
    uuid = laptop.uuid
    laptop.stop()
    moved = new_node(stack, "laptop", west, groups=["SENSORS"], uuid=uuid)
    until(lambda: (peer := west.peers.get(uuid)) and peer.via is None, "it is a node in the west")
    until(lambda: moved.peers_in("SENSORS"), "the broker is a member")

    def heard():
        moved.shout("SENSORS", "from the west")
        return b"from the west" in device.payloads("zyre/group/SENSORS")

    until(heard, "its messages reach the broker")


def test_a_byte_order_mark_in_a_property_does_not_end_the_bridge(broker, stack):
    _, screen, _ = new_house(stack, new_bridge, broker, "screen", "SENSORS")
    properties = Properties(PacketTypes.PUBLISH)
    properties.UserProperty = ("\ufeffroom", "\ufeffhall")
    new_device(stack, broker, "unused").client.publish("zyre/group/SENSORS", "\ufeff21", 1, properties=properties)
    assert [event.content for event in shouts(screen, 1)] == [("\ufeff21".encode(),)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answer", "remedy"), [(b"\x20\2\0\1", "needs a broker with MQTT 5"), (b"\x20\3\0\x87\0", "USER:PASSWORD")]
)
def test_a_refused_connection_comes_with_its_remedy(stack, answer, remedy):
    server = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    server.settimeout(PATIENCE)
    url = f"mqtt://127.0.0.1:{server.getsockname()[1]}"
    with MqttBridge(new_node(stack, "gateway"), url, ["G"]) as bridge, server.accept()[0] as client:
        client.recv(4096)
        client.sendall(answer)
        until(lambda: remedy in bridge.problem)
