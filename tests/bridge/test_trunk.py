"""Bridges over real connections. The networks of the sites are two beacon ports of one computer."""

import os
import socket
import sys
from contextlib import suppress
from datetime import timedelta
from functools import partial

import pytest

import zyre
import zyre.bridge
from tests.cli.command import Command, run
from tests.peers.harness import unused_port
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from zyre.bridge.check import check
from zyre.bridge.connection import listening_socket
from zyre.cli.common.options import Size
from zyre.services import own_certificate

pytestmark = pytest.mark.lan


@pytest.fixture(autouse=True)
def without_delay(monkeypatch):
    """The tests wait for the peers themselves."""
    monkeypatch.setattr(sys.modules["zyre.bridge.trunk"], "_DISCOVERY_DELAY", 0)


@pytest.fixture
def listening(tmp_path, port):
    """A bridge that waits for others."""
    with (
        zyre.Node("office", port=port) as office,
        zyre.bridge.trunk(office, groups=["lab-*", "zyre.share/photos"], port=0, keys=tmp_path / "office") as listening,
    ):
        yield listening


@pytest.fixture
def call(tmp_path, listening, place):
    """A function that connects another bridge to the listening one."""
    with zyre.Node("home", port=int(place[1])) as home:
        options = {"groups": ["*", "zyre.share/*"], "port": listening.port, "keys": tmp_path / "home"}
        yield partial(zyre.bridge.trunk, home, "127.0.0.1", **options)


@pytest.fixture
def sites(listening, call, port, place):
    """Two bridges that know each other, and a node at each site."""
    with (
        zyre.Node("alice", port=port, groups=["lab-1", "private"]) as alice,
        zyre.Node("bob", port=int(place[1]), groups=["lab-1"]) as bob,
        call(code=listening.code) as calling,
    ):
        until(lambda: "alice" in bob.peers and "bob" in alice.peers)
        yield alice, bob, listening, calling


def test_a_value_that_the_bridge_drops_raises_at_the_other_site(sites, monkeypatch):
    alice, bob, _, _ = sites
    monkeypatch.setattr("zyre.bridge.outbox.MAX_MESSAGE_BYTES", 200_000)
    values = bob.subscribe("lab-1", str)
    alice.publish("lab-1", "first")
    alice.publish("lab-1", "x" * 300_000)
    assert values.get(PATIENCE).value == "first"
    with pytest.raises(zyre.MessagesLost) as lost:
        values.get(PATIENCE)
    assert (lost.value.sender, lost.value.count) == ("alice", 1)


def test_a_lock_is_not_taken_for_one_of_both_sites(sites):
    alice, *_ = sites
    with pytest.raises(zyre.UsageError, match="cannot keep out 'bob'"):
        alice.group("lab-1").lock("printer", lease=0.5).acquire(PATIENCE)
    with alice.group("lab-1").lock("printer", size=1, lease=0.5), alice.group("private").lock("door", lease=0.5):
        pass


def test_far_peers_are_peers(sites):
    alice, bob, listening, _ = sites
    far = bob.peers["alice"]
    assert far.via == bob.peers["home"].uuid
    assert far.groups == {"lab-1"}, "a group that only one side names does not cross"
    bob.shout("lab-1", "hello", b"x" * 300_000)
    shout = expect(alice, zyre.Shout)
    assert (shout.name, shout.content) == ("bob", (b"hello", b"x" * 300_000))
    alice.whisper("bob", "hi")
    assert expect(bob, zyre.Whisper).text == "hi"
    for receiver in ("office", "bob"):  # messages without frames harm no bridge
        alice.whisper(receiver)
    alice.shout("lab-1")
    assert expect(bob, zyre.Whisper).content == expect(bob, zyre.Shout).content == (b"",)

    @alice.service("double")
    def double(request):
        return str(2 * int(request.text))

    assert bob.request("alice", "double", "21", timeout=PATIENCE).text == "42"
    assert listening.code is None, "a code works once"
    assert [(site.groups, site.dropped) for site in listening.sites] == [(("lab-1",), 0)]


