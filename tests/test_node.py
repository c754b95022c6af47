"""Node on real sockets: all methods and properties, error messages, and use by many threads."""

import select
import shutil
import socket
import threading
import uuid
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.features import needs_ipc
from tests.support.nodes import drain, expect, in_threads, maker, meeting, repeat, until
from tests.support.patience import PATIENCE
from zyre import Enter, Exit, Join, Leader, Leave, NodeConfig, Shout, Updated, Whisper
from zyre.engine.network.interfaces import list_interfaces, selected
from zyre.services.runtime import runtime_of

pytestmark = pytest.mark.lan


def new(name=None, **options):
    """Return a node that is not started, and that would disturb no others if it were."""
    return zyre.Node(name, port=options.pop("port", None) or unused_port(), interface="lo", **options)


@pytest.fixture
def node():
    with new("alice") as node:
        yield node


@pytest.fixture
def pair():
    with meeting("alice", "bob") as pair:
        yield pair


@pytest.fixture
def alice(pair):
    return pair[0]


@pytest.fixture
def bob(pair):
    return pair[1]


class TestArguments:
    """Invalid arguments are refused at once, with a message that explains the remedy."""

    @pytest.mark.parametrize(
        ("arguments", "error", "helpful"),
        [
            ({"name": ""}, zyre.InvalidName, "is empty"),
            ({"name": "a\0b"}, zyre.InvalidName, "NUL"),
            ({"name": "x" * 256}, zyre.InvalidName, "256 bytes in UTF-8; the limit is 255"),
            ({"name": "ä" * 128}, zyre.InvalidName, "256 bytes in UTF-8; the limit is 255"),
            ({"name": 7}, zyre.InvalidName, "must be a str, not int"),
            ({"groups": "CHAT"}, zyre.InvalidConfig, "groups=['CHAT']"),
            ({"groups": ["x" * 256]}, zyre.InvalidName, "the limit is 255"),
            ({"groups": [b"CHAT"]}, zyre.InvalidName, "must be a str, not bytes"),
            ({"headers": {"x" * 256: ""}}, zyre.InvalidName, "header name"),
            ({"headers": {"role": 1}}, zyre.InvalidName, "header value 1 must be a str"),
            ({"headers": {"role": "x" * 65537}}, zyre.InvalidName, "the limit is 65536"),
            ({"port": 70000}, zyre.InvalidConfig, "from 0 to 65535"),
            ({"port": "5670"}, zyre.InvalidConfig, "from 0 to 65535"),
            ({"config": {}}, zyre.InvalidConfig, "zyre.NodeConfig"),
            ({"extensions": "empty"}, zyre.InvalidConfig, "collection of names"),
            ({"extensions": ["warp"]}, zyre.InvalidConfig, "choose from: bulletin, bundle"),
        ],
    )
    def test_of_a_node(self, arguments, error, helpful):
        with pytest.raises(error) as caught:
            zyre.Node(**arguments)
        assert helpful in str(caught.value)

    @pytest.mark.parametrize(
        ("call", "error", "helpful"),
        [
            (lambda node: node.join(""), zyre.InvalidName, "is empty"),
            (lambda node: node.join("x" * 256), zyre.InvalidName, "takes 256 bytes in UTF-8; the limit is 255"),
            (lambda node: node.leave(None), zyre.InvalidName, "must be a str, not NoneType"),
            (lambda node: node.contest("a\0"), zyre.InvalidName, "NUL"),
            (lambda node: node.peers_in(3), zyre.InvalidName, "must be a str, not int"),
            (lambda node: node.leader(""), zyre.InvalidName, "is empty"),
            (lambda node: node.shout("", "hello"), zyre.InvalidName, "is empty"),
            (lambda node: node.shout("CHAT", 1), zyre.InvalidFrame, "frame 0 is int"),
            (lambda node: node.shout("CHAT", "a", [1, 2]), zyre.InvalidFrame, "codec='json'"),
            (lambda node: node.whisper("bob", "hello"), zyre.InvalidPeer, "is not the name of a peer"),
            (lambda node: node.whisper(node.name, "hello"), zyre.InvalidPeer, "is the name of this node"),
            (lambda node: node.whisper(b"short", "hello"), zyre.InvalidPeer, "32 hexadecimal digits"),
            (lambda node: node.whisper(None, "hello"), zyre.InvalidPeer, "an event's .peer"),
            (lambda node: node.whisper("0" * 32, ["hello"]), zyre.InvalidFrame, "frame 0 is list"),
            (lambda node: node.connect("192.168.1.7:5670"), zyre.InvalidEndpoint, "tcp://192.168.1.7:5670"),
            (lambda node: node.connect("tcp://*:5670"), zyre.InvalidEndpoint, "wildcard"),
            (lambda node: node.connect("udp://10.0.0.1:1"), zyre.InvalidEndpoint, "only tcp, ipc and inproc exist"),
            (lambda node: node.connect("tcp://10.0.0.1:1", "bob"), zyre.InvalidPeer, "does not identify a peer"),
            (lambda node: node.set_header("", "x"), zyre.InvalidName, "header name"),
            (lambda node: node.set_header("x", 1), zyre.InvalidName, "header value"),
            (lambda node: node.on(), zyre.InvalidConfig, "node.on(zyre.Shout)"),
            (lambda node: node.on("Shout"), zyre.InvalidConfig, "needs event classes"),
            (lambda node: node.on(print), zyre.InvalidConfig, "needs event classes"),
            (lambda node: node.on(Shout)(None), zyre.UsageError, "without brackets"),
            (lambda node: node.service("add")(3), zyre.UsageError, "node.service('add') needs a function, not 3"),
            (lambda node: node.on(Shout, group=1), zyre.InvalidName, "group"),
            (lambda node: node.on(Shout, peer=7), zyre.InvalidPeer, "7"),
        ],
    )
    def test_of_a_method(self, node, call, error, helpful):
        with pytest.raises(error) as caught:
            call(node)
        assert helpful in str(caught.value)
        assert isinstance(caught.value, zyre.UsageError)
        assert (node.groups, dict(node.headers)) == (frozenset(), {})

    def test_names_of_255_bytes_pass(self):
        long_name, long_group = "ä" * 127 + "x", "g" * 255
        with meeting(long_name, "other", groups=[long_group]) as (one, other):
            assert other.peers[one].name == long_name
            assert other.shout(long_group, "hello") == 1
            assert expect(one, Shout).group == long_group

    def test_no_such_interface(self):
        node = zyre.Node(port=unused_port(), interface="nonsense0")
        with pytest.raises(zyre.NoInterface) as caught:
            node.start()
        assert "'nonsense0'" in str(caught.value)
        assert "(127.0.0.1)" in str(caught.value)
        assert caught.value.wanted == "nonsense0"


