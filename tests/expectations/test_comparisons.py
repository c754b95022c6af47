"""What stands for a peer equals its identity in any form. A comparison that cannot be true gets a warning."""

import pickle
import typing
import uuid

import pytest

import zyre
from tests.values.test_events import make
from zyre.identity import NamedPeer, warn_of_comparison


@pytest.fixture(autouse=True)
def _repeat_warnings():
    warn_of_comparison.cache_clear()


@pytest.fixture
def pair(lan):
    """Two members, of which the first leads."""
    alice, bob = (lan.node(name, groups=["G"]) for name in ("alice", "bob"))
    alice.contest("G")
    lan.run_for(5)
    return alice, bob


def stand_ins(alice, bob):
    group = bob.group("G")
    return [group.leader(), group.leader().peer, group.leader_now, bob.leader("G"), bob.peers[alice]]


def forms(node):
    return [node, node.uuid, str(node.uuid), uuid.UUID(node.uuid), str(uuid.UUID(node.uuid)), node.uuid.octets]


def test_leaders_and_peers_equal_each_form_of_their_identity(pair, caplog):
    alice, bob = pair
    for one in stand_ins(alice, bob):
        for other in (*forms(alice), *stand_ins(alice, bob)):
            assert (one == other, other == one, one != other, other != one) == (True, True, False, False)
        for other in (*forms(bob), None, 7, "", "bob"):
            assert (one == other, other == one, one != other, other != one) == (False, False, True, True)
        assert one in {alice.uuid}
        assert pickle.loads(pickle.dumps(one)) == one
    assert caplog.messages == []


def test_a_node_equals_its_own_identity(pair):
    alice, bob = pair
    assert (alice.uuid == alice, bob.uuid == alice, bob == alice) == (True, False, False)


def test_two_terms_of_one_leader_differ(pair):
    leader = pair[0].group("G").leader()
    assert leader == tuple(leader) != leader._replace(term=1)
    assert repr(leader.peer) == repr(pair[0].uuid)


def test_members_contain_each_form_of_a_peer(pair):
    alice, bob = pair
    group = bob.group("G")
    for members in (group, group.members, group.changes().members, bob.peers):
        for form in (*forms(alice), *stand_ins(alice, bob), "alice", zyre.Join(alice.uuid, "alice", "G")):
            assert form in members
        assert "carol" not in members


def test_a_comparison_with_the_name_warns_once(pair, caplog):
    for one in stand_ins(*pair):
        caplog.clear(), warn_of_comparison.cache_clear()
        assert [one == "alice", one in ["alice"]] == [False, False]
        assert ["compare two names" in text for text in caplog.messages] == [True]


@pytest.mark.parametrize("kind", typing.get_args(zyre.Event))
def test_a_comparison_of_an_event_with_its_peer_warns(kind, caplog):
    event = make(kind)
    assert event not in (None, "bob", 7, make(zyre.Join if kind is not zyre.Join else zyre.Leave))
    assert caplog.messages == []
    for other in (NamedPeer(event.peer, event.name), zyre.Leadership(event.peer, event.name, 1, 1)):
        caplog.clear(), warn_of_comparison.cache_clear()
        assert event != other
        assert ["compare event.peer" in text for text in caplog.messages] == [True]
