"""A writer learns that its value has lost, also if a third member brings the winner."""

from contextlib import suppress
from random import Random

import pytest

from tests.services.tree.history import Group, State
from tests.state.network import StateNetwork
from tests.state.notices import Notices
from zyre.core.overlay.overload import OverloadDetector
from zyre.errors import WouldBlock
from zyre.state.conflicts import Conflicts, Loser
from zyre.state.file_format import read_content
from zyre.state.guest_access import GuestAccess
from zyre.state.guest_writes import Quota
from zyre.state.wire import Changes, ContextFrame, Item, decode_contexts, encode_context, encode_contexts
from zyre.testing import simulated

KEY = "", "key"


def lost_by(writer):
    return [update.lost for update in writer.replica.updates if update.lost]


@pytest.mark.parametrize("seconds", [2, 40])
@pytest.mark.parametrize("seed", range(10))
def test_each_writer_behind_a_cut_learns_of_its_lost_value_and_of_no_other(seed, seconds):
    """A third of them did not, because the member that they asked already had both values."""
    network = StateNetwork(seed, writers=6)
    near, far = network.writers[:3], network.writers[3:]
    for number, writer in enumerate(near):
        writer.put({("", f"seen {number}"): b"1"})
    network.run_for(2)
    network.separate(*near)
    for number, writer in enumerate(near):
        writer.put({("", f"unseen {number}"): b"2"})
    for turn in range(20):
        network.run_for(seconds / 20)
        far[turn % 3].put({("", f"{kind} {number}"): b"3" for kind in ("seen", "unseen") for number in range(3)})
    network.rest()
    assert [lost_by(writer) for writer in network.writers] == [[b"2"]] * 3 + [[]] * 3


@pytest.mark.parametrize("was_seen", [False, True])
def test_a_member_between_two_writers_tells_of_their_conflict(was_seen):
    network = StateNetwork(writers=3)
    alice, bob, _ = network.writers
    network.run_for(2)
    network.cut([alice.member], [bob.member])
    alice.put({KEY: b"1"})
    network.run_for(40 if was_seen else 0.1)
    assert (bob.replica.get(KEY) is not None) == was_seen
    bob.put({KEY: b"2"})
    network.run_for(40)
    assert alice.replica.get(KEY).value == b"2"
    assert lost_by(alice) == ([] if was_seen else [b"1"])


def test_a_newer_value_that_overtakes_the_winner_does_not_hide_the_conflict():
    network = StateNetwork(writers=3)
    alice, bob, carol = network.writers
    network.run_for(2)
    network.cut([alice.member], [bob.member], unnoticed=10)
    for writer, value in (alice, b"1"), (bob, b"2"):
        writer.put({KEY: value})
        network.run_for(0.1)
    carol.sync.write_confirmed({KEY: b"3"}, carol.member.now(), carol.replica.latest + 1)
    network.run_for(1)
    assert (alice.replica.get(KEY).value, lost_by(alice)) == (b"3", [b"1"])
    assert lost_by(bob) == []
    assert carol.sync.partners[alice.member.peer].confirmed == carol.replica.latest


@pytest.mark.parametrize(("loss", "pause"), [(0, 0.002), (0.1, 0.002), (0.1, 0.05), (0.05, 1)])
@pytest.mark.parametrize("seed", range(4))
def test_writers_that_race_are_told_of_each_loss_and_of_no_other(monkeypatch, seed, loss, pause):
    notices, network = Notices(monkeypatch), StateNetwork(seed, writers=6, loss=loss)
    random = network.random
    network.run_for(3)
    for turn in range(120):
        if pause >= 1 and turn % 20 == 0:
            network.heal()
            network.separate(*random.sample(network.writers, random.randint(1, 3)))
        random.choice(network.writers).put({("", random.choice("abc")): b"%d" % turn})
        network.run_for(random.random() * pause)
    network.rest()
    assert notices.given
    assert (notices.missing, notices.wrong) == ([], [])


TIGHT_LIMITS = {
    "writers": {"causal_context._MAX_WRITERS": 1},
    "keys": {"causal_context._MAX_CONTEXTS_PER_MESSAGE": 0},
    "losers": {"causal_context._MAX_WRITERS": 1, "conflicts._MAX_LOSERS": 2},
    "deletions": {"replica._MIN_TOMBSTONE_LIMIT": 1},
}


def tighten(monkeypatch, obstacle):
    for name, value in TIGHT_LIMITS.get(obstacle, {}).items():
        monkeypatch.setattr(f"zyre.state.{name}", value)