class TestTimeouts:
    def test_text_is_refused_with_a_remedy(self):
        """Regression test: the error spoke of operands that the program had never seen."""
        with new("alice") as node:
            group = node.group("G")
            for call in (
                lambda: node.recv("5"),
                lambda: group.wait_for(2, "5"),
                lambda: group.lock("door").acquire("5"),
                lambda: node.request("0" * 32, "add", timeout="5"),
                lambda: node.stop("5"),
            ):
                with pytest.raises(TypeError, match="timeout is '5'; it must be a number of seconds"):
                    call()
            for wait in (node.recv, group.lock("door").acquire, lambda nan: node.request("0" * 32, "add", timeout=nan)):
                with pytest.raises(zyre.InvalidConfig, match="timeout is nan; it must be a number of seconds"):
                    wait(float("nan"))
            with pytest.raises(TypeError, match=r"members is '2'; .* wait_for\(2"):
                group.wait_for("2")
            assert node.endpoint, "it still runs"


class TestLife:
    def test_the_traceback_of_ctrl_c_ends_near_the_program(self, monkeypatch):
        def interrupt(*_):
            raise KeyboardInterrupt

        with new("alice") as node:
            monkeypatch.setattr(type(node._host.event_reader), "get", interrupt)
            with pytest.raises(KeyboardInterrupt) as caught:
                node.recv()
            monkeypatch.undo()
        assert [entry.name for entry in caught.traceback][1:] == ["recv"]

    def test_before_the_start(self, tmp_path):
        node = new("alice", headers={"role": "test"}, groups=["A"])
        for verb, call in {
            "recv": node.recv,
            "recv_nowait": node.recv_nowait,
            "whisper": lambda: node.whisper("0" * 32, "x"),
            "shout": lambda: node.shout("A", "x"),
            "request": lambda: node.request("0" * 32, "add"),
            "ask": lambda: node.ask("A", "add"),
            "clock.wait": node.clock.wait,
            "files.receive": lambda: next(iter(node.files.receive(tmp_path))),
        }.items():
            with pytest.raises(zyre.NodeNotStarted) as caught:
                call()
            assert f"node.{verb}() needs a running node: call node.start()" in str(caught.value)
            assert caught.value.verb == verb
        with pytest.raises(zyre.NodeNotStarted):
            next(iter(node))
        node.join("B")
        node.leave("A")
        node.contest("C")
        node.set_header("more", "yes")
        assert node.groups == {"B", "C"}
        assert dict(node.headers) == {"role": "test", "more": "yes"}
        assert (len(node.peers), node.peer_groups, node.endpoint, node.leader("C")) == (0, frozenset(), "", None)
        assert node.statistics().messages_sent == 0
        assert repr(node) == f"<Node alice {node.uuid.short} new>"
        node.stop()

    def test_groups_and_headers_set_before_the_start_are_in_the_first_hello(self, port):
        early = new("early", port=port, groups=["A"])
        early.join("B")
        early.set_header("role", "test")
        with new("late", port=port) as late, early:
            enter = expect(late, Enter)
            assert (enter.name, enter.groups, dict(enter.headers)) == ("early", {"A", "B"}, {"role": "test"})

    def test_after_the_stop(self):
        node = new("alice", groups=["A"])
        node.start()
        node.stop()
        for verb, call in {
            "start": node.start,
            "recv": node.recv,
            "recv_nowait": node.recv_nowait,
            "whisper": lambda: node.whisper("0" * 32, "x"),
            "shout": lambda: node.shout("A", "x"),
            "join": lambda: node.join("B"),
            "leave": lambda: node.leave("A"),
            "contest": lambda: node.contest("A"),
            "connect": lambda: node.connect("tcp://127.0.0.1:1"),
            "set_header": lambda: node.set_header("a", "b"),
        }.items():
            with pytest.raises(zyre.NodeStopped) as caught:
                call()
            assert f"node.{verb}() was called after node.stop()" in str(caught.value)
        with pytest.raises(zyre.NodeStopped):  # not InvalidPeer, although it knows no names any more
            node.whisper("bob", "x")
        assert list(node) == []
        assert node.groups == {"A"}
        assert node.statistics().messages_received == 0
        assert repr(node).endswith(" stopped>")
        node.stop()

    def test_stopped_without_a_start(self):
        node = new()
        node.stop()
        with pytest.raises(zyre.NodeStopped):
            node.start()
        with pytest.raises(zyre.NodeStopped):
            node.recv()

    def test_second_start_has_no_effect(self, node):
        endpoint = node.endpoint
        node.start()
        assert node.endpoint == endpoint

    def test_a_start_that_failed_can_be_tried_again(self):
        with meeting("other") as other:
            taken = int(other.endpoint.rpartition(":")[2])
            node = new(config=NodeConfig(peer_port=taken))
            for _ in range(2):
                with pytest.raises(zyre.AddressInUse):
                    node.start()
            other.stop()
            until(lambda: _starts(node), "a start at the free port")
            node.stop()

    def test_events_before_the_stop_can_be_read_after_it(self, alice, bob):
        alice.whisper(bob, "last words")
        until(lambda: bob.statistics().unread, "the message")
        bob.stop()
        assert [event.content for event in bob if isinstance(event, Whisper)] == [(b"last words",)]

    def test_iteration_ends_when_another_thread_stops_the_node(self, node):
        waiting = threading.Event()

        def read():
            waiting.set()
            for _ in node:
                pass
            return "ended"

        def stop():
            waiting.wait(PATIENCE)
            node.stop()

        assert in_threads(read, stop)[0] == "ended"

    def test_defaults(self):
        node = zyre.Node()
        assert node.name == node.uuid.short == node.uuid[:6]
        assert (node.groups, dict(node.headers)) == (frozenset(), {})
        assert zyre.Node().uuid != node.uuid


