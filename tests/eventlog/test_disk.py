"""Event logs of nodes with a store: records and places of readers survive restarts and crashes."""

import errno
import re
import shutil
import subprocess
import sys
import threading
from contextlib import contextmanager

import pytest

import zyre
from tests.support.log_entries import kept_records
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.support.record_users import WORDS, Log, as_after_a_crash, data_file, opened
from zyre.eventlog.disk import Disk
from zyre.eventlog.history import History
from zyre.eventlog.wire import encode_records


@pytest.fixture
def scores(tmp_path):
    """Open the log of a node until the end of a ``with`` block. Each node has its store in a folder with its name."""

    @contextmanager
    def scores(name="billing", port=0, **options):
        folder = tmp_path / name
        folder.mkdir(exist_ok=True)
        with zyre.Node(name, store=folder / "log.db", interface="lo", port=port) as node:
            yield node.eventlog("SCORES", **options)
            node.stop(PATIENCE)  # tests copy and delete the files next

    return scores


def append_numbers(log, count):
    return [log.append(f"{number}") for number in range(count)]


def texts(reading):
    return [record.text for record in reading.at_hand()]


def numbers(reading):
    return [int(record.text) for record in reading.at_hand()]


def test_stored_records_survive_a_killed_process(scores, tmp_path):
    with scores() as log:
        receipt = append_numbers(log, 100)[-1]
        assert receipt.wait_stored(PATIENCE)
        assert receipt.stored
        life = next(log.read()).life
        (path,) = tmp_path.rglob("*.records")
        left = path.read_bytes()  # by a process that is killed now
    path.write_bytes(left)
    with scores() as log:
        log.append("100")
        records = list(log.read().at_hand())
        assert [int(record.text) for record in records] == list(range(101))
        assert records[0].life == life != records[-1].life, "no number stands for two records"
        assert records[-1].number == 1


def test_a_reader_goes_on_where_it_stopped(scores):
    with scores() as log:
        append_numbers(log, 10)
        reader = log.reader("billing")
        assert [int(next(reader).text) for _ in range(4)] == [0, 1, 2, 3]
    with scores() as log:
        assert numbers(log.reader("billing")) == [3, 4, 5, 6, 7, 8, 9], "the program may not have finished record 3"
        assert numbers(log.reader("other", since="now")) == []
        log.append("10")
    with scores() as log:
        assert numbers(log.reader("billing")) == [10]


def test_a_reader_that_ends_before_it_has_begun_begins_where_it_was_told(scores, monkeypatch):
    """It had begun with the oldest record, and not with the latest ones that the program wants."""
    monkeypatch.setattr(
        "zyre.eventlog.replica._DISCOVERY_PERIOD", PATIENCE
    )  # until then, other members may have later records
    for _ in range(2):
        with scores() as log, log:
            assert log.disk.places.load("billing") is None
            reading = log.reader("billing", since=3)
            log.append("one").wait_stored(PATIENCE)
        assert not list(reading)
        assert reading.place() is None


def test_a_program_without_limits_continues_with_the_last_ones(scores):
    """Otherwise, a short program that reads the history of years would delete all but the last day."""
    for limits, count in (({"keep": 3}, 3), ({}, 3), ({"keep": 5}, 5), ({}, 5)):
        with scores(**limits) as log:
            append_numbers(log, 10)
            assert numbers(log.read()) == list(range(10 - count, 10))


READER = """
import sys, zyre
with zyre.Node("billing", store=sys.argv[1], interface="lo", port=0) as node:
    log = node.eventlog("SCORES")
    print([record.text for record in log.reader("invoices").at_hand()])
    print([record.text for record in log.reader("invoices").at_hand()])
"""


@pytest.mark.slow
def test_a_reader_repeats_nothing_after_the_program_has_ended(scores, tmp_path):
    with scores() as log:
        log.append("invoice 17")
    program = [sys.executable, "-c", READER, tmp_path / "billing" / "log.db"]
    printed = [subprocess.run(program, capture_output=True, text=True, check=True).stdout for _ in range(2)]
    assert printed == ["['invoice 17']\n[]\n", "[]\n[]\n"]


def test_readers_and_receipts_need_a_running_node_with_a_store():
    with pytest.raises(zyre.NodeNotStarted):
        zyre.Node("new", interface="lo", port=0).eventlog("SCORES")
    with zyre.Node("plain", interface="lo", port=0) as node:
        log = node.eventlog("SCORES")
        with pytest.raises(zyre.UsageError, match="store="):
            log.reader("billing")
        receipt = log.append("one")
        assert not receipt.stored
        with pytest.raises(zyre.UsageError, match="store="):
            receipt.wait_stored()


