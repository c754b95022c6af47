"""Agreed order in virtual time: random histories, all short histories, and cases that went wrong elsewhere."""

import pytest

from tests.eventlog import exhaustive, exhaustive_founding
from tests.eventlog.network import AGREED_KINDS, DAY, GROUP, AgreedNetwork
from tests.support.log_entries import entries
from zyre.eventlog.agreed.consensus import Entry
from zyre.eventlog.agreed.wire import PROPOSE
from zyre.eventlog.wire import decode_records


def begun(seed=1, **options):
    """Return a network with a log that has begun, and its programs: first the leader."""
    network = AgreedNetwork(seed, **options)
    network.start_all()
    network.run_for(10)
    return network, *sorted(network.running, key=lambda one: one.log.consensus.leader != one.log.consensus.own)


@pytest.mark.parametrize("seeds", [[1], [418], pytest.param(range(50), marks=pytest.mark.full)])
@pytest.mark.parametrize("kind", AGREED_KINDS)
def test_the_order_is_never_contradicted(kind, seeds):
    """`make order` plays thousands. With seed 418, two voters had to hear of each voter's choice, but one of these had
    lost its disk."""
    for seed in seeds:
        AGREED_KINDS[kind](seed).play()


@pytest.mark.full
def test_short_histories_have_no_contradiction():
    """All with one election, and the shortest ones with a second one and a restart. See exhaustive.py for more."""
    states, committed = exhaustive.explore(elections=1, records=1, crashes=0)
    assert (states > 10_000, committed) == (True, 1)
    assert exhaustive.explore(elections=2, records=2, crashes=1, most=1500, is_led=True)[1] == 2


@pytest.mark.parametrize("seed", range(20))
def test_a_log_begins_although_a_voter_has_lost_its_disk(seed):
    """Regression test: the others waited for the lost disk if it was lost after they had chosen the voters, but before
    the log was founded."""
    network = AgreedNetwork(seed)
    network.start_all()
    network.run_for(network.random.uniform(0.0, 0.05))
    lost = network.random.choice(network.names)
    network.programs[lost].kill()
    network.lose_disk(lost)
    network.run_for(1)
    assert {program.log.missing for program in network.running} <= {(), (lost,)}
    network.start(lost)
    network.check()


@pytest.mark.slow
def test_short_histories_before_a_log_begins():
    """See exhaustive_founding.py for more."""
    assert exhaustive_founding.explore(losses=2, restarts=1, most=3000) >= 3000


def test_a_single_voter_confirms_records_at_once():
    """After each start, it waited for seconds for a leader, which can only be itself."""
    network = AgreedNetwork(1, nodes=1)
    for _ in range(2):
        ada = network.start("ada")
        ada.append()
        network.run_for(0.5)
        ada.log.consensus.propose((Entry(ada.log.consensus.term, b"no records"),), ada.member.now())
        ada.append()
        network.run_for(0.1)
        assert ada.log.agreed == 2, "an entry without valid records is left out"
        ada.kill()


def test_a_writer_with_a_wrong_clock_does_not_move_the_time_of_later_records():
    network, leader, other, wrong = begun()
    leader.append()
    network.run_for(1)
    right = leader.log.latest
    wrong.log.append([right + int(40 * DAY * 1e6)], [(b"from the future",)], wrong.member.now())
    network.run_for(1)
    assert [(one.log.history.records, one.log.latest) for one in (leader, other)] == [(2, right)] * 2


def test_all_members_restart_at_once():
    """PySyncObj forgot its votes and terms at every restart, so a restart of all nodes could lose agreed records."""
    network, *_ = begun()
    for _ in range(5):
        for program in network.running:
            program.append(10)
        network.run_for(1)
        for program in network.running:
            program.kill()
        network.start_all()
        network.run_for(5)
    assert len(network.places) == 150
    network.check()


def test_a_member_without_its_disk_has_no_vote():
    network, *_ = begun(2)
    ada, bob, cleo = network.running
    assert ada.log.status == "a majority of its voters is here"
    before = ada.log.consensus.own
    ada.kill()
    network.lose_disk("ada")
    consensus = network.start("ada").log.consensus
    network.run_for(5)
    assert consensus.own != before
    assert consensus.own not in consensus.voters
    bob.kill()
    cleo.append()
    network.run_for(10)
    assert cleo.log.agreed == 0, "one voter of three is no majority"
    assert sorted(cleo.log.missing) == ["ada", "bob"]
    network.start("bob")
    network.check()