def _starts(node):
    try:
        node.start()
    except zyre.AddressInUse:
        return False
    return True


class TestMeeting:
    def test_wait_for_a_peer(self, port):
        with new("alice", port=port) as alice, ThreadPoolExecutor() as pool:
            found = pool.submit(alice.wait_for, "bob", PATIENCE)
            with pytest.raises(zyre.PeerTimeout, match=r"'carl' did not appear within 0.01 s; here: nobody"):
                alice.wait_for("carl", 0.01)
            with new("bob", port=port) as bob:
                assert found.result().uuid == bob.uuid
                assert alice.wait_for(bob.uuid).name == "bob"
                with pytest.raises(zyre.PeerTimeout, match="here: bob"):
                    alice.wait_for("carl", 0)
            expect(alice, Enter)  # waiting has read no events

    def test_stopping_ends_the_wait_for_a_peer(self, node):
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(node.wait_for, "bob")
            node.stop()
            with pytest.raises(zyre.NodeStopped):
                waiting.result(PATIENCE)

    def test_enter_has_the_name_and_the_address(self, port):
        with (
            new("alice", port=port) as alice,
            new("bob", port=port, headers={"role": "test"}, groups=["G", "H"]) as bob,
        ):
            enter = expect(alice, Enter)
            assert (enter.peer, enter.name, dict(enter.headers)) == (bob.uuid, "bob", {"role": "test"})
            assert enter.address == bob.endpoint
            assert enter.groups == {"G", "H"}
            assert {expect(alice, Join, peer=bob.uuid).group for _ in range(2)} == {"G", "H"}
            peer = alice.peers[bob]
            assert (peer.uuid, peer.name, peer.address) == (bob.uuid, "bob", bob.endpoint)
            assert (dict(peer.headers), peer.groups) == ({"role": "test"}, {"G", "H"})
            assert peer.found_by in ("beacon", "hello")
            assert (alice.peer_groups, [p.name for p in alice.peers_in("G")]) == ({"G", "H"}, ["bob"])
            assert alice not in alice.peers
            with pytest.raises(TypeError):
                peer.headers["role"] = "else"

    def test_goodbye_causes_an_immediate_exit(self):
        with meeting("alice", "bob", groups=["G"]) as (alice, bob):
            bob.stop()
            exit_event = expect(alice, Exit)
            assert (exit_event.peer, exit_event.name, exit_event.reason) == (bob.uuid, "bob", "left")
            assert (len(alice.peers), alice.peer_groups, len(alice.peers_in("G"))) == (0, frozenset(), 0)
            assert not alice.whisper(exit_event, "hello")
            assert alice.statistics().dropped == {"absent": 1}

    def test_join_and_leave(self, alice, bob):
        bob.join("G")
        bob.join("G")
        bob.leave("H")
        event = expect(alice, Join)
        assert (event.peer, event.name, event.group) == (bob.uuid, "bob", "G")
        assert (bob.groups, alice.groups, alice.peer_groups) == ({"G"}, frozenset(), {"G"})
        bob.leave("G")
        bob.whisper(alice, "done")
        assert [type(event) for event in _until_whisper(alice)] == [Leave, Whisper]
        assert alice.peer_groups == frozenset()

    def test_changed_headers_reach_all_peers(self, port):
        with meeting("alice", "bob", port=port, headers={"a": "1"}) as (alice, bob):
            bob.headers["b"] = "ü"
            event = expect(alice, Updated)
            assert (event.peer, event.name, dict(event.changed), event.removed) == (bob.uuid, "bob", {"b": "ü"}, set())
            del bob.headers["a"]
            assert expect(alice, Updated).removed == {"a"}
            assert dict(bob.headers) == dict(alice.peers[bob].headers) == {"b": "ü"}
            with new("carol", port=port) as carol:
                assert dict(expect(carol, Enter, name="bob").headers) == {"b": "ü"}

    def test_changed_headers_reach_later_plain_nodes(self, port):
        with meeting("alice", "bob", port=port, headers={"a": "1"}, extensions=()) as (alice, bob):
            bob.set_header("a", "2")
            assert dict(alice.peers[bob].headers) == {"a": "1"}
            with new("carol", port=port) as carol:
                assert dict(expect(carol, Enter, name="bob").headers) == {"a": "2"}

    def test_leader(self, alice, bob):
        lowest = min(alice, bob, key=lambda node: node.uuid)
        for node in alice, bob:
            node.contest("G")
        for node in alice, bob:
            event = expect(node, Leader, group="G")
            while event.peer != lowest.uuid:  # another node may have led until it heard of this one
                event = expect(node, Leader, group="G")
            assert event.name == lowest.name
            until(lambda node=node: node.leader("G") == lowest.uuid)
        assert alice.groups == bob.groups == {"G"}
        alice.join("H")
        assert alice.leader("H") is None

    @pytest.mark.parametrize(("one", "other"), [("lo", "va"), ("va", "vb"), ("127.0.0.1", "10.77.1.1")])
    @pytest.mark.veth
    def test_nodes_on_different_interfaces_do_not_meet(self, port, one, other):
        """Although they share a process and the port. A third node on each side proves that beacons were sent."""

        def on(interface):
            timing = zyre.Timing(beacon=0.05)
            # only IPv4: va and vb are the two ends of one link
            address = next(face.address for face in selected(interface, list_interfaces()) if not face.is_ipv6)
            return zyre.Node(interface, port=port, interface=address, config=NodeConfig(timing=timing))

        with on(one) as first, on(other) as second, on(one) as near_first, on(other) as near_second:
            assert expect(first, Enter).peer == near_first.uuid
            assert expect(second, Enter).peer == near_second.uuid
            until(lambda: all(node.statistics().violations.get("beacon_elsewhere") for node in (first, second)))
            assert [peer.uuid for peer in first.peers] == [near_first.uuid]
            assert [peer.uuid for peer in second.peers] == [near_second.uuid]


