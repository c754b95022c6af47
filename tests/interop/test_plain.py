"""Messages from our node to a minimal peer: without agreed extensions, it must send plain 36/ZRE only."""

import pytest

import zyre
from zyre.wire import zre

from ..peers import raw
from ..peers.raw import RawPeer
from .ours import HASTY, Ours

pytestmark = pytest.mark.interop


@pytest.fixture
def peer(port):
    with RawPeer(port) as peer:
        yield peer


def greet(peer, node):
    """Send HELLO to our node, and return the frames of its answer."""
    beacon = peer.wait_beacon(lambda data: data[4:20] == node.node.uuid.octets)
    assert (len(beacon.data), beacon.endpoint) == (22, node.node.endpoint)
    peer.connect(beacon.endpoint)
    peer.say(raw.HELLO, raw.hello(peer.endpoint, "raw", groups=["G"], status=1))
    node.wait_for(zyre.Enter, peer=peer.uuid, name="raw", address=peer.endpoint)
    return peer.receive()


@pytest.mark.parametrize("environment", [False, True], ids=["extensions=()", "ZYRE_EXTENSIONS=none"])
def test_a_plain_node_says_a_plain_hello(peer, port, environment, monkeypatch):
    options = {} if environment else {"extensions": ()}
    if environment:
        monkeypatch.setenv("ZYRE_EXTENSIONS", "none")
    with Ours(name="plain", port=port, headers={"A": "1"}, groups=["G"], **options) as node:
        identity, hello = greet(peer, node)
        assert identity == b"\x01" + node.node.uuid.octets
        fields = raw.hello(node.node.endpoint, "plain", ["G"], [("A", "1")], status=1)
        assert hello == raw.header(raw.HELLO, 1) + fields


def test_a_node_with_extensions_sends_more_headers(peer, port):
    with Ours(name="ours", port=port, headers={"A": "1"}) as node:
        _, hello = greet(peer, node)
        headers = zre.decode_hello(hello).headers
        assert headers.pop("X-ZYRE-EXT-2").split() == ["circuits", "direct", "memory", "roster"]
        assert int(headers.pop("X-ZYRE-INC"), 16) > 0
        assert headers.pop("X-ZYRE-VER") == zyre.__version__
        assert headers.pop("X-ZYRE-PAIRING") == node.node._host.machine.locality.key
        assert headers == {"A": "1"}


def test_other_implementations_get_plain_messages(peer, port):
    """Covers everything that an application can make a node send, and a goodbye by beacon only."""
    with Ours(port=port) as node:
        greet(peer, node)
        node.node.whisper(peer.uuid)
        assert peer.receive()[1:] == [raw.header(raw.WHISPER, 2), b""]
        node.node.shout("G", b"1", b"")
        assert peer.receive()[1:] == [raw.header(raw.SHOUT, 3) + raw.string("G"), b"1", b""]
        node.node.join("H")
        assert peer.receive()[1:] == [raw.header(raw.JOIN, 4) + raw.string("H") + b"\x01"]
        node.node.leave("H")
        assert peer.receive()[1:] == [raw.header(raw.LEAVE, 5) + raw.string("H") + b"\x02"]
        peer.say(raw.PING)
        assert peer.receive()[1:] == [raw.header(raw.PING_OK, 6)]
        node.node.stop()
        farewell = peer.wait_beacon(lambda data: data[4:20] == node.node.uuid.octets and data[20:] == b"\0\0")
        assert len(farewell.data) == 22
        with pytest.raises(AssertionError, match="no message"):
            peer.receive(timeout=0.1)


@pytest.mark.slow
def test_a_silent_peer_gets_a_ping(peer, port):
    with Ours(port=port, timing=HASTY) as node:
        greet(peer, node)
        node.wait_for(zyre.Evasive, peer=peer.uuid)
        peer.wait_message(raw.PING)
        node.wait_for(zyre.Silent, peer=peer.uuid)
        peer.say(raw.PING_OK)
        returned = node.wait_for(zyre.Returned, peer=peer.uuid)
        episode = node.events[: node.events.index(returned) + 1]
        changes = [type(event) for event in episode if isinstance(event, (zyre.Evasive, zyre.Silent, zyre.Returned))]
        assert changes == [zyre.Evasive, zyre.Silent, zyre.Returned]
        node.wait_for(zyre.Exit, peer=peer.uuid, reason="unreachable")  # its port still accepts connections


def test_a_message_without_frames_arrives_without_frames(peer, port):
    with Ours(port=port, groups=["G"]) as node:
        greet(peer, node)
        peer.say(raw.WHISPER)
        node.wait_for(zyre.Whisper, peer=peer.uuid, content=())
        peer.say(raw.SHOUT, raw.string("G"))
        node.wait_for(zyre.Shout, peer=peer.uuid, group="G", content=())


def test_a_missing_message_is_reported_and_the_peer_stays(peer, port):
    with Ours(port=port) as node:
        greet(peer, node)
        peer.say(
            raw.WHISPER, content=[b"before"]
        )  # a gap right after HELLO is no loss: zre counts for all peers together
        peer.sequence += 2
        peer.say(raw.WHISPER, content=[b"after"])
        node.wait_for(zyre.Gap, peer=peer.uuid, missed=2)
        node.wait_for(zyre.Whisper, peer=peer.uuid, content=(b"after",))
        node.never(zyre.Exit)


NOISE = {
    "an empty frame": b"",
    "half a header": raw.header(raw.PING, 2)[:4],
    "a foreign signature": b"\xaa\xa0" + raw.header(raw.PING, 2)[2:],
    "message version 3": b"\xaa\xa1\x06\x03\x00\x02",
    "a command that does not exist": raw.header(11, 2),
    "a HELLO cut short": raw.header(raw.HELLO, 1) + raw.string("tcp://10.77.0.1:1"),
    "a JOIN without its fields": raw.header(raw.JOIN, 2),
    "a SHOUT whose group is longer than the frame": raw.header(raw.SHOUT, 2) + b"\xffG",
}
NUMBERED = {name for name in NOISE if name.startswith(("a JOIN", "a SHOUT"))}
"""Messages that are valid enough for their sequence number to count."""


@pytest.mark.parametrize("name", NOISE)
def test_noise_is_counted_and_the_peer_stays(peer, port, name):
    """Some of these messages abort libzyre's process, and most of them end pyre's node."""
    with Ours(port=port) as node:
        greet(peer, node)
        peer.send(NOISE[name])
        peer.sequence += name in NUMBERED
        peer.say(raw.WHISPER, content=[b"and on"])
        node.wait_for(zyre.Whisper, peer=peer.uuid, content=(b"and on",))
        node.never(zyre.Exit)
        node.never(zyre.Gap)
        assert sum(node.node.statistics().violations.values()) == 1
