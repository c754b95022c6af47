"""The event log on simulated and real nodes."""

import asyncio
from datetime import UTC, datetime
from itertools import islice

import pytest

import zyre
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE


def texts(reading):
    return [entry.text for entry in reading.at_hand()]


@pytest.fixture
def alice(lan):
    return lan.node("alice")


@pytest.fixture
def bob(lan):
    return lan.node("bob")


@pytest.fixture
def logs(lan, alice, bob):
    """The logs of Alice and Bob, which have met."""
    logs = alice.eventlog("SCORES", keep_seconds=float("inf")), bob.eventlog("SCORES")
    lan.run_for(3)
    return logs


def test_the_last_records_of_a_stopped_writer_reach_present_and_late_members(lan, alice, logs):
    for number in range(300):
        logs[0].append(f"{number}")
    alice.stop()
    late = lan.node("carol").eventlog("SCORES")
    lan.run_for(5)
    assert texts(logs[1].read()) == texts(late.read()) == [f"{number}" for number in range(300)]


@pytest.mark.parametrize(("has_met_a_member", "closes"), [(False, False), (True, False), (True, True)])
def test_a_program_appends_and_ends(lan, alice, has_met_a_member, closes):
    log = alice.eventlog("SCORES")

    def append(node):
        if has_met_a_member:
            node.recv()
        node.eventlog("SCORES").append("team 3")
        (node.eventlog("SCORES").close if closes else node.stop)()

    lan.run_for(3)
    lan.spawn(append, lan.node("referee"))
    lan.run_for(1)
    assert (texts(log.read(since="beginning")), log.members) == (["team 3"], ())


def test_a_program_that_only_appends_gets_no_records(lan):
    log = lan.node("alice").eventlog("SCORES")
    log.append("old")
    other = lan.node("bob").eventlog("SCORES")
    other.only_append()
    lan.run_for(3)
    log.append("present")
    other.append("new")
    lan.run_for(10)
    assert texts(log.read()) == ["old", "present", "new"]
    assert texts(other.read()) == ["new"]
    assert other.members


def test_a_program_reads_the_past_and_then_the_present(lan, alice, bob):
    def write(node):
        log = node.eventlog("SCORES")
        for number in range(100):
            log.append({"number": number}, codec="json")
            lan.sleep(0.1)

    def read(node):
        return [record.json()["number"] for record in islice(node.eventlog("SCORES").read(since="beginning"), 100)]

    lan.spawn(write, alice)
    lan.run_for(5)
    program = lan.spawn(read, bob)
    lan.run_for(15)
    assert program.result == list(range(100))


def test_a_small_record_does_not_wait_because_of_large_ones_before_it(lan, logs):
    scores, reading = logs[0], logs[1].read()
    for _ in range(50):
        scores.append(b"x" * 70_000)
    scores.append("small")
    lan.run_for(0.03)
    assert texts(reading)[-1] == "small"


def test_logs_of_different_groups_are_separate(lan, alice, bob):
    one, other = alice.eventlog("ONE"), alice.eventlog("OTHER")
    reading = bob.eventlog("OTHER").read()
    lan.run_for(3)
    one.append("one")
    other.append("other")
    lan.run_for(3)
    assert texts(reading) == ["other"]
    assert alice.eventlog("ONE") is one
    assert bob.groups == {"OTHER"}


def test_a_log_that_is_opened_again_joins_its_group_again(lan, bob, logs):
    scores, copy = logs
    bob.leave("SCORES")
    lan.run_for(1)
    scores.append("one")
    assert bob.eventlog("SCORES") is copy
    lan.run_for(3)
    assert texts(copy.read()) == ["one"]


def test_a_reader_begins_where_it_is_told(lan, alice, bob):
    scores = alice.eventlog("SCORES")
    lan.run_for(5)
    for number in range(10):
        scores.append(f"{number}")
        lan.run_for(1)
    log = bob.eventlog("SCORES")
    new, last = log.read("now"), log.read(3)
    lan.run_for(5)
    assert texts(new) == []
    assert texts(last) == ["7", "8", "9"]
    everything = log.read()
    times = [next(everything).time for _ in range(5)]
    position = everything.position
    scores.append("10")
    lan.run_for(1)
    assert texts(new) == texts(last) == ["10"]
    assert texts(log.read(position)) == texts(everything) == ["5", "6", "7", "8", "9", "10"]
    assert everything.position != position
    assert texts(log.read(log.read("now").position)) == []
    assert [record.text for record in log.read(0).at_hand()] == []
    assert times == sorted(times)
    assert texts(log.read(datetime.fromtimestamp(times[4] - 0.5, UTC)))[0] == "4"
    assert texts(log.read(datetime.min)) == texts(log.read())


