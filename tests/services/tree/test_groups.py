"""Shared data in groups beyond ``Limits.mesh``. The seed is fixed, because it decides the shape of the tree."""

from collections import Counter

import pytest

import zyre
from tests.services.tree.history import KINDS, Agreed, Group, Log, State
from tests.support.extensions import without
from tests.support.nodes import drain
from zyre.core.overlay.exchange import Exchange
from zyre.core.overlay.overload import OverloadDetector
from zyre.services.runner import Runner
from zyre.services.tree.order import Order
from zyre.state.group_sync import GroupSync
from zyre.testing import simulated
from zyre.wire.services import CLOCK

pytestmark = pytest.mark.slow
each_kind = pytest.mark.parametrize("kind", KINDS)
WITHOUT_ROSTER = without("roster")


@pytest.fixture
def lan():
    with simulated(1) as network:
        yield network


@pytest.fixture
def traffic(monkeypatch):
    """The receiver and the size of each message of shared data."""
    messages, receive = [], Runner._pass_message

    def count(runner, peer, frames, now):
        if runner._machine.service != CLOCK:
            messages.append((runner._node.name, sum(map(len, frames))))
        receive(runner, peer, frames, now)

    monkeypatch.setattr(Runner, "_pass_message", count)
    monkeypatch.setattr("zyre.services.tree.tree._KEEPALIVE_INTERVAL", 1e7)
    return messages


def begin(lan, kind, count=9, mesh=2, uses=True):
    group = Group(lan, kind, mesh)
    for _ in range(count):
        group.start(uses)
    lan.run_for(6)
    group.nodes.sort(key=lambda node: node.uuid)  # the root comes first, and the last one is a leaf
    return group


def run(group, *programs):
    """Run pairs of a function and its node together, and return their results."""
    tasks = [group.lan.spawn(*program) for program in programs]
    group.lan.run_until(lambda: all(task.finished for task in tasks), 20)
    return [task.result for task in tasks]


def all_write(group, within=3):
    for node in group.copies:
        group.write(node)
    group.wait(group.agrees, within)


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind is not Agreed])
def test_a_change_costs_one_message_for_each_member(lan, traffic, kind):
    group = begin(lan, kind)
    traffic.clear()
    group.write(group.nodes[-1])
    lan.run_for(2)
    assert group.agrees()
    assert sorted(name for name, _ in traffic) == sorted(node.name for node in group.nodes[:-1])


@pytest.mark.full
@pytest.mark.parametrize("kind", KINDS[:4])
@pytest.mark.parametrize("digit", "08", ids=["root", "inner"])
def test_a_newcomer_fetches_the_content_once_before_its_first_read(lan, traffic, monkeypatch, kind, digit):
    group, word = begin(lan, kind), lan.world.entropy.randbytes(30_000).hex()
    copy = group.copies[group.nodes[-1]]
    traffic.clear()
    group.write(group.nodes[-1])
    copy.shared.map("large").update(word=word) if kind is State else copy.write(word)
    lan.run_for(1)
    content = max(size for _, size in traffic)
    traffic.clear()
    monkeypatch.setattr(lan.world, "new_identity", lambda: zyre.PeerId.parse(digit + "0" * 30 + "1"))
    assert run(group, (group.open, group.start(uses=False))) == [copy.read()]
    lan.run_for(3)
    assert content < sum(size for _, size in traffic) < 1.5 * content


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind is not Agreed])
def test_members_that_open_together_read_the_content_of_a_far_one(lan, kind):
    group = begin(lan, kind, uses=False)
    *others, holder = group.nodes
    run(group, (group.open, holder))
    group.write(holder)
    lan.run_for(3)
    assert run(group, *((group.open, node) for node in others)) == [group.written[holder]] * len(others)


@pytest.mark.full
@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind is not Agreed])
def test_writers_that_end_together_leave_all_writes_to_the_last_member(lan, caplog, kind):
    def write_and_stop(node):
        group.write(node)
        node.stop()

    group = begin(lan, kind)
    *others, last = group.nodes
    run(group, *((write_and_stop, node) for node in others))
    assert len(group.copies[last].read()) == len(others)
    assert not caplog.messages


@pytest.mark.full
@pytest.mark.parametrize("name", ["ALL", "NEW"], ids=["members", "strangers"])
def test_nodes_that_open_together_do_not_all_connect_to_the_first_user(lan, name):
    first, *others = reversed(begin(lan, State, 30, uses=False).nodes)
    first.state(name)["key"] = 1
    lan.run_for(8)
    states = [node.state(name) for node in others]
    assert [state["key"] for state in states] == [1] * 29
    assert sum(peer.link != "on demand" for peer in first.peers) <= 12


