"""What bridges to MQTT brokers and to NATS servers have in common."""

import json
import subprocess
import sys
from collections import defaultdict
from contextlib import ExitStack, closing, contextmanager

import pytest

import zyre
from tests.bridge.mqtt.broker import Broker
from tests.bridge.nats.server import NatsServer
from tests.bridge.support import new_node, shouts, wait_for_one_active
from tests.cli.command import Command, run
from tests.peers.harness import unused_port
from tests.support.certificates import make_certificate
from tests.support.nodes import drain, expect, until
from tests.support.patience import PATIENCE, patience, tolerance
from zyre.bridge.mqtt import MqttBridge
from zyre.bridge.nats import NatsBridge
from zyre.services.interests import follow, receivers

BROKERS = pytest.mark.parametrize(("start", "bridge"), [(Broker, MqttBridge), (NatsServer, NatsBridge)])


@contextmanager
def two_clusters(broker, bridge, west=None, is_open=False, groups=("lab-1",), **options):
    """A lamp and a camera in clusters that meet only at the broker, and the node with the camera's bridge."""
    east, west = unused_port(), west or unused_port()
    with ExitStack() as stack:
        stack.callback(broker.stop)
        lamp = stack.enter_context(zyre.Node("lamp", port=east, interface="lo", groups=["lab-1"], open=is_open))
        camera = stack.enter_context(zyre.Node("camera", port=west, interface="lo", groups=["lab-1"]))
        gateway = stack.enter_context(zyre.Node("gateway", port=west, interface="lo"))
        expect(gateway, zyre.Enter, name="camera")
        stack.enter_context(bridge(lamp, broker.url, groups, **options))
        standby = stack.enter_context(bridge(gateway, broker.url, groups, **options))
        until(lambda: lamp.uuid in camera.peers and camera.uuid in lamp.peers, "the peers see each other")
        yield lamp, camera, gateway, standby


@BROKERS
def test_peers_behind_a_broker_are_strangers(start, bridge, tmp_path):
    """Any client of the broker could claim their identities."""
    with two_clusters(start(tmp_path), bridge) as (lamp, camera, _, _):
        lamp.function(name="unlock")(lambda: "unlocked")
        lamp.service("double", open=True)(lambda request: str(2 * int(request.text)))
        lamp.set_header("room", "hall")
        until(lambda: "room" in camera.peers["lamp"].headers)
        assert (camera.peers["lamp"].paired, "X-FUNCTIONS" in camera.peers["lamp"].headers) == (False, False)
        with pytest.raises(zyre.NotPaired):
            camera.request("lamp", "unlock", "[]", timeout=PATIENCE)
        assert camera.request("lamp", "double", "21", timeout=PATIENCE).text == "42"


@BROKERS
def test_a_large_value_that_the_broker_refuses_raises_before_the_next_one(start, bridge, tmp_path):
    with two_clusters(start(tmp_path), bridge) as (lamp, camera, _, link):
        link._outbox._fault_of = lambda message: "too long" * (len(message.payload) > 100_000)
        values = lamp.subscribe("lab-1", str)
        for value in ("first", "x" * 200_000, "last"):
            camera.publish("lab-1", value)
        assert values.get(PATIENCE).value == "first"
        with pytest.raises(zyre.MessagesLost) as lost:
            values.get(PATIENCE)
        assert (lost.value.sender, lost.value.count, values.get(PATIENCE).value) == ("camera", 1, "last")


@BROKERS
def test_whispers_and_requests_reach_peers_of_other_clusters(start, bridge, tmp_path):
    with two_clusters(start(tmp_path), bridge, is_open=True) as (lamp, camera, gateway, _):
        camera.whisper("lamp", "on", b"\0")
        event = expect(lamp, zyre.Whisper)
        assert (event.peer, event.name, event.content) == (camera.uuid, "camera", (b"on", b"\0"))
        lamp.service("double")(lambda request: str(2 * int(request.text)))
        assert camera.request("lamp", "double", "21", timeout=PATIENCE).text == "42"
        assert gateway.uuid not in lamp.peers
        reply = gateway.request("lamp", "double", "4", timeout=PATIENCE)
        assert reply.text == "8", "the sender is in no connected group"
        assert not any(isinstance(event, zyre.Whisper) for event in drain(camera) + drain(lamp))


@BROKERS
def test_a_pattern_carries_groups_without_members_through_the_broker(start, bridge, tmp_path, stack):
    broker = start(tmp_path)
    stack.callback(broker.stop)
    east, west = unused_port(), unused_port()
    display, sensor, gateway = (
        stack.enter_context(zyre.Node(name, port=port, interface="lo"))
        for name, port in (("display", east), ("sensor", west), ("gateway", west))
    )
    follow(display, "lab-*")
    for node in (display, gateway):
        stack.enter_context(bridge(node, broker.url, ["lab-*"]))
    until(lambda: receivers(sensor, "lab-0") and display.guests, "both bridges are active")
    for number in range(200):
        sensor.shout(f"lab-{number % 5}", str(number))
    assert [int(expect(display, zyre.Shout).text) for _ in range(200)] == list(range(200))


