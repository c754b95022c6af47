"""Introductions: one known node leads to all others."""

import pytest

from tests.core.rig import OWN, Foreign, Rig, peer_id
from tests.security.test_keys import PUBLIC
from zyre.core.effects import OpenLink
from zyre.core.states import PeerState
from zyre.endpoint import Endpoint
from zyre.testing import Lan
from zyre.wire import zre
from zyre.wire.discovery import introductions
from zyre.wire.discovery.introductions import Introduced
from zyre.wire.extensions import EXTENSION_HEADER, decode_extension, encode_extension

HEADERS = {EXTENSION_HEADER: ""}


@pytest.fixture
def made():
    return Rig(extensions=["introduce"], port=0)


def dialled(made, number=1):
    """A peer that was found by an explicit connection."""
    peer = Foreign(made, number)
    made.machine.connect(Endpoint.parse(peer.endpoint), peer.id, made.now)
    made.effects()
    peer.hello(headers=HEADERS)
    made.events()
    return peer


def ask_count(made, peer):
    return sum(message.command == "ASK" for message in made.sent(peer))


def introduce_to(peer, *others):
    peer.send(introductions.INTRODUCE, encode_extension(introductions.Introduce(others)))


def test_introductions_are_requested_only_where_beacons_do_not_pass(made):
    assert ask_count(made, dialled(made)) == 1
    stranger = Foreign(made, 2)
    stranger.hello(headers=HEADERS)
    assert ask_count(made, stranger) == 0, "it knows of us, and will ask by itself"
    made.machine.introductions.set_unicast_hosts(["10.0.0.6"])
    sought = Foreign(made, 5)
    sought.hello(headers=HEADERS)
    assert ask_count(made, sought) == 1, "it greets because of a beacon that only it was sent"
    plain = Foreign(made, 3)
    made.machine.connect(Endpoint.parse(plain.endpoint), plain.id, made.now)
    made.effects()
    plain.hello()
    assert ask_count(made, plain) == 0


def test_an_introduced_peer_gets_one_hello(made):
    peer = dialled(made)
    made.effects()
    known = Introduced(peer_id(7).octets, "tcp://10.0.0.7:7")
    introduce_to(peer, known, Introduced(OWN.octets, "tcp://10.0.0.8:8"), Introduced(peer.id.octets, "tcp://a:1"))
    assert made.state(peer_id(7)) is PeerState.PENDING
    assert made.commands() == ["HELLO"]
    assert made.machine.pending == 1


def test_an_introduction_replaces_no_present_peer(made):
    """The introduced node may have the same private address in another network."""
    helper, leader = dialled(made), Foreign(made, 3)
    made.machine.contest("G", made.now)
    leader.hello(groups=("G",))
    leader.send(zre.ELECT, zre.encode_vote("G", leader.id))
    leader.send(zre.LEADER, zre.encode_vote("G", leader.id))
    assert made.machine.leases.leader("G") == leader.id
    introduce_to(helper, Introduced(peer_id(7).octets, leader.endpoint), Introduced(peer_id(8).octets, "nowhere"))
    assert made.count("frame_malformed") == 1
    made.run_for(4.0)
    assert made.machine.leases.leader("G") == leader.id
    assert made.state(peer_id(7)) is PeerState.ABSENT


def test_unrequested_introductions_are_rejected(made):
    peer = dialled(made)
    introduce_to(peer)
    introduce_to(peer, Introduced(peer_id(7).octets, "tcp://10.0.0.7:7"))
    assert made.state(peer_id(7)) is PeerState.ABSENT
    assert made.count("frame_malformed") == 1


def test_only_tcp_endpoints_are_followed(made):
    peer = dialled(made)
    introduce_to(peer, Introduced(peer_id(7).octets, "ipc:///tmp/x"), Introduced(peer_id(8).octets, "tcp://*:*"))
    assert made.machine.pending == 0
    made.run_for(1.5)
    introduce_to(peer, Introduced(peer_id(7).octets, "nonsense"))
    assert made.count("frame_malformed") == 1


