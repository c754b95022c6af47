"""Both SQLite stores, with damage in the places that random damage seldom hits, and with crashes during a repair."""

import random
import re
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.damage import sqlite_formats as stores
from tests.damage.frame import KINDS, damage_file
from tests.damage.sqlite_formats import JOBS, KILLED, MESSAGES, OTHER, put_back, snapshot
from tests.support.patience import PATIENCE
from zyre.core.effects import Discard, Keep, Persisted
from zyre.engine.storage import message_tables, sqlite_file
from zyre.engine.storage.sqlite_file import SqliteFile
from zyre.engine.storage.sqlite_rows import Damaged, Table
from zyre.engine.storage.sqlite_tables import SealedTables
from zyre.errors import StoreError
from zyre.jobs.wire import pack_content

both = pytest.mark.parametrize("stored", [MESSAGES, JOBS], ids=str)
FULL = [pytest.mark.slow, pytest.mark.full, pytest.mark.timeout(3600)]
TESTS = Path(__file__).parents[2]


def reset(folder, files):
    for path in folder.iterdir():
        path.unlink()
    put_back(files)


def flip(path, at, bits=1):
    data = bytearray(path.read_bytes())
    data[at] ^= bits
    path.write_bytes(data)


def execute(path, script):
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(script)


def test_the_checksum_of_a_row_never_changes():
    table = Table("zyre test", "rows", integers="a", reals="b", texts="c", blobs="d")
    assert table.checksum([1, bytes(range(16)), -2, 0.5, "\u00e4", b"x"]) == 3074674762


@both
@pytest.mark.parametrize("step", [pytest.param(197, id="sample"), pytest.param(1, marks=FULL, id="every_byte")])
def test_no_byte_of_the_structure_loses_a_record_in_silence(stored, step, tmp_path, caplog):
    """The header, the schema, the tally, the version, and the beginning of every page."""
    stored.write(tmp_path)
    files, path, expected = snapshot(tmp_path), tmp_path / stored.files[0], stored.read(tmp_path)
    data = files[path]
    places = {*range(120), *(at for at in range(3 * 4096) if data[at])}
    places |= {page + at for page in range(0, len(data), 4096) for at in range(14)}
    for at in sorted(places)[::step]:
        reset(tmp_path, files)
        flip(path, at, 0xFF if at % 2 else 1 << at % 7)
        damaged = path.read_bytes()
        caplog.clear()
        found = stored.read(tmp_path)
        assert found.items() <= expected.items(), at
        if found != expected:
            assert "is damaged" in caplog.text, at
            assert "nothing is lost" not in caplog.text, at
            assert Path(f"{path}.damaged").read_bytes() == damaged, at


@both
def test_a_flipped_bit_in_a_record_costs_only_this_record(stored, tmp_path, caplog):
    stored.write(tmp_path)
    path = tmp_path / stored.files[0]
    flip(path, path.read_bytes().index(b"invoice 111"))
    stored.read(tmp_path)
    assert f"1 of 200 {stored.row} is lost" in caplog.text


@both
def test_the_records_between_damaged_pages_survive(stored, tmp_path):
    """The numbers of jobs make a large jump between the two pages."""
    stored.write(tmp_path)
    path = tmp_path / stored.files[0]
    expected = stored.read(tmp_path)
    whole = path.read_bytes()
    data = bytearray(whole)
    for text in (b"invoice 070", b"invoice 149"):
        start = data.index(text) // 4096 * 4096
        data[start : start + 4096] = bytes(4096)
    path.write_bytes(data)
    intact = {
        key
        for key, record in expected.items()
        if (text := re.search(r"invoice \d+ ", repr(record)))
        and data.count(text[0].encode()) == whole.count(text[0].encode())  # a large record lies on several pages
    }
    assert len(intact) > 100
    assert stored.read(tmp_path).keys() >= intact


def test_a_damaged_index_hides_no_message(tmp_path, caplog):
    """``PRAGMA quick_check`` passes this file, in which two entries of the index lead to the same row."""
    MESSAGES.write(tmp_path)
    path, expected = tmp_path / "store.db", MESSAGES.read(tmp_path)
    flip(path, path.read_bytes().index(OTHER.octets + bytes((100, 100))) + 17)
    with closing(sqlite3.connect(path)) as connection:
        assert connection.execute("PRAGMA quick_check").fetchall() == [("ok",)]
    assert MESSAGES.read(tmp_path) == expected
    assert "nothing is lost" in caplog.text