def test_readers_of_the_latest_records_begin_after_two_seconds_without_new_ones(lan, alice):
    """They waited for the next record, although the ones that they wanted were there."""
    log = alice.eventlog("SCORES")
    for number in range(5):
        log.append(f"{number}")
    programs = [lan.spawn(log.read(since).get) for since in (2, 1)]
    lan.run_for(1.9)
    assert (programs[0].finished, texts(log.read(order="time"))) == (False, list("01234"))
    lan.run_for(0.2)
    assert programs[0].finished
    programs.append(lan.spawn(log.read("now").get))
    lan.spawn(log.append, "5")  # while the last reader waits
    lan.run_for(0.01)
    assert [program.result.text for program in programs] == ["3", "4", "5"]


def test_a_limit_may_be_written_as_a_float(lan):
    """As soon as the oldest records were removed, the log had exchanged nothing more."""
    log = lan.node("alice").eventlog("SCORES", keep=1e2)
    for number in range(1000):
        log.append(f"{number}")
    late = lan.node("bob").eventlog("SCORES").read()
    lan.run_for(5)
    assert [record.text for record in late.at_hand()] == [f"{number}" for number in range(900, 1000)]
    assert len(texts(log.read(datetime.fromtimestamp(1e-6, UTC)))) == 100, "the times of removed records are not known"


@pytest.mark.parametrize("since", ["yesterday", -1, None, 1.5])
def test_a_place_that_does_not_exist_is_refused(alice, since):
    with pytest.raises(zyre.InvalidConfig, match=r"since|position"):
        alice.eventlog("SCORES").read(since)


@pytest.mark.parametrize("argument", ["keep", "keep_bytes", "keep_seconds"])
@pytest.mark.parametrize("value", ["5", 0])
def test_the_limits_of_a_log_are_numbers(lan, argument, value):
    with pytest.raises(zyre.InvalidConfig, match=f"{argument} is {value!r}; it must be a number above 0"):
        lan.node("alice").eventlog("SCORES", **{argument: value})


def test_records_have_limits(lan):
    log = lan.node("alice").eventlog("SCORES")
    with pytest.raises(zyre.UsageError, match="1 to 255 frames"):
        log.append()
    log.append(b"x" * 1_048_576)
    with pytest.raises(zyre.UsageError, match="belongs into files"):
        log.append(b"x" * 1_048_577)


def test_real_nodes_confirm_copies_and_are_asked_once(monkeypatch):
    """Each question had woken the waiting thread itself, which then asked again without a pause."""
    with meeting("alice", "bob") as (alice, bob):
        log = alice.eventlog("SCORES")
        reading = bob.eventlog("SCORES").read()
        assert log.append("one").wait(copies=2, timeout=PATIENCE)
        record = reading.get(PATIENCE)
        assert (record.writer, record.name, record.number, record.text) == (alice.uuid, "alice", 1, "one")
        asked = []
        monkeypatch.setattr(log, "probe", lambda number, probe=log.probe: (asked.append(number), probe(number)))
        assert [log.append("two").wait(copies, timeout=0.05) for copies in (3, 1)] == [False, True]
        assert asked == [2]
        assert [reading.get(PATIENCE).text for _ in range(2)] == ["two", "two"]
        for idle in (reading, log.read("now", order="time")):
            with pytest.raises(zyre.RecvTimeout):
                idle.get(0.01)


@pytest.mark.slow
def test_many_records_of_any_size_arrive_in_order():
    with meeting("alice", "bob") as (alice, bob):
        reading = bob.eventlog("SCORES").read()
        log = alice.eventlog("SCORES")
        contents = [tuple(b"x" * (number * 7 % 1000) for _ in range(1 + number % 3)) for number in range(5000)]
        contents += [(b"",), (b"y" * 1_000_000,), (b"", b"z")]
        for content in contents:
            log.append(*content)
        assert [reading.get(PATIENCE).content for _ in contents] == contents


def test_readers_end_with_their_node():
    with meeting("alice") as alice:
        log = alice.eventlog("SCORES")
        log.append("one")
        reading = log.read()
        assert next(reading).text == "one"
        alice.stop(timeout=0)
        assert list(reading) == []
        until(lambda: list(log.read()) != [], "a reader of a stopped node still gets the records")
        for _ in range(2):  # the second call had returned a receipt
            with pytest.raises(zyre.NodeStopped):
                log.append("two")


