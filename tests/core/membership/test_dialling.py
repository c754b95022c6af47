"""Explicit connections, with and without the UUID of the peer: retries, and one link for each peer."""

import pytest

from tests.core.invariants import check_machine
from tests.core.rig import LOCALITY, Foreign, Rig, check_lives, names, peer_id
from zyre.core.effects import CloseLink, LinkFailed, OpenLink
from zyre.core.membership.dialling import Dialling
from zyre.core.peers.peer import PeerRecord
from zyre.endpoint import Endpoint
from zyre.events import Exit

THERE = Endpoint("tcp", "10.0.0.2", 49152)


def dialled(*endpoints):
    """Unanswered connections to these endpoints, on the links 1, 2, ..."""
    dialling = Dialling()
    for link, text in enumerate(endpoints, 1):
        dial = dialling.add(Endpoint.parse(text), None)
        assert dial is not None
        dial.record = PeerRecord(None, dial.endpoint, link, "connect")
    return dialling


# -- the table of explicit connections -------------------------------------------------------------------------------


def test_an_endpoint_is_dialled_once():
    dialling = Dialling()
    assert dialling.add(THERE, None) is not None
    assert dialling.add(THERE, None) is None
    assert [dial.endpoint for dial in dialling] == [THERE]


@pytest.mark.parametrize(
    ("endpoints", "says", "source", "claimed"),
    [
        (["tcp://10.0.0.2:49152"], "tcp://10.0.0.2:49152", "", 1),
        (["tcp://hostb:49152"], "tcp://10.0.0.2:49152", "", 1),
        (["tcp://hostb:49152"], "tcp://10.0.0.2:5", "", None),
        (["tcp://hostb:49152", "tcp://10.0.0.2:49152"], "tcp://10.0.0.2:49152", "", 2),
        (["tcp://10.0.0.99:49152"], "tcp://10.0.0.2:49152", "", None),
        (["tcp://10.0.0.2:49152"], "tcp://10.9.9.9:49152", "10.0.0.2", 1),
        (["tcp://10.0.0.2:6000"], "tcp://172.17.0.2:5000", "10.0.0.2", 1),
        (["tcp://10.0.0.2:6000"], "tcp://10.0.0.2:5000", "10.0.0.2", None),
        (["tcp://10.0.0.2:6000", "tcp://10.0.0.2:6001"], "tcp://172.17.0.2:5000", "10.0.0.2", None),
        (["tcp://hostb:5", "tcp://hostc:5"], "tcp://10.0.0.3:5", "", None),
        (["inproc://b"], "inproc://b", "", 1),
        (["inproc://b"], "inproc://c", "", None),
        ([], "tcp://10.0.0.2:49152", "10.0.0.2", None),
    ],
)
def test_a_peer_that_answers_takes_over_the_dialled_link(endpoints, says, source, claimed):
    dialling = dialled(*endpoints)
    record = dialling.claim(peer_id(1), Endpoint.parse(says), source)
    assert (record and record.link) == claimed
    assert dialling.claim(peer_id(1), Endpoint.parse(says), source) is None or len(endpoints) == 2, "it is theirs alone"


def test_resolved_host_names_are_distinguished():
    dialling = dialled("tcp://hostb:5", "tcp://hostc:5")
    for link, host in enumerate(("hostb", "hostc"), 1):
        dialling.on_resolved(host, (f"10.0.0.{link}", f"10.0.1.{link}"))
    record = dialling.claim(peer_id(1), Endpoint("tcp", "10.0.1.2", 5), "")
    assert record is not None
    assert record.link == 2


def test_an_answer_contains_the_endpoint_that_was_dialled():
    """An unanswered connection to a dead host must not be assigned to another peer that happens to send HELLO."""
    dialling = dialled(str(THERE), "tcp://10.0.0.3:49152")
    assert dialling.claim_answer(peer_id(1), "") is None
    assert dialling.claim_answer(peer_id(1), "tcp://10.0.0.9:49152") is None
    record = dialling.claim_answer(peer_id(1), "tcp://10.0.0.3:49152")
    assert record is not None
    assert record.link == 2
    assert dialling.claim_answer(peer_id(2), "tcp://10.0.0.3:49152") is None, "it is the other's by now"


def test_an_anonymous_record_is_found_by_its_link():
    dialling = Dialling()
    dial = dialling.add(THERE, None)
    assert dial is not None
    assert list(dialling.anonymous()) == []
    dial.record = PeerRecord(None, THERE, 7, "connect")
    assert dialling.at_link(7) is dial.record
    assert dialling.at_link(8) is None


# -- explicit connections of a node ----------------------------------------------------------------------------------


@pytest.fixture
def rig():
    """A node without beacons."""
    return Rig(port=0)


def connect(rig, endpoint="tcp://10.0.0.2:49152", peer=None):
    rig.machine.connect(Endpoint.parse(endpoint), peer, rig.now)
    check_machine(rig.machine)


def links(rig):
    """The number of links that are open after all effects so far."""
    rig.effects()
    return len(rig.links)


def test_connecting_sends_hello_to_an_unknown_peer(rig):
    connect(rig)
    assert rig.commands() == ["HELLO"]
    assert rig.events() == []
    assert rig.machine.pending == 1


def test_a_peer_that_answers_enters_on_the_dialled_link(rig):
    connect(rig)
    peer = Foreign(rig)
    peer.hello()
    assert names(rig.events()) == ["Enter"]
    assert links(rig) == 1
    assert rig.machine.roster[peer.id].found_by == "connect"
    check_machine(rig.machine)


def test_a_connection_with_a_uuid_accepts_only_that_peer(rig):
    peer = peer_id(1)
    connect(rig, peer=peer)
    assert rig.state(peer).name == "PENDING"
    Foreign(rig, 1).hello()
    assert names(rig.events()) == ["Enter"]
    assert links(rig) == 1


