"""A stored log keeps only its newest records in memory, and loads the others from its files.

The sizes are tiny here, so that a few hundred records fill many pages and files.
"""

import errno
import shutil
from contextlib import contextmanager
from itertools import groupby
from random import Random

import pytest

import zyre
from tests.support.log_entries import entries
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.eventlog import Missed
from zyre.eventlog.agreed.consensus import Role

AGREED = {"order": "agreed", "size": 1}
each_kind = pytest.mark.parametrize("kind", [{}, AGREED], ids=["ordinary", "agreed"])


@pytest.fixture(autouse=True)
def _tiny_sizes(monkeypatch):
    for name, size in {
        "history._TAIL_BYTES": 5000,
        "history._MAX_TAIL_BYTES": 20_000,
        "history.PAGE_BYTES": 500,
        "agreed.archive.PAGE_BYTES": 700,
        "disk.MAX_FILE_BYTES": 4000,
        "agreed.disk.MAX_FILE_BYTES": 4000,
        "agreed.replica._MIN_TRIM_ENTRIES": 4,
        "replica._DISCOVERY_PERIOD": 0.05,
    }.items():
        monkeypatch.setattr(f"zyre.eventlog.{name}", size)


@pytest.fixture
def sales(tmp_path, port):
    @contextmanager
    def sales(name="shop", **options):
        (tmp_path / name).mkdir(exist_ok=True)
        with zyre.Node(name, store=tmp_path / name / "log.db", interface="lo", port=port) as node:
            yield node.eventlog("SALES", **options)
            node.stop(PATIENCE)

    return sales


def write(log, numbers):
    """Append records in batches of one to three."""
    for number in numbers:
        receipt = log.append(f"sale {number:04}")
        if number % 4 < 2:
            assert receipt.wait_stored(PATIENCE)
    assert receipt.wait_stored(PATIENCE)


def number_of(record):
    return int(record.text[5:])


def read(reading):
    return [number_of(record) for record in reading.at_hand()]


def take(reading, count):
    return [number_of(reading.get(PATIENCE)) for _ in range(count)]


def is_paged(log):
    history = log._replica.history
    return bool(history.pages) and len(history.batches) < 40


