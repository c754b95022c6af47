"""Random histories of event logs: members that come, go and lose their connections while records are written."""

from collections import Counter

import pytest

from tests.eventlog.network import DAY, KINDS, LogNetwork
from tests.support.log_entries import entries
from tests.support.seeds import seeds
from zyre.eventlog.wire import HEADS, RECORDS


@pytest.mark.parametrize("kind", KINDS)
def test_members_agree_after_a_short_history(kind):
    """With seed 7387, a member had missed the first messages of another one, and ignored its requests."""
    KINDS[kind](7387).play()
    for seed in range(8):
        KINDS[kind](seed).play(steps=30)


@pytest.mark.full
@pytest.mark.parametrize("first", seeds(range(0, 2000, 50), lab=3))
@pytest.mark.parametrize("kind", KINDS)
def test_members_agree_after_a_random_history(kind, first):
    for seed in range(first, first + 50):
        KINDS[kind](seed).play()


@pytest.mark.full
@pytest.mark.parametrize("keep", [100_000, 100])
def test_a_member_joins_at_any_point_of_a_thousand_appends(keep):
    for joins_at in range(0, 1000, 37):
        network = LogNetwork(joins_at, keep=keep)
        writer = network.start("writer")
        network.start("helper")
        for number in range(1000):
            writer.append()
            network.run_for(0.0003)
            if number == joins_at:
                network.start("joiner")
        network.check()


def test_a_slow_member_gets_the_records_of_many_lives_once():
    """Each second, it asked again for all records that had not arrived yet."""
    network = LogNetwork(1)
    network.start("keeper")
    for _ in range(200):
        writer = network.start("writer")
        writer.log.forwarder.takes_changes = False
        writer.append()
        network.run_for(0.1)
        writer.kill()
    received, busy_until = Counter(), Counter()

    def delay(source, target):
        """A line that carries 50 messages in a second."""
        busy_until[source] = max(network.now, busy_until[source]) + 0.02
        return busy_until[source] - network.now

    network.delay = delay
    newcomer = network.start("newcomer")
    network.on_message = lambda source, target, frames: received.update([(target.name, frames[0][1])])
    network.run_for(30)
    assert newcomer.log.history.records == received["newcomer", RECORDS] == 200
    assert received["newcomer", HEADS] < 10


def test_all_members_get_a_record_that_one_has_when_its_writer_dies():
    network = LogNetwork(1)
    writer, witness = network.start("writer"), network.start("witness")
    network.run_for(1)
    writer.append(5)
    network.run_for(1)
    writer.kill()
    network.start("one")
    network.start("other")
    network.run_for(1)
    witness.kill()
    again = network.start("writer")  # from yesterday's backup: it knows nothing of its former life
    again.append(2)
    network.check()
    for program in network.running:
        assert {key: number for key, number in program.heads.items() if number} == {writer.own: 5, again.own: 2}


def test_both_sides_of_a_partition_go_on_and_then_have_everything():
    network = LogNetwork(2)
    programs = network.start_all()
    network.cut(network.members[:2], network.members[2:])
    for program in programs:
        program.append(100)
    network.run_for(10)
    assert {len(program.log.history.spans()) for program in programs} == {2}
    network.check()
    assert all(program.log.history.records == 400 for program in programs)


def test_a_reader_slower_than_trimming_is_told_what_is_gone():
    network = LogNetwork(3, nodes=2, keep=10)
    writer, other = network.start_all()
    reading = other.read()
    network.run_for(1)
    writer.append(3)
    network.run_for(1)
    assert len(list(reading.at_hand())) == 3
    for _ in range(50):
        writer.append()
    network.run_for(1)
    missed, *records = entries(reading)
    assert (missed.writer, missed.name, missed.life) == (writer.member.peer, "ada", writer.own[1])
    assert (missed.first, missed.last, missed.count) == (4, 43, 40)
    assert [record.number for record in records] == list(range(44, 54))


def test_no_clock_of_a_member_removes_records():
    """A member with a clock that was 40 days ahead removed all records, and so did one with a clock that was set."""
    network = LogNetwork(5)
    ada = network.start("ada")
    ada.append(7)
    bob = network.start("bob")
    bob._clock = bob.log._clock = lambda: 1e9 + 40 * DAY + network.now
    network.run_for(60)
    bob.append(3)
    network.run_for(60)
    assert [program.log.history.records for program in (ada, bob)] == [10, 10]


def test_a_new_member_gets_the_ages_of_records():
    """Otherwise, records would never be removed in a group with new members every few hours."""
    network = LogNetwork(6)
    network.start("ada").append(7)
    for name in ("bob", "cleo"):
        network.run_for(0.3 * DAY)
        network.start(name)
    network.run_for(0.3 * DAY)
    logs = [program.log for program in network.running]
    assert [log.history.records for log in logs] == [7] * 3
    ages = [program.member.now() - program.log.history.batches[0].born for program in network.running]
    assert ages == pytest.approx([0.9 * DAY] * 3, abs=50)
    network.run_for(DAY)
    assert not any(log.history.records for log in logs)
    network.programs["ada"].append()
    assert list(entries(network.programs["ada"].read()))[-1].number == 8