@pytest.mark.parametrize("seed", range(8))
def test_a_member_takes_over_the_vote_of_a_lost_one(seed):
    """Each voter loses its disk once, while records are written and the network loses messages."""
    network, *_ = begun(seed, loss=0.05)
    for name in network.names:
        network.random.choice(network.running).append(5)
        network.programs[name].kill()
        network.lose_disk(name)
        program = network.start(name)
        network.run_for(10)
        assert program.log.replace(name, program.member.now())
        network.run_for(20)
        assert program.log.has_vote
        assert program.log.missing == ()
        assert len(program.log.consensus.voters) == 3
    network.programs["ada"].kill()
    network.check()


@pytest.mark.parametrize(("count", "restarts"), [(100, 0), (0, 1), (100, 1)])
def test_a_member_with_a_restored_backup_has_no_vote(count, restarts):
    """The others notice that it has lost entries, or that it has told them this number of starts before."""
    network, leader, one, _ = begun(3)
    name, backup = one.member.name, one.disk[:]
    leader.append(count)
    for _ in range(restarts):
        network.run_for(5)
        one.kill()
        one = network.start(name)
    network.run_for(5)
    assert not one.log.retired
    one.kill()
    network.disks[name] = backup
    one = network.start(name)
    network.run_for(5)
    assert (bool(one.log.retired), one.log.has_vote, one.log.history.records) == (True, False, count)
    assert sum(one.log.old.values()) == count, "readers of new records skip those from before the start"


@pytest.mark.parametrize("is_complete", [False, True])
def test_old_entries_are_removed_and_a_late_member_is_told_what_is_gone(is_complete):
    network, ada, bob = begun(nodes=2, disks=1, keep=4)
    network.cut(ada.member, bob.member)
    for _ in range(260):
        ada.append()
        network.run_for(0.02)
    assert ada.log.consensus.last - ada.log.consensus.base.place == 4
    ada.kill()
    network.disks["ada"] = ([] if is_complete else ada.disk) + ada.log.summary(is_complete)
    again = network.start("ada")
    network.heal()
    network.run_for(10)
    for program in (again, bob):
        assert [entry.number for entry in entries(program.read())][-4:] == [257, 258, 259, 260]
    gap = next(entries(bob.read()))
    assert (gap.first, gap.last) == (1, 256)


@pytest.mark.parametrize("seed", range(5))
def test_more_candidates_than_votes_found_one_log(seed):
    """Five members want one of three votes, and see each other at different times."""
    network = AgreedNetwork(seed, nodes=5, disks=5, votes=3, loss=0.1)
    for name in network.names:
        network.start(name)
        network.run_for(network.random.choice((0, 0.001, 0.02, 1)))
    network.run_for(60)
    (voters,) = {program.log.consensus.voters for program in network.running}
    assert len(voters) == 3
    network.check()


def test_entries_age_only_while_time_passes():
    """After a start with a clock that was 40 days ahead, all entries were too old. After the files were combined into
    one, removed records came back."""
    network = AgreedNetwork(1, nodes=1, keep=9999, age=3600.0)
    for minutes, count in ((30, 1), (24, 2), (12, 2), (6, 2)):  # the first one is gone after 66 minutes
        ada = network.start("ada")
        ada._clock = ada.log._clock = lambda: 1e9 + 40 * DAY
        network.run_for(1)
        ada.append()
        network.run_for(minutes * 60)
        assert ada.log.history.records >= count
        ada.kill()
        ada.disk[:] = ada.log.summary(is_complete=True) if minutes < 30 else ada.disk
    ada = network.start("ada")
    network.run_for(1)
    assert ada.log.history.records == 3


def test_records_go_to_the_leader_once_and_again_together_if_they_are_lost():
    network, _, bob = begun(nodes=2, disks=1, keep=4100, delay=lambda source, target: 0.01)
    proposed = []

    def note(source, target, frames):
        if frames[0][1] == PROPOSE:
            batch = decode_records(frames[0][11 + len(GROUP) :])
            proposed.append((round(network.now - 10, 1), batch.first, batch.end))

    network.on_message = note
    for count, loss, seconds in ((1, 0, 0), (1, 0, 3), (1000, 1, 0), (24, 1, 0), (1, 1, 0.9)):
        bob.append(count)
        del bob.outbox[: loss * len(bob.outbox)]
        network.run_for(seconds)
    assert not bob.log.is_ahead(0, 1), "a quarter of keep may wait"
    network.run_for(5)
    assert proposed == [(0, 1, 1), (0, 2, 2), (4, 3, 1026), (4, 1027, 1027)]
    assert bob.log.agreed == 1027