def _until_whisper(node):
    events = []
    while not events or not isinstance(events[-1], Whisper):
        events.append(node.recv(PATIENCE))
    return events


def test_a_peer_may_be_given_by_its_name(port):
    with zyre.Node("ann", port=port, interface="lo") as ann, zyre.Node("ben", port=port, interface="lo") as ben:
        ben.service("greet")(lambda request: b"hello " + request.name.encode())
        expect(ann, Enter)
        assert ann.whisper("ben", "by name")
        assert expect(ben, Whisper).text == "by name"
        assert ann.request("ben", "greet", timeout=PATIENCE).text == "hello ann"


class TestEndpoints:
    @pytest.mark.parametrize("known", [True, False], ids=["with peer id", "without"])
    @pytest.mark.parametrize("transport", ["tcp", pytest.param("ipc", marks=needs_ipc), "inproc"])
    def test_connected_by_endpoint_without_beacons(self, transport, known, tmp_path):
        place = {"tcp": None, "ipc": f"ipc://{tmp_path}/node", "inproc": f"inproc://{uuid.uuid4()}"}[transport]
        there = zyre.Node("there", port=0, interface="lo", config=NodeConfig(endpoint=place))
        here = zyre.Node("here", port=0, interface="lo")
        with there, here:
            assert place in (None, there.endpoint)
            here.connect(there.endpoint, there if known else None)
            assert expect(here, Enter).peer == there.uuid
            assert expect(there, Enter).peer == here.uuid
            assert (here.peers[there].found_by, there.peers[here].found_by) == ("connect", "hello")
            assert here.whisper(there, "over", transport)
            assert expect(there, Whisper).content == (b"over", transport.encode())
            assert there.whisper(here, "and back")
            assert expect(here, Whisper).content == (b"and back",)
            there.stop()
            assert expect(here, Exit).reason == "left"
        assert here.statistics().beacons_sent == 0

    def test_connecting_before_either_node_has_started(self):
        port = unused_port()  # a free UDP port says nothing about TCP, but that port is almost always free, too
        timing = zyre.Timing(redial=0.05, handshake=0.1)
        here = zyre.Node("here", port=0, interface="lo", config=NodeConfig(timing=timing))
        here.connect(f"tcp://127.0.0.1:{port}")
        with here:
            until(lambda: here.statistics().messages_sent, "the first HELLO into the void")
            config = NodeConfig(endpoint=f"tcp://127.0.0.1:{port}")
            with zyre.Node("there", port=0, interface="lo", config=config) as there:
                assert expect(here, Enter).peer == there.uuid

    def test_fixed_port(self):
        with meeting("probe") as probe:
            port = int(probe.endpoint.rpartition(":")[2])
        node = new(config=NodeConfig(peer_port=port))
        until(lambda: _starts(node), "a start at the fixed port")
        assert node.endpoint == f"tcp://127.0.0.1:{port}"
        node.stop()

    def test_address_in_use(self):
        with meeting("first") as first:
            second = new(config=NodeConfig(endpoint=first.endpoint))
            with pytest.raises(zyre.AddressInUse) as caught:
                second.start()
            assert caught.value.endpoint == first.endpoint
            assert f"{first.endpoint} is in use" in str(caught.value)
            assert isinstance(caught.value, OSError)

    def test_beacon_port_in_exclusive_use(self):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as selfish:
            selfish.bind(("", 0))
            port = selfish.getsockname()[1]
            with pytest.raises(zyre.AddressInUse) as caught:
                new(port=port).start()
            assert str(port) in str(caught.value)

    def test_bind_failures_are_explained(self):
        with pytest.raises(zyre.NetworkError) as caught:
            new(config=NodeConfig(endpoint="ipc:///no/such/folder/node")).start()
        assert "ipc:///no/such/folder/node" in str(caught.value)

    def test_advertised_endpoint(self):
        with meeting("probe") as probe:
            port = int(probe.endpoint.rpartition(":")[2])
        told = f"tcp://localhost:{port}"
        there = new("there", config=NodeConfig(peer_port=port, advertise=told), port=(shared := unused_port()))
        with new("here", port=shared) as here:
            until(lambda: _starts(there), "a start at the advertised port")
            with there:
                assert there.endpoint == told
                assert expect(here, Enter).peer == there.uuid
                assert here.whisper(there, "hello")
                assert expect(there, Whisper).content == (b"hello",)

    @pytest.mark.veth
    def test_environment_chooses_the_interface(self, monkeypatch):
        monkeypatch.setenv("ZYRE_INTERFACE", "va")
        with zyre.Node(port=unused_port()) as node:
            assert node.endpoint.startswith("tcp://10.77.0.1:")