def check_each_start(log, count, **order):
    records = [reading.get(PATIENCE) for reading in [log.read(**order)] for _ in range(count)]
    assert list(map(number_of, records)) == list(range(count))
    reading, read_so_far = log.read(**order), 0
    for start in (1, 2, 17, count // 2, count - 30, count - 1):
        rest = list(range(start, count))
        take(reading, start - read_so_far)
        read_so_far = start
        between = (records[start - 1].time + records[start].time) / 2
        for since in (reading.position, count - start, between + 2.5e-7):
            later = log.read(since, **order)
            if isinstance(since, float) and records[start].time - records[start - 1].time < 2.5e-6:
                continue
            assert (take(later, len(rest)), read(later)) == (rest, []), since
    assert take(log.read(10 * count, **order), count) == list(range(count))
    assert read(log.read("now", **order)) == []


@each_kind
def test_each_kind_of_start_finds_its_records_in_the_files(sales, kind):
    for first in (0, 100):
        with sales(**kind) as log:
            write(log, range(first, first + 100))
            assert (read(log.read()), is_paged(log)) == (list(range(first + 100)), True)
    with sales(**kind) as log:
        assert (log.wait_complete(PATIENCE), is_paged(log)) == (True, True)
        check_each_start(log, 200)


@pytest.mark.parametrize("order", ["causal", "time"])
@pytest.mark.slow
def test_a_newcomer_fetches_from_the_files_and_sorts_the_writers(sales, order):
    chance = Random(1)
    with sales("ada") as ada, sales("bob") as bob, sales("cleo") as cleo:
        for number in range(150):
            receipt = chance.choice((ada, ada, bob, cleo)).append(f"sale {number:04}")
            assert (receipt.wait(3, PATIENCE), receipt.wait_stored(PATIENCE)) == (True, True)
    with sales("ada") as ada, sales("dora") as dora:
        assert take(dora.read(order=order), 150) == list(range(150))
        check_each_start(ada, 150, order=order)
    with sales("dora") as dora:
        assert dora._replica.history.pages
        check_each_start(dora, 150, order=order)


def test_a_new_member_of_an_agreed_log_gets_the_entries_from_the_files(sales):
    with sales(**AGREED) as log:
        write(log, range(200))
        assert len(log._replica.consensus._entries) < 40
        with sales("till", order="agreed") as till:
            assert take(till.read(), 200) == list(range(200))
    with sales("till") as till:
        assert (take(till.read(), 200), is_paged(till)) == (list(range(200)), True)


def test_a_member_that_has_missed_removed_entries_goes_on_after_the_gap(sales):
    with sales(**AGREED, keep=60) as log:
        with sales("till", order="agreed") as till:
            reading = till.read()
            for first in (0, 25, 50, 75):
                write(log, range(first, first + 25))
                take(reading, 25)
            position = reading.position
        write(log, range(100, 300))
        with sales("till") as till:
            reading = till.read(position)
            with pytest.raises(zyre.MessagesLost) as lost:
                reading.get(PATIENCE)
            assert take(reading, 200 - lost.value.count) == list(range(100 + lost.value.count, 300))
            write(log, range(300, 320))
            assert take(reading, 20) == list(range(300, 320))
            assert read(till.read(70)) == list(range(100 + lost.value.count, 320))[-70:]


def read_with_holes(log):
    """The numbers of all records, with one None for each hole."""
    found = [None if isinstance(entry, Missed) else number_of(entry) for entry in entries(log.read())]
    return [number for number, _ in groupby(found)]


def follow_with_holes(sales, count, **limits):
    """Let the till get ``count`` records, miss many, and get 60, twice. Returns what it should read."""
    expected = []
    for first in (0, 300):
        with sales(**AGREED, keep=60) as log:
            with sales("till", order="agreed", **limits) as till:
                assert till.wait_complete(PATIENCE)
                reading = till.read("now")
                for number in range(first, first + count, 10):
                    write(log, range(number, number + 10))
                    take(reading, 10)
            write(log, range(first + count, first + 300))
            with sales("till") as till:
                assert till.wait_complete(PATIENCE)
                found = read_with_holes(till)
        resumed = found[len(found) - found[::-1].index(None)]
        assert first + count < resumed <= first + 240
        expected += [*range(first, first + count), None, *range(resumed, first + 300)]
        assert limits or found == expected
    return expected


@pytest.mark.parametrize("count", [10, 100], ids=["in memory", "in pages"])
@pytest.mark.parametrize("files", [1, 1000], ids=["compacted", "as written"])
@pytest.mark.slow
def test_a_follower_keeps_its_records_from_before_a_hole(sales, monkeypatch, count, files):
    monkeypatch.setattr("zyre.eventlog.agreed.disk._MAX_FILES", files)
    expected = follow_with_holes(sales, count)
    for _ in range(3):
        with sales("till") as till:
            assert read_with_holes(till) == expected


@pytest.mark.slow
def test_a_followers_own_limit_removes_records_from_before_a_hole(sales, tmp_path):
    expected = follow_with_holes(sales, 100, keep=290)
    for keep in (290, 290, 200, 200, 100, 100, 30, 30):
        with sales("till", keep=keep) as till:
            found = read_with_holes(till)
        assert (found, len(found) - found.count(None)) == (expected[-len(found) :], keep)
    assert not any(b"sale 0010" in path.read_bytes() for path in (tmp_path / "till").rglob("0*"))


def test_a_hole_is_reported_if_a_writer_has_begun_within_it(sales):
    with sales(**AGREED, keep=10) as log, sales("till", order="agreed") as till:
        write(log, range(5))
        take(till.read(), 5)
    with sales() as log:
        write(log, range(5, 100))
        with sales("till") as till:
            assert till.wait_complete(PATIENCE)
            assert read_with_holes(till)[:6] == [*range(5), None]


def test_a_late_follower_has_no_hole_at_its_start(sales):
    with sales(**AGREED, keep=10) as log:
        write(log, range(100))
        with sales("till", order="agreed") as till:
            assert till.wait_complete(PATIENCE)
            found = read(till.read())
    with sales("till") as till:
        assert read(till.read()) == found


@each_kind
def test_a_named_reader_goes_on_in_the_files(sales, kind):
    with sales(**kind) as log:
        write(log, range(200))
        assert take(log.reader("invoices"), 51) == list(range(51))
    with sales(**kind) as log:
        assert read(log.reader("invoices")) == list(range(50, 200))


@each_kind
def test_a_limit_removes_pages_and_files(sales, tmp_path, kind):
    with sales(**kind, keep=101) as log:
        write(log, range(10))
        slow = log.read()
        write(log, range(10, 400))
        assert (read(log.read()), is_paged(log)) == (list(range(299, 400)), True)
        gap, *rest = entries(slow)
        assert (gap.count, len(rest)) == (299, 101)
    assert not any(b"sale 0100" in path.read_bytes() for path in tmp_path.rglob("0*"))
    with sales(**kind, keep=50) as log:
        assert read(log.read()) == list(range(350, 400))


@each_kind
@pytest.mark.slow
def test_many_short_runs_after_a_long_one(sales, tmp_path, monkeypatch, kind):
    monkeypatch.setattr("zyre.eventlog.disk._MAX_FILES", 3)
    monkeypatch.setattr("zyre.eventlog.agreed.disk._MAX_FILES", 3)
    with sales(**kind) as log:
        write(log, range(100))
    before = len(list(tmp_path.rglob("0*")))
    for number in range(100, 112):
        with sales(**kind) as log:
            write(log, [number])
            assert take(log.read(), number + 1) == list(range(number + 1))
    assert len(list(tmp_path.rglob("0*"))) < before + 8


@each_kind
def test_a_copy_of_the_open_files_has_all_stored_records(sales, tmp_path, kind):
    """These are the files that a killed process leaves."""
    with sales(**kind) as log:
        write(log, range(200))
        shutil.copytree(tmp_path / "shop/log.db.eventlogs", tmp_path / "killed/log.db.eventlogs")
    with sales("killed") as log:
        assert take(log.read(), 200) == list(range(200))


def damage(folder, text):
    (path,) = (path for path in folder.rglob("0*") if text in path.read_bytes())
    path.write_bytes(path.read_bytes().replace(text, text.upper()))
    return path


@each_kind
def test_damage_to_an_open_log_raises_and_the_next_run_reads_the_rest(sales, tmp_path, monkeypatch, kind):
    monkeypatch.setattr("zyre.eventlog.agreed.disk._MAX_COPIED_BYTES", 0)
    with sales(**kind) as log:
        write(log, range(200))
        path = damage(tmp_path, b"sale 0041")
        reading, found = log.read(), []
        for _ in range(2):
            with pytest.raises(zyre.StoreError, match=path.name):
                found.extend(map(number_of, reading.at_hand()))
        assert found == list(range(len(found)))
        write(log, [200])
    for _ in range(2):
        with sales(**kind) as log:
            found = [None if isinstance(entry, Missed) else number_of(entry) for entry in entries(log.read())]
            assert found == [*range(41), None, *range(42, 201)]


@pytest.mark.slow
def test_a_hole_between_pages_is_filled_and_stays_so(sales, tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.eventlog.disk._MAX_FILES", 1)
    with sales("till") as till:
        with sales() as log:
            write(log, range(200))
            take(till.read(), 200)
        damage(tmp_path / "shop", b"sale 0041")
        with sales() as log:
            until(lambda: not log._replica.history.holes)
    for number in range(200, 204):
        with sales() as log:
            assert take(log.read(), number) == list(range(number))
            write(log, [number])


def refuse(data):
    raise OSError(errno.ENOSPC, "No space left on device")


def append_until_refused(log, first):
    with pytest.raises(zyre.StoreError, match=r"No space left.*nothing was appended"):  # noqa: PT012
        for number in range(first, 1000):
            receipt = log.append(f"sale {number:04}")
            with pytest.raises(zyre.StoreError, match="No space left"):
                receipt.wait_stored(PATIENCE)
    return number


@each_kind
def test_a_full_disk_stops_append_and_loses_nothing(sales, monkeypatch, kind):
    monkeypatch.setattr("zyre.eventlog.history._DEFAULT_WINDOW", 30)
    with sales(**kind) as log:
        write(log, range(100))
        with monkeypatch.context() as full:
            full.setattr(log.disk, "_append", refuse)
            log.append("sale 0100")
            until(lambda: log.disk.failure)
            count = append_until_refused(log, 101)
        log.disk.hurry()
        until(lambda: not log.disk.failure and log.is_stored(count))
        write(log, range(count, count + 50))
        assert (read(log.read()), is_paged(log)) == (list(range(count + 50)), True)
    with sales(**kind) as log:
        assert read(log.read()) == list(range(count + 50))


@pytest.mark.parametrize("kind", [{}, {"order": "agreed"}], ids=["ordinary", "agreed"])
@pytest.mark.slow
def test_a_member_with_a_full_disk_fetches_the_records_later(sales, monkeypatch, kind):
    with sales(**(kind and AGREED)) as log, sales("till", **kind) as till:
        assert log.append("sale 0000").wait_stored(PATIENCE)
        reading = till.read()
        take(reading, 1)
        with monkeypatch.context() as full:
            full.setattr(till.disk, "_append", refuse)
            write(log, [1])
            until(lambda: till.disk.failure)
            write(log, range(2, 300))
            assert len(till._replica.history.batches) < 50
        till.disk.hurry()
        assert take(reading, 299) == list(range(1, 300))


@pytest.mark.slow
def test_a_leader_with_a_full_disk_lets_the_other_voters_go_on(sales, monkeypatch):
    voter = {"order": "agreed", "size": 3}
    with sales("ada", **voter) as ada, sales("bob", **voter) as bob, sales("cleo", **voter) as cleo:
        write(ada, [0])
        (leader,) = (log for log in (ada, bob, cleo) if log._replica.consensus.role is Role.LEADER)
        writer = bob if leader is ada else ada
        with monkeypatch.context() as full:
            full.setattr(leader.disk, "_append", refuse)
            write(writer, [1])
            until(lambda: leader.disk.failure)
            write(writer, range(2, 300))
            assert len(leader._replica.history.batches) < 50
        leader.disk.hurry()
        assert take(leader.read(), 300) == list(range(300))