def test_records_age_only_while_time_passes(tmp_path):
    """The date decided, so one start with a clock that was 40 days ahead deleted everything."""
    now = 1000.0
    key = zyre.PeerId("A" * 32), 1

    def run(seconds):
        nonlocal now
        disk = Disk(tmp_path, "SCORES", key, lambda: None, 86400.0, lambda: now)
        history = History(key, 1000, 1 << 30)
        disk.restore(history)
        ages = [now - batch.born for batch in history.batches.values()]
        batch = encode_records("SCORES", (key[0], int(now)), "alice", 1, [1], [(b"x",)])  # made in 1970
        batch.born = now
        history.add(batch)
        disk.write(batch)
        now += seconds
        disk.close()
        disk.wait()
        return ages

    assert run(100) == []
    assert run(200) == [pytest.approx(100, abs=1)]
    assert run(10) == [pytest.approx(300, abs=1), pytest.approx(200, abs=1)]


@pytest.mark.parametrize("content", [b"", bytes(60), b"zyre reader 1\nnothing\n"])
def test_a_damaged_position_of_a_reader_names_its_file(scores, tmp_path, content):
    with scores() as log:
        log.append("1")
        next(log.reader("billing"))
    (path,) = tmp_path.rglob("*.place")
    path.write_bytes(content)
    log.disk.places.save()  # writes only positions that have changed
    with scores() as log, pytest.raises(zyre.StoreError, match=path.name):
        log.reader("billing")


def test_damaged_limits_delete_nothing(scores, tmp_path, caplog):
    """With one wrong digit, the log kept less than before."""
    with scores(keep=500_000) as log:
        log.append("1").wait_stored(PATIENCE)
    (path,) = tmp_path.rglob("limits")
    path.write_bytes(path.read_bytes().replace(b"[500000", b"[000001").replace(b"000001", b"100000"))
    with scores() as log:
        assert log._replica.history.keep > 500_000
    assert str(path) in caplog.text


def test_a_full_disk_is_reported_and_a_mended_one_is_not(scores, monkeypatch):
    """The error of the last attempt was raised for a new record, though the record was written a moment later."""
    monkeypatch.setattr("zyre.services.storage.record_file._RETRY_DELAY", PATIENCE)
    with scores() as log:
        with monkeypatch.context() as full:
            full.setattr("zyre.eventlog.disk.Disk._append", refuse)
            for text in ("one", "two"):
                with pytest.raises(zyre.StoreError, match=r"cannot be written: No space left"):
                    log.append(text).wait_stored(PATIENCE)
            assert texts(log.read()) == ["one", "two"], "the log itself goes on"
        assert log.append("three").wait_stored(PATIENCE)
    with scores() as log:
        assert texts(log.read()) == ["one", "two", "three"]