def test_a_node_stops_although_a_service_fails(caplog):
    def fail(timeout):
        raise OSError("the disk is full")

    node = new()
    node.start()
    runtime_of(node).last_messages.add(fail)
    node.stop()
    with pytest.raises(zyre.NodeStopped):
        node.whisper(node.uuid, "too late")
    assert "the disk is full" in caplog.text


class TestMessages:
    @pytest.mark.parametrize(
        "frames",
        [
            (),
            (b"",),
            ("",),
            (b"one",),
            ("text ü", b"\xff\xfe\x00", "", b"", bytearray(b"array"), memoryview(b"view")),
            ("\udcff",),
            (bytes(1 << 20),),
            tuple(b"%d" % number for number in range(1000)),
        ],
        ids=["none", "empty", "empty text", "one", "mixed", "surrogate", "1 MB", "1000 frames"],
    )
    def test_frames_arrive_exactly(self, alice, bob, frames):
        bob.join("G")
        expect(alice, Join)
        expected = tuple(
            frame.encode("utf-8", "surrogateescape") if isinstance(frame, str) else bytes(frame) for frame in frames
        )
        assert alice.whisper(bob, *frames)
        whisper = expect(bob, Whisper)
        assert (whisper.content, whisper.peer, whisper.name) == (expected, alice.uuid, "alice")
        assert alice.shout("G", *frames) == 1
        shout = expect(bob, Shout)
        assert (shout.content, shout.peer, shout.name, shout.group) == (expected, alice.uuid, "alice", "G")

    @pytest.mark.parametrize(
        "spelling",
        [
            lambda bob: bob.uuid,
            lambda bob: str(bob.uuid),
            lambda bob: bob.uuid.lower(),
            lambda bob: str(uuid.UUID(bob.uuid)),
            lambda bob: uuid.UUID(bob.uuid),
            lambda bob: bytes.fromhex(bob.uuid),
            lambda bob: bytearray.fromhex(bob.uuid),
            lambda bob: bob,
        ],
        ids=["PeerId", "str", "lower", "dashes", "UUID", "bytes", "bytearray", "Node"],
    )
    def test_peers_can_be_given_in_many_forms(self, alice, bob, spelling):
        assert alice.whisper(spelling(bob), "hello")
        event = expect(bob, Whisper)
        assert bob.whisper(event, "answer to an event")
        assert expect(alice, Whisper).peer == bob.uuid
        assert alice.whisper(alice.peers[spelling(bob)], "to a Peer")
        assert expect(bob, Whisper).content == (b"to a Peer",)

    def test_messages_to_absent_peers_are_counted(self, alice):
        before = alice.statistics().dropped.get("absent", 0)
        assert not alice.whisper("0" * 32, "hello")
        assert not alice.whisper(alice, "myself")
        assert alice.shout("NOBODY", "hello") == 0
        assert alice.statistics().dropped["absent"] == before + 2

    def test_shout_returns_the_number_of_receivers(self):
        with meeting("alice", "bob", "carol", groups=["G"]) as (alice, bob, carol):
            assert alice.shout("G", "hello") == 2
            for node in bob, carol:
                assert expect(node, Shout).content == (b"hello",)
            carol.leave("G")
            expect(alice, Leave)
            assert alice.shout("G", "hello") == 1
            alice.leave("G")
            assert alice.shout("G", "from outside") == 1
            assert expect(bob, Shout, content=(b"from outside",)).peer == alice.uuid

    @pytest.mark.slow
    def test_many_in_order(self):
        with meeting("alice", "bob", groups=["G"]) as (alice, bob):
            for number in range(5000):
                alice.whisper(bob, str(number)) if number % 2 else alice.shout("G", str(number))
            for number in range(5000):
                assert expect(bob, Whisper if number % 2 else Shout).content == (str(number).encode(),)
            assert bob.statistics().messages_missed == 0

    @pytest.mark.slow
    def test_statistics(self, alice, bob):
        before = alice.statistics(), bob.statistics()
        for _ in range(3):
            alice.whisper(bob, "hello")
        until(lambda: bob.statistics().unread == 3)
        after = alice.statistics(), bob.statistics()
        assert after[0].fates.offered - before[0].fates.offered == 3
        assert after[0].messages_sent - before[0].messages_sent >= 3
        assert after[1].messages_received - before[1].messages_received >= 3
        until(lambda: alice.fates(bob) == zyre.Fates(offered=3, delivered=3))
        assert alice.statistics().fates.balanced
        assert (after[0].peers, after[0].pending) == (1, 0)
        assert after[0].beacons_sent >= 1
        assert (after[0].dropped, after[0].violations, after[0].failures) == ({}, {}, {})