@pytest.mark.full
@each_kind
def test_overloaded_members_agree_after_the_crash_of_their_root(lan, monkeypatch, kind):
    monkeypatch.setattr(OverloadDetector, "was_overloaded", lambda strain: True)
    group = begin(lan, kind)
    group.wait(lambda: len(group.copies) == 9, 20)
    group.kill(group.nodes[0])
    all_write(group, within=20)


def test_overloaded_members_do_not_pause_for_long_at_each_level(lan, monkeypatch):
    group = begin(lan, State, 30)
    monkeypatch.setattr(OverloadDetector, "was_overloaded", lambda strain: True)
    group.write(group.nodes[-1])
    lan.run_for(0.05)
    assert group.agrees()
    all_write(group, within=1)


def test_overloaded_members_find_their_parents_while_entries_are_held_up(lan, monkeypatch):
    group = begin(lan, State, 24, uses=False)
    monkeypatch.setattr(OverloadDetector, "was_overloaded", lambda strain: True)
    spread = Exchange.spread
    monkeypatch.setattr(Exchange, "spread", lambda own, news, now, source=None: source or spread(own, news, now))
    monkeypatch.setattr(Exchange, "_must_sync", lambda *arguments: False)
    states = []
    for node in reversed(group.nodes):  # each child before its parent
        states.append(node.state("ALL"))
        lan.run_for(0.3)
    lan.run_for(6)
    for node, state in zip(reversed(group.nodes[1:]), states, strict=False):
        best = Order(node.uuid, [peer.uuid for peer in node.peers]).parent()
        assert best in state._content._sync.routes.branches
        assert not [event for event in drain(node) if isinstance(event, zyre.Whisper)]


def test_a_first_read_without_the_only_holder_warns(lan, caplog):
    group = begin(lan, State, uses=False)
    run(group, (group.open, group.nodes[0]))
    lan.stall(group.nodes[0], 60)
    run(group, (group.open, group.nodes[-1]))
    assert "1 of its members have not sent the state of 'ALL'" in caplog.text


def test_a_lone_user_warns_of_its_lost_writes(lan, caplog):
    node = begin(lan, State, uses=False).nodes[0]
    node.state("ALL")["key"] = 1
    node.stop()
    assert "no other member has taken" in caplog.text


def test_sync_waits_for_all_members_and_counts_them(lan, traffic):
    def write_and_sync(node):
        group.write(node)
        return group.copies[node].shared.sync(10), len(group.copies[node].read())

    group = begin(lan, State)
    traffic.clear()
    lan.stall(group.nodes[-1], 0.5)
    assert run(group, *((write_and_sync, node) for node in group.nodes)) == [(8, 9)] * 9
    assert len(traffic) < 9 * 30


def test_a_writer_learns_of_its_lost_value_but_not_of_one_that_was_seen(lan):
    group = begin(lan, State)
    one, other = (group.copies[group.nodes[place]].shared for place in (1, -1))
    changes, lost = one.changes(), []
    for pause in (0.0, 0.5):
        one["key"] = "mine"
        lan.run_for(pause + 0.0002)
        other["key"] = "theirs"
        lan.run_for(0.5)
        lost.append(changes.get_nowait().lost)
    assert lost == ["mine", None]


@pytest.mark.full
@pytest.mark.parametrize("side", [slice(4), slice(5, 9), slice(1, 9, 2)], ids=["low", "high", "mixed"])
@pytest.mark.parametrize("line", [1, 16])
def test_writers_learn_of_values_lost_to_several_writers_behind_a_cut(lan, monkeypatch, side, line):
    monkeypatch.setattr("zyre.state.causal_context._MAX_WRITERS", line)
    group = begin(lan, State)
    near, far = group.nodes[side], [node for node in group.nodes if node not in group.nodes[side]]
    lan.partition(near)
    group.wait(lambda: len(near[0].peers) == 3 and len(far[0].peers) == 4, 40)
    lan.run_for(8)
    for node in near:
        group.copies[node].shared[node.name] = "mine"
    for writer in far[:3]:
        lan.run_for(1)
        group.copies[writer].shared.update({node.name: writer.name for node in near})
    feeds = [group.copies[node].shared.changes() for node in near]
    lan.heal()
    lan.run_for(20)
    assert [[feed.get_nowait().lost for _ in near].count("mine") for feed in feeds] == [1] * 4