def test_a_dial_before_the_start_is_made_at_the_start():
    rig = Rig(port=0, start=False)
    connect(rig)
    assert rig.effects() == []
    rig.machine.start(LOCALITY, rig.now)
    assert rig.commands() == ["HELLO"]


def test_a_second_connect_to_an_endpoint_has_no_effect(rig):
    connect(rig)
    connect(rig)
    assert links(rig) == 1


@pytest.mark.parametrize("peer", [None, peer_id(1)])
def test_an_endpoint_can_be_given_up(rig, peer):
    connect(rig, peer=peer)
    rig.machine.stop_connecting(THERE)
    rig.machine.stop_connecting(THERE)
    rig.run_for(60.0)
    assert links(rig) == 0
    check_machine(rig.machine)


def test_a_connected_peer_stays_when_its_endpoint_is_given_up(rig):
    connect(rig)
    peer = Foreign(rig)
    peer.hello()
    rig.machine.stop_connecting(THERE)
    assert names(rig.events()) == ["Enter"]
    assert links(rig) == 1


@pytest.mark.parametrize("peer", [None, peer_id(1)])
def test_an_unanswered_connection_is_retried_on_one_new_link(rig, peer):
    connect(rig, peer=peer)
    for _ in range(40):
        rig.run_for(1.0)
        assert links(rig) == 1
        check_machine(rig.machine)
    assert 4 <= max(rig.links) <= 9, "about once in the handshake time"
    assert rig.events() == []


@pytest.mark.parametrize("identity", [None, peer_id(1)])
@pytest.mark.parametrize("reason", ["left", "expired"])
def test_a_dialled_peer_that_exits_is_dialled_again(rig, identity, reason):
    connect(rig, peer=identity)
    peer = Foreign(rig)
    peer.hello()
    if reason == "left":
        peer.send(10)
    else:
        rig.run_for(30.0)
    rig.effects()
    rig.run_for(1.0)
    assert [event.reason for event in rig.events() if isinstance(event, Exit)] == [reason]
    assert links(rig) == 1
    peer.hello()
    assert names(rig.events())[-1] == "Enter"
    assert links(rig) == 1


def test_a_connected_peer_is_not_dialled(rig, peer):
    connect(rig, peer.endpoint)
    connect(rig, "tcp://10.0.0.77:1", peer.id)
    rig.run_for(3.0)
    assert links(rig) == 1
    check_machine(rig.machine)


def test_a_restarted_peer_of_an_explicit_connection_has_one_link(rig):
    connect(rig)
    peer = Foreign(rig)
    peer.hello()
    peer.hello()
    assert names(rig.events()) == ["Enter", "Exit", "Enter"]
    assert links(rig) == 1
    rig.run_for(3.0)
    assert links(rig) == 1


@pytest.mark.parametrize("endpoint", ["tcp://hostb:49152", "tcp://172.16.0.9:49152"])
def test_dialling_a_connected_peer_by_host_name_or_another_address_costs_one_replacement(rig, peer, endpoint):
    """Only its second HELLO, while one connection waits for an answer, shows that both lead to one peer."""
    connect(rig, endpoint)
    assert links(rig) == 2
    peer.hello()
    assert names(rig.events()) == ["Exit", "Enter"]
    assert links(rig) == 1
    rig.run_for(3.0)
    assert links(rig) == 1
    assert rig.events() == []
    check_machine(rig.machine)


def test_another_peer_at_the_dialled_endpoint_is_left_alone(rig):
    peer = rig.ready(1)
    connect(rig, peer.endpoint, peer_id(2))
    rig.run_for(4.0)
    assert links(rig) == 1
    assert peer.id in rig.machine.roster


def test_a_dial_that_cannot_be_opened_is_counted_and_tried_again(rig):
    connect(rig)
    (link,) = [effect.link for effect in rig.effects() if isinstance(effect, OpenLink)]
    rig.machine.receive_report(LinkFailed(link), rig.now)
    assert rig.machine.counters.failures["link"] == 1
    rig.run_for(6.0)
    kinds = [type(effect) for effect in rig.effects()]
    assert kinds.count(OpenLink) == kinds.count(CloseLink) == 1
    assert rig.events() == []


def test_group_changes_are_sent_on_unanswered_connections(rig):
    """JOIN follows the HELLO. Without it a peer that answers late would have an old list of groups."""
    connect(rig)
    rig.machine.join("G", rig.now)
    assert rig.commands() == ["HELLO", "JOIN"]


def test_events_of_a_dialled_peer_are_always_consistent(rig):
    connect(rig)
    peer = Foreign(rig)
    for step in (peer.hello, lambda: peer.send(10), peer.hello, lambda: rig.run_for(31.0), peer.hello):
        step()
        rig.run_for(2.0)
        rig.events()
        assert links(rig) == 1
        check_machine(rig.machine)
    assert check_lives(rig.history) == {peer.id}


# -- regressions ------------------------------------------------------------------------------------------------------


def test_two_host_names_with_one_port_cause_no_hello_loop(rig):
    """A regression: a READY peer answered our second HELLO by its own, and so on without end."""
    connect(rig, "tcp://hostb:49152")
    connect(rig, "tcp://hostc:49152")
    peer = Foreign(rig)
    for _ in range(3):
        peer.hello()
        rig.effects()
    peer.hello()
    assert "HELLO" not in rig.commands()


def test_an_unanswered_connection_is_not_assigned_to_a_peer_on_another_computer(rig):
    connect(rig, "tcp://10.0.0.99:49152")
    peer = Foreign(rig)
    peer.hello()
    rig.effects()
    assert rig.links[peer.link] == peer.endpoint
