"""A file is not replaced, renamed or deleted under a program that would be harmed by it. The change waits."""

import errno
import sqlite3
import subprocess
import sys
from contextlib import closing, contextmanager

import pytest

from tests.cli.command import Command
from tests.cli.conftest import place, port  # noqa: F401, fixtures
from tests.filemq.test_inbox import receive
from tests.share.hall import SteppedHall, content, fill, fill_at_once
from tests.support.nodes import until
from zyre.filemq.inbox import Inbox
from zyre.support.disk import leases
from zyre.support.disk.busy_files import FileBusy
from zyre.support.folders import in_use

pytestmark = [pytest.mark.lan, pytest.mark.skipif(sys.platform == "win32", reason="any open file waits on Windows")]

#: Statements that open the file ``path``, and whether it is then in use.
PROGRAMS = {
    "log": ("file = open(path, 'ab')", True),
    "mapped": ("import mmap\nwith open(path, 'r+b') as one: file = mmap.mmap(one.fileno(), 0)", True),
    "locked": ("import fcntl; file = open(path, 'rb'); fcntl.lockf(file, fcntl.LOCK_SH)", sys.platform == "linux"),
    "player": ("file = open(path, 'rb')", False),
}
CHANGES = {"deleted": {}, "changed": {"plan": b"newer"}, "renamed": {"moved": b"old"}}


@contextmanager
def here(statements, path):
    names = {"path": path}
    exec(statements, names)
    with closing(names["file"]):
        yield


@contextmanager
def elsewhere(statements, path):
    source = f"import sys; path = sys.argv[1]\n{statements}\nprint(flush=True); sys.stdin.read()"
    command = [sys.executable, "-c", source, path]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"\n"
        yield


@pytest.fixture(autouse=True)
def current_listing(monkeypatch):
    monkeypatch.setattr(in_use, "_MAX_LISTING_AGE", 0.0)


