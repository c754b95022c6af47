"""Folders that are published and copied over real sockets, also with peers that behave like the C implementation."""

import os
import shutil
import subprocess
import sys
from contextlib import contextmanager, suppress
from unittest.mock import Mock

import pytest

import zyre
import zyre.filemq
from tests.filemq.whole_files import put
from tests.support.disk import needs_raw_names
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.filemq.folder import Scan
from zyre.filemq.inbox import Inbox
from zyre.support.disk.drives import DriveFolder

ANY = "tcp://127.0.0.1:*"


@pytest.fixture
def source(tmp_path):
    folder = tmp_path / "source"
    (folder / "photos").mkdir(parents=True)
    (folder / "notes.txt").write_text("hello")
    (folder / "photos" / "größe 1").write_bytes(b"x" * 2_500_000)
    (folder / "empty").touch()
    (folder / ".hidden").write_text("private")
    (folder / "link").symlink_to(folder / "notes.txt")
    return folder


@pytest.fixture
def copy(tmp_path):
    return tmp_path / "copy"


@contextmanager
def copying(source, *arguments, **options):
    with (
        zyre.filemq.publish(source, ANY, interval=0.02) as publisher,
        zyre.filemq.subscribe(publisher.endpoint, *arguments, **options) as subscriber,
    ):
        yield publisher, subscriber


def files(folder):
    return {
        path.relative_to(folder).as_posix(): path.read_bytes()
        for path in folder.rglob("*")
        if path.is_file() and not path.is_symlink() and not path.name.startswith(".")
    }


def until_equal(source, copy, subscriber):
    def are_equal():
        with suppress(FileNotFoundError, PermissionError):  # a file may vanish, or on Windows be replaced just now
            return files(source) == files(copy)

    until(are_equal, f"a complete copy ({subscriber.problem})")


def test_a_copy_follows_the_folder(source, copy):
    with copying(source, copy) as (publisher, subscriber):
        until_equal(source, copy, subscriber)
        assert {subscriber.next(PATIENCE).name for _ in range(3)} == set(files(source))
        put(source / "notes.txt", "hi")
        (source / "photos" / "größe 1").unlink()
        (source / "photos" / "new").mkdir()
        put(source / "photos" / "new" / "b", "b")
        until_equal(source, copy, subscriber)
        changes = {(change.kind, change.name) for change in (subscriber.next(PATIENCE) for _ in range(3))}
        assert changes == {("updated", "notes.txt"), ("updated", "photos/new/b"), ("deleted", "photos/größe 1")}
        assert publisher.clients == 1
    assert list(subscriber) == [], "a closed subscription has no more changes"


def test_only_differences_are_sent_after_a_pause(source, copy):
    with zyre.filemq.publish(source, ANY, interval=0.02) as publisher:
        with zyre.filemq.subscribe(publisher.endpoint, copy) as subscriber:
            until_equal(source, copy, subscriber)
        (source / "notes.txt").unlink()
        put(source / "later", "later")
        (copy / "own").write_text("not from the server")
        with zyre.filemq.subscribe(publisher.endpoint, copy) as subscriber:
            assert {subscriber.next(PATIENCE).name for _ in range(2)} == {"later", "notes.txt"}
            assert files(copy) == {**files(source), "own": b"not from the server"}
            assert subscriber.next(0.1) is None


@pytest.mark.full
def test_a_restarted_publisher_is_found_again(source, copy):
    with zyre.filemq.publish(source, ANY, interval=0.02) as publisher:
        subscriber = zyre.filemq.subscribe(publisher.endpoint, copy)
        until_equal(source, copy, subscriber)
    with subscriber:
        (source / "notes.txt").write_text("after the restart")
        with zyre.filemq.publish(source, publisher.endpoint, interval=0.02):
            until_equal(source, copy, subscriber)
            assert subscriber.problem == ""


def test_a_missing_drive_is_not_a_deletion(source, copy):
    with copying(source, copy) as (publisher, subscriber):
        until_equal(source, copy, subscriber)
        content = files(copy)
        source.rename(source.with_name("elsewhere"))
        until(lambda: publisher.statistics().get("unreadable folder", 0) > 2)
        assert files(copy) == content