@pytest.mark.parametrize("rounds", [1, 8])
@pytest.mark.parametrize("was_seen", [False, True])
def test_a_writer_learns_of_a_conflict_from_the_last_of_several_writes(lan, monkeypatch, was_seen, rounds):
    """Branches pass on only the last value of a key. Its writer had replaced a later value than the lost one."""
    group = begin(lan, State)
    own = group.nodes[-1]
    others = [group.copies[node].shared for node in group.nodes[:3]]
    state, pass_alike = group.copies[own].shared, GroupSync._forward_same_updates
    (parent,) = state._content._sync.partners
    assert parent not in [node.uuid for node in group.nodes[:3]]

    def pass_to_others(sync, peers):
        if rest := [peer for peer in peers if peer != own.uuid]:
            pass_alike(sync, rest)

    with monkeypatch.context() as slow:
        slow.setattr(GroupSync, "_forward_same_updates", pass_to_others)
        state["key"] = 1
        lan.run_for(0.2 if was_seen else 0.0002)
        for value, writer in enumerate(others * rounds, 2):
            writer["key"] = value
            lan.run_for(0.1)
    feed = state.changes()
    others[0]["key"] = "last"
    lan.run_for(1)
    change = feed.get_nowait()
    assert (change.value, change.lost) == ("last", None if was_seen else 1)


@pytest.mark.parametrize("is_strained", [False, True])
def test_only_an_overloaded_node_keeps_a_slow_parent(lan, monkeypatch, is_strained):
    group, passed_over, avoid = begin(lan, State), [], Order.avoid
    monkeypatch.setattr(OverloadDetector, "was_overloaded", lambda strain: is_strained)
    monkeypatch.setattr(Order, "avoid", lambda *arguments: passed_over.append(avoid(*arguments)))
    lan.stall(group.nodes[0], 9)
    for node in group.nodes[1:]:
        group.write(node)
    lan.run_for(9)
    assert bool(passed_over) != is_strained
    group.wait(group.agrees, 10)


@pytest.mark.full
def test_forgotten_deletions_reach_the_far_side_of_a_cut(lan, monkeypatch):
    monkeypatch.setattr("zyre.state.replica._MIN_TOMBSTONE_LIMIT", 0)
    group = begin(lan, State)
    states = [group.copies[node].shared for node in group.nodes]
    states[0].update(a=1, b=2)
    lan.run_for(1)
    lan.partition(group.nodes[:3])
    group.wait(lambda: len(group.nodes[0].peers) == 2 and len(group.nodes[-1].peers) == 5, 40)
    states[0].clear()
    lan.run_for(1)
    lan.heal()
    group.wait(lambda: not any(states), 15)


def test_members_that_open_and_write_together_send_no_lists_of_their_items(lan, monkeypatch):
    group, listings = begin(lan, State, 16, uses=False), []
    monkeypatch.setattr("zyre.state.group_sync.GroupSync._on_listing", lambda *arguments: listings.append(arguments))
    counters = [node.state("VOTES").counter("yes") for node in group.nodes]
    for counter in counters:
        counter.add(1)
    lan.run_for(8)
    assert ({counter.value for counter in counters}, listings) == ({16}, [])


def test_receipts_count_all_copies_and_a_mere_writer_cuts_no_member_off(lan):
    group = begin(lan, Log)
    writer = group.copies.pop(group.nodes[0])
    writer.shared.only_append()
    lan.run_for(2)
    log = group.copies[group.nodes[-1]].shared
    receipt = log.append("first")
    assert receipt.wait(8, timeout=5)
    assert (receipt.copies, len(log.members), writer.read()) == (8, 8, [])
    assert writer.shared.append("second").wait(9, timeout=5)


@pytest.mark.parametrize("kind", [State, Log])
def test_changes_go_round_a_member_that_has_closed_or_is_held_up(lan, kind):
    group = begin(lan, kind)
    group.copies.pop(group.nodes[0]).shared.close()
    all_write(group)
    del group.copies[group.nodes[1]]
    lan.stall(group.nodes[1], 60)
    all_write(group, 8)


@pytest.mark.full
@each_kind
def test_a_group_grows_and_shrinks_through_the_limit_of_a_member_without_trees(lan, caplog, kind):
    group = begin(lan, kind, 4, mesh=6)
    old = group.start(extensions=WITHOUT_ROSTER)
    lan.run_for(4)
    all_write(group)
    copy = group.copies.pop(old)
    for _ in range(5):
        group.start()
        for node in group.copies:
            group.write(node)
        lan.run_for(0.2)
    lan.run_for(6)
    all_write(group)
    assert sum(f"is not shared with {old.name}:" in message for message in caplog.messages) == 9
    for node in group.nodes[5:]:
        group.kill(node)
        group.write(group.nodes[0])
        lan.run_for(0.2)
    lan.run_for(4)
    group.copies[old] = copy
    all_write(group)