@pytest.mark.slow
def test_files_cross(sites, tmp_path):
    alice, bob, _, _ = sites
    alice.files.receive(tmp_path / "in", accept="always")
    (tmp_path / "film").write_bytes(os.urandom(3_000_000))
    for target in ("alice", "lab-1"):
        transfer = bob.files.send(target, tmp_path / "film")
        assert transfer.wait(PATIENCE)
        assert transfer.results == {"alice": "done"}, transfer.reasons
    assert (tmp_path / "in" / "film").read_bytes() == (tmp_path / "film").read_bytes()
    alice.guests.add("phone", groups=["lab-1"])
    until(lambda: "phone" in bob.peers)
    with pytest.raises(zyre.UsageError, match="guest without a node"):
        bob.files.send("phone", tmp_path / "film")


@pytest.mark.slow
def test_shared_folders_cross(sites, tmp_path, monkeypatch):
    """Regression test: notices ended at the bridge, so each change waited for the next regular request."""
    monkeypatch.setattr("zyre.share.folder._POLL_INTERVAL", 3600.0)
    alice, bob, _, _ = sites
    here, there = tmp_path / "here", tmp_path / "there"
    here.mkdir()
    there.mkdir()
    (here / "film").write_bytes(os.urandom(100_000))
    (there / "notes").write_text("hello")
    with alice.files.share(here, "photos"), bob.files.share(there, "photos"):
        until(lambda: (here / "notes").exists() and (there / "film").exists())
        (there / "notes").unlink()
        (here / "later").write_text("later")
        until(lambda: not (here / "notes").exists() and (there / "later").exists())
    assert (here / "film").read_bytes() == (there / "film").read_bytes()


@pytest.mark.slow
def test_offered_files_are_no_messages_of_a_far_program(sites, tmp_path):
    """Regression test: it got two whispers of the protocol for files."""
    alice, bob, _, _ = sites
    (tmp_path / "film").write_bytes(b"film")
    transfer = bob.files.send("alice", tmp_path / "film")
    assert transfer.wait(PATIENCE)
    assert transfer.reasons["alice"].startswith("alice receives no files: run 'zyre receive' there")
    bob.whisper("alice", "last")
    assert expect(alice, zyre.Whisper).text == "last"


@pytest.mark.slow
@pytest.mark.parametrize("what", ["the trunk", "the node"])
def test_last_messages_of_a_program_with_a_bridge_arrive(sites, what):
    """Regression test: none of them did."""
    _, bob, listening, _ = sites
    node, sent = listening._node, [str(number) for number in range(20)]
    until(lambda: "bob" in node.peers)
    for text in sent:
        node.shout("lab-1", text)
    if what == "the trunk":
        listening.close()
    else:
        node.stop()
    assert [expect(bob, zyre.Shout).text for _ in sent] == sent


@pytest.mark.slow
def test_the_peers_are_gone_when_a_bridge_ends(sites):
    alice, bob, listening, calling = sites
    calling.close()
    until(lambda: "alice" not in bob.peers and "bob" not in alice.peers)
    assert calling.is_closed
    assert listening.sites[0].peers == 0
    bob.join("later")
    until(lambda: calling._node.peers_in("later"))  # the node still reads its messages


def test_a_broken_connection_is_replaced_and_nobody_notices(sites):
    alice, bob, _, calling = sites
    while bob._next("recv") is not None:
        pass
    for connection in list(calling._connections.values()):
        calling._thread.call(connection._tcp.abort)
    alice.shout("lab-1", "still there")
    while not isinstance(event := bob.recv(PATIENCE), zyre.Shout):
        assert not isinstance(event, zyre.Exit)
    assert event.text == "still there"


@pytest.mark.parametrize(
    "mistake", [{"groups": "lab-*"}, {"groups": ["lab"], "rate": 0}, {"groups": ["lab"], "port": 70_000}]
)
def test_impossible_arguments_are_refused(mistake, tmp_path):
    """Regression test: each character of a text was a pattern, so ``lab-*`` let all groups cross."""
    with zyre.Node("home", port=unused_port()) as home, pytest.raises(zyre.InvalidConfig):
        zyre.bridge.trunk(home, "127.0.0.1", keys=tmp_path, **mistake)