@pytest.mark.parametrize("obstacle", [*TIGHT_LIMITS, "stores"])
@pytest.mark.parametrize(("loss", "pause"), [(0, 0.002), (0.1, 0.05), (0.05, 1)])
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.full) for seed in range(1, 8))])
def test_no_loss_is_silent_beyond_the_limits(monkeypatch, seed, loss, pause, obstacle):
    tighten(monkeypatch, obstacle)
    notices, network = Notices(monkeypatch), StateNetwork(seed, writers=6, loss=loss)
    random = network.random
    network.run_for(3)
    for turn in range(120):
        if pause >= 1 and turn % 10 == 0:
            network.heal()
            network.separate(*random.sample(network.writers, random.randint(1, 3)))
        writer, slot = random.choice(network.writers), ("", random.choice("abc"))
        if obstacle == "stores" and turn % 4 == 0:
            network.begin_again(writer, writer.store())
        elif obstacle == "deletions" and turn % 4 == 0:
            writer.put(dict.fromkeys([slot, *(("", key) for key in "wxyz")]))
        else:
            writer.put({slot: b"%d" % turn})
        network.run_for(random.random() * pause)
    network.rest()
    network.check(is_complete=False)
    assert notices.given
    assert notices.missing == []


@pytest.mark.slow
@pytest.mark.parametrize("obstacle", TIGHT_LIMITS)
def test_no_loss_is_silent_in_a_tree(monkeypatch, obstacle):
    tighten(monkeypatch, obstacle)
    notices, random = Notices(monkeypatch), Random(4)
    with simulated(4) as lan:
        group = Group(lan, State)
        for _ in range(14):
            group.start()
        lan.run_for(6)
        states = [copy.shared for copy in group.copies.values()]
        for turn in range(120):
            if obstacle == "deletions" and turn % 4 == 0:
                random.choice(states).clear()
            else:
                random.choice(states)[random.choice("abcd")] = turn
            lan.run_for(random.random() * 0.002)
        lan.run_for(5)
        assert [state.copy() for state in states] == [states[0].copy()] * 14
    assert notices.given
    assert notices.missing == []


@pytest.mark.slow
@pytest.mark.parametrize("is_strained", [False, True])
def test_all_members_of_a_tree_learn_of_all_losers_of_a_race(monkeypatch, is_strained):
    notices = Notices(monkeypatch)
    with simulated(4) as lan:
        group = Group(lan, State)
        for _ in range(14):
            group.start()
        lan.run_for(6)
        monkeypatch.setattr(OverloadDetector, "was_overloaded", lambda strain: is_strained)
        states = [copy.shared for copy in group.copies.values()]
        for number, state in enumerate(states):
            state["key"] = number
        lan.run_for(3)
        assert [len(list(state._content._sync.replica.conflicts)) for state in states] == [13] * 14
    assert (len(notices.given), notices.missing, notices.wrong) == (13, [], [])


LOSERS = [Loser(KEY, 5, 1), Loser(KEY, 7, 2**64 - 1), Loser(("=map", "schlüssel"), 6, 1)]


def conflicts_with(losers):
    conflicts = Conflicts()
    for loser in losers:
        conflicts.note(loser)
    return conflicts


@pytest.mark.parametrize("encode", [Conflicts.report, Conflicts.compact_report])
def test_a_report_has_the_last_loser_of_each_writer(encode):
    sender, receiver = conflicts_with([Loser(KEY, 4, 1), *LOSERS, Loser(KEY, 3, 1)]), Conflicts()
    report = encode(sender, sender.unsaved)
    assert not receiver.read(report[:-1])
    assert sorted(receiver.read(report)) == sorted(receiver) == sorted(receiver.unsaved) == sorted(LOSERS)
    receiver.unsaved.clear()
    assert len(receiver.read(report)) == len(LOSERS)
    assert not receiver.unsaved


@pytest.mark.parametrize("encode", [Conflicts.report, Conflicts.compact_report])
def test_the_oldest_losers_are_forgotten_and_then_count_as_lost(monkeypatch, encode):
    monkeypatch.setattr("zyre.state.conflicts._MAX_LOSERS", 20)
    losers = [Loser(("", str(time % 3)), time, time) for time in range(1, 101)]
    sender, receiver = conflicts_with(Random(1).sample(losers, len(losers))), Conflicts()
    assert set(losers[-20:]) <= set(sender) <= set(losers[-30:])
    assert len(list(sender)) <= 22
    receiver.read(encode(sender, sender._losers))
    assert all(receiver.may_have_lost(slot, Item(time, life, b"")) for slot, time, life in losers)
    assert not receiver.may_have_lost(KEY, Item(100, 100, b""))


