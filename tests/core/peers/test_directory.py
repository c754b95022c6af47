from tests.core.rig import peer_record
from zyre.core.peers.directory import Directory
from zyre.core.states import PeerState
from zyre.wire.zre import identity_frame


def test_a_record_is_found_under_all_its_keys():
    directory, one = Directory(9), peer_record(1)
    directory.add(one)
    assert directory.by_id[one.peer] is one
    assert directory.by_frame[identity_frame(one.peer.octets)] is one
    assert directory.at_link(1) is one
    assert directory.at_endpoint(one.endpoint) is one
    assert (len(directory), list(directory)) == (1, [one])


def test_a_removed_record_is_found_under_none():
    directory, one = Directory(9), peer_record(1)
    directory.add(one)
    directory.remove(one)
    assert (directory.by_id, directory.by_frame, len(directory)) == ({}, {}, 0)
    assert directory.at_link(1) is None
    assert directory.at_endpoint(one.endpoint) is None


def test_removing_a_peer_keeps_its_successor_at_the_same_endpoint():
    directory, old, new = Directory(9), peer_record(1, "10.0.0.9"), peer_record(2, "10.0.0.9")
    directory.add(old)
    directory.add(new)
    directory.remove(old)
    assert directory.at_endpoint(new.endpoint) is new


def test_an_unknown_peer_is_absent():
    directory, one = Directory(9), peer_record(1)
    assert directory.state_of(one.peer) is PeerState.ABSENT
    directory.add(one)
    assert directory.state_of(one.peer) is PeerState.PENDING


def test_the_roster_contains_only_peers_that_entered():
    directory, pending, ready = Directory(9), peer_record(1), peer_record(2)
    ready.state = PeerState.READY
    directory.add(pending)
    directory.add(ready)
    assert list(directory.ready()) == [ready]
    assert [peer.uuid for peer in directory.roster()] == [ready.peer]
