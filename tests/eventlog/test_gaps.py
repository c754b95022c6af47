"""A loop over an event log yields only records, and raises at a gap."""

import asyncio
import math
import pickle

import pytest

import zyre
from tests.eventlog.test_nodes import texts
from tests.support.nodes import meeting


def append(log, count):
    for number in range(count):
        log.append(f"{number}")


@pytest.mark.parametrize("order", [{}, {"order": "time"}])
def test_the_beginning_is_the_oldest_kept_record(lan, order):
    log = lan.node("alice").eventlog("SCORES", keep=2)
    append(log, 10)
    late = lan.node("bob").eventlog("SCORES")
    early, unused = late.read(**order), late.read(**order)
    lan.run_for(5)
    for reading in (early, late.read(**order), log.read(**order), late.read(unused.position)):
        assert texts(reading) == ["8", "9"]


def test_old_records_of_a_member_that_comes_later_begin_without_a_gap(lan):
    alice, bob, carol = (lan.node(name) for name in ("alice", "bob", "carol"))
    lan.partition([alice], [bob, carol])
    append(alice.eventlog("SCORES", keep=2), 10)
    lan.run_for(1)
    carol.eventlog("SCORES")
    reading = bob.eventlog("SCORES").read()
    lan.run_for(5)
    lan.heal()
    lan.run_for(30)
    assert texts(reading) == ["8", "9"]


@pytest.mark.parametrize("since", ["beginning", "now"])
def test_a_reader_that_was_cut_off_raises_and_reads_on(lan, since):
    alice, bob = lan.node("alice"), lan.node("bob")
    log, reading = alice.eventlog("SCORES", keep=2), bob.eventlog("SCORES").read(since)
    lan.run_for(3)
    lan.partition([alice], [bob])
    lan.run_for(60)
    append(log, 10)
    lan.heal()
    lan.run_for(30)
    with pytest.raises(zyre.MessagesLost, match="'SCORES' has lost 8 of the records of 'alice'") as caught:
        next(reading)
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (copy.sender, copy.peer, copy.count) == ("alice", alice.uuid, 8)
    assert texts(reading) == ["8", "9"]


def test_a_slow_task_raises_and_reads_on():
    async def read(reading):
        with pytest.raises(zyre.MessagesLost):
            await anext(reading)
        return (await anext(reading)).text

    with meeting("alice") as alice:
        log = alice.eventlog("SCORES", keep=2)
        reading = log.read()
        append(log, 10)
        log.read()  # sends the records that wait
        assert asyncio.run(read(reading)) == "8"
        alice.stop(timeout=0)


@pytest.mark.parametrize(("limits", "kept"), [({}, ["old"]), ({"keep_seconds": 86400}, [])], ids=["default", "given"])
def test_a_member_with_the_default_age_keeps_older_records_that_another_one_has(lan, limits, kept):
    archive = lan.node("archive").eventlog("SALES", keep_seconds=math.inf)
    archive.append("old")
    lan.run_for(1)
    archive._replica.history.shift(-3 * 86400)
    log = lan.node("viewer").eventlog("SALES", **limits)
    lan.run_for(30)
    assert [record.text for record in log.read().at_hand()] == kept
    log._replica.trim(log._bell.host.unadjusted_time() + 86400)
    assert not log._replica.history.records


def test_records_at_hand_include_all_that_the_node_has_appended(lan):
    log = lan.node("alice").eventlog("SCORES")
    reading = log.read()
    for _ in range(3):
        append(log, 100)
        assert len(list(reading.at_hand())) == 100
