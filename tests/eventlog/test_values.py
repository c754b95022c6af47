"""The values of records, and callbacks."""

import asyncio
import math
import time
from dataclasses import dataclass
from datetime import UTC, date, datetime

import numpy
import pytest

import zyre
from zyre.eventlog import Record
from zyre.eventlog.values import UNKNOWN, Encoded
from zyre.web.stores.log_store import _encode


@dataclass
class Goal:
    team: int
    at: datetime | None = None


VALUES = ["5", 5, b"5", 5.0, '"5"', "", b"", None, True, (640, 480), [640, 480], (), {1: 2}, {"raw": b"\xff"}, math.inf]
VALUES += ["\udcff", "\ud800", {"day": date(2030, 1, 2)}, {1.5: None}]


def values_of(log):
    return [record.value for record in log.read().at_hand()]


@pytest.mark.parametrize("order", [{}, {"order": "agreed", "size": 1}])
def test_each_value_is_read_as_it_was_appended_also_by_a_late_member(lan, order):
    log = lan.node("alice", store=True).eventlog("SCORES", **order)
    for value in VALUES:
        log.append(value)
    lan.run_for(10)
    late = lan.node("bob").eventlog("SCORES", **({"order": "agreed"} if order else {}))
    lan.run_for(10)
    assert repr(values_of(log)) == repr(values_of(late)) == repr(VALUES)


@pytest.mark.lan
@pytest.mark.parametrize("order", [{}, {"order": "agreed", "size": 1}])
def test_the_values_survive_a_restart(tmp_path, port, order):
    for appended in (VALUES, []):
        with zyre.Node("alice", port=port, interface="lo", store=tmp_path / "alice.db") as node:
            log = node.eventlog("SCORES", **order)
            assert all(receipt.wait_stored(20) for receipt in [log.append(value) for value in appended])
            reading = log.read()
            assert repr([reading.get(20).value for _ in VALUES]) == repr(VALUES)


def test_frames_are_read_as_before(lan):
    log = lan.node("alice").eventlog("SCORES")
    day = {"day": date(2030, 1, 2), 7: numpy.float32(1.5)}
    for content in (["text"], [b"raw"], [{"a": 1}], [day], [numpy.eye(2)], ["a", b"b"]):
        log.append(*content)
    log.append([1], codec="json")
    log.append(53, codec="msgpack")
    text, raw, plain, packed, array, several, json, other = log.read().at_hand()
    assert (text.text, raw.content, plain.json(), packed.unpack()) == ("text", (b"raw",), {"a": 1}, day)
    assert (several.content, json.json(), json.value, other.decode("msgpack")) == ((b"a", b"b"), [1], [1], 53)
    assert (array.unpack() == array.value).all()
    for record in (several, other):
        with pytest.raises(zyre.PayloadError, match="several frames or a codec"):
            _ = record.value


def test_each_handle_has_its_own_type(lan):
    node = lan.node("alice")
    typed, plain = node.eventlog("SCORES", Goal), node.eventlog("SCORES")
    goal = Goal(3, datetime(2030, 1, 2, tzinfo=UTC))
    typed.append(goal)
    plain.append(goal)
    plain.append({"team": 3, "at": goal.at})
    assert values_of(typed) == [goal] * 3
    assert values_of(plain)[0]["team"] == 3
    with pytest.raises(zyre.InvalidPayload, match=r"value\.team must be int"):
        typed.append(Goal("red"))
    with pytest.raises(zyre.UsageError, match="one value and no codec"):
        typed.append(goal, goal)


def test_a_record_that_does_not_fit_raises_and_the_reader_goes_on(lan):
    node = lan.node("alice")
    for value in ({"team": "red"}, Goal(2)):
        node.eventlog("SCORES").append(value)
    bad, good = node.eventlog("SCORES", Goal).read().at_hand()
    with pytest.raises(zyre.PayloadError, match=r"record 1 of 'alice': value\.team must be int"):
        _ = bad.value
    assert good.value == Goal(2)


@pytest.mark.parametrize(
    ("frame", "annotation", "value"),
    [
        (b'{"team":3}', Goal, Goal(3)),
        (b"5", str, "5"),
        (b"5", int, 5),
        (b"5", bytes, b"5"),
        (b"hi", str, "hi"),
        (b"5", object, None),
        (b'"5"', str, None),
        (b"5", int | str, None),
        (b"5", str | bytes, None),
    ],
)
def test_a_record_of_version_1_has_a_value_only_if_the_type_leaves_no_doubt(lan, frame, annotation, value):
    node = lan.node("alice")
    node.eventlog("SCORES").append(Encoded(UNKNOWN, (frame,)))
    if value is None:
        with pytest.raises(zyre.PayloadError, match="was stored by zyre 1"):
            values_of(node.eventlog("SCORES", annotation))
    else:
        assert values_of(node.eventlog("SCORES", annotation)) == [value]


def test_pages_get_each_value_in_its_form(lan):
    log = lan.node("alice").eventlog("SCORES")
    for value in ("5", 5, b"5", {1: date(2030, 1, 2)}, math.nan):
        log.append(value)
    *items, nan = (_encode({}, record) for record in log.read().at_hand())
    assert items == ['{"value":"5"}', '{"value":5}', '{"base64":"NQ=="}', '{"value":{"1":"2030-01-02"}}']
    assert nan.startswith('{"base64"')


def test_a_callback_gets_old_and_new_records_and_goes_on_after_a_failure(lan, caplog):
    lan.allow(zyre.PayloadError)
    writer, log = lan.node("alice").eventlog("SCORES"), lan.node("bob").eventlog("SCORES", Goal)
    writer.append(Goal(1))
    lan.run_for(3)
    every, new = [], []
    log.on_record(lambda record: every.append(record.value.team))
    log.on_record(since="now")(lambda record: new.append(record.number))
    lan.run_for(1)
    assert (every, new) == ([1], [])
    writer.append("no goal")
    writer.append(Goal(3))
    lan.run_for(1)
    assert (every, new) == ([1, 3], [2, 3])
    assert "record 2 of 'alice'" in caplog.text
    caplog.clear()


@pytest.mark.lan
def test_the_end_of_a_node_waits_for_its_callback(port):
    got = []
    with zyre.Node("alice", port=port, interface="lo") as node:
        log = node.eventlog("SCORES", int)

        @log.on_record
        def slowly(record: Record[int]) -> None:
            time.sleep(0.002)
            got.append(record.value)

        for number in range(600):
            log.append(number)
    assert got == list(range(600))


@pytest.mark.lan
def test_a_callback_may_be_a_coroutine_function(port):
    got = []

    async def main():
        async with zyre.AsyncNode("alice", port=port, interface="lo") as node:
            log = node.eventlog("SCORES", Goal)

            @log.on_record
            async def note(record):
                await asyncio.sleep(0)
                got.append(record.value)

            await log.append_async(Goal(1))
            await log.append_async(Goal(2))

    asyncio.run(main())
    assert got == [Goal(1), Goal(2)]