@pytest.mark.parametrize("stored", KILLED, ids=str)
@pytest.mark.parametrize("at", [0, 35, 5000])
def test_damage_to_the_log_is_reported_and_the_log_is_kept(stored, at, tmp_path, caplog):
    stored.write(tmp_path)
    flip(log := next(tmp_path.glob("*-wal")), at)
    damaged = log.read_bytes()
    assert len(stored.read(tmp_path)) < 200
    assert "any others are lost" in caplog.text
    assert next(tmp_path.glob("*.damaged-wal")).read_bytes() == damaged


def test_deleted_messages_do_not_return_in_silence_if_the_log_is_missing(tmp_path, caplog):
    MESSAGES.write(tmp_path)
    with stores.opened_messages(tmp_path) as (store, _):
        store.write(Discard(1, OTHER, 100))
        assert store.flush(PATIENCE)
        files = snapshot(tmp_path)
    del files[tmp_path / "store.db-wal"]
    reset(tmp_path, files)
    MESSAGES.read(tmp_path)
    assert "finished ones may repeat" in caplog.text


@pytest.mark.parametrize(("stored", "table"), [(MESSAGES, "letters"), (JOBS, "jobs"), (JOBS, "contents")], ids=str)
def test_a_vanished_row_is_reported_once(stored, table, tmp_path, caplog):
    stored.write(tmp_path)
    execute(tmp_path / stored.files[0], f"PRAGMA secure_delete=ON; DELETE FROM {table} WHERE id = 108")
    assert stored.read(tmp_path) == stored.read(tmp_path)
    (warning,) = caplog.messages
    assert f"1 of 200 {stored.row} is lost" in warning


@both
@pytest.mark.parametrize("kind", ["another version", "another kind of file"])
def test_other_files_are_refused_untouched(stored, kind, tmp_path):
    if kind == "another version":
        stored.read(tmp_path)
        execute(tmp_path / stored.files[0], "UPDATE about SET value = 'v9 v9' WHERE key = 'version'")
    else:
        execute(
            tmp_path / stored.files[0], "CREATE TABLE jobs (a); CREATE TABLE letters (a); INSERT INTO jobs VALUES (1)"
        )
    files = snapshot(tmp_path)
    with pytest.raises(StoreError, match=kind):
        stored.read(tmp_path)
    assert snapshot(tmp_path) == files


def test_the_rows_of_a_store_that_is_the_content_of_a_job_are_no_jobs(tmp_path):
    JOBS.write(tmp_path)
    path = tmp_path / JOBS.files[0]
    other = path.read_bytes()
    path.unlink()
    with stores.opened_jobs(tmp_path) as book:
        for content in (other, b"small"):
            book.put("RENDER", pack_content((content,)), 0, 3, 0.0)
        book.commit()
    flip(path, path.read_bytes().rindex(b"invoice"))
    assert list(JOBS.read(tmp_path)) == [2]


def test_a_kill_at_any_step_of_a_repair_loses_nothing_more(tmp_path, monkeypatch):
    KILLED[1].write(tmp_path)
    flip(next(tmp_path.glob("*-wal")), 5000)
    moments = []
    with monkeypatch.context() as patch:
        for name in ("keep_copy", "sync_folder", "report_damage"):
            step = getattr(sqlite_file, name)
            patch.setattr(
                sqlite_file,
                name,
                lambda *args, step=step, **more: moments.append(snapshot(tmp_path)) or step(*args, **more),
            )
        expected = JOBS.read(tmp_path)
    assert (len(expected), len(moments)) == (150, 6)
    for files in moments:
        reset(tmp_path, files)
        assert JOBS.read(tmp_path) == expected


def test_a_repair_that_cannot_be_written_leaves_everything_for_the_next_start(tmp_path, caplog):
    KILLED[1].write(tmp_path)
    flip(next(tmp_path.glob("*-wal")), 5000)
    (tmp_path / "store.db.jobs-repair").mkdir()
    with pytest.raises(StoreError, match=r"is damaged .* Make room"):
        JOBS.read(tmp_path)
    (tmp_path / "store.db.jobs-repair").rmdir()
    assert len(JOBS.read(tmp_path)) == 150
    assert "any others are lost" in caplog.text