class TestReceiving:
    def test_timeout(self, node):
        for timeout in (0, 0.01, -1):
            with pytest.raises(zyre.RecvTimeout) as caught:
                node.recv(timeout=timeout)
            assert isinstance(caught.value, TimeoutError)
        with pytest.raises(zyre.RecvTimeout, match=r"no event within 0\.01 s"):
            node.recv(0.01)

    def test_nowait(self, node):
        with pytest.raises(zyre.WouldBlock, match=r"recv\(timeout=...\) waits"):
            node.recv_nowait()

    def test_very_long_timeouts_work(self, alice, bob):
        for timeout in (float("inf"), 1e300, None):
            alice.whisper(bob, "hello")
            assert bob.recv(timeout).content == (b"hello",)

    def test_descriptor_is_readable_while_there_are_events(self):
        with meeting("alice", "bob") as (alice, bob):
            assert drain(bob) == []
            assert not select.select([bob], [], [], 0)[0]
            for number in range(3):
                alice.whisper(bob, str(number))
            until(lambda: bob.statistics().unread == 3)
            for number in range(3):
                assert select.select([bob], [], [], PATIENCE)[0]
                assert bob.recv_nowait().content == (str(number).encode(),)
            assert drain(bob) == []  # one extra wake-up is allowed
            assert not select.select([bob], [], [], 0)[0]
            bob.stop()
            assert select.select([bob], [], [], 0)[0]
            with pytest.raises(zyre.NodeStopped):
                bob.recv_nowait()

    def test_every_message_is_seen_through_the_descriptor(self):
        with meeting("alice", "bob") as (alice, bob):
            got = []

            def read():
                while len(got) < 3000:
                    assert select.select([bob], [], [], PATIENCE)[0]
                    got.extend(int(event.content[0]) for event in drain(bob))

            def write():
                for number in range(3000):
                    alice.whisper(bob, str(number))

            in_threads(read, write)
            assert got == list(range(3000))

    def test_several_readers_share_the_events(self, alice, bob):
        total, seen = 4000, [[], [], [], []]

        def reader(number):
            seen[number].extend(int(event.content[0]) for event in bob if isinstance(event, Whisper))

        def write():
            for number in range(total):
                alice.whisper(bob, str(number))
            until(lambda: sum(map(len, seen)) >= total)
            bob.stop()

        in_threads(*repeat(4, reader), write)
        assert sorted(number for share in seen for number in share) == list(range(total))
        assert all(share == sorted(share) for share in seen)


