"""The file of the message store: its owner, its lock, and damaged files. Its contents are tested in
tests/conformance."""

import os
import sqlite3
import stat
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest

from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.core.effects import Discard, Keep, Mark, Restored, StoredMessage
from zyre.engine.storage import durable_messages as store_module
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
        "letters SET until = 'text'",
        "letters SET number = 'text'",
        "letters SET groupname = x'00'",
        "letters SET peer = 7",
        "streams SET next = 'text'",
        "streams SET stream = -1",
    ],
)
def test_a_damaged_store_is_refused(store, tmp_path, damage):
    """SQLite keeps values of any type in any column. One of the wrong type once let open() wait forever."""
    store.open()
    store.write(Keep(1, OTHER, 7, 1, "", (b"x",), 60.0))
    assert store.flush(PATIENCE)
    close(store)
    execute(store, f"UPDATE {damage}")
    with pytest.raises(StoreError, match="cannot be read"):
        SqliteStore(tmp_path / "store.db", OWN).open()


@pytest.mark.parametrize("later", [[], [Mark(2, OTHER, 7, 1)]], ids=["regular stop", "killed after a commit"])
def test_messages_do_not_expire_when_the_clock_is_set(store, monkeypatch, later):
    """Regression test: small computers start with a wrong time, and get the right one from the network. After the next
    start of the node, messages from before that were decades old."""
    time_of_day = 0.0
    monkeypatch.setattr(store_module, "time", SimpleNamespace(time=lambda: time_of_day))
    store.open()
    store.write(Keep(1, OTHER, 7, 1, "", (b"x",), 3600.0))
    assert store.flush(PATIENCE)
    time_of_day = 1.8e9
    for change in later:
        store.write(change)
    assert store.flush(PATIENCE)
    if later:
        monkeypatch.setattr(store, "_follow_clock", lambda connection: 0.0)  # the process ends without closing the file
    close(store)
    (message,) = store.open().letters
    close(store)
    assert message.left > 3600 - PATIENCE


class Clocks:
    """The time of day and the monotonic clock, as the store reads them."""

    def __init__(self, monkeypatch):
        self.day, self.lived = 1.8e9, 1000.0
        monkeypatch.setattr(store_module, "time", SimpleNamespace(time=lambda: self.day))
        monkeypatch.setattr(store_module, "clock", SimpleNamespace(now=lambda: self.lived))
        monkeypatch.setattr(store_module, "_RETURN_INTERVAL", 0.01)

    def pass_time(self, seconds):
        self.day += seconds
        self.lived += seconds


@pytest.fixture
def clocks(monkeypatch):
    return Clocks(monkeypatch)


def run(store, *changes):
    """Open the store as a node does, which discards what has expired, make changes, and close it."""
    found = store.open().letters
    late = tuple(letter.number for letter in found if letter.left == 0)
    for change in (*((Discard(1, OTHER, 0, late),) if late else ()), *changes):
        store.write(change)
    assert store.flush(PATIENCE)
    close(store)
    return tuple(letter for letter in found if letter.left > 0)


DAY = 86400.0


def test_a_start_with_a_wrong_clock_loses_no_message(store, clocks):
    """Regression test: one start with a clock that was 40 days ahead deleted all messages as expired."""
    run(store, Keep(1, OTHER, 7, 1, "G", (b"x",), DAY))
    clocks.day += 40 * DAY
    assert run(store) == ()
    clocks.day -= 40 * DAY
    (message,) = run(store)
    assert (message.number, message.group, message.content) == (0, "G", (b"x",)), "it gets a new number"
    assert run(store, Keep(2, OTHER, 8, 2, "G", (b"x",), DAY)) == (message,), "it returns until it is stored again"
    assert [letter.number for letter in run(store)] == [2]


def test_a_message_returns_when_the_clock_is_set_while_the_node_runs(store, clocks):
    run(store, Keep(1, OTHER, 7, 1, "", (b"x",), DAY))
    clocks.day += 40 * DAY
    store.open()
    reports = []
    store.on_report = reports.append
    store.write(Discard(1, OTHER, 0, (1,)))
    assert store.flush(PATIENCE)
    clocks.day -= 40 * DAY
    until(lambda: len(reports) > 1)
    assert reports[1] == Restored((StoredMessage(OTHER, 0, "", (b"x",), DAY),), (), ())
    close(store)


@pytest.mark.parametrize("ever_right", [False, True])
def test_messages_from_a_start_in_the_past_do_not_expire_with_the_right_time(tmp_path, clocks, ever_right):
    """The clock of a computer without a battery begins in 1970, or at the time of its last shutdown."""
    store, right = SqliteStore(tmp_path / "store.db", OWN), clocks.day
    if ever_right:
        run(store)
    clocks.day = right - 3 * DAY if ever_right else 0.0
    run(store, Keep(1, OTHER, 7, 1, "", (b"x",), DAY))
    clocks.day = right
    assert [letter.left for letter in run(store)] == [DAY]
    clocks.pass_time(DAY / 2)
    assert [letter.left for letter in run(store)] == [DAY / 2]


def test_expired_messages_are_deleted_when_the_node_has_run_for_their_time_to_live(store, clocks):
    run(store, Keep(1, OTHER, 7, 1, "", (b"x",), DAY))
    clocks.day += 40 * DAY
    run(store)
    store.open()
    clocks.pass_time(DAY)
    close(store)
    clocks.day -= 40 * DAY
    assert run(store) == ()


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
