"""A lock without a size has one holder among the members that have met."""

import random
from contextlib import suppress
from itertools import product
from unittest.mock import patch

import pytest

import zyre
from tests.groups.crowd import crowd
from tests.support.extensions import without
from zyre.core.elections import census
from zyre.core.elections.known_members import Absence, KnownMembers

LEASE = 3.0
#: Seconds in which the members notice a silent one, and in which a majority then agrees to go on without it.
NOTICED, AGREED = 13, 45


def meet(lan, names, seconds=LEASE + 1):
    nodes = [lan.node(name, groups=["ALL"]) for name in names]
    lan.run_for(seconds)
    return nodes


def regroup(lan, *sides):
    """Replace all partitions with a new one."""
    lan.heal()
    lan.partition(*sides)


def door(node, **options):
    return node.group("ALL").lock("door", lease=LEASE, **options)


def gets_lock(node, **options):
    with suppress(zyre.LockTimeout):
        door(node, **options).acquire(3 * LEASE)
        door(node, **options).release()
        return True
    return False


@pytest.mark.parametrize("together", [2, 60])
@pytest.mark.parametrize("apart", [0, NOTICED, 300])
def test_only_the_majority_gets_a_lock_that_was_never_used(lan, together, apart):
    a, b, _ = meet(lan, "abc", together)
    lan.partition([a])
    lan.run_for(apart)
    assert (gets_lock(a), gets_lock(b), gets_lock(a)) == (False, True, False)
    lan.heal()
    lan.run_for(NOTICED)
    assert gets_lock(a)


def test_a_holder_that_is_cut_off_loses_the_lock(lan):
    a, *_ = meet(lan, "abc")
    lock = a.group("ALL").lock("door", lease=30)
    lock.acquire()
    lan.partition([a])
    lan.run_for(30)
    assert not lock.held


def test_two_members_that_are_cut_both_wait_and_say_why(lan, caplog):
    a, b = meet(lan, "ab")
    lan.partition([a])
    lan.run_for(NOTICED)
    waiting = lan.spawn(door(a).acquire, on=a)
    with pytest.raises(zyre.LockTimeout, match="no majority without 'a', which fell silent"):
        door(b).acquire(300)
    (warning,) = caplog.messages
    assert "no majority without 'b'" in warning
    assert not waiting.finished
    lan.heal()
    lan.run_until(lambda: waiting.finished)


@pytest.mark.parametrize("end", ["stop", "leave", "crash"])
def test_members_that_have_ended_stop_counting(lan, end):
    a, *others = meet(lan, "abc", AGREED)
    for node in others:
        {"stop": node.stop, "leave": node.group("ALL").leave, "crash": lambda node=node: lan.kill(node)}[end]()
    assert gets_lock(a)


def test_a_majority_goes_on_without_silent_members_while_no_lock_is_in_use(lan):
    a, b, c, d, e = meet(lan, "abcde")
    lan.partition([d, e])
    lan.run_for(AGREED)
    lan.partition([a, b], [c], [d, e])
    lan.run_for(AGREED)
    b.stop()
    assert [gets_lock(node) for node in (a, c, d)] == [True, False, False]


@pytest.mark.parametrize("apart", range(10, AGREED, 3))
def test_a_member_that_changes_sides_does_not_make_a_second_majority(lan, apart):
    a, b, c, d, e = nodes = meet(lan, "abcde", AGREED)
    lan.partition([d, e])
    lan.run_for(apart)
    regroup(lan, [a, b], [c, d, e])
    for node in nodes:
        lan.spawn(door(node).acquire, on=node)
    for _ in range(150):
        lan.run_for(0.5)
        assert sum(door(node).held for node in nodes) <= 1


@pytest.mark.parametrize("end", ["stop", "crash"])
@pytest.mark.parametrize(("together", "apart"), [(0, 0), (0, NOTICED), (AGREED, NOTICED)])
def test_votes_outlast_voters_that_change_sides_and_end(lan, together, apart, end):
    a, b, c, d, e = nodes = meet(lan, "abcde", 1)
    lan.run_for(together)
    lan.partition([d, e])
    lan.run_for(apart)
    lease = 30 if together else 5
    first, second = (node.group("ALL").lock("door", lease=lease) for node in (a, d))
    first.acquire()
    regroup(lan, [a], nodes[1:])
    lan.run_until(lambda: all(b.uuid in one.peers and c.uuid in one.peers for one in (d, e)))
    lan.run_for(1)
    for node in (b, c):
        node.stop() if end == "stop" else lan.kill(node)
    assert first.held
    second.acquire(lease + NOTICED)
    assert not first.held