@BROKERS
@pytest.mark.parametrize("pattern", ["lab-*", "lab-7"])
def test_retained_values_reach_the_subscribers_of_another_cluster(start, bridge, pattern, tmp_path, stack):
    broker = start(tmp_path)
    stack.callback(broker.stop)
    east, west = unused_port(), unused_port()
    display, sensor, gateway = (
        stack.enter_context(zyre.Node(name, port=port, interface="lo"))
        for name, port in (("display", east), ("sensor", west), ("gateway", west))
    )
    for number in range(2000):
        sensor.publish(f"lab-{number}", number, retain=True)
    sensor.publish("private", "secret", retain=True)
    for node in (display, gateway):
        stack.enter_context(bridge(node, broker.url, ["lab-*"]))
    until(lambda: receivers(sensor, "lab-0") and display.guests, "both bridges are active")
    expected = list(range(2000)) if pattern == "lab-*" else [7]
    first = display.subscribe(pattern)
    assert sorted(first.get(PATIENCE).value for _ in expected) == expected
    second = display.subscribe("*")
    assert sorted(second.get(PATIENCE).value for _ in range(2000)) == list(range(2000))
    sensor.publish("lab-7", "live")
    assert [first.get(PATIENCE).value, second.get(PATIENCE).value] == ["live", "live"]


@BROKERS
def test_a_retained_value_overtakes_no_shout_at_the_broker(start, bridge, tmp_path):
    with two_clusters(start(tmp_path), bridge, groups=["lab-*"]) as (lamp, camera, _, _):
        for number in range(300):
            camera.publish(f"lab-t{number}", 0, retain=True)
        with lamp.subscribe("lab-t*") as values:
            for number in range(1, 3000):
                camera.publish(f"lab-t{number * 7 % 300}", number, retain=True)
            camera.publish("lab-tend", 0, retain=True)
            got = defaultdict(list)
            while len(got) <= 300:
                message = values.get(PATIENCE)
                got[message.topic].append(message.value)
        assert [numbers for numbers in got.values() if numbers != sorted(set(numbers))] == []


@BROKERS
def test_the_broker_and_the_peers_behind_it_are_in_node_guests(start, bridge, tmp_path):
    with two_clusters(start(tmp_path), bridge) as (lamp, camera, gateway, _):
        assert (len(gateway.guests), len(camera.guests)) == (2, 0)
        far, broker = sorted(gateway.guests, key=lambda guest: guest.name)
        assert (far.uuid, far.groups, far.is_here) == (lamp.uuid, {"lab-1"}, True)
        assert broker.whisper("camera", "hello")
        assert expect(camera, zyre.Whisper).name == broker.name
        lamp.leave("lab-1")
        until(lambda: not far.is_here, "the lamp is no guest any more")
        assert list(gateway.guests) == [broker]
    assert (broker.is_here, len(gateway.guests)) == (False, 0)


# paho-mqtt does not close the socket of a failed handshake.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@BROKERS
def test_a_certificate_of_ones_own_is_accepted_if_it_is_named(start, bridge, tmp_path):
    certificate = tmp_path / "own.pem"
    make_certificate(certificate)
    broker = start(tmp_path, certificate)
    with zyre.Node("stranger", port=unused_port(), interface="lo") as node, bridge(node, broker.url, ["x"]) as link:
        until(lambda: "certificate of localhost is not accepted" in link.problem, "the certificate is refused")
    with two_clusters(broker, bridge, ca=certificate) as (lamp, camera, *_):
        lamp.shout("lab-1", "hello")
        assert expect(camera, zyre.Shout).text == "hello"


@BROKERS
def test_impossible_certificates_are_explained(start, bridge, tmp_path):
    (tmp_path / "empty.pem").touch()
    with zyre.Node("node", port=unused_port(), interface="lo") as node:
        scheme, plain = ("mqtts", "mqtt") if bridge is MqttBridge else ("tls", "nats")
        for url, file, message in (
            (f"{scheme}://localhost", "missing.pem", "missing.pem cannot be used: No such file"),
            (f"{scheme}://localhost", "empty.pem", "no certificate in PEM format"),
            (f"{plain}://localhost", "empty.pem", f"give {scheme}://HOST"),
        ):
            with pytest.raises(zyre.InvalidConfig, match=message):
                bridge(node, url, ["lab-1"], ca=tmp_path / file)