@pytest.mark.parametrize("members", [2, 4])
def test_a_write_that_crosses_many_deletions_is_the_only_loss_and_all_agree(members):
    with simulated(1) as lan:
        states = [lan.node(f"node{number}").state("SHOW") for number in range(members)]
        lan.run_for(3)
        states[0].update({str(number): "seen" for number in range(3000)})
        lan.run_for(60)
        changes = states[0].changes()
        states[0]["7"] = "unseen"
        lan.run_for(0.0001)
        states[1].clear()
        lan.run_for(3)
        assert [state.copy() for state in states] == [{}] * members
        assert losses_in(changes) == {"7": "unseen"}


def test_members_agree_on_a_default_if_only_one_remembers_the_deletion_of_its_key():
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    network.run_for(60)
    alice.put({KEY: None})
    bob.put({("", str(number)): None for number in range(1000)})
    network.run_for(60)
    assert (KEY in alice.replica.tombstones, KEY in bob.replica.tombstones) == (False, True)
    alice.sync.add_defaults({KEY: b"1"}, alice.member.now(), is_last=True)
    network.run_for(3)
    assert [writer.replica.get(KEY).value for writer in network.writers] == [b"1"] * 2


@pytest.mark.parametrize("mesh", [2, 200])
def test_the_defaults_of_a_newcomer_fill_a_large_state_that_was_cleared(mesh):
    """The newcomer remembers fewer of the deletions than the others."""
    defaults = {str(number): 0 for number in range(2400)}
    with simulated(1) as lan:
        group = Group(lan, State, mesh)
        for _ in range(3):
            group.start()
        lan.run_for(6)
        first = group.copies[group.nodes[0]].shared
        first.update(dict.fromkeys(defaults, 1))
        lan.run_for(6)
        first.clear()
        lan.run_for(10)
        group.start()
        lan.run_for(6)
        for key in defaults:
            group.copies[group.nodes[-1]].shared.setdefault(key, 0)
        lan.run_for(5)
        assert [len(copy.shared) for copy in group.copies.values()] == [len(defaults)] * 4


@pytest.mark.parametrize("reads_late", [False, True])
def test_a_conflict_is_told_after_all_members_have_restarted(tmp_path, reads_late):
    """The laptop's value has reached the other member, but the winner has not reached the laptop."""
    with simulated(1) as lan:
        laptop, home = lan.node("laptop"), lan.node("home")
        own, theirs = (node.state("SHOW", store=tmp_path / node.name) for node in (laptop, home))
        own["seen"] = "mine"
        lan.run_for(3)
        own["unseen"] = "mine"
        lan.run_for(0.0001)
        lan.stall(laptop, 10)
        theirs.update(seen="theirs", unseen="theirs")
        lan.run_for(3)
        lan.kill(laptop)
        assert list(theirs._content._sync.replica.conflicts)
        theirs.close()
        home.state("SHOW", store=tmp_path / "home")
        laptop = lan.node("laptop")
        laptop.state("SHOW", store=None if reads_late else tmp_path / "laptop")
        lan.run_for(3)
        assert losses_in(laptop.state("SHOW", store=tmp_path / "laptop").changes()) == {"unseen": "mine"}


@pytest.mark.parametrize("obstacle", ["a store", "many writers", "many keys"])
@pytest.mark.parametrize("seed", range(5))
def test_a_conflict_is_told_where_the_line_of_its_key_ends(monkeypatch, seed, obstacle):
    monkeypatch.setattr("zyre.state.causal_context._MAX_WRITERS", 1 if obstacle == "many writers" else 16)
    monkeypatch.setattr("zyre.state.causal_context._MAX_CONTEXTS_PER_MESSAGE", 1 if obstacle == "many keys" else 100)
    network = StateNetwork(seed, writers=6)
    near, far = network.writers[:3], network.writers[3:]
    for number, writer in enumerate(near):
        writer.put({("", f"seen {number}"): b"1"})
    network.run_for(2)
    network.separate(*near)
    for number, writer in enumerate(near):
        writer.put({("", f"unseen {number}"): b"2"})
    for writer in far:
        network.run_for(1)
        writer.put({("", f"{kind} {number}"): b"3" for kind in ("seen", "unseen") for number in range(3)})
    network.run_for(10)
    for writer in far if obstacle == "a store" else ():
        network.begin_again(writer, writer.store())
    network.rest()
    assert [lost_by(writer) for writer in near] == [[b"2"]] * 3


