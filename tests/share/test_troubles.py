"""Shared folders of real nodes in the situations that other tools are known to handle badly."""

import errno
import os
import shutil
import threading
import time
from contextlib import contextmanager
from unittest.mock import Mock

import pytest
import watchfiles

from tests.share.hall import MIB, content, fill, fill_at_once, never_resting
from tests.support.disk import needs_links, needs_raw_names
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.errors import RequestTimeout
from zyre.share import fetching, watching
from zyre.share import folder as folder_module
from zyre.share.disk import Disk
from zyre.share.fetching_pieces import PieceFetcher
from zyre.share.own_node import Members
from zyre.share.wire import SERVICE
from zyre.support.folders.marks import CONTROL

pytestmark = pytest.mark.lan


def equal(*folders):
    first, *others = map(content, folders)
    return all(other == first for other in others)


def test_a_file_becomes_a_folder_and_a_folder_a_file(hall):
    a, b = hall.share("a", {"trip/1.jpg": b"1", "notes": b"file"}), hall.share("b")
    hall.until(lambda: len(content(b)) == 2)
    (a / "notes").unlink()
    shutil.rmtree(a / "trip")
    fill(a, {"notes/may.txt": b"may", "trip": b"file now"})
    hall.until(lambda: content(b) == {"notes/may.txt": b"may", "trip": b"file now"})
    shutil.rmtree(b / "notes")
    (b / "notes").write_bytes(b"again")
    hall.until(lambda: content(a) == content(b) == {"notes": b"again", "trip": b"file now"})


def test_a_renamed_folder_does_not_travel_again(hall, monkeypatch):
    monkeypatch.setattr(os, "link", Mock(side_effect=OSError))  # as on FAT, where only a rename avoids a copy
    files = {f"old/deep/{number}": b"%d" % number * 100 for number in range(60)}
    a, b = hall.share("a", files | {"old/film": os.urandom(2 * MIB)}), hall.share("b")
    hall.until(lambda: equal(a, b))
    received, inode = hall.folders[1].status.received, (b / "old" / "film").stat().st_ino
    (a / "old").rename(a / "new")
    hall.until(lambda: equal(a, b) and not (b / "old").exists())
    assert hall.folders[1].status.received == received
    assert (b / "new" / "film").stat().st_ino == inode, "it was copied"


def test_a_later_change_wins_although_its_clock_is_hours_behind(hall, tmp_path):
    fill(tmp_path / "a", {"plan": b"from the future"}, time.time() + 5 * 3600)
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: content(b))
    fill(b, {"plan": b"changed later"}, time.time() - 4 * 3600)  # also looks restored, so the other one is kept
    hall.until(lambda: content(a).get("plan") == b"changed later" and content(b) == content(a))


def test_editors_that_replace_a_file_by_rename_cause_no_conflict(hall):
    a, b = hall.share("a", {"plan": b"0"}), hall.share("b")
    hall.until(lambda: equal(a, b))
    for number in range(1, 6):
        here, there = (a, b) if number % 2 else (b, a)
        (here / ".plan.new").write_bytes(b"%d" % number)
        (here / "plan").rename(here / "plan~")
        (here / ".plan.new").rename(here / "plan")
        (here / "plan~").unlink()
        hall.until(lambda there=there, number=number: content(there) == {"plan": b"%d" % number})


@contextmanager
def growing(path, data, interval):
    """Append ``data`` to a file every ``interval`` seconds, until the block ends."""
    stop = threading.Event()

    def write():
        with open(path, "ab", buffering=0) as file:
            while not stop.wait(interval):
                file.write(data)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        stop.set()
        writer.join()


@pytest.mark.slow
def test_a_file_that_changes_all_the_time_does_not_hold_up_others(hall):
    a, b = hall.share("a"), hall.share("b")
    with growing(a / "log", b"line\n" * 1000, 0.02):
        until((a / "log").exists)
        (a / "other").write_bytes(b"1")
        until((b / "other").exists)
    until(lambda: equal(a, b))