def test_votes_outlast_voters_that_change_sides_and_fall_silent(lan):
    a, b, c, d, e = meet(lan, "abcde", 300)
    first, second = (node.group("ALL").lock("door", lease=200) for node in (a, d))
    lan.partition([d, e])
    first.acquire()
    regroup(lan, [a], [b], [c, d, e])
    second.acquire(400)
    assert not first.held


def test_a_new_member_that_holds_the_lock_votes_for_no_other(lan):
    others = meet(lan, "cde", AGREED)
    a, b = meet(lan, "ab", LEASE - 0.5)  # too new to vote
    door(a).acquire()
    for node in others:
        node.stop()
    lan.run_for(0.6)
    lan.spawn(door(b).acquire, on=b)
    for _ in range(100):
        lan.run_for(0.05)
        assert not (door(a).held and door(b).held)


@pytest.mark.parametrize("crashes", [1, 3])
def test_crashes_do_not_delay_a_lock_if_no_other_member_can_hold_it(lan, crashes):
    a, *others = meet(lan, "abcde", AGREED)
    for node in others[:crashes]:
        lan.kill(node)
    assert a.group("ALL").lock("door", lease=30).acquire(5)


def test_newcomers_do_not_turn_a_minority_into_a_majority(lan):
    a, b, c = meet(lan, "abc")
    lan.partition([a, b], [c])
    lan.run_for(NOTICED)
    newcomers = [lan.node(name, groups=["ALL"]) for name in "xyz"]
    lan.partition([a, b], [c, *newcomers])
    lan.run_for(AGREED)
    assert [gets_lock(node) for node in (a, c, *newcomers)] == [True, False, False, False, False]
    c.stop()
    assert gets_lock(newcomers[0]), "the members that are left have met no other"


@pytest.mark.parametrize("apart", [NOTICED, AGREED])
def test_a_member_that_returns_learns_which_members_have_ended(lan, apart):
    a, b, *others = meet(lan, "abcde")
    lan.partition([a])
    lan.run_for(apart)
    for node in others:
        node.stop()
    lan.run_for(1)
    lan.heal()
    lan.run_for(NOTICED)
    assert (gets_lock(a), gets_lock(b)) == (True, True)


def test_a_member_that_returns_without_the_group_stops_counting(lan):
    a, b = meet(lan, "ab")
    lan.partition([a])
    lan.run_for(NOTICED)
    b.leave("ALL")
    lan.heal()
    lan.run_for(AGREED)
    assert gets_lock(a)


def test_a_program_that_restarts_on_the_silent_computer_ends_the_wait(lan):
    a, b = meet(lan, "ab")
    lan.partition([a])
    lan.kill(b)
    lan.run_for(AGREED)
    lan.heal()
    (b := lan.restart(b)).join("ALL")
    lan.run_for(AGREED)
    assert (gets_lock(a), gets_lock(b)) == (True, True)


@pytest.mark.parametrize(("name", "is_successor"), [("c", True), ("twin", False)])
def test_behind_a_relay_an_address_alone_does_not_identify_a_computer(name, is_successor):
    known, (old, new) = KnownMembers(), (zyre.PeerId.parse(digit * 32) for digit in "12")
    known.absent[old] = Absence("c", "tcp://192.168.1.5", "c")
    known.welcome(new, "tcp://192.168.1.5", name)
    assert (known.absent[old].successor == new) == is_successor


def test_a_program_that_restarts_behind_a_relay_ends_the_wait(lan):
    a, c = (lan.node(name, groups=["ALL"]) for name in "ac")
    relay = lan.node("relay")
    lan.out_of_range([a], [c])
    lan.run_for(AGREED)
    assert a.peers[c.uuid].link == "relayed"
    lan.kill(relay)
    lan.kill(c)
    lan.run_for(AGREED)
    assert not gets_lock(a)
    lan.restart(relay)
    (c := lan.restart(c)).join("ALL")
    lan.run_for(AGREED)
    assert (gets_lock(a), gets_lock(c)) == (True, True)


