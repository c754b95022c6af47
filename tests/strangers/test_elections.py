"""A stranger is no voter, candidate or holder of a lock, unless both sides have opened the item."""

import pytest

import zyre
from tests.support.computers import meet, overhear
from tests.support.nodes import until
from tests.support.patience import PATIENCE


def leaders(*nodes):
    return {node.leader("G") for node in nodes}


@pytest.mark.parametrize("size", [None, 1])
@pytest.mark.parametrize("options", [{"paired": False}, {"paired_for": ["other"]}, {"paired": False, "open": True}])
def test_neighbours_have_their_own_leaders(lan, size, options):
    laptop, eve = lan.node("laptop"), lan.node("eve", **options)
    laptop.group("G").contest(size)
    eve.group("G").contest(size)
    lan.run_for(20)
    assert laptop.leader("G") == laptop.uuid
    assert options.get("open") or eve.leader("G") == eve.uuid


@pytest.mark.parametrize("size", [None, 2])
@pytest.mark.parametrize("how", ["contest", "group", "node", "friend"])
def test_admitted_members_elect_one_leader(lan, size, how):
    rights = {"paired_for": ["G"]} if how == "friend" else {"paired": False}
    nodes = lan.node("laptop", open=how == "node"), lan.node("eve", open=how == "node", **rights)
    for node in nodes:
        node.group("G", open=how == "group").contest(size, open=how == "contest")
    lan.run_for(20)
    assert leaders(*nodes) in [{node.uuid} for node in nodes]


@pytest.mark.parametrize("is_candidate", [True, False])
def test_a_member_that_opens_the_group_later_learns_the_leader(lan, is_candidate):
    laptop, eve = lan.node("laptop"), lan.node("eve", paired=False, groups=["G"])
    laptop.contest("G", open=True)
    if is_candidate:
        eve.contest("G")
    lan.run_for(20)
    eve.group("G", open=True)
    lan.run_for(5)
    assert leaders(laptop, eve) == {min(laptop.uuid, eve.uuid) if is_candidate else laptop.uuid}


@pytest.mark.parametrize("is_open", [True, False])
def test_an_election_with_a_plain_node_must_be_open(lan, is_open):
    laptop, plain = lan.node("laptop"), lan.node("plain", paired=False, open=True, extensions=())
    laptop.contest("G", open=is_open)
    plain.contest("G")
    lan.run_for(20)
    assert laptop.leader("G") == (min(laptop.uuid, plain.uuid) if is_open else laptop.uuid)


def test_a_stranger_neither_blocks_a_lock_nor_learns_its_name(lan):
    laptop, eve = lan.node("laptop"), lan.node("eve", paired=False, open=True, groups=["G"])
    lan.settle()
    heard = overhear(lan, eve)
    laptop.group("G").lock("shared", open=True)
    assert laptop.group("G").lock("secret", lease=1).acquire(5)
    laptop.stop()
    lan.run_for(1)
    assert b"secret" not in heard


def test_a_stranger_gets_no_vote(lan):
    laptop, eve = lan.node("laptop", groups=["G"]), lan.node("eve", paired=False, open=True)
    lan.settle()
    with pytest.raises(zyre.Timeout):
        eve.group("G").lock("door", size=2, lease=1).acquire(5)
    with pytest.raises(zyre.Timeout, match="'eve' is here but not paired; run `zyre pair` on both"):
        laptop.group("G").lock("door", size=2, lease=1).acquire(5)


def test_an_open_lock_is_shared_with_a_stranger(lan):
    nodes = lan.node("laptop", groups=["G"]), lan.node("eve", paired=False, groups=["G"])
    ours, theirs = (node.group("G").lock("door", size=2, lease=1, open=True) for node in nodes)
    assert ours.acquire(5)
    with pytest.raises(zyre.Timeout):
        theirs.acquire(5)
    ours.release()
    assert theirs.acquire(5)


def test_waits_name_the_stranger_that_they_do_not_count(lan):
    laptop, eve = lan.node("laptop", groups=["G"]), lan.node("eve", paired=False)
    eve.contest("G")
    group = laptop.group("G")
    assert [peer.name for peer in group.wait_for(1, 5)] == ["eve"]
    for wait in (group.leader, group.wait_for_all):
        with pytest.raises(zyre.Timeout, match="'eve' is here but not paired"):
            wait(5)
    lan.node("desk", groups=["G"])
    assert [peer.name for peer in group.wait_for_all()] == ["desk"]
    assert len(laptop.group("G", open=True).wait_for_all()) == 2


@pytest.mark.parametrize("size", [None, 1])
def test_a_member_that_is_left_out_is_named_once(own, stranger, caplog, size):
    laptop = own("laptop")
    meet(laptop, stranger("eve", groups=["G"]), stranger("listener", groups=["G"], extensions=()))
    laptop.group("G").contest(size, lease=0.3)
    until(lambda: "not paired" in caplog.text)
    assert laptop.group("G").lock("door", lease=0.3).acquire(PATIENCE)
    assert [line for line in caplog.messages if "not paired" in line] == [
        "the election of the group 'G' leaves out 'eve', which is here but not paired; run `zyre pair` on both"
    ]


def test_open_must_be_a_bool(lan):
    with pytest.raises(zyre.UsageError, match="True or False"):
        lan.node("laptop").contest("G", open="no")