def test_strangers_and_wrong_codes_are_refused(listening, call):
    with socket.create_connection(("127.0.0.1", listening.port)) as browser:
        browser.sendall(b"GET / HTTP/1.1\r\n\r\n")
        browser.settimeout(PATIENCE)
        with suppress(ConnectionResetError):
            assert browser.recv(100) == b""
    with call() as calling:
        until(lambda: "does not know this computer" in calling.problem)
    wrong = "1-acorn-actor" if listening.code != "1-acorn-actor" else "1-actor-acorn"
    for tries in range(1, 4):
        with call(code=wrong) as calling:
            until(lambda calling=calling: calling.is_refused)
            assert "the code was wrong" in calling.problem
        until(lambda tries=tries: listening.has_ended_code == (tries == 3))
    with call(code=wrong) as calling:
        until(lambda: "accepts no code any more" in calling.problem)
    assert not listening.sites


def test_a_lost_certificate_is_explained_at_both_sides(listening, call, tmp_path):
    """Regression test: an empty file ended the attempts to connect, and ``problem`` stayed empty."""
    with call(code=listening.code) as calling:
        until(lambda: calling.sites and calling.sites[0].is_up and listening.sites)
        assert (calling.has_ended_code, calling.is_closed) == (False, False)
        with pytest.raises(zyre.AddressInUse):
            listening_socket(listening.port)
    until(lambda: not any(site.is_up for site in listening.sites))
    (known,) = (tmp_path / "home" / "known").iterdir()
    content = known.read_text()
    known.write_text("")
    with call() as calling:
        until(lambda: f"{known} is damaged" in calling.problem)
        until(lambda: "do not know each other" in listening.problem)
        known.write_text(content)
        until(lambda: not calling.problem and not listening.problem)


def test_connections_that_say_nothing_keep_no_bridge_away(listening, call, monkeypatch):
    monkeypatch.setattr(sys.modules["zyre.bridge.trunk"], "_MAX_UNAUTHENTICATED_CONNECTIONS", 2)
    monkeypatch.setattr("zyre.bridge.connection._CONNECT_TIMEOUT", 10 * PATIENCE)
    with (
        socket.create_connection(("127.0.0.1", listening.port)),
        socket.create_connection(("127.0.0.1", listening.port)),
        call(code=listening.code) as calling,
    ):
        until(lambda: calling.sites and calling.sites[0].is_up)


def test_a_code_is_not_blamed_if_another_program_listens(tmp_path):
    """Regression test: the reason was that something "is longer than anything in an enrolment"."""
    with (
        socket.create_server(("127.0.0.1", 0)) as web,
        zyre.Node("home", port=unused_port()) as home,
        zyre.bridge.trunk(
            home, "127.0.0.1", port=web.getsockname()[1], groups=["*"], keys=tmp_path, code="1-acorn-actor"
        ) as calling,
    ):
        connected, _ = web.accept()
        with connected:
            connected.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            until(lambda: calling.is_refused)
    assert "no bridge: give the port" in calling.problem


@pytest.mark.full
def test_the_command_connects_two_networks(tmp_path):
    office, home = str(unused_port()), str(unused_port())
    group = ["--group", "lab-*"]
    keys = ["--keys", tmp_path / "office"]
    with Command("bridge", "--listen", "0", *group, *keys, "--port", office, "--name", "office") as listening:
        port = listening.wait_for("listening at").split()[4].strip(",")
        code = listening.wait_for("code:").split()[1]
        keys = ["--keys", tmp_path / "home"]
        with Command(
            "bridge", f"localhost:{port}", *group, *keys, "--port", home, "--name", "home", stdin=f"{code}\n".encode()
        ) as calling:
            assert "0 peers, no group that both sides let cross" in calling.wait_for("office:")
            with zyre.Node("alice", port=int(office), groups=["lab-1"]):
                calling.wait_for("lab-1")
            calling.interrupt()
            assert calling.end()[0] == 130
        listening.wait_for("home is away")