@pytest.mark.slow
@BROKERS
def test_messages_go_both_ways_in_order_without_echoes(start, bridge, tmp_path, stack):
    broker = start(tmp_path)
    stack.callback(broker.stop)
    gateway, topic = new_node(stack, "gateway"), broker.topic_of_lab
    camera = new_node(stack, "camera", gateway, groups=["lab-1"])
    device = stack.enter_context(closing(broker.listener(topic)))
    link = stack.enter_context(bridge(gateway, broker.url, ["lab-*"]))
    until(lambda: camera.peers_in("lab-1"), "the broker is a member")
    for number in range(1000):
        camera.shout("lab-1", str(number))
        if number < 100:
            device.publish(topic, b"to %d" % number)
    heard = shouts(camera, 100)
    until(lambda: len(device.payloads(topic)) >= 1100, "all messages, and those of the device itself")
    assert [event.text for event in heard] == [f"to {number}" for number in range(100)]
    assert {(event.name, event.via) for event in heard} == {(f"{broker.url[:4]} 127.0.0.1", gateway.uuid)}
    sent = [payload for payload in device.payloads(topic) if not payload.startswith(b"to ")]
    assert sent == [b"%d" % number for number in range(1000)]
    assert shouts(camera, 0) == []
    until(lambda: link.statistics() == (1000, 100, 0, 0), "each message is counted once")


@pytest.mark.full
@BROKERS
def test_the_command_connects_a_group_until_it_is_interrupted(start, bridge, tmp_path, stack, place):
    broker = start(tmp_path)
    stack.callback(broker.stop)
    listener = stack.enter_context(closing(broker.listener(broker.topic_of_lab)))
    with (
        zyre.Node("camera", port=int(place[1]), interface="lo", groups=["lab-1"]) as camera,
        Command("bridge", broker.url, "--group", "lab-*", "--json", *place) as command,
    ):
        until(lambda: camera.peers_in("lab-1"), "the broker is a member")
        camera.shout("lab-1", "21.5")
        until(lambda: [payload for _, payload in listener.messages] == [b"21.5"], "the message")
        command.interrupt()
        record = json.loads(command.wait_for('"bridge"'))
        assert (record["sent"], record["received"], record["dropped"]) == (1, 0, 0)
        assert command.end()[0] == 130


@BROKERS
def test_last_messages_before_a_bridge_stops_arrive(start, bridge, tmp_path, monkeypatch):
    """Regression test: most of them were lost."""
    for timeout in ("mqtt.bridge.FLUSH_TIMEOUT", "nats.connection.FLUSH_TIMEOUT"):
        monkeypatch.setattr(f"zyre.bridge.{timeout}", PATIENCE)
    with two_clusters(start(tmp_path), bridge) as (lamp, _, gateway, standby):
        sent = [str(number) for number in range(300)]
        for text in sent:
            gateway.shout("lab-1", text)
        standby.stop()
        assert [expect(lamp, zyre.Shout).text for _ in sent] == sent
        assert (standby.statistics().sent, standby.statistics().dropped) == (300, 0)


def via(node, peer):
    """The bridge that represents a peer, or None: at the change to another bridge, the peer is away for a moment."""
    known = node.peers.get(peer.uuid)
    return known and known.via


@pytest.mark.full
@BROKERS
def test_the_other_bridge_replaces_a_killed_one(start, bridge, tmp_path, port):
    broker = start(tmp_path)
    with two_clusters(broker, bridge, port) as (lamp, camera, gateway, standby):
        command = Command("bridge", broker.url, "--group", "lab-1", "--port", port, "--interface", "lo")
        with command:
            until(lambda: via(camera, lamp) not in (None, gateway.uuid), "the new bridge is active")
            lamp.shout("lab-1", "one")
            assert expect(camera, zyre.Shout).text == "one"
            command.process.kill()
            until(lambda: standby.active, "the other bridge is active")
        until(lambda: via(camera, lamp) == gateway.uuid and via(lamp, camera), "the peers see each other again")
        lamp.shout("lab-1", "two")
        camera.shout("lab-1", "three")
        shout = expect(camera, zyre.Shout)
        assert (shout.peer, shout.text) == (lamp.uuid, "two")
        shout = expect(lamp, zyre.Shout)
        assert (shout.peer, shout.text) == (camera.uuid, "three")
        assert not any(isinstance(event, zyre.Shout) for event in drain(camera) + drain(lamp))