@pytest.mark.full
@pytest.mark.parametrize("unplugged", [0, 1])
def test_a_drive_is_unplugged_during_a_transfer(hall, tmp_path, monkeypatch, unplugged):
    write, has_begun, is_unplugged = fetching.write_sparse, threading.Event(), threading.Event()

    def write_sparse(file, offset, data):
        if offset > MIB:  # the transfer must not be over before
            has_begun.set()
            is_unplugged.wait(PATIENCE)
        write(file, offset, data)

    monkeypatch.setattr(fetching, "write_sparse", write_sparse)
    a, b = hall.share("a", {"film": os.urandom(60 * MIB), "small": b"1"}), hall.share("b")
    assert has_begun.wait(PATIENCE)
    drive, folder = (a, b)[unplugged], hall.folders[unplugged]
    drive.rename(tmp_path / "drive")
    is_unplugged.set()
    drive.mkdir()
    folder.scan()
    until(lambda: folder.status.held)
    assert list(drive.iterdir()) == []
    drive.rmdir()
    (tmp_path / "drive").rename(drive)
    until(lambda: equal(a, b))
    assert content(a).keys() == {"film", "small"}


@pytest.mark.slow
def test_a_file_that_returns_while_it_is_missed_is_fetched_at_once(hall, monkeypatch):
    """A peer had no piece of a film, because its drive was gone. It told of its return before this answer was used. The
    film then counted as missing for half a minute."""
    monkeypatch.setattr(folder_module, "_POLL_INTERVAL", 100 * PATIENCE)
    fetch, is_asked, has_returned = fetching.Fetcher._fetch_piece, threading.Event(), threading.Event()

    def fetch_piece(self, version, number):
        if has_returned.is_set():
            return fetch(self, version, number)
        is_asked.set()
        has_returned.wait(PATIENCE)
        return b"", b""

    monkeypatch.setattr(fetching.Fetcher, "_fetch_piece", fetch_piece)
    a, b = hall.share("a", {"film": os.urandom(2 * MIB)}), hall.share("b")
    assert is_asked.wait(PATIENCE)
    (a / "news").write_bytes(b"1")
    until((b / "news").exists)
    has_returned.set()
    until(lambda: equal(a, b))


@pytest.mark.slow
def test_a_drive_that_was_connected_again_is_watched_again(hall, tmp_path, monkeypatch):
    """The system reported changes only of the former drive, so they were found up to a minute later."""
    monkeypatch.setattr(folder_module, "_WATCHED_SCAN_INTERVAL", 100 * PATIENCE)
    a, b = hall.share("a"), hall.share("b")
    until(lambda: hall.folders[0]._watcher.is_watching)
    a.rename(tmp_path / "drive")
    hall.folders[0].scan()
    until(lambda: hall.folders[0].status.held)
    shutil.copytree(tmp_path / "drive", a)
    until(lambda: not hall.folders[0].status.held and hall.folders[0]._watcher.is_watching)
    (a / "new").write_bytes(b"new")
    until(lambda: content(b) == {"new": b"new"})


@pytest.mark.slow
@needs_raw_names
def test_a_name_in_an_old_encoding_delays_no_other_file(hall, monkeypatch):
    """The system's reports ended, so all files arrived half a minute later."""
    monkeypatch.setattr(folder_module, "_WATCHED_SCAN_INTERVAL", 100 * PATIENCE)
    monkeypatch.setattr(watching, "_MAX_RESTART_DELAY", 100 * PATIENCE)
    a, b = hall.share("a"), hall.share("b")
    until(lambda: hall.folders[0]._watcher.is_watching)
    name = os.fsdecode(b"caf\xe9.txt")
    for path in (name, "new"):
        (a / path).write_bytes(b"1")
        until((b / path).exists)
        until(lambda: hall.folders[0]._watcher.is_watching)


@pytest.mark.slow
def test_a_change_before_the_folder_is_watched_is_found_soon(hall, monkeypatch):
    """The first scan was over, and the system did not report changes yet. So the file was found a minute later."""
    watch, is_changed = watchfiles.watch, threading.Event()

    def watch_late(*places, **options):
        is_changed.wait(PATIENCE)
        yield from watch(*places, **options)

    monkeypatch.setattr(watchfiles, "watch", watch_late)
    monkeypatch.setattr(folder_module, "_WATCHED_SCAN_INTERVAL", 100 * PATIENCE)
    a = hall.share("a")
    until(lambda: hall.folders[0]._keeper.scan_seconds)
    (a / "new").write_bytes(b"new")
    is_changed.set()
    until(lambda: hall.folders[0].status.files == 1)