def test_the_end_of_a_lone_node_names_records_that_the_disk_has_refused(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.eventlog.disk.Disk._append", refuse)
    node = zyre.Node("billing", store=tmp_path / "log.db", interface="lo", port=0)
    with pytest.raises(zyre.Unfinished, match="SCORES"), node:
        node.eventlog("SCORES").append("one")


def test_files_are_removed_with_their_records(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.eventlog.disk.MAX_FILE_BYTES", 10_000)
    log = Log(tmp_path)
    for _ in range(2000):
        log.add(WORDS[0])
        log.history.trim(0)
    log.file.hurry()
    until(lambda: log.file.synced == 2000)
    until(lambda: len(list(tmp_path.rglob("*.records"))) < 16)
    log.close()
    again = Log(tmp_path)
    gap, oldest, *_ = again.history.batches.values()
    assert (gap.end, bool(again.history.holes)) == (oldest.first - 1, False), "removed records are not lost ones"
    again.history.trim(0)
    assert again.history.records == 1000
    assert again.history.streams[log.key].span == (log.key, 1001, 2000)
    again.close()


def test_a_full_disk_at_the_start_loses_no_records(tmp_path, monkeypatch):
    """Old files were removed although their records could not be copied into a new one."""
    monkeypatch.setattr("zyre.eventlog.disk.MAX_FILE_BYTES", 1000)
    words = [b"%036d" % number for number in range(400)]
    opened(Log, tmp_path, *words)
    count = len(list(tmp_path.rglob("*.records")))
    with monkeypatch.context() as full:
        full.setattr("zyre.eventlog.disk.Disk._append", refuse)
        assert opened(Log, tmp_path) == words
    monkeypatch.setattr("zyre.eventlog.disk.MAX_FILE_BYTES", 1_000_000)
    for _ in range(2):
        assert opened(Log, tmp_path) == words
    assert len(list(tmp_path.rglob("*.records"))) < count / 10, "the records are in new files"


@pytest.mark.parametrize(
    ("old", "new", "left", "warning", "is_kept"),
    [
        (b"", b"", 6, "", False),
        (WORDS[2], WORDS[0], 5, "1 of its entries are left out", True),
        (WORDS[5], b"", 5, "not written completely", False),
        (b"log 1", b"log 3", 6, "its beginning has changed", True),
    ],
)
def test_only_a_damaged_file_outlasts_its_records(tmp_path, caplog, old, new, left, warning, is_kept):
    opened(Log, tmp_path, *WORDS)
    data_file(tmp_path).write_bytes(data_file(tmp_path).read_bytes().replace(old, new))
    as_after_a_crash(tmp_path)
    log = Log(tmp_path)
    log.history.trim(float("inf"))
    log.close()
    assert (len(log.words), warning in caplog.text, any(tmp_path.rglob("*.damaged"))) == (left, True, is_kept)


def test_lost_records_return_to_their_places_in_any_portions(tmp_path):
    opened(Log, tmp_path, *WORDS, b"end")
    data_file(tmp_path).write_bytes(re.sub(b"0{35}[124]", bytes(36), data_file(tmp_path).read_bytes()))
    log = Log(tmp_path)
    log.close()
    key = log.history.batches[0].key
    for first, last, missing in ((3, 3, 2), (1, 2, 3), (3, 6, 5), (5, 5, None)):
        words = [(word,) for word in WORDS[first - 1 : last]]
        log.history.fill(encode_records("SCORES", key, "alice", first, [1] * len(words), words))
        assert log.history.holes.first(key) == missing
    assert [word for batch in log.history.batches.values() for (word,) in batch.contents()] == [*WORDS, b"end"]
    assert (log.history.records, bool(log.history.holes)) == (7, False)


def refuse(disk, data):
    raise OSError(errno.ENOSPC, "No space left on device")


def test_a_record_counts_as_stored_only_after_the_disk_has_it(scores, monkeypatch):
    gate = threading.Event()
    asked = threading.Event()

    def sync(descriptor):
        asked.set()
        assert gate.wait(PATIENCE)

    monkeypatch.setattr("zyre.services.storage.record_file.sync", sync)
    with scores() as log:
        receipt = log.append("one")
        assert asked.wait(PATIENCE)
        assert not receipt.wait_stored(0.01)
        gate.set()
        assert receipt.wait_stored(PATIENCE)


def test_a_writer_restored_from_a_backup_begins_a_new_life(scores, tmp_path, port):
    """Its old number must not stand for two records, or its log would be split for ever."""
    with scores("bob", port) as copy:
        kept = copy.read()
        with scores("alice", port) as log:
            log.append("1").wait_stored(PATIENCE)
        shutil.copytree(tmp_path / "alice", tmp_path / "backup")
        with scores("alice", port) as log:
            assert log.append("2").wait(copies=2, timeout=PATIENCE)
        shutil.rmtree(tmp_path / "alice")
        shutil.copytree(tmp_path / "backup", tmp_path / "alice")
        with scores("alice", port) as log:
            assert log.append("3").wait(copies=2, timeout=PATIENCE)
            own = log.read()
            assert sorted(own.get(PATIENCE).text for _ in range(3)) == ["1", "2", "3"]
        records = [kept.get(PATIENCE) for _ in range(3)]
        assert sorted(record.text for record in records) == ["1", "2", "3"]
        assert len({record.life for record in records}) == 3
        assert {record.number for record in records} == {1}


def test_members_give_back_what_a_damaged_file_has_lost(scores, tmp_path, port):
    """The member never got the lost record again, although all others had it."""
    expected = [str(number) for number in range(20)]
    with scores("bob", port) as kept:
        with scores("alice", port) as log:
            for text in expected:
                assert log.append(text).wait(copies=2, timeout=PATIENCE)
        (path,) = (tmp_path / "alice").rglob("*.records")
        data = bytearray(path.read_bytes())
        data[len(data) // 2] ^= 1
        path.write_bytes(data)
        with scores("alice", port) as log:
            until(lambda: texts(log.read()) == expected, "alice has all records again")
            assert texts(kept.read()) == expected
    with scores("alice", port) as log:
        assert texts(log.read()) == expected, "they are in a file, too"


@pytest.mark.parametrize("place", [0, *(pytest.param(at, marks=pytest.mark.slow) for at in (3, 40, 90, 150, -200))])
def test_a_single_voter_with_a_damaged_file_keeps_the_other_records(scores, tmp_path, caplog, place):
    """It began an empty log, because it did not know its votes. But no other voter relied on them."""
    with scores(order="agreed", size=1) as log:
        for number in range(30):
            assert log.append(f"record {number}").wait_agreed(PATIENCE)
    (path,) = tmp_path.rglob("*.agreed/*.agreed")
    damaged = bytearray(path.read_bytes())
    damaged[place or damaged.index(b"record 15")] ^= 1
    path.write_bytes(damaged)
    for count in range(2):
        with scores(order="agreed", size=1) as log:
            assert log.append("new").wait_agreed(PATIENCE)
            left = [record.text for record in kept_records(log.read())]
            assert len(set(left)) >= 30
            assert left.count("new") == count + 1
    assert (str(path.parent) in caplog.text, place != 0 or any(tmp_path.rglob("*.damaged"))) == (True, True)