def test_a_value_whose_deletion_is_forgotten_is_not_lost_and_leaves_no_line():
    network = StateNetwork(writers=2)
    alice, bob = network.writers
    alice.put({KEY: b"1"})
    network.run_for(2)
    network.separate(alice)
    bob.put({KEY: None})
    bob.put({("", str(number)): None for number in range(1000)})
    bob.put({KEY: b"2"})
    network.run_for(10)
    network.rest()
    assert (alice.replica.get(KEY).value, lost_by(alice)) == (b"2", [])
    assert not bob.replica.contexts._contexts


def test_a_reader_or_gateway_that_skips_a_change_still_learns_of_its_loss():
    with simulated(1) as lan:
        alice, bob = (lan.node(name).state("SHOW") for name in ("alice", "bob"))
        lan.run_for(3)
        changes, gateway = alice.changes(), GuestAccess(alice, Quota(100, 10_000), lambda: None)
        gateway.take()
        alice["key"] = "mine"
        lan.run_for(0.0001)
        for value in "theirs", "later":
            bob["key"] = value
            lan.run_for(1)
        change = changes.get_nowait()
        assert (change.value, change.lost) == ("later", "mine")
        assert [(entry.value, entry.was_unseen) for entry in gateway.take()] == [("later", True)]


def test_a_frame_with_another_layout_is_not_taken_for_lines():
    changes = Changes(0, [], [("", {"key": Item(5, 1, b"1")})])
    lines = ContextFrame(1, 2, {KEY: encode_context({7: 4})})
    frame = encode_contexts(lines, changes)
    assert decode_contexts(frame, changes) == lines
    assert [decode_contexts(other, changes) for other in (frame[:9], frame[:18], frame[:-1], frame + b"?")] == [
        None
    ] * 4
    assert decode_contexts(frame, Changes(0, [], [])) is None


@pytest.mark.parametrize("moment", ["before the meeting", "after the meeting", "before the store is read"])
def test_a_program_with_a_store_learns_of_its_loss_after_restarts(tmp_path, moment):
    store = tmp_path / "show.state"
    with simulated(1) as lan:
        home, laptop = lan.node("home"), lan.node("laptop")
        theirs, own = home.state("SHOW"), laptop.state("SHOW", store=store)
        own["seen"] = "mine"
        lan.run_for(3)
        lan.partition([home])
        own.update({"unseen": "mine", "deleted": "mine"})
        own.setdefault("default", "mine")
        lan.run_for(40)
        own.close()
        own = laptop.state("SHOW")
        own["rewrites the file"] = True
        laptop.state("SHOW", store=store).close()
        theirs.update(dict.fromkeys(["seen", "unseen", "deleted", "default"], "theirs"))
        del theirs["deleted"]

        own = laptop.state("SHOW", store=None if "store" in moment else store)
        early = own.changes() if "before" in moment else None
        lan.heal()
        lan.run_for(20)
        laptop.state("SHOW", store=store)
        assert losses_in(own.changes() if early is None else early) == {"unseen": "mine", "deleted": "mine"}
        assert losses_in(own.changes()) == {}
        assert own.copy() == theirs.copy() | {"rewrites the file": True}


def losses_in(changes):
    waiting = []
    with suppress(WouldBlock):
        waiting.extend(iter(changes.get_nowait, None))
    return {change.key: change.lost for change in waiting if change.lost}


@pytest.mark.parametrize("seed", range(30))
def test_two_stores_that_are_read_while_their_nodes_meet_show_their_conflict(seed):
    network = StateNetwork(seed, writers=3)
    network.writers[2].put({("", "other"): b"0"})
    network.run_for(2)
    stores = []
    for writer, value in zip(network.writers, (b"1", b"2"), strict=False):
        network.separate(writer)
        writer.put({KEY: value})
        stores.append(writer.store())
        network.run_for(1)
    again = [network.begin_again(writer) for writer in network.writers[:2]]
    network.rest()
    for writer, store in network.random.sample(list(zip(again, stores, strict=True)), 2):
        writer.sync.restore(read_content(store), writer.member.now())
        network.run_for(network.random.random() * 0.02)
    network.rest()
    assert [lost_by(writer) for writer in again] == [[b"1"], []]