@pytest.mark.not_on_windows("cannot play the system that allows these names")
def test_names_that_one_system_forbids_return_unchanged(hall, monkeypatch):
    a = hall.share("a")
    monkeypatch.setattr(folder_module, "forbids_characters", lambda folder: True)
    monkeypatch.setattr(folder_module, "_folds", lambda path: True)
    b = hall.share("b")
    fill_at_once(a, {"trip/12:30.txt": b"1", "File": b"2", "file": b"3"})
    hall.until(lambda: len(content(b)) == 3)
    assert content(b)["trip/12%3A30.txt"] == b"1"
    (b / "trip" / "12%3A30.txt").write_bytes(b"changed")
    hall.until(lambda: content(a)["trip/12:30.txt"] == b"changed")
    assert len(content(a)) == len(content(b)) == 3


@pytest.mark.parametrize("ignores_case", [pytest.param(False, marks=pytest.mark.only_on_linux("ignores case")), True])
@pytest.mark.not_under_wine("ignores a rename that changes only the case")
def test_a_name_changes_only_its_case(hall, monkeypatch, ignores_case):
    a = hall.share("a", {"Plan.txt": b"1"})
    monkeypatch.setattr(folder_module, "_folds", lambda path: ignores_case)
    b = hall.share("b")
    hall.until(lambda: equal(a, b))
    (a / "Plan.txt").rename(a / "plan.txt")
    hall.until(lambda: content(b) == {"plan.txt": b"1"})
    (b / "plan.txt").rename(b / "PLAN.txt")
    hall.until(lambda: content(a) == {"PLAN.txt": b"1"})
    assert content(a) == content(b)


@pytest.mark.parametrize("files", [{}, {"draft": b"1"}], ids=["new", "renamed"])
def test_a_file_that_is_moved_at_the_moment_of_its_arrival_does_not_return(hall, monkeypatch, files):
    """Regression test: the node believed that it had not written the file, and fetched it again."""
    a, b = hall.share("a", files), hall.share("b")
    hall.until(lambda: content(b) == files)
    replace = Disk._replace

    def replace_and_move(disk, source, target):
        was_copied = replace(disk, source, target)
        if target == str(b / "order"):
            monkeypatch.setattr(Disk, "_replace", replace)
            os.rename(target, b / "done")
        return was_copied

    monkeypatch.setattr(Disk, "_replace", replace_and_move)
    if files:
        (a / "draft").rename(a / "order")
    else:
        fill_at_once(a, {"order": b"1"})
    hall.until(lambda: content(a) == content(b) == {"done": b"1"})


@needs_raw_names
def test_a_name_that_is_no_text_may_be_in_a_conflict(hall, tmp_path):
    name = os.fsdecode(b"caf\xe9.txt")
    for number, node in enumerate("ab"):
        fill(tmp_path / node, {name: node.encode()}, 1_777_637_000 + number)
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: equal(a, b) and len(content(a)) == 2)
    assert content(a)[name] == b"b"
    assert hall.folders[0].next(PATIENCE) == (f"{name[:-4]} (a, 2026-05-01 12.03).txt", "conflict", "a", True)
    assert hall.folders[0].next(PATIENCE) == (name, "changed", "b", False)


def test_a_drive_that_is_connected_after_the_start_deletes_nothing(hall, tmp_path):
    """The program started before the drive was mounted, and got all files from the others. Then the drive appeared, and
    the files that it lacked were deleted everywhere."""
    a, b = hall.share("a"), hall.share("b")
    (a / "old").write_bytes(b"1")
    hall.until(lambda: equal(a, b))
    hall.folders[0].close()
    a.rename(tmp_path / "drive")
    (b / "new").write_bytes(b"2")
    hall.share("a")
    hall.until(lambda: content(a).keys() == {"old", "new"})
    a.rename(tmp_path / "mount point")
    (tmp_path / "drive").rename(a)
    hall.folders[2].scan()
    hall.until(lambda: "not the folder that was shared" in hall.folders[2].status.held)
    assert content(b).keys() == {"old", "new"}
    hall.folders[2].close()
    hall.share("a")
    hall.until(lambda: content(a).keys() == {"old", "new"})


@needs_links
def test_a_link_with_the_name_of_a_file_is_reported_and_nothing_is_fetched(hall):
    """The file was fetched again and again, without a pause."""
    a, b = hall.share("a"), hall.share("b")
    (b / "latest").symlink_to("nowhere")
    (a / "latest").write_bytes(b"1")
    hall.until(lambda: "a symbolic link" in hall.folders[1].status.problems.get("latest", ""))
    assert not hall.folders[1].status.received
    (b / "latest").unlink()
    hall.until(lambda: equal(a, b) and not hall.folders[1].status.problems)