def test_messages_are_stored_after_damage_while_the_node_runs(tmp_path, caplog):
    """The store is larger than SQLite's cache."""
    path, reports = tmp_path / "store.db", []
    with stores.opened_messages(tmp_path) as (store, _):
        for number in range(1, 61):
            store.write(Keep(number, OTHER, 7, number, "", (b"invoice %02d" % number * 8000,), 86400.0))
    with stores.opened_messages(tmp_path) as (store, _):
        store.on_report = reports.append
        assert store.flush(PATIENCE)
        flip(path, path.read_bytes().index(b"invoice 30" * 400) // 4096 * 4096, 0xFF)  # never in the cache
        store.write(Keep(1, OTHER, 8, 61, "", (b"new",), 86400.0))
        store.write(Discard(2, OTHER, 32))
        assert store.flush(PATIENCE)
    assert reports[-1] == Persisted(2)
    assert "is damaged" in caplog.text
    assert list(MESSAGES.read(tmp_path)) == list(range(32, 62))


# -- earlier versions --------------------------------------------------------------------------------------------------


def write_former(stored, folder):
    """Add 200 records to a file of the last version without checksums."""
    sample = "jobs/version-1.jobs" if stored is JOBS else "compatibility/samples/0dfd30be/site/store/zyre-data/node.db"
    path = shutil.copyfile(TESTS / sample, folder / stored.files[0])
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE about SET value = ? WHERE key = 'owner'", (str(stores.OWN),))
        for number in range(10, 210):
            frames = pack_content(stores.content(number))
            if stored is JOBS:
                connection.execute(
                    "INSERT INTO jobs VALUES (?, 'RENDER', 0, 0, 3, 0, 0, 9, 9, x'', '', '', x'41')", (number,)
                )
                connection.execute("INSERT INTO contents VALUES (?, ?)", (number, frames))
            else:
                connection.execute(
                    "INSERT INTO letters VALUES (?, ?, '', ?, 9e999, 9e4, 7)", (OTHER.octets, number, frames)
                )
                connection.execute("REPLACE INTO streams VALUES (?, 7, ?)", (OTHER.octets, number + 1))
    return path


@both
def test_an_interrupted_conversion_is_repeated(stored, tmp_path, monkeypatch, caplog):
    def kill(tables):
        files.update(snapshot(tmp_path))
        raise OSError("killed")

    files = {}
    write_former(stored, tmp_path)
    with monkeypatch.context() as patch, pytest.raises(StoreError, match="killed"):  # noqa: PT012
        patch.setattr(SealedTables, "commit", kill)
        stored.read(tmp_path)
    reset(tmp_path, files)
    assert stored.read(tmp_path).keys() >= set(range(10, 210))
    assert not caplog.messages


def test_messages_that_version_2_took_for_expired_with_a_wrong_date_return(tmp_path):
    rows = ", ".join(f"(x'{OTHER}', 'G', x'00000000', {until}, 9e4, 9e4)" for until in (5, 9e9))
    execute(write_former(MESSAGES, tmp_path), f"INSERT INTO expired VALUES {rows}")
    (letter,) = (letter for letter in MESSAGES.read(tmp_path).values() if letter.group == "G")
    assert (letter.number, letter.left, letter.stream > 7) == (210, True, True)


@both
@pytest.mark.parametrize("count", [4, pytest.param(500, marks=FULL)])
def test_a_damaged_file_of_an_earlier_version_keeps_its_other_records(stored, count, tmp_path, caplog):
    """It has no checksums, so a changed value can pass."""
    path = write_former(stored, tmp_path)
    files, expected = snapshot(tmp_path), stored.read(tmp_path)
    for seed in range(count):
        reset(tmp_path, files)
        damage = damage_file(path, KINDS[seed % 3], random.Random(seed))
        damaged = path.read_bytes()
        caplog.clear()
        try:
            found = stored.read(tmp_path)
        except StoreError:  # without its schema, it may be some other file of the user
            assert (damage.start < 4096, path.read_bytes()) == (True, damaged), damage
            continue
        lost = len(expected) - len(found)
        assert lost <= 3 * stores.most_lost(damage), damage  # its rows are smaller
        assert not lost or "is damaged" in caplog.text, damage
        if damage.kind == "cut":
            changed = [key for key in found if found[key] != expected[key]]
            # SQLite pads the cut row with zeros. That cannot be noticed in the numbers after a message's content.
            assert len(changed) <= (stored is MESSAGES), damage
            assert all(found[key].content == expected[key].content for key in changed), damage
            assert not changed or "without checksums" in caplog.text, damage


def test_a_file_that_is_damaged_again_and_again_blames_the_disk(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.engine.storage.sqlite_file._MAX_REPAIRS", 1)
    with closing(SqliteFile(message_tables.FORMAT, str(tmp_path / "db"), timeout=PATIENCE)) as file:
        assert file.recover(Damaged("a bit has flipped"))
        with pytest.raises(StoreError, match="Replace the disk"):
            file.recover(Damaged("a bit has flipped"))
