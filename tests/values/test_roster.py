import dataclasses

import pytest

from zyre.errors import InvalidPeer
from zyre.events import Evasive
from zyre.identity import NamedPeer, PeerId
from zyre.roster import Peer, Roster

ALICE, BOB, NOBODY = (PeerId(digit * 32) for digit in "ABC")


def peer(identity, name, *groups):
    return Peer(identity, name, "tcp://10.0.0.2:49152", {}, frozenset(groups), "beacon")


@pytest.fixture
def roster():
    return Roster({ALICE: peer(ALICE, "alice", "CHAT", "DEV"), BOB: peer(BOB, "bob", "CHAT")})


def test_it_iterates_and_counts(roster):
    assert [entry.name for entry in roster] == ["alice", "bob"]
    assert len(roster) == 2
    assert repr(roster) == "Roster(alice, bob)"


@pytest.mark.parametrize("key", [ALICE, ALICE.lower(), ALICE.octets, Evasive(ALICE, "x"), peer(ALICE, "x")])
def test_lookup_accepts_all_forms_of_a_peer(roster, key):
    assert key in roster
    assert roster[key].name == "alice"
    assert roster.get(key) is roster[key]


def test_absent_peer_is_a_key_error_or_none(roster):
    assert NOBODY not in roster
    assert roster.get(NOBODY) is None
    with pytest.raises(KeyError):
        roster[NOBODY]


def test_a_peer_is_found_by_its_name(roster):
    assert "alice" in roster
    assert roster["alice"] is roster.get("alice") is roster[ALICE]
    assert "eve" not in roster
    assert roster.get("eve") is None
    with pytest.raises(InvalidPeer, match="'eve' is not the name of a peer that is here; here: alice, bob"):
        roster["eve"]
    with pytest.raises(InvalidPeer, match="7 does not identify a peer"):
        roster[7]


def test_a_program_that_sends_too_early_is_told_to_wait():
    with pytest.raises(InvalidPeer, match=r"node.wait_for\('bob'\) waits for this peer"):
        Roster({}).identify("bob")


def test_a_name_cannot_control_the_terminal():
    roster = Roster({ALICE: peer(ALICE, "\x1b[2Jalice\n")})
    with pytest.raises(InvalidPeer, match=r"here: \\x1b\[2Jalice\\n$"):
        roster["eve"]
    assert repr(roster) == r"Roster(\x1b[2Jalice\n)"
    assert str(NamedPeer(ALICE, "a\nb")).startswith(r"a\nb (")


def test_a_name_of_several_peers_is_in_the_roster_but_identifies_none():
    twins = Roster({ALICE: peer(ALICE, "eve"), BOB: peer(BOB, "eve")})
    with pytest.raises(InvalidPeer, match=r"2 peers: AAAAAA at tcp://10.0.0.2:49152, BBBBBB at"):
        twins["eve"]
    with pytest.raises(InvalidPeer, match="2 peers"):
        twins.get("eve")
    assert "eve" in twins
    assert "alice" not in twins
    assert {entry.uuid for entry in twins.named("eve")} == {ALICE, BOB}
    assert twins.named("alice") == ()


def test_in_group_is_a_roster_too(roster):
    assert [entry.name for entry in roster.in_group("DEV")] == ["alice"]
    assert len(roster.in_group("CHAT")) == 2
    assert not roster.in_group("none")


def test_rosters_compare_by_content_and_have_no_hash(roster):
    assert roster == Roster({entry.uuid: entry for entry in roster})
    assert roster != Roster({})
    assert roster != "roster"
    with pytest.raises(TypeError):
        hash(roster)


def test_a_peer_cannot_be_changed(roster):
    with pytest.raises(dataclasses.FrozenInstanceError):
        roster[ALICE].name = "mallory"


def test_peers_can_be_selected_by_header():
    gpu = dataclasses.replace(peer(ALICE, "alice"), headers={"role": "gpu", "load": "1"})
    cpu = dataclasses.replace(peer(BOB, "bob"), headers={"role": "cpu", "load": "1"})
    both = Roster({ALICE: gpu, BOB: cpu})
    assert [entry.name for entry in both(role="gpu")] == ["alice"]
    assert len(both(load="1")) == len(both()) == 2
    assert len(both(role="gpu", load="2")) == len(both(missing="")) == 0
    assert [entry.name for entry in both(role="cpu")] == ["bob"]
