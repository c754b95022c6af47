from unittest.mock import Mock

import pytest

from tests.core.rig import ADDRESS, OWN, Foreign, Rig, names
from zyre.core.states import PeerState
from zyre.events import Collision, Exit, Updated
from zyre.wire import incarnations, zre
from zyre.wire.discovery.beacon import Beacon, encode_beacon
from zyre.wire.extensions import EXTENSION_HEADER, decode_extension, encode_extension
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation

LIFE = 1000


@pytest.fixture
def bench():
    return Rig(extensions=["incarnation", "news"], incarnation=LIFE, groups=["G"])


def life(number, answer=False):
    return {
        EXTENSION_HEADER: "incarnation news",
        INCARNATION_HEADER: format_incarnation(number, answer=answer),
    }


def twin(rig):
    found = Foreign(rig, 9, port=50000)
    found.id, found.name = OWN, "twin"
    return found


# -- restarts of a peer ------------------------------------------------------------------------------------------------


def test_our_hello_contains_the_incarnation(bench):
    peer = Foreign(bench)
    peer.beacon()
    (hello,) = bench.sent()
    assert incarnations.read_incarnation(zre.decode_hello(b"......" + hello.fields).headers) == (LIFE, False)
    other = Foreign(bench, 2)
    other.hello(headers=life(1))
    (hello,) = bench.sent()
    assert incarnations.read_incarnation(zre.decode_hello(b"......" + hello.fields).headers) == (LIFE, True)


def test_a_restarted_peer_replaces_its_earlier_process(bench):
    peer = bench.ready(headers=life(5))
    peer.hello(headers=life(6))
    assert names(bench.events()) == ["Exit", "Enter"]
    peer.hello(headers=life(4))
    assert names(bench.events()) == ["Exit", "Enter"], "at the same endpoint only one can be; its clock went back"


def test_a_second_hello_of_the_same_process_updates_the_peer(bench):
    peer = bench.ready(headers={**life(5), "load": "1"}, groups=("G",))
    before = peer.link
    peer.hello(headers={**life(5), "load": "2"}, groups=("G", "H"), status=9)
    assert names(bench.events()) == ["Updated", "Join"]
    assert [message.command for message in bench.sent()] == ["HELLO"]
    assert peer.link != before
    assert peer.record.sent == 1, "a new link counts anew"
    peer.join("I", status=10)
    assert bench.count("status_wrong") == 0


def test_an_answer_is_not_answered(bench):
    peer = bench.ready(headers=life(5))
    for _ in range(3):
        peer.hello(headers={**life(5, answer=True), "load": "2"})
    assert [type(event) for event in bench.events()] == [Updated]
    assert bench.commands() == []


def test_the_same_process_may_have_a_new_address(bench):
    peer = bench.ready(headers=life(5))
    peer.hello(headers=life(5), endpoint="tcp://10.0.0.77:7")
    assert bench.events() == []
    assert bench.machine.roster[peer.id].address == "tcp://10.0.0.77:7"
    bench.effects()
    assert bench.links[peer.link] == "tcp://10.0.0.77:7"


def test_a_hello_of_an_earlier_process_is_refused_and_the_later_one_informed(bench):
    peer = bench.ready(headers=life(5))
    peer.hello(headers=life(4), endpoint="tcp://10.0.0.77:7")
    assert bench.events() == []
    assert [(message.command, message.fields) for message in bench.sent()] == [
        ("TWIN", encode_extension(incarnations.Twin("tcp://10.0.0.77:7")))
    ]
    assert bench.count("superseded") == 1
    assert bench.machine.roster[peer.id].address == peer.endpoint


def test_a_second_hello_of_a_plain_node_replaces_it():
    bench = Rig()
    peer = bench.ready(headers=life(5))
    peer.hello(headers=life(5))
    assert names(bench.events()) == ["Exit", "Enter"]


# -- another node with our identity ------------------------------------------------------------------------------------


def test_a_beacon_with_our_identity_from_another_address_gets_one_hello(bench):
    for _ in range(3):
        twin(bench).beacon()
    assert bench.commands() == ["HELLO"]
    assert list(bench.links.values()) == ["tcp://10.0.0.10:50000"]
    bench.run_for(6.0)
    bench.effects()
    assert bench.links == {}, "nobody answered"
    assert bench.state(OWN) is PeerState.ABSENT


def test_a_plain_node_does_not_look_for_duplicates():
    bench = Rig()
    twin(bench).beacon()
    twin(bench).hello(headers=life(7))
    assert bench.commands() == []
    assert bench.events() == []