def test_a_member_that_another_one_still_hears_keeps_counting(lan):
    quiet = {"extensions": without("circuits")}
    a, b, c, d, e = (lan.node(name, groups=["ALL"], **quiet) for name in "abcde")
    lan.run_for(AGREED)
    lan.out_of_range([a, b], [d, e])
    lan.run_for(3 * AGREED)
    lan.partition([a, b], [c], [d, e])
    assert (gets_lock(a), gets_lock(e)) == (False, False)


def test_strangers_count_only_for_a_lock_that_is_open_to_them(lan):
    a, *strangers = nodes = [lan.node(name, groups=["ALL"], paired=name == "a") for name in "axy"]
    for node in nodes:
        door(node, open=True)
    lan.run_for(LEASE + 1)
    lan.partition([a])
    lan.run_for(NOTICED)
    assert (gets_lock(a), gets_lock(strangers[0])) == (False, True)
    assert a.group("ALL").lock("private", lease=LEASE).acquire(LEASE)


def test_a_stated_size_replaces_the_known_members(lan):
    a, _ = meet(lan, "ab")
    lan.partition([a])
    lan.run_for(NOTICED)
    assert gets_lock(a, size=1)


def test_nothing_is_sent_unless_a_member_falls_silent(lan):
    with patch.object(census, "encode_extension", wraps=census.encode_extension) as encode:
        a, b, c, *_ = meet(lan, "abcde", AGREED)
        a.stop()
        lan.kill(b)
        lan.run_for(AGREED)
        assert encode.call_count == 0
        lan.partition([c])
        lan.run_for(AGREED)
        agreement = encode.call_count
        lan.run_for(5 * AGREED)
        assert encode.call_count == agreement > 0


@pytest.mark.slow
def test_a_large_group_has_one_holder_and_shrinks_by_agreement(lan):
    nodes = crowd(lan, 24, 12)
    lan.partition(nodes[:10])
    lan.run_for(AGREED)
    assert (gets_lock(nodes[0]), gets_lock(nodes[-1])) == (False, True)
    lan.run_for(3 * AGREED)
    regroup(lan, nodes[:15], nodes[15:])
    lan.run_for(AGREED)
    assert (gets_lock(nodes[0]), gets_lock(nodes[12]), gets_lock(nodes[-1])) == (False, False, True)
    lan.heal()
    lan.run_for(AGREED)
    assert gets_lock(nodes[0])


@pytest.mark.slow
@pytest.mark.parametrize(("members", "seed"), list(product([2, 3, 5, 7], range(2))))
def test_random_cuts_pauses_and_crashes_never_give_two_holders(lan, members, seed):
    chance, nodes = random.Random(f"{lan.seed} {seed}"), meet(lan, "abcdefg"[:members])
    turns, crashed = [], []

    def program(node):
        for _ in range(1000):
            door(node).acquire()
            turns.append([other.name for other in nodes if door(other).held])
            lan.sleep(chance.choice((2, 20)))
            door(node).release()
            lan.sleep(chance.choice((1, 5)))

    for node in nodes:
        lan.spawn(program, node)
    for _ in range(20):
        trouble = chance.choice(("cut",) * 6 + ("heal", "heal", "pause", "crash"))
        if trouble == "cut":
            sides = {node: chance.choice((0, 0, 0, 1, 1, 2)) for node in nodes}
            regroup(lan, *([node for node in nodes if sides[node] == side] for side in sorted(set(sides.values()))))
        elif trouble == "heal":
            lan.heal()
        elif trouble == "pause":
            lan.stall(chance.choice(nodes), chance.choice((2, 15, 40)))
        elif len(nodes) > max(2, members - 2):
            crashed.append(nodes.pop(chance.randrange(len(nodes))))
            lan.kill(crashed[-1])
        lan.run_for(chance.uniform(1, AGREED))
    lan.heal()
    lan.run_for(NOTICED)
    for node in crashed:  # after a crash behind a cut, only a restart shows that the member has ended
        lan.restart(node).join("ALL")
    lan.run_for(3 * AGREED)
    before = len(turns)
    lan.run_for(AGREED)
    assert [holders for holders in turns if len(holders) > 1] == []
    assert len(turns) > before, "the lock works again"
