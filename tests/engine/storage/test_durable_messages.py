"""The file of the message store: its owner, its lock, and damaged files. Its contents are tested in
tests/conformance."""

import os
import sqlite3
import stat
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from tests.support.disk import needs_modes
from tests.support.patience import PATIENCE
from zyre.core.effects import Discard, Keep, Mark
from zyre.engine.storage import durable_messages as store_module
from zyre.engine.storage import message_tables
from zyre.engine.storage.downtime import Moment, downtime
from zyre.engine.storage.durable_messages import SqliteStore
from zyre.errors import StoreError
from zyre.identity import PeerId

OWN, OTHER = PeerId("0" * 32), PeerId("1" * 32)


def close(store):
    store.close()
    store.wait_closed(PATIENCE)


def execute(store, statement):
    """Change the file of a closed store, as another program would."""
    with closing(sqlite3.connect(store.path)) as connection, connection:
        connection.execute(statement)


@pytest.fixture
def store(tmp_path):
    """The store of the node OWN. Its file does not exist yet."""
    return SqliteStore(tmp_path / "store.db", OWN)


@needs_modes
def test_only_its_owner_can_read_the_file(store):
    store.open()
    close(store)
    assert stat.S_IMODE(os.stat(store.path).st_mode) == 0o600


@pytest.mark.slow
def test_only_one_node_can_open_the_file_and_a_refusal_leaves_it_locked(tmp_path):
    """A process loses all its POSIX locks on a file when it closes any descriptor of that file."""
    first, second = (SqliteStore(tmp_path / "store.db", OWN) for _ in range(2))
    first.open()
    with pytest.raises(StoreError, match="in use by another node"):
        second.open()
    program = "import sqlite3, sys; sqlite3.connect(sys.argv[1], timeout=0).execute('BEGIN IMMEDIATE')"
    other = subprocess.run(
        [sys.executable, "-c", program, first.path], capture_output=True, text=True, timeout=PATIENCE
    )
    assert "database is locked" in other.stderr
    close(first)
    second.open()
    close(second)


def test_the_file_belongs_to_one_node(store, tmp_path):
    store.open()
    close(store)
    with pytest.raises(StoreError, match=f"belongs to the node {OWN}, not to {OTHER}"):
        SqliteStore(tmp_path / "store.db", OTHER).open()


def test_a_store_that_was_killed_while_it_was_created_can_be_opened(store, tmp_path):
    """Regression test: version and owner were committed one after the other. With only the first, the store belonged to
    "the node None"."""
    store.open()
    close(store)
    execute(store, "DELETE FROM about WHERE key = 'owner'")
    store.open()
    close(store)
    with pytest.raises(StoreError, match=f"belongs to the node {OWN}"):
        SqliteStore(tmp_path / "store.db", OTHER).open()


@pytest.mark.parametrize("content", [b"no database at all" * 100, b"SQLite format 3\x00" + bytes(4000)])
def test_files_of_other_kinds_are_refused(tmp_path, content):
    (tmp_path / "store.db").write_bytes(content)
    with pytest.raises(StoreError, match=r"the store .*store\.db cannot be"):
        SqliteStore(tmp_path / "store.db", OWN).open()
    assert (tmp_path / "store.db").read_bytes() == content


def test_an_impossible_path_raises_an_error(tmp_path):
    for path in (tmp_path / "nowhere" / "store.db", tmp_path):
        with pytest.raises(StoreError, match="cannot be opened"):
            SqliteStore(path, OWN).open()


def test_files_of_other_versions_are_not_changed(store, tmp_path):
    store.open()
    close(store)
    execute(store, "UPDATE about SET value = '99' WHERE key = 'version'")
    with pytest.raises(StoreError, match="another version of zyre"):
        SqliteStore(tmp_path / "store.db", OWN).open()


@pytest.mark.parametrize(
    "damage",
    [
        "letters SET frames = x'000000ff'",
        "letters SET frames = x'0000000100000002ff'",
        "letters SET frames = 'text'",
        "letters SET ttl = 'text'",
        "letters SET number = 'text'",
        "letters SET groupname = x'00'",
        "letters SET peer = 7",
        "streams SET next = 'text'",
        "streams SET stream = -1",
    ],
)
def test_a_value_of_a_wrong_type_is_damage(store, caplog, damage):
    """SQLite keeps values of any type in any column. One of the wrong type once let open() wait forever."""
    store.open()
    store.write(Keep(1, OTHER, 7, 1, "", (b"x",), 60.0))
    store.write(Discard(2, OTHER, 1))
    assert store.flush(PATIENCE)
    close(store)
    execute(store, f"UPDATE {damage}")
    restored = store.open()
    close(store)
    assert (len(restored.letters), restored.streams) == (damage.startswith("streams"), ((OTHER, 7, 2),))
    assert "store.db is damaged" in caplog.text


DAY, TODAY = 86400.0, 1.8e9