def test_questions_are_frequent_only_while_answers_contain_new_peers(made):
    peer = dialled(made)
    made.effects()
    made.run_for(1.5)
    assert ask_count(made, peer) == 1, "once more, a second later"
    introduce_to(peer)
    peer.whisper(b"here")
    made.run_for(8.0)
    assert ask_count(made, peer) == 0
    peer.whisper(b"here")
    made.run_for(3.0)
    assert ask_count(made, peer) == 1


def test_answers_contain_only_peers_that_the_asker_can_reach(made):
    asker = made.ready(1, headers=HEADERS)
    other = made.ready(2)
    local = Foreign(made, 3)
    local.hello(endpoint="tcp://127.0.0.1:9")
    Foreign(made, 4).beacon()
    made.effects()
    asker.send(introductions.ASK)
    (answer,) = made.sent(asker)
    answered = decode_extension(introductions.Introduce, b"......" + answer.fields)
    assert answered.peers == [Introduced(other.id.octets, other.endpoint)]


def test_repeated_answers_go_through_all_peers(made):
    asker = made.ready(1, headers=HEADERS)
    for number in range(2, 102):
        made.ready(number)
    named = set()
    for _ in range(2):
        asker.send(introductions.ASK)
        (answer,) = made.sent(asker)
        named |= set(decode_extension(introductions.Introduce, b"......" + answer.fields).peers)
    assert len(named) == 100


def test_one_known_node_leads_to_all_others_and_may_leave_then():
    lan = Lan(seed=4)
    seed = lan.node("seed", port=0)
    others = [lan.node(f"n{number}", port=0) for number in range(4)]
    for node in others:
        node.connect(seed.endpoint)
    lan.run_until(lambda: all(len(node.peers) == 4 for node in others), within=5.0)
    assert {peer.found_by for peer in others[3].peers} >= {"connect"}
    lan.kill(seed)
    lan.run_until(lambda: all(len(node.peers) == 3 for node in others), within=60.0)
    late = lan.node("late", port=0)
    late.connect(others[0].endpoint)
    lan.run_until(lambda: all(len(node.peers) == 4 for node in (*others, late)), within=5.0)


def test_an_endpoint_that_is_too_long_with_its_key_is_left_out():
    """Regression test: the answer could not be encoded, and the node ended."""
    made = Rig(extensions=["introduce"], port=0, public_key=PUBLIC)
    far, peer = Foreign(made, 4), Foreign(made, 1)
    for one, endpoint in ((far, f"tcp://{'h' * 230}:5670"), (peer, peer.endpoint)):
        made.machine.connect(Endpoint.parse(endpoint).with_key(PUBLIC), one.id, made.now)
        one.hello(headers={**HEADERS, "X-PUBLICKEY": PUBLIC})
        assert made.state(one.id) is PeerState.READY
    made.effects()
    peer.send(introductions.ASK)
    (answer,) = made.sent(peer)
    assert answer.fields == encode_extension(introductions.Introduce([]))


def test_earlier_peers_are_greeted_unless_they_are_known_or_this_node(made):
    known = made.ready()
    places = [(peer, f"tcp://10.0.0.9:{port}") for port, peer in enumerate((OWN, known.id, peer_id(2)), 1)]
    made.machine.connect_earlier_peers(places, made.now)
    assert [one.endpoint for one in made.effects() if isinstance(one, OpenLink)] == ["tcp://10.0.0.9:3"]


def test_link_local_addresses_are_not_kept_for_the_next_run(made):
    lasting = made.ready()
    made.ready(2).record.endpoint = Endpoint("tcp", "fe80::2%eth0", 5)
    assert made.machine.introductions.contacts() == [(lasting.id, lasting.endpoint)]


def test_a_peer_that_knew_new_nodes_is_asked_again_after_a_second(made):
    peer = dialled(made)
    made.effects()
    introduce_to(peer, introductions.Introduced(peer_id(2).octets, "tcp://10.0.0.3:5"))
    for questions in (0, 1):
        made.run_for(0.5)
        assert ask_count(made, peer) == questions
