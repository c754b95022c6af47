from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import OWN, peer_id, peer_record
from zyre.core.admission.trust import Trust
from zyre.core.peers.groups import Departure, Groups
from zyre.core.profile import NodeProfile

TRUST = Trust(NodeProfile.make(OWN))


def test_join_and_leave_report_only_real_changes():
    groups = Groups(TRUST)
    changed = [groups.join("A"), groups.join("A"), groups.leave("B"), groups.leave("A"), groups.leave("A")]
    assert changed == [True, False, False, True, False]


def test_own_groups_keep_the_order_of_joining():
    groups = Groups(TRUST)
    for name in ("B", "A", "C"):
        groups.join(name)
    assert list(groups.own) == ["B", "A", "C"]


def test_a_group_change_renews_the_snapshot_of_a_peer():
    groups, one = Groups(TRUST), peer_record()
    before = one.to_public()
    assert groups.enter(one, "A")
    assert not groups.enter(one, "A")
    assert one.to_public() is not before
    assert one.to_public() is one.to_public()
    assert groups.exit(one, "A")
    assert not groups.exit(one, "A")
    assert one.to_public().groups == frozenset()


@given(st.lists(st.tuples(st.sampled_from("er"), st.integers(1, 3), st.sampled_from("ABC")), max_size=40))
def test_groups_by_peer_and_peers_by_group_agree(steps):
    groups, records = Groups(TRUST), {number: peer_record(number) for number in (1, 2, 3)}
    for verb, number, group in steps:
        (groups.enter if verb == "e" else groups.exit)(records[number], group)
    for number, one in records.items():
        assert one.groups == {group for group in "ABC" if peer_id(number) in groups.connected(group)}
    assert groups.all_known() == {group for one in records.values() for group in one.groups}


def test_a_removed_peer_leaves_its_groups_in_sorted_order():
    groups, one = Groups(TRUST), peer_record()
    names = [f"group{number}" for number in range(50)]
    for name in names:
        groups.enter(one, name)
    groups.changes.clear()
    groups.remove(one)
    assert groups.changes == [Departure(name, one.peer) for name in sorted(names)]
    assert groups.all_known() == frozenset()
    assert groups.connected("group1") == {}


def test_a_wrong_status_of_a_peer_is_reported_and_taken_over():
    groups, one = Groups(TRUST), peer_record()
    one.status = 254
    assert [groups.accept_status(one, status) for status in (255, 0, 1, 7, 8)] == [True, True, True, False, True]