@pytest.mark.slow
@BROKERS
def test_one_broker_with_two_names_causes_no_copies(start, bridge, tmp_path):
    """Regression test: two bridges of one cluster were both active if only one named the broker by its address."""
    with ExitStack() as stack:
        broker = start(tmp_path)
        stack.callback(broker.stop)
        one, other = new_node(stack, "one"), new_node(stack, "other")
        lamp = new_node(stack, "lamp", one, other, groups=["lab-1"])
        other.connect(one.endpoint)
        far = new_node(stack, "far", groups=["lab-1"])
        bridges = [
            stack.enter_context(bridge(node, url, ["lab-1"]))
            for node, url in (
                (far, broker.url),
                (one, broker.url),
                (other, broker.url.replace("127.0.0.1", "localhost")),
            )
        ]
        until(lambda: lamp.uuid in far.peers, "the peers see each other")
        wait_for_one_active(lamp, "lab-1", *bridges[1:])
        until(lambda: len(lamp.peers_in("lab-1")) == 2, "the lamp sees the broker once, and the far node")
        drain(lamp)
        far.shout("lab-1", "toggle")
        far.shout("lab-1", "last")
        assert [expect(lamp, zyre.Shout).text for _ in range(2)] == ["toggle", "last"]
        lamp.shout("lab-1", "on")
        lamp.shout("lab-1", "last")
        assert [expect(far, zyre.Shout).text for _ in range(2)] == ["on", "last"]
        next(each for each in bridges[1:] if each.active).stop()
        until(lambda: any(each.active for each in bridges[1:]), "the other bridge takes over")


@pytest.mark.full
@BROKERS
def test_waiting_messages_reach_bridges_that_connect_again_later(start, bridge, tmp_path, stack, monkeypatch):
    """Regression test: a restarted broker got them before the other bridges had connected, so these missed them."""
    for module in ("nats.connection", "mqtt.bridge"):
        monkeypatch.setattr(f"zyre.bridge.{module}.BROKER_RESTART_DELAY", patience(1.0))
    broker = start(tmp_path)
    stack.callback(broker.stop)
    east, west = new_node(stack, "east"), new_node(stack, "west")
    lamp = new_node(stack, "lamp", east, groups=["lab-1"])
    screen = new_node(stack, "screen", west, groups=["lab-1"])
    first = stack.enter_context(bridge(east, broker.url, ["lab-1"]))
    until(lambda: lamp.peers_in("lab-1"), "the broker is a member")
    broker.stop()
    until(lambda: first.problem, "the bridge notices it")
    texts = [str(number) for number in range(10)]
    for text in texts:
        lamp.shout("lab-1", text)
    broker.start()
    until(lambda: not first.problem, "the bridge is back")
    stack.enter_context(bridge(west, broker.url, ["lab-1"]))
    assert [event.text for event in shouts(screen, 10)] == texts


@pytest.mark.full
@pytest.mark.parametrize(("scheme", "kind"), [("mqtt", "broker"), ("nats", "NATS server")])
def test_the_command_says_when_there_is_no_broker(scheme, kind, place):
    arguments = "bridge", f"{scheme}://127.0.0.1:{unused_port()}", "--group", "lab-*", "--for", tolerance(1.5), *place
    code, _, message = run(*arguments)
    assert code == 3
    assert f"no {kind} answers at 127.0.0.1" in message.partition("trying again")[0], "at once, not only at the end"


@pytest.mark.parametrize(("bridge", "scheme"), [(MqttBridge, "mqtt"), (NatsBridge, "nats")])
@pytest.mark.parametrize("url", ["hub", "http://hub", "{}://", "{}://hub:x", "{}://hub/topic", "{}://hub:99999"])
def test_impossible_addresses_are_refused(bridge, scheme, url, lan):
    with pytest.raises(zyre.InvalidConfig):
        bridge(lan.node("gateway"), url.format(scheme), ["lab-*"])


@pytest.mark.full
def test_the_command_says_when_the_broker_answers(place, tmp_path, stack):
    """Regression test: in a log file, the last line was that no broker answers."""
    broker = Broker(tmp_path)
    broker.stop()
    stack.callback(broker.stop)
    with Command("bridge", broker.url, "--group", "SENSORS", "--for", PATIENCE, *place) as command:
        lines = iter(command.process.stderr.readline, b"")
        assert b"trying again" in next(lines)
        broker.start()
        assert any(b"connected to the broker" in line for line in lines)


@pytest.mark.full
def test_the_command_says_when_the_password_is_wrong(place, tmp_path, stack):
    server = NatsServer(tmp_path)
    server.admit("bridge")
    server.stop()
    server.start()
    stack.callback(server.stop)
    url = f"nats://bridge:wrong@127.0.0.1:{server.port}"
    options = "--group", "lab-*", "--for", tolerance(1.5), *place
    code, _, message = run("bridge", url, *options)
    assert code == 3
    assert "refuses the user or the password" in message


@pytest.mark.full
def test_the_command_says_how_to_install_the_library():
    script = "import sys; sys.modules['nats'] = None; from zyre.cli import main; main()"
    command = [sys.executable, "-c", script, "bridge", "nats://127.0.0.1", "--group", "lab-*"]
    ended = subprocess.run(command, capture_output=True, text=True)
    assert ended.returncode == 2
    assert "extra 'nats'" in ended.stderr