@pytest.fixture
def run(store, monkeypatch):
    """Opens the store at a moment, makes changes, and returns the remaining times that it had."""

    def run(moment, *changes, seconds=0.0):
        monkeypatch.setattr(store_module, "this_moment", lambda: moment)
        monkeypatch.setattr(store_module, "clock", SimpleNamespace(now=lambda: moment.uptime))
        found = store.open().letters
        for change in changes:
            store.write(change)
        assert store.flush(PATIENCE)
        moment = moment._replace(uptime=moment.uptime + seconds)
        close(store)
        return [letter.left for letter in found]

    return run


@pytest.mark.parametrize("boots", ["aa", "ab", ("", "")], ids=["same boot", "restarted computer", "unknown boot"])
@pytest.mark.parametrize("wrong", [-TODAY, -3 * DAY, 40 * DAY])
@pytest.mark.parametrize("is_first_wrong", [True, False])
def test_a_wrong_date_lets_no_message_expire(run, boots, wrong, is_first_wrong):
    dates = [(False, TODAY + wrong), (True, TODAY)][:: 1 if is_first_wrong else -1]
    run(Moment(*dates[0], 50.0, boots[0]), Keep(1, OTHER, 7, 1, "", (b"x",), DAY))
    (left,) = run(Moment(*dates[1], 60.0, boots[1]))
    assert DAY - 60 <= left <= DAY


@pytest.mark.parametrize(
    "later",
    [
        Moment(False, 0.0, 2 * DAY, "a"),
        Moment(True, TODAY + 2 * DAY, 9.0, "b"),
        Moment(False, TODAY + 2 * DAY, DAY, "b"),
    ],
)
def test_messages_expire_by_time_that_has_certainly_passed(run, later, caplog):
    run(Moment(True, TODAY, 50.0, "a"), Keep(1, OTHER, 7, 1, "", (b"x",), DAY))
    assert run(later) == [0.0]
    assert "have expired since the last run (1)" in caplog.text


def test_messages_expire_on_a_computer_that_always_starts_in_1970(run):
    run(Moment(False, 0.0, 0.0, "a"), Keep(1, OTHER, 7, 1, "", (b"x",), DAY))
    assert [run(Moment(False, 0.0, 0.0, boot), seconds=DAY / 2) for boot in "bcd"] == [[DAY], [DAY / 2], [0.0]]


def test_many_changes_need_few_commits(store):
    """The node never waits for the disk, and many changes are written at once."""
    store.open()
    reports = []
    store.on_report = reports.append
    for number in range(1, 3001):
        store.write(Keep(number, OTHER, 7, number, "", (b"x",), 60.0))
    assert store.flush(PATIENCE)
    close(store)
    assert len(reports) < 1500


def test_a_message_is_replaced_or_discarded_by_its_number(store):
    assert store.flush(0.0), "before its opening, a store has nothing to wait for"
    store.open()
    for stream, number in ((7, 1), (7, 2), (7, 3), (8, 3)):
        store.write(Keep(1, OTHER, stream, number, "", (b"x",), DAY))
    store.write(Discard(2, OTHER, 0, (2,)))
    store.write(Mark(3, OTHER, 5, 9))
    close(store)
    with closing(sqlite3.connect(store.path)) as connection:
        assert connection.execute("SELECT stream, number FROM letters ORDER BY number").fetchall() == [(7, 1), (8, 3)]
    assert store.open().taken == ((OTHER, 5, 9),)
    close(store)


@pytest.mark.parametrize(("about", "left"), [([], 990.0), ([("time", str(TODAY - 60))], 950.0)])
def test_messages_of_an_earlier_version_lose_only_the_time_that_has_certainly_passed(about, left, monkeypatch):
    monkeypatch.setattr(message_tables, "this_moment", lambda: Moment(False, TODAY, 10.0, "boot"))
    peer, frames, tables = OTHER.octets, bytes(4), Mock(is_draft=True)
    former = {
        "about": about,
        "taken": [],
        "streams": [(b"damaged", 7, 1)],
        "letters": [(peer, 5, "", frames, TODAY + 900, 1000.0)],
        "expired": [(peer, "", frames, TODAY + seconds, 1000.0, 0) for seconds in (0, 20, 30)],
    }
    message_tables._upgrade(former.get, tables)
    rows = [call.args[1] for call in tables.write.call_args_list if call.args[0] is message_tables.LETTERS]
    assert [(row[3], row[5]) for row in rows] == [(5, left), (6, 20.0), (7, 30.0)]


@pytest.mark.parametrize(("boot", "seconds"), [("same", 0.0), ("next", 60.0)])
def test_a_synchronised_date_measures_the_downtime_only_across_a_boot(boot, seconds):
    assert downtime(Moment(True, TODAY, 5.0, "same"), Moment(True, TODAY + 60, 5.0, boot)) == seconds