class TestHandlers:
    def test_handlers_run_before_every_kind_of_reader(self):
        with meeting("alice", "bob") as (alice, bob):
            seen = []
            bob.on(Whisper)(seen.append)
            for read in (
                lambda: bob.recv(PATIENCE),
                lambda: next(iter(bob)),
                lambda: next(bob.stream()),
                lambda: select.select([bob], [], [], PATIENCE) and bob.recv_nowait(),
            ):
                alice.whisper(bob, "hello")
                event = read()
                assert seen[-1:] == [event]
            assert len(seen) == 4

    def test_by_kind_group_and_peer(self):
        with meeting("alice", "bob", "carol") as (alice, bob, carol):
            heard = []

            @alice.on(Shout, group="CHAT")
            def chat(event):
                heard.append(("chat", event.content[0]))

            @alice.on(Whisper, Shout, peer=bob)
            def from_bob(event):
                heard.append(("bob", event.content[0]))

            alice.join("CHAT")
            alice.join("OTHER")
            for node in bob, carol:
                expect(node, Join, group="OTHER")
                node.shout("CHAT", "1")
                node.shout("OTHER", "2")
                node.whisper(alice, "3")
                expect(alice, Whisper)
            assert heard == [("chat", b"1"), ("bob", b"1"), ("bob", b"2"), ("bob", b"3"), ("chat", b"1")]
            alice.off(chat)
            bob.shout("CHAT", "4")
            expect(alice, Shout)
            assert heard[-1] == ("bob", b"4")

    def test_bound_methods_can_be_removed(self, node):
        class Layer:
            def take(self, event): ...

        layer = Layer()
        node.on(Whisper)(layer.take)
        node.off(layer.take)
        assert not node._handlers

    def test_handler_exceptions_reach_the_reader(self):
        with meeting("alice", "bob") as (alice, bob):

            @bob.on(Whisper)
            def refuse(event):
                raise LookupError(event.content[0])

            alice.whisper(bob, "one")
            with pytest.raises(LookupError, match="one"):
                bob.recv(PATIENCE)
            bob.off(refuse)
            alice.whisper(bob, "two")
            assert bob.recv(PATIENCE).content == (b"two",)

    @pytest.mark.parametrize("error", [zyre.WouldBlock(), zyre.NodeStopped("whisper")], ids=["full", "stopped"])
    @pytest.mark.parametrize("read", [zyre.Node.run, lambda node: next(node.stream()), lambda node: next(iter(node))])
    def test_errors_of_other_nodes_reach_the_reader_too(self, read, error):
        """They do not mean that this node has no events."""
        with meeting("alice", "bob") as (alice, bob):

            @bob.on(Whisper)
            def pass_on(event):
                raise error

            alice.whisper(bob, "one")
            with pytest.raises(type(error)):
                read(bob)

    def test_coroutine_handlers_are_refused_with_a_remedy(self, alice, bob):
        @bob.on(Whisper)
        async def take(event): ...

        alice.whisper(bob, "hello")
        with pytest.raises(zyre.UsageError, match="is a coroutine function"):
            bob.recv(PATIENCE)

    def test_run_reads_until_the_node_is_stopped(self, alice, bob):
        seen = []

        @bob.on(Whisper)
        def take(event):
            seen.append(event.content[0])
            if event.content == (b"stop",):
                bob.stop()

        for text in ("one", "two", "stop"):
            alice.whisper(bob, text)
        bob.run()
        assert seen == [b"one", b"two", b"stop"]

    def test_run_for_a_time(self, node):
        node.run(timeout=0.01)
        node.run(timeout=0.01)

    def test_event_kinds_may_be_a_union(self, alice, bob):
        seen = []
        bob.on(zyre.Event)(seen.append)
        alice.whisper(bob, "hello")
        assert seen == [] and [bob.recv(PATIENCE)] == seen  # noqa: PT018


