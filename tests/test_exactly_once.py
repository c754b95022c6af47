"""Exactly-once processing of durable messages: the work and the message number are committed together, or
neither is."""

import sqlite3
from contextlib import suppress

import pytest

import zyre
from tests.core.rig import peer_id
from tests.support.nodes import expect
from zyre.events import DurableWhisper


def durable_message(number, stream=1, peer=1):
    return DurableWhisper(peer_id(peer), "billing", (b"%d" % number,), stream=stream, number=number)


@pytest.fixture(params=[{"isolation_level": ""}, {"isolation_level": None}, {"autocommit": True}])
def database(request, tmp_path):
    connection = sqlite3.connect(tmp_path / "work.db", **request.param)
    connection.execute("CREATE TABLE invoices (text BLOB)")
    connection.commit()
    yield connection
    connection.close()


def do(database, event, *, defect=False):
    with zyre.once(database, event) as fresh:
        if fresh:
            database.execute("INSERT INTO invoices VALUES (?)", (event.content[0],))
        if defect:
            raise LookupError
    return fresh


def invoices(database):
    return [text for (text,) in database.execute("SELECT text FROM invoices")]


def test_duplicates_are_detected_after_a_restart(database, tmp_path):
    events = map(durable_message, (1, 1, 2, 1, 2, 3))
    assert [do(database, event) for event in events] == [True, False, True, False, False, True]
    database.close()
    again = sqlite3.connect(tmp_path / "work.db")
    assert [do(again, event) for event in (durable_message(3), durable_message(4))] == [False, True]
    assert invoices(again) == [b"1", b"2", b"3", b"4"]
    again.close()


def test_peers_and_streams_are_separate(database):
    events = [
        durable_message(5),
        durable_message(1, peer=2),
        durable_message(1, stream=2),
        durable_message(4, stream=1),
    ]
    assert [do(database, event) for event in events] == [True, True, True, False]


def test_a_new_stream_with_a_lower_number_is_no_duplicate(database):
    """The sender was restored from a backup, and its clock is behind."""
    events = [durable_message(1, stream=stream) for stream in (9, 5, 5, 9)]
    assert [do(database, event) for event in events] == [True, True, False, False]


def test_messages_that_an_earlier_version_has_processed_are_duplicates(database):
    database.execute("CREATE TABLE zyre_done (peer TEXT PRIMARY KEY, stream INTEGER NOT NULL, number INTEGER NOT NULL)")
    database.execute("INSERT INTO zyre_done VALUES (?, 5, 3)", (str(peer_id(1)),))
    events = [durable_message(7, stream=4), durable_message(3, stream=5), durable_message(4, stream=5)]
    assert [do(database, event) for event in events] == [False, False, True]


def test_failed_work_is_rolled_back_and_can_be_retried(database):
    with pytest.raises(LookupError):
        do(database, durable_message(1), defect=True)
    assert invoices(database) == []
    assert not database.in_transaction
    assert do(database, durable_message(1))
    assert invoices(database) == [b"1"]


def test_redelivered_message_is_processed_once(port, tmp_path, database):
    """The program dies between its commit and its next read, before the message is confirmed."""

    def receiver():
        return zyre.Node("printer", store=tmp_path / "printer.db", port=port, interface="lo")

    with zyre.Node("billing", store=tmp_path / "billing.db", port=port, interface="lo") as billing:
        with suppress(InterruptedError), receiver() as printer:
            billing.whisper(printer.uuid, "invoice 1", mode="durable")
            assert do(database, expect(printer, DurableWhisper))
            raise InterruptedError
        with receiver() as printer:
            assert not do(database, expect(printer, DurableWhisper))
        assert invoices(database) == [b"invoice 1"]


def test_only_durable_messages_have_numbers(database):
    message = zyre.Whisper(peer_id(1), "billing", (b"1",))
    with pytest.raises(zyre.UsageError, match="mode='durable', not a Whisper"):
        zyre.once(database, message).__enter__()


def test_zyre_done_has_the_highest_stream_and_a_foreign_row_in_it_counts(database):
    def process(stream, number):
        with zyre.once(database, durable_message(number, stream=stream)) as fresh:
            pass
        return fresh, *database.execute("SELECT stream, number FROM zyre_done").fetchone()

    assert process(2, 1) == (True, 2, 1)
    database.execute("UPDATE zyre_done SET stream = 5, number = 3")  # as version 0.3 stores it
    database.commit()
    assert process(9, 1) == (True, 9, 1)
    assert process(4, 1) == process(5, 3) == (False, 9, 1)
    assert process(7, 1) == (True, 9, 1)
