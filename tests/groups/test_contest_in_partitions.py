"""A contest without a size has one leader among three or more members, and a failover between two."""

import random

import pytest

import zyre
from tests.groups.crowd import crowd

#: Seconds in which the members notice a silent one and replace it, and in which they stop counting it.
REPLACED, AGREED = 16, 45


def contest(lan, nodes):
    for node in nodes:
        node.group("ALL").contest()
    lan.run_for(5)
    return sorted(nodes, key=lambda node: node.uuid)


def leaders(nodes):
    return [node for node in nodes if node.leader("ALL") == node.uuid]


def watch(lan, nodes, seconds):
    for _ in range(seconds * 10):
        lan.run_for(0.1)
        assert len(leaders(nodes)) <= 1


@pytest.mark.parametrize("cut", [0, 2], ids=["the leader", "another"])
def test_only_the_majority_has_a_leader(lan, cut):
    nodes = contest(lan, [lan.node(name) for name in "abc"])
    first = nodes[0].group("ALL").leader(0)
    lan.partition([nodes[cut]])
    watch(lan, nodes, AGREED)
    assert leaders(nodes) == [nodes[cut == 0]]
    assert nodes[cut].leader("ALL") is None
    lan.heal()
    watch(lan, nodes, REPLACED)
    (last,) = {node.group("ALL").leader(0) for node in nodes}
    assert last.peer == first.peer
    assert last.term > first.term or cut


def test_a_leader_without_a_majority_is_told_and_leads_again_in_a_new_term(lan):
    a, b, c = contest(lan, [lan.node(name) for name in "abc"])
    lan.partition([a], [b], [c])
    lan.run_for(REPLACED)
    assert leaders([a, b, c]) == []
    lan.heal()
    lan.run_for(REPLACED)
    told = [event for event in lan.sims(a)[0].events if isinstance(event, zyre.Leader | zyre.Leaderless)]
    assert [type(event) for event in told[-3:]] == [zyre.Leader, zyre.Leaderless, zyre.Leader]
    assert told[-3].term == told[-2].term < told[-1].term


def test_two_members_keep_their_failover_when_one_is_replaced_again_and_again(lan):
    nodes = contest(lan, [lan.node(name) for name in "ab"])
    lost = []
    for name in "xyz":
        lost.append([nodes.pop(0)])
        lan.partition(nodes, *lost)
        lan.run_for(REPLACED)
        assert leaders(nodes) == nodes
        nodes.append(lan.node(name))
        lan.partition(nodes, *lost)
        nodes = contest(lan, nodes)
        assert {node.leader("ALL") for node in nodes} == {nodes[0].uuid}


def test_members_may_crash_until_one_is_left(lan):
    *others, last = contest(lan, [lan.node(name) for name in "abcd"])
    for node in others:
        lan.kill(node)
    lan.run_for(5)
    assert leaders([last]) == [last]


def test_with_a_plain_candidate_each_side_has_a_leader(lan):
    nodes = [lan.node(name) for name in "abc"] + [lan.node("plain", extensions=())]
    for node in nodes:
        node.group("ALL").contest(open=True)
    lan.run_for(REPLACED)
    lan.partition(nodes[:1])
    lan.run_for(AGREED)
    assert len(leaders(nodes)) == 2


@pytest.mark.slow
def test_the_smaller_side_of_a_large_group_has_no_leader(lan):
    nodes = contest(lan, crowd(lan, 24, 12))
    lan.partition(nodes[:5])
    lan.run_for(AGREED)
    assert [node.leader("ALL") for node in nodes] == [None] * 5 + [nodes[5].uuid] * 19
    lan.heal()
    lan.run_for(AGREED)
    assert {node.leader("ALL") for node in nodes} == {nodes[0].uuid}


@pytest.mark.slow
@pytest.mark.parametrize("members", [5, 7])
def test_random_cuts_never_give_two_leaders(lan, members):
    chance, nodes = random.Random(lan.seed), contest(lan, [lan.node(f"n{number}") for number in range(members)])
    for _ in range(6):
        lan.partition(chance.sample(nodes, chance.randrange(1, members)))
        watch(lan, nodes, chance.randrange(REPLACED, AGREED))
        assert len(leaders(nodes)) == 1
        lan.heal()
        lan.run_for(AGREED)
        assert {node.leader("ALL") for node in nodes} == {nodes[0].uuid}
