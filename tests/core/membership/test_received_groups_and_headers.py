from tests.core.rig import Rig, names
from zyre.config import Limits
from zyre.core.peers.groups import Arrival, Departure
from zyre.events import Join, Leave, Updated


def test_unchanged_groups_and_headers_cause_no_event(rig):
    peer = rig.ready(groups=("A",), headers={"load": "1"})
    peer_updates = rig.machine._membership.peer_updates
    peer_updates.take_groups(peer.record, ("A",), 0)
    peer_updates.take_headers(peer.record, {"load": "1"})
    assert rig.machine._groups.changes == rig.events() == []


def test_only_the_difference_is_reported(rig):
    peer = rig.ready(groups=("A", "B"), headers={"load": "1", "role": "gpu", "same": "x"})
    peer_updates = rig.machine._membership.peer_updates
    peer_updates.take_groups(peer.record, ("B", "C"), 9)
    assert rig.machine._groups.changes == [Departure("A", peer.id), Arrival("C", peer.id)]
    assert rig.events() == [Leave(peer.id, peer.name, "A"), Join(peer.id, peer.name, "C")]
    peer_updates.take_headers(peer.record, {"load": "2", "same": "x", "X-ZYRE-EXT-2": "hidden"})
    assert rig.events() == [Updated(peer.id, peer.name, {"load": "2"}, frozenset({"role"}))]
    assert rig.machine.roster[peer.id].headers == {"load": "2", "same": "x"}
    peer.join("D", status=10)
    assert rig.count("status_wrong") == 0, "the status was taken over"


def test_groups_and_headers_over_a_limit_are_refused():
    rig = Rig(limits=Limits(groups=2, headers=2, header_value=3))
    peer = rig.ready(groups=("A",), headers={"a": "1"})
    peer_updates = rig.machine._membership.peer_updates
    peer_updates.take_groups(peer.record, ("A", "B", "C", ""), 0)
    assert names(rig.events()) == ["Join"]
    assert rig.count("group_refused") == 2
    peer_updates.take_headers(peer.record, {"a": "1", "b": "2", "c": "3"})
    peer_updates.take_headers(peer.record, {"a": "long"})
    assert rig.events() == []
    assert rig.count("headers_refused") == 2