@pytest.mark.full
def test_followers_of_an_agreed_log_know_the_voters_and_outlast_one(lan):
    group = begin(lan, Agreed, 12)
    all_write(group)
    assert {copy.shared.missing for copy in group.copies.values()} == {()}
    (leader,) = (node for node, copy in group.copies.items() if copy.shared._replica.consensus.role.name == "LEADER")
    group.kill(leader)
    all_write(group, 8)
    assert {copy.shared.missing for copy in group.copies.values()} == {(leader.name,)}
    heir = [copy.shared for copy in group.copies.values() if not copy.shared._replica.has_vote][-1]
    with heir._runner.use():  # the public call needs a real disk
        assert heir._replica.replace(leader.name, heir._bell.host.unadjusted_time())
    group.wait(lambda: heir._replica.has_vote and not any(copy.shared.missing for copy in group.copies.values()), 8)


@pytest.mark.full
@pytest.mark.parametrize("order", [None, "agreed"])
def test_a_newcomer_gets_the_kept_records_of_a_long_log(lan, order):
    def open_log(node):
        return node.eventlog("ALL", order=order, size=3 * bool(order and node.name < "n03"), keep=40)

    group = begin(lan, Agreed, 6, uses=False)
    logs = [open_log(node) for node in group.nodes]
    lan.run_for(4)
    for _ in range(310):
        logs[-1].append(bytes(20_000))
        lan.run_for(0.02)
    late = open_log(group.start(uses=False))
    assert late.wait_complete(10)
    assert [record.number for record in late.read().at_hand()] == list(range(271, 311))


@pytest.mark.full
def test_the_oldest_time_reaches_all_clocks_and_outlasts_its_reference(lan):
    def references():
        return {(node.clock.reference, node.clock.timescale) for node in group.nodes}

    group = begin(lan, State, 24, uses=False)
    first = group.nodes[-1]
    timescale = first.clock.timescale
    lan.run_for(3)
    group.wait(lambda: references() == {(first.uuid, timescale)}, 4)
    group.kill(first)
    group.wait(lambda: references() == {(group.nodes[0].uuid, timescale)}, 6)
    lan.run_for(2)
    assert all(abs(node.clock.now() - group.nodes[0].clock.now()) <= node.clock.error < 0.02 for node in group.nodes)
    assert max(Counter(node.clock._machine.source for node in group.nodes).values()) <= 8


@pytest.mark.full
def test_a_small_cluster_that_starts_in_a_rush_returns_to_a_mesh(lan, caplog):
    def in_tree():
        return sum(copy.shared._content._sync.routes.is_tree for copy in group.copies.values())

    group = begin(lan, State, 19, mesh=30)
    assert in_tree() == 19
    for node in group.nodes * 2:
        group.write(node)
        lan.run_for(0.6)
    assert not in_tree()
    assert group.copies[group.nodes[0]].shared.sync(1) == 18
    assert group.agrees()
    assert {(len(node.clock.peers), node.clock._machine.hops <= 1) for node in group.nodes} == {(18, True)}
    assert not caplog.messages


def test_a_parent_that_was_only_slow_is_not_passed_over_again(lan):
    group = begin(lan, State)
    uplink = group.copies[group.nodes[-1]].shared._content._sync.routes._uplink
    parent, stayed = uplink.target, []
    for _ in range(2):
        for node in group.nodes[:-1]:
            lan.stall(node, 4.5)
        group.write(group.nodes[-1])
        lan.run_for(4.4)
        stayed.append(uplink.target == parent)
        lan.run_for(3)
    assert stayed == [False, True]


def test_programs_see_nothing_of_the_tree(lan):
    for node in begin(lan, State).nodes:
        assert not node.headers
        assert all(not peer.headers and peer.groups == {"ALL"} for peer in node.peers)


def test_too_many_objects_are_refused(lan, monkeypatch):
    node = begin(lan, State, 5).nodes[0]
    monkeypatch.setattr("zyre.services.tree.uses._MAX_OBJECTS", 2)
    with pytest.raises(zyre.UsageError, match="with large groups at a time"):
        node.eventlog("ALL")


@pytest.mark.full
def test_a_group_within_the_limit_stays_fully_connected_in_a_large_cluster(lan):
    """A tree has weaker guarantees than a mesh."""
    team = begin(lan, State, 34, mesh=30, uses=False).nodes[:20]
    states = [node.state("TEAM") for node in team]
    for state in states:
        state.counter("members").add(1)
    lan.run_for(5)
    assert {state.counter("members").value for state in states} == {20}
    assert {len(state._content._sync.partners) for state in states} == {19}