@pytest.mark.parametrize("place", ["", "photos"])
def test_an_unmounted_drive_is_not_a_deletion(tmp_path, monkeypatch, place):
    """Its mount point stays, as an empty folder. All subscribers deleted their copies."""
    source, copy = tmp_path / "source", tmp_path / "copy"
    (source / "photos").mkdir(parents=True)
    (source / "photos" / "a").write_text("a")
    drive, stat = source / place, os.lstat
    is_out = False

    def stat_on_drive(path, **options):
        about = stat(path, **options)
        return os.stat_result((*about[:2], 77, *about[3:])) if is_out and str(path) == str(drive) else about

    monkeypatch.setattr(os, "lstat", stat_on_drive)
    monkeypatch.setattr(DriveFolder, "is_here", property(lambda self: not (is_out and self.path == drive)))
    with copying(source, copy) as (publisher, subscriber):
        until_equal(source, copy, subscriber)
        is_out = True
        (source / "photos" / "a").unlink()
        (tmp_path / "source" / "later").write_text("later")
        if place:
            until((copy / "later").exists)
        else:
            until(lambda: publisher.statistics().get("unreadable folder", 0) > 3)
        assert (copy / "photos" / "a").read_text() == "a"


@needs_raw_names
def test_a_name_that_cannot_be_published_is_logged_once(source, caplog):
    (source / os.fsdecode(b"caf\xe9.txt")).touch()
    with zyre.filemq.publish(source, ANY, interval=0.01) as publisher:
        until(lambda: publisher.statistics()["skipped in folder"] and caplog.messages)
    (message,) = [message for message in caplog.messages if "caf" in message]
    assert message.endswith("(the name is not UTF-8, so rename it)")


def test_the_default_port_may_be_in_use(source):
    """The first node of each computer has it."""
    with zyre.filemq.publish(source) as first, zyre.filemq.publish(source) as second:
        assert first.endpoint != second.endpoint


def test_a_folder_that_is_published_and_subscribed_to_comes_to_rest(source):
    before = {source / name: (source / name).stat().st_mtime_ns for name in files(source)}
    with copying(source, source) as (_, subscriber):
        for _ in before:
            assert subscriber.next(PATIENCE) is not None
        assert {path: path.stat().st_mtime_ns for path in before} == before


def test_a_deleted_file_may_be_kept(source, copy):
    with copying(source, copy, "/photos", keep_deleted=True) as (_, subscriber):
        assert subscriber.next(PATIENCE).name == "größe 1"
        (source / "photos" / "größe 1").unlink()
        put(source / "photos" / "next", "2")
        assert subscriber.next(float("inf")).name == "next"
        assert subscriber.next(-1.0) is None
        assert set(files(copy)) == {"größe 1", "next"}


def test_wrong_calls_are_explained(source, tmp_path):
    with pytest.raises(zyre.UsageError, match="no such folder"):
        zyre.filemq.publish(tmp_path / "missing", ANY)
    with pytest.raises(zyre.UsageError, match="must begin with '/'"):
        zyre.filemq.publish(source, ANY, "photos")
    with pytest.raises(zyre.UsageError, match="must be above 0"):
        zyre.filemq.publish(source, ANY, interval=0)
    with pytest.raises(zyre.InvalidEndpoint):
        zyre.filemq.subscribe("tcp://*:5670", tmp_path / "copy")
    with pytest.raises(zyre.InvalidEndpoint, match="host name that ZeroMQ cannot use"):
        zyre.filemq.subscribe("tcp://räder.example:5670", tmp_path / "copy")
    with zyre.filemq.subscribe("tcp://127.0.0.1:1", tmp_path / "lonely") as subscriber:
        assert subscriber.problem == "no server answered at tcp://127.0.0.1:1"
    with copying(source, tmp_path / "copy") as (publisher, _):
        with pytest.raises(zyre.AddressInUse):
            zyre.filemq.publish(source, publisher.endpoint)
        with pytest.raises(zyre.UsageError, match="another subscription"):
            zyre.filemq.subscribe(publisher.endpoint, tmp_path / "copy")