def test_tasks_append_and_read():
    async def program():
        async with zyre.AsyncNode("alice", interface="lo", port=0) as node:
            log = node.eventlog("SCORES")
            for number in range(200):
                log.append(f"{number}")
            found = []
            async for record in log.read():
                found.append(record.text)
                if len(found) == 200:
                    receipt = await log.append_async("x")
                    return found, [await receipt.wait_async(copies, timeout=0.01) for copies in (1, 2)]

    assert asyncio.run(program()) == ([f"{number}" for number in range(200)], [True, False])


def test_records_are_read_in_the_order_of_time(lan):
    nodes = [lan.node(name) for name in ("alice", "bob", "carol")]
    logs = [node.eventlog("SCORES") for node in nodes]
    readings = [log.read(order="time") for log in logs]
    lan.run_for(3)
    for number in range(60):
        logs[number % 3].append(f"{number}")
        lan.run_for(0.002)
    late = lan.node("late").eventlog("SCORES").read(order="time")
    lan.run_for(3)
    for reading in (*readings, late):
        records = list(reading.at_hand())
        assert [record.text for record in records] == [f"{number}" for number in range(60)]
        assert not any(record.late for record in records)
    reading = logs[0].read(order="time")
    assert [reading.get_nowait().text for _ in range(4)] == ["0", "1", "2", "3"]
    assert sorted(map(int, texts(logs[0].read(reading.position)))) == list(range(4, 60)), "in any order"


def test_only_new_records_wait_for_earlier_ones(lan, logs):
    one, other = logs
    other.append("old")
    lan.run_for(1)
    one.append("new")
    reading = one.read(order="time")
    assert (texts(reading), texts(one.read(reading.position))) == (["old"], ["new"])
    began = lan.now
    program = lan.spawn(lambda: (reading.get(timeout=1).text, lan.now - began))
    lan.run_for(2)
    assert program.result == ("new", pytest.approx(0.05, abs=0.005))
    assert texts(one.read(reading.position)) == []


def test_a_reader_in_the_order_of_time_gets_the_last_records(lan, alice):
    """Those of the last 50 ms were still held back when the node stopped, and were lost for the loop."""
    log = alice.eventlog("SCORES")
    lan.run_for(3)
    program = lan.spawn(lambda node: [record.text for record in log.read(order="time")], alice)
    for number in range(5):
        log.append(f"{number}")
    alice.stop(timeout=0)
    lan.run_for(1)
    assert program.result == list("01234")
    assert [[record.text for record in log.read(2, order)] for order in ("writer", "time")] == [["3", "4"]] * 2


def test_a_record_that_comes_too_late_is_marked(lan, alice, bob, logs):
    one, other = logs
    found = []
    lan.spawn(lambda: [found.append((record.text, record.late)) for record in one.read(order="time")])
    lan.partition([alice], [bob])
    other.append("early")
    lan.run_for(1)
    one.append("in time")
    lan.run_for(20)
    assert found == [("in time", False)]
    lan.heal()
    lan.run_for(30)
    assert found == [("in time", False), ("early", True)]


def test_a_writer_waits_for_a_member_that_could_miss_records(lan, alice, bob):
    log, reading = alice.eventlog("SCORES", keep=40), bob.eventlog("SCORES").read()
    lan.run_for(3)
    lan.spawn(lambda: [log.append(bytes(33_000)) for _ in range(200)])
    lan.run_for(5)
    assert [entry.number for entry in reading.at_hand()] == list(range(1, 201))


def test_a_burst_is_sent_in_few_messages_and_each_record_gets_a_later_time(lan, logs):
    one, other = logs
    one._clock = lambda: 1e9 + 30
    other._clock = other._replica._clock = lambda: 1e9
    for _ in range(530):
        one.append("burst")
    sizes = [batch.end - batch.first + 1 for batch in one._replica.history.batches.values()]
    assert sizes[:8] == [1] * 8  # rounding of the time decides about the ninth
    assert set(sizes[9:]) == set(range(8, 16)), "messages grow with the log, because each has one checksum on the disk"
    assert len(texts(one.read())) == 530, "a reader also finds those that wait"
    lan.run_for(1)
    other.append("answer")
    times = [record.time for record in other.read().at_hand()]
    assert (len(times), times) == (531, sorted(set(times)))
    assert [record.number for record in other.read(since=times[100] + 2e-7).at_hand()] == [*range(101, 531), 1]
    assert len(texts(other.read(since=1e9))) == 531