class TestThreads:
    def test_eight_threads_at_one_node(self):
        """Whispers, shouts, joins and reads at the same time: messages of each thread keep their order, and none is
        lost."""
        each, writers = 400, 4
        with meeting("one", "two", groups=["G"]) as nodes:
            got = {node.uuid: [] for node in nodes}
            done = threading.Event()

            def write(node, other, number):
                for index in range(each):
                    text = f"{number}:{index}"
                    if number % 2:
                        assert node.whisper(other, text)
                    else:
                        assert node.shout("G", text) == 1

            def join(node, number):
                for index in range(each // 4):
                    node.join(f"group-{number}-{index}")
                    node.peers_in("G")
                    node.statistics()
                    node.leave(f"group-{number}-{index}")

            def read(node):
                while not done.is_set():
                    with suppress(zyre.RecvTimeout):
                        got[node.uuid].append(node.recv(0.05))

            def finish(*jobs):
                in_threads(*jobs)
                until(
                    lambda: all(
                        sum(isinstance(event, (Whisper, Shout)) for event in got[node.uuid]) == each * writers
                        and sum(isinstance(event, Leave) for event in got[node.uuid]) == each // 4 * 2
                        for node in nodes
                    ),
                    "everything that was sent",
                )
                done.set()

            jobs = [
                job
                for node, other in (nodes, nodes[::-1])
                for job in (
                    *(partial(write, node, other, number) for number in range(writers)),
                    *(partial(join, node, number) for number in range(2)),
                )
            ]
            in_threads(
                partial(finish, *jobs), *(partial(read, node) for node in nodes for _ in range(2)), timeout=PATIENCE
            )
            for node in nodes:
                # Two readers append to one list, so neighbours may be swapped; the numbers of each thread must be
                # complete.
                numbers = defaultdict(list)
                for event in got[node.uuid]:
                    if isinstance(event, (Whisper, Shout)):
                        thread, index = event.content[0].split(b":")
                        numbers[thread].append(int(index))
                assert {thread: sorted(seen) for thread, seen in numbers.items()} == {
                    b"%d" % number: list(range(each)) for number in range(writers)
                }
                assert node.statistics().messages_missed == 0
                assert node.statistics().violations == {}

    def test_messages_of_each_thread_keep_their_order(self):
        with meeting("one", "two", groups=["G"]) as (one, two):

            def write(number):
                for index in range(500):
                    (one.whisper(two, f"{number}:{index}") if index % 3 else one.shout("G", f"{number}:{index}"))

            numbers = defaultdict(list)

            def read():
                for event in two.stream().of(Whisper, Shout).take(4000):
                    thread, index = event.content[0].split(b":")
                    numbers[thread].append(int(index))

            in_threads(read, *repeat(8, write), timeout=PATIENCE)
            assert len(numbers) == 8
            assert all(seen == list(range(500)) for seen in numbers.values())

    @pytest.mark.full
    def test_nodes_started_and_stopped_by_many_threads(self):
        """One engine serves all nodes: no timer, descriptor or thread may be lost. Nodes get the descriptor numbers
        that others have just released."""

        def live(_):
            for _ in range(7):
                with meeting("alice", "bob") as (alice, bob):
                    alice.whisper(bob, "hello")
                    expect(bob, Whisper)

        in_threads(*repeat(6, live), timeout=PATIENCE)

    def test_stopped_by_many_threads_at_once(self, alice, bob):
        in_threads(*[alice.stop] * 6)
        assert expect(bob, Exit).reason == "left"


def test_peers_see_that_a_node_is_private():
    with maker(interface="lo") as start:
        plain, private = start("plain"), start("private", private=True)
        assert (plain.private, private.private) == (False, True)
        expect(plain, zyre.Enter, peer=private.uuid)
        expect(private, zyre.Enter, peer=plain.uuid)
        assert plain.peers[private].private
        assert not private.peers[plain].private


def test_a_program_is_told_that_its_messages_had_no_receiver(lan, caplog):
    """Many first programs start a node, shout, and end. Nothing happened anywhere, without a word."""
    lan.node("pupil", groups=["CHAT"])
    early, patient = lan.node("early"), lan.node("patient")
    assert early.shout("CHTA", "hello") == patient.shout("CHTA", "hello") == 0
    lan.settle()
    assert patient.shout("CHAT", "hello") == 1
    patient.stop()
    assert not caplog.text
    early.stop()
    assert "node.group('CHTA').wait_for(1, timeout=10) waits for one" in caplog.text


def test_a_copied_identity_is_reported_to_programs_that_read_no_events(tmp_path, caplog):
    """All cloned machines except the last one fell silent, and their programs went on."""
    options = {"port": unused_port(), "interface": "lo"}
    with zyre.Node("first", identity=tmp_path / "one", **options):
        shutil.copy(tmp_path / "one", tmp_path / "copy")
        with zyre.Node("clone", identity=tmp_path / "copy", **options):
            until(lambda: "delete the copy" in caplog.text)
    assert "'first' has lost all peers: the node 'clone'" in caplog.text


def test_only_durable_messages_to_a_group_have_a_lifetime():
    """The error said that the members do not support best-effort messages."""
    with (
        meeting("alice", "bob", groups=["CHAT"]) as (alice, _),
        pytest.raises(zyre.InvalidConfig, match="ttl= needs mode='durable'"),
    ):
        alice.shout("CHAT", "hello", ttl=5)


def test_a_wait_for_a_misspelt_name_is_explained(lan, caplog):
    """Without a timeout, the program hung without a word."""
    ann, _ben = lan.node("ann"), lan.node("ben", groups=["CHAT"])
    lan.spawn(lambda: ann.wait_for("Ben"))
    lan.spawn(lambda: ann.group("chat").wait_for(1))
    lan.run_for(15)
    assert "still waiting: 'Ben' did not appear within 10 s; here: ben" in caplog.text
    assert "still waiting: the group 'chat' has 0 of 1 members" in caplog.text