def test_a_listing_takes_steps_and_fails_if_its_drive_goes(tmp_path):
    (folder := tmp_path / "drive").mkdir()
    for number in range(1200):
        (folder / str(number)).touch()
    scan, interrupted = Scan(folder, "/"), Scan(folder, "/")
    assert [scan.step() for _ in range(3)] == [False, False, True]
    assert len(scan.files) == 1200
    assert [interrupted.step(), interrupted.step()] == [False, False]
    folder.rename(tmp_path / "elsewhere")
    for failing in (interrupted, Scan(folder, "/")):
        with pytest.raises(OSError):
            failing.step()


@pytest.mark.parametrize("error", [PermissionError(13, "no"), FileNotFoundError(2, "deleted")])
def test_a_listing_names_unreadable_folders_and_files_but_not_deleted_ones(source, monkeypatch, error):
    (source / "locked").touch()
    entries, lstat, failing = os.listdir(source), os.lstat, Mock(side_effect=error)
    monkeypatch.setattr(os, "lstat", lambda path: (failing if path.endswith("locked") else lstat)(path))
    monkeypatch.setattr(os, "listdir", Mock(side_effect=[entries, error, error, error]))
    scan = Scan(source, "/")
    assert scan.step()
    monkeypatch.undo()
    assert scan.files.keys() == {"/notes.txt", "/empty"}
    names = ["locked", "photos"] if isinstance(error, PermissionError) else []
    assert sorted(name for name, why in scan.walk.left_out.items() if why == error.strerror) == names
    assert {name for name in scan.unseen if "/." not in name and name.isascii()} == {
        f"/{name}" for name in (*({"link"} & set(entries)), *names)
    }


def test_an_inbox_survives_a_damaged_list(tmp_path):
    for text in ("", "[]", "{", '{"a": 1}', '{"a": [1, 2, 3]}', '{"a": ["x", 2, "3"]}', '{"../a": [1, 2, "3"]}'):
        (tmp_path / ".zyre-filemq.json").write_text(text)
        inbox = Inbox(tmp_path)
        inbox.refresh()
        assert inbox.digests == {}
        inbox.close()


def test_a_deletion_finds_its_folder_deleted_or_in_use(tmp_path):
    inbox = Inbox(tmp_path)
    for name in ("a/b/gone.txt", "a/kept.txt", "c/d/gone.txt"):
        inbox.complete(name, "")
    shutil.rmtree(tmp_path / "c")
    assert inbox.delete("c/d/gone.txt") == tmp_path / "c/d/gone.txt"
    assert inbox.delete("a/b/gone.txt") == tmp_path / "a/b/gone.txt"
    inbox.close()
    assert [path.name for path in (tmp_path / "a").iterdir()] == ["kept.txt"]


def test_a_program_ends_without_close(source, tmp_path):
    program = (
        "import sys, zyre.filemq as f; p = f.publish(sys.argv[1], 'tcp://127.0.0.1:*');"
        "print(f.subscribe(p.endpoint, sys.argv[2]).next().kind)"
    )
    command = [sys.executable, "-W", "error", "-c", program, str(source / "photos"), str(tmp_path / "copy")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
    assert (done.returncode, done.stdout, done.stderr) == (0, "updated\n", "")


def test_a_server_deletes_only_the_copies_of_its_own_folder(tmp_path, copy, caplog):
    for name in ("a/1", "b/2"):
        (tmp_path / name).parent.mkdir(), (tmp_path / name).touch()
    with copying(tmp_path / "a", copy):
        until((copy / "1").exists)
    with copying(tmp_path / "b", copy):
        until(lambda: "came from another server" in caplog.text)
    assert (copy / "1").exists()
    (tmp_path / "a/1").rename(tmp_path / "a/3")
    with copying(tmp_path / "a", copy):
        until(lambda: not (copy / "1").exists())
    assert (copy / "2").exists()


def test_the_copy_from_another_server_is_kept_under_a_new_name(tmp_path, copy):
    for count, camera in enumerate("ab", 1):
        (tmp_path / camera).mkdir()
        (tmp_path / camera / "1.jpg").write_text(camera)
        with copying(tmp_path / camera, copy):
            until(lambda count=count: len(list(copy.glob("*.jpg"))) == count)
    assert {path.read_text() for path in copy.glob("*.jpg")} == {"a", "b"}
    assert (copy / "1.jpg").read_text() == "b"