@pytest.fixture
def hall(tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as hall:
        yield hall


@pytest.fixture(params=["leases", "no leases"])
def drive(request, monkeypatch):
    if request.param == "no leases":
        monkeypatch.setattr(leases, "_libc", lambda: None)


def insert(path, item):
    with closing(sqlite3.connect(path, autocommit=True)) as database:
        database.execute("create table if not exists orders(item)")
        database.execute("insert into orders values (?)", (item,))


@pytest.mark.parametrize("where", [here, elsewhere])
@pytest.mark.parametrize("program", PROGRAMS)
def test_writers_and_locks_count_but_readers_do_not(program, where, drive, tmp_path):
    path, (statements, expected) = fill(tmp_path, {"plan": b"old"}) / "plan", PROGRAMS[program]
    with where(statements, path):
        assert in_use.is_in_use(path) == expected
    assert not in_use.is_in_use(path)


@pytest.mark.parametrize("where", [here, elsewhere])
@pytest.mark.parametrize("mode", ["ro", "rw"])
def test_an_idle_database_counts(mode, where, drive, tmp_path):
    insert(path := tmp_path / "orders", "tea")
    connect = f"import sqlite3; file = sqlite3.connect(f'file:{{path}}?mode={mode}', uri=True)"
    with where(f"{connect}; file.execute('select * from orders').fetchall()", path):
        assert in_use.is_in_use(path)
    assert not in_use.is_in_use(path)


def test_a_network_drive_that_refuses_leases_makes_no_file_wait(tmp_path, monkeypatch):
    monkeypatch.setattr(leases, "_is_network_drive", lambda device, second: True)
    monkeypatch.setattr(leases, "_with_lease", lambda *arguments: False)
    monkeypatch.setattr("ctypes.get_errno", lambda: errno.EAGAIN)
    insert(tmp_path / "orders", "tea")
    assert not in_use.is_in_use(tmp_path / "orders")


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_waits_for_a_writer_and_that_is_told(change, hall):
    a, b = hall.share("a", {"plan": b"old"}), hall.share("b")
    hall.until((b / "plan").exists)
    with (b / "plan").open("ab"):
        (a / "plan").unlink()
        fill(a, {**CHANGES[change], "other": b"goes on"})
        hall.until(lambda: hall.folders[1].status.waiting == ("plan",) and (b / "other").exists())
        assert (b / "plan").read_bytes() == b"old"
        assert not hall.folders[1].status.in_step
    hall.until(lambda: content(b) == content(a) and hall.folders[1].status.in_step)
    assert not hall.folders[1].status.problems


@pytest.mark.parametrize("change", CHANGES)
def test_a_film_plays_on_while_it_is_changed(change, hall):
    a, b = hall.share("a", {"plan": b"old", "other": b""}), hall.share("b")
    hall.until((b / "plan").exists)
    with (b / "plan").open("rb") as film:
        (a / "plan").unlink()
        fill(a, CHANGES[change])
        hall.until(lambda: content(b) == content(a))
        assert film.read() == b"old"


def test_a_file_that_is_opened_during_the_transfer_stays(hall):
    a, b = hall.share("a", {"plan": b"old"}), hall.share("b")
    hall.until((b / "plan").exists)
    fill(a, {"plan": b"newer"})
    hall.until(lambda: hall.folders[1]._keeper.is_waiting)
    with (b / "plan").open("ab") as log:
        hall.until(lambda: hall.folders[1].status.waiting)
        log.write(b" and mine")
    hall.until(lambda: sorted(content(a).values()) == sorted(content(b).values()) == [b"newer", b"old and mine"])


def test_rows_that_are_written_while_a_change_waits_are_kept(hall):
    a, b = hall.share("a"), hall.share("b")
    insert(a / "orders", "tea")
    hall.until((b / "orders").exists)
    with closing(sqlite3.connect(b / "orders", autocommit=True)) as database:
        insert(a / "orders", "milk")
        hall.until(lambda: hall.folders[1].status.waiting)
        database.execute("insert into orders values ('cake')")
    hall.until(lambda: content(a) == content(b) and len(content(a)) == 2)
    assert sorted((b"milk" in data, b"cake" in data) for data in content(a).values()) == [(False, True), (True, False)]


@pytest.mark.slow
def test_the_command_tells_of_the_waiting_and_goes_on(place, tmp_path):  # noqa: F811
    a, b = fill(tmp_path / "a", {"plan": b"old"}), fill(tmp_path / "b")
    with Command("share", a, "photos", *place), Command("share", b, "photos", *place) as receiver:
        receiver.wait_for("plan")
        with (b / "plan").open("ab"):
            fill_at_once(a, {"plan": b"newer"})
            assert receiver.wait_for("has it open") == f"plan cannot be written: {in_use.WAITS}"
        until(lambda: (b / "plan").read_bytes() == b"newer")


def test_a_subscription_waits_for_a_writer(tmp_path):
    with closing(Inbox(tmp_path)) as inbox:
        receive(inbox, b"old")
        with (tmp_path / "may.txt").open("ab"):
            with pytest.raises(FileBusy):
                receive(inbox, b"new")
            assert inbox.delete("may.txt") is None
            assert inbox.take_closed() == []
        (closed,) = inbox.take_closed()
        assert not inbox.delete(*closed).exists()


@pytest.mark.parametrize("change", ["deleted", "changed"])
@pytest.mark.parametrize("stays_open", [True, False])
def test_a_file_that_is_opened_right_after_the_check_stays(change, stays_open, drive, hall, monkeypatch):
    a, b = hall.share("a", {"plan": b"old", "other": b""}), hall.share("b")
    hall.until(lambda: content(a) == content(b))
    trash, logs = hall.folders[1]._keeper.disk.trash, []
    take = trash._take

    def open_and_take(*arguments):
        if not logs:
            # Without leases, zyre notices such a late program only by its writes.
            logs.append((b / "plan").open("ab", buffering=-1 if leases._libc() else 0))
            logs[0].write(b" and mine")
            if not stays_open:
                logs[0].close()
        return take(*arguments)

    monkeypatch.setattr(trash, "_take", open_and_take)
    (a / "plan").unlink()
    fill(a, CHANGES[change])
    hall.until(lambda: logs)
    hall.finish_changes()
    logs[0].close()
    expected = {b"", b"old and mine", *CHANGES[change].values()}
    hall.until(lambda: content(a) == content(b) and set(content(a).values()) == expected)