@pytest.mark.slow
def test_a_file_that_is_being_written_is_not_fetched_in_vain(hall):
    """While a program wrote a file on one node, the version of the other node travelled several times a second."""
    a, b = hall.share("a"), hall.share("b")
    (a / "disk.img").write_bytes(b"first")
    until(lambda: equal(a, b))
    with never_resting(hall.folders[1], "disk.img"), growing(b / "disk.img", b"b", 0.1):
        (a / "disk.img").write_bytes(b"second")
        (a / "other").write_bytes(b"")
        until((b / "other").exists)
        received = hall.folders[1].status.received
        (a / "last").write_bytes(b"")
        until((b / "last").exists)
        assert hall.folders[1].status.received == received
    until(lambda: len(content(a)) == 4 and equal(a, b))


@pytest.mark.slow
def test_of_a_file_that_changes_during_its_transfer_nothing_stays(hall, monkeypatch):
    """The parts of all its earlier versions filled the disk."""
    fetch, begun, changed = PieceFetcher.fetch, threading.Event(), threading.Event()

    def fetch_slowly(self, peer, version, number):
        if number:
            begun.set()
            changed.wait(PATIENCE)
        return fetch(self, peer, version, number)

    monkeypatch.setattr(PieceFetcher, "fetch", fetch_slowly)
    a, b = hall.share("a"), hall.share("b")
    (a / "film").write_bytes(os.urandom(3 * MIB))
    assert begun.wait(PATIENCE)
    until(lambda: list((b / CONTROL).glob("*.pieces")))
    first = list((b / CONTROL).glob("*.pieces"))
    (a / "film").write_bytes(os.urandom(3 * MIB))
    until(lambda: hall.folders[0].status.coming == 0 and not any(path.exists() for path in first))
    changed.set()
    until(lambda: equal(a, b))
    until(lambda: not [*(b / CONTROL).glob("*.part"), *(b / CONTROL).glob("*.pieces")])


def test_a_disk_with_room_for_one_of_two_equal_files_gets_one(hall, monkeypatch):
    """The content was fetched without end, and none of the two files arrived."""
    for method in ("copy", "duplicate"):
        monkeypatch.setattr(Disk, method, Mock(side_effect=OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))))
    a = hall.share("a", {"1": b"same", "2": b"same"})
    hall.until(lambda: hall.folders[0].status.files == 2)
    b = hall.share("b")
    hall.until(lambda: len(content(b)) == 1 and len(hall.folders[1].status.problems) == 1)
    assert len(content(a)) == 2


def test_small_files_arrive_over_a_slow_link(hall, monkeypatch):
    """Below 500 kbit/s, the reply with many small files took longer than its timeout, again and again."""
    request = Members.request

    def request_slowly(self, peer, question, timeout, *rest):
        if question.do == "small" and len(question.digests) > 3:
            raise RequestTimeout(SERVICE, peer, timeout)
        return request(self, peer, question, timeout, *rest)

    monkeypatch.setattr(Members, "request", request_slowly)
    a, b = hall.share("a"), hall.share("b")
    fill(a, {str(number): os.urandom(50_000) for number in range(20)})
    hall.until(lambda: len(content(b)) == 20 and equal(a, b))


@pytest.mark.not_on_windows("cannot set the time of an open file")
def test_a_byte_that_changes_before_a_film_is_complete_is_fetched_again(hall, tmp_path, monkeypatch):
    """The damaged film was shared under the hash of the right one."""
    write = fetching.write_at
    changed = []

    def write_at(file, offset, data):
        write(file, offset, data)
        if str(file.name).endswith(".pieces") and offset and not changed:
            changed.extend((tmp_path / "b" / CONTROL).glob("*.part"))
            with open(changed[0], "r+b") as part:
                part.write(b"changed")

    monkeypatch.setattr(fetching, "write_at", write_at)
    a, b = hall.share("a"), hall.share("b")
    fill_at_once(a, {"film": os.urandom(4 * MIB)})
    hall.until(lambda: (b / "film").exists())
    assert changed
    assert (b / "film").read_bytes() == (a / "film").read_bytes()


def test_a_file_that_has_the_name_of_an_ignored_folder_gets_advice(hall):
    hall.share("a", {"logs": b"1"})
    b = hall.share("b", {".zyreignore": b"logs/\n", "logs/today": b"2"})
    hall.until(lambda: "Rename one of the two" in hall.folders[1].status.problems.get("logs", ""))
    assert (b / "logs/today").read_bytes() == b"2"