def test_the_number_of_contacted_duplicates_is_limited(bench):
    for port in range(1, 100):
        data = encode_beacon(Beacon(OWN.octets, port))
        bench.machine.receive_datagram(data, (ADDRESS, 5670), bench.now)
    assert len(bench.sent()) == 16


@pytest.mark.parametrize(("is_paired", "name"), [(True, "share@desk"), (False, "share")])
def test_a_stranger_does_not_learn_the_host_name_of_the_other_process(is_paired, name):
    rig = Rig(extensions=["incarnation", "news"], incarnation=LIFE, presumes_paired=is_paired)
    rig.ready(1, headers=life(3))
    other = twin(rig)
    other.name = "share@desk"
    other.hello(headers=life(LIFE - 1))
    (told,) = (message for message in rig.sent() if message.command == "COLLISION")
    assert decode_extension(incarnations.Rival, b"......" + told.fields).name == name


def test_the_later_process_keeps_the_identity_and_informs_its_peers(bench):
    bench.ready(1, headers=life(3))
    bench.ready(2)
    other = twin(bench)
    for _ in range(2):
        other.hello(headers=life(LIFE - 1))
    assert bench.events() == [Collision(OWN, "own", "tcp://10.0.0.1:49152", "twin", other.endpoint)]
    sent = bench.sent()
    assert [message.command for message in sent].count("COLLISION") == 1, "to the peer that knows it"
    assert [message.command for message in sent].count("HELLO") == 1
    (told,) = (message for message in sent if message.command == "COLLISION")
    assert decode_extension(incarnations.Rival, b"......" + told.fields) == incarnations.Rival(
        LIFE - 1, other.endpoint, "twin"
    )
    assert bench.machine._running


def test_a_peer_that_enters_soon_after_a_collision_is_informed(bench):
    twin(bench).hello(headers=life(LIFE - 1))
    bench.sent()
    late = Foreign(bench, 1)
    late.hello(headers=life(3))
    assert bench.commands(late) == ["HELLO", "COLLISION"]


def test_the_earlier_process_stops_without_a_goodbye(bench):
    bench.machine.contest("G", bench.now)
    peer = bench.ready(1, headers=life(3), groups=("G",))
    other = twin(bench)
    other.hello(headers=life(LIFE + 1))
    assert bench.events() == [
        Collision(OWN, "twin", other.endpoint, "own", "tcp://10.0.0.1:49152", lost=True),
        Exit(peer.id, peer.name, "collision"),
    ]
    assert bench.commands() == ["HELLO"], "so that the other one learns of it"
    assert list(bench.links.values()) == [other.endpoint]
    peer.whisper(b"x")
    bench.run_for(60.0)
    bench.machine.stop(bench.now)
    bench.machine.farewell(bench.now)
    assert bench.events() == []
    assert bench.beacons() == []
    assert bench.links == {}


def test_our_own_hello_over_a_detour_is_no_collision(bench):
    twin(bench).hello(headers=life(LIFE))
    twin(bench).hello()
    assert names(bench.events()) == ["Collision"], "one that does not say gives way to one that does"


def test_peers_report_duplicates_and_collisions(bench):
    peer = bench.ready(1, headers=life(3))
    peer.send(incarnations.TWIN, encode_extension(incarnations.Twin("tcp://10.0.0.77:7")))
    assert bench.commands() == ["HELLO"]
    for _ in range(2):
        peer.send(incarnations.COLLISION, encode_extension(incarnations.Rival(2, "tcp://10.0.0.77:7", "old")))
    assert bench.events() == [Collision(peer.id, peer.name, peer.endpoint, "old", "tcp://10.0.0.77:7")]
    peer.send(incarnations.TWIN, encode_extension(incarnations.Twin("nowhere")))
    peer.send(incarnations.TWIN, encode_extension(incarnations.Twin("ipc:///somebody/elses")))
    assert bench.count("frame_malformed") == 1
    assert bench.effects() == []


@pytest.mark.parametrize(("headers", "commands"), [(life(5), ["TWIN"]), ({}, [])])
def test_only_a_peer_with_the_extension_is_told_of_its_twin(bench, headers, commands):
    peer = bench.ready(headers=headers)
    bench.machine.handshake._collisions.superseded(peer.record, Mock(hello_fields=Mock(endpoint="tcp://10.0.0.9:5")))
    assert bench.commands() == commands