@pytest.mark.slow
def test_the_doctor_explains_why_there_is_no_connection(listening, call, tmp_path, monkeypatch):
    with listening, socket.create_server(("127.0.0.1", 0)) as silent:
        port, keys = listening.port, tmp_path / "home"
        assert "does not know this computer" in check("localhost", port, keys)[0]
        with call(code=listening.code) as calling:
            until(lambda: calling.sites and listening.sites)
            reason, hello = check("localhost", port, keys)
            assert (reason, hello.name, hello.groups) == ("", "office", ("lab-*", "zyre.share/photos"))
            assert [site.name for site in listening.sites] == ["home"], "the question leaves no trace"
            assert calling.sites[0].patterns == ("lab-*", "zyre.share/photos")
        monkeypatch.setattr("zyre.bridge.site.PROTOCOL", 1)
        assert "'office' runs an older version of zyre: upgrade zyre there" in check("localhost", port, keys)[0]
        with monkeypatch.context() as hasty:
            hasty.setattr("zyre.bridge.connection._CONNECT_TIMEOUT", 0.1)
            assert "does not answer" in check("127.0.0.1", silent.getsockname()[1], keys)[0]
    assert "nothing listens" in check("localhost", port, keys)[0]
    assert "no address is known" in check("no-such-host.invalid", port, keys)[0]


@pytest.mark.slow
def test_the_clocks_of_bridges_may_be_wrong(request, monkeypatch):
    monkeypatch.setattr(own_certificate, "LAST_DAY", own_certificate.FIRST_DAY + timedelta(days=1))  # long expired
    listening, call = map(request.getfixturevalue, ("listening", "call"))
    with call(code=listening.code) as calling:
        until(lambda: calling.sites and calling.sites[0].is_up)


@pytest.mark.full
@pytest.mark.parametrize(
    ("arguments", "typed", "message"),
    [
        ("", b"", "give either the HOST of the other bridge, or --listen"),
        ("--listen", b"", "name the groups that may cross"),
        ("a:b:c --group x", b"", "is not of the form HOST or HOST:PORT"),
        ("--listen --group x --rate fast", b"", "is no number of bytes per second"),
        ("127.0.0.1 --group x --keys {keys}", b"", "needs the code that 'zyre bridge --listen' shows"),
        ("127.0.0.1 --group x --keys {keys}", b"walnut\n", "a number and two words"),
        ("mqtt://broker/topic --group x --interface lo --port {port}", b"", "give mqtt://HOST"),
    ],
)
def test_mistakes_are_explained(arguments, typed, message, tmp_path, port):
    code, output, error = run(
        "bridge", *(word.format(keys=tmp_path, port=port) for word in arguments.split()), stdin=typed
    )
    assert (code, output) == (2, [])
    assert message in error


@pytest.mark.parametrize(("text", "rate"), [("500k", 5e5), ("500K", 5e5), ("1.5m", 1.5e6), ("2 GB", 2e9), ("800", 800)])
def test_a_rate_may_be_typed_in_upper_and_lower_case(text, rate):
    assert Size("").convert(text, None, None) == rate


def test_retained_values_of_the_connected_topics_cross(sites, port):
    bob = sites[1]
    with zyre.Node("sensor", port=port) as sensor:
        sensor.wait_for("office", PATIENCE)
        sensor.publish("private", "secret", retain=True)
        for number in range(2000):
            sensor.publish(f"lab-t{number}", number, retain=True)
        with bob.subscribe("*") as values:
            messages = [values.get(PATIENCE) for _ in range(2000)]
            assert sorted(message.value for message in messages) == list(range(2000))
            assert {message.sender for message in messages} == {"sensor"}
            # The last values may still have been in an open batch, and then arrive as live ones.
            assert all(message.retained for message in messages if message.value < 1000)
            sensor.publish("lab-t0", "live")
            assert values.get(PATIENCE).value == "live"
