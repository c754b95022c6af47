from tests.core.rig import Foreign, peer_id, peer_record
from zyre.core.admission.trust import Trust
from zyre.core.membership.direct_links import DirectLink
from zyre.core.peers.directory import Directory
from zyre.core.profile import NodeProfile
from zyre.core.states import PeerState
from zyre.endpoint import Endpoint
from zyre.identity import NOBODY
from zyre.wire.zre import identity_frame

TRUST = Trust(NodeProfile.make(NOBODY))


def test_a_record_is_found_under_all_its_keys():
    directory, one = Directory(9, TRUST), peer_record(1)
    directory.add(one)
    assert directory.by_id[one.peer] is one
    assert directory.by_frame[identity_frame(one.peer.octets)] is one
    assert directory.at_link(1) is one
    assert directory.at_endpoint(one.endpoint) is one
    assert (len(directory), list(directory)) == (1, [one])


def test_a_removed_record_is_found_under_none():
    directory, one = Directory(9, TRUST), peer_record(1)
    directory.add(one)
    directory.remove(one)
    assert (directory.by_id, directory.by_frame, len(directory)) == ({}, {}, 0)
    assert directory.at_link(1) is None
    assert directory.at_endpoint(one.endpoint) is None


def test_removing_a_peer_keeps_its_successor_at_the_same_endpoint():
    directory, old, new = Directory(9, TRUST), peer_record(1, "10.0.0.9"), peer_record(2, "10.0.0.9")
    directory.add(old)
    directory.add(new)
    directory.remove(old)
    assert directory.at_endpoint(new.endpoint) is new


def test_an_unknown_peer_is_absent():
    directory, one = Directory(9, TRUST), peer_record(1)
    assert directory.state_of(one.peer) is PeerState.ABSENT
    directory.add(one)
    assert directory.state_of(one.peer) is PeerState.PENDING


def test_the_roster_contains_only_peers_that_entered():
    directory, pending, ready = Directory(9, TRUST), peer_record(1), peer_record(2)
    ready.state = PeerState.READY
    directory.add(pending)
    directory.add(ready)
    assert list(directory.ready()) == [ready]
    assert [peer.uuid for peer in directory.roster()] == [ready.peer]


def test_the_addresses_of_the_last_vanished_peers_are_kept():
    directory = Directory(2, TRUST)
    for number in (1, 2, 3):
        directory.remember_vanished(peer_record(number), "expired")
    assert [directory.vanished_address(peer_id(number)) for number in (1, 2)] == [None, "tcp://10.0.0.3:49152"]


def test_acquaintances_tell_which_peers_answer_and_lack_a_direct_connection(rig):
    for number, pause in ((1, 0.0), (2, 30.0)):
        record = rig.ready(number).record
        record.direct = DirectLink()
        record.direct.pause = pause
    Foreign(rig, 3).beacon()
    flags = [one[4:] for one in rig.machine.directory.acquaintances()]
    assert flags == [(True, False, False), (True, True, False), (False, False, False)]


def test_a_second_address_of_a_peer_is_not_vacant():
    directory, record, second = Directory(9, TRUST), peer_record(), Endpoint("tcp", "10.0.1.2", 5)
    directory.add(record)
    assert directory.is_vacant(second)
    directory.note_other_address(record, second, 0.0)
    assert not directory.is_vacant(second)
    assert directory.at_endpoint(second, lambda record, at: True) is record
