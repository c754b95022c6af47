"""Names that Windows forbids, or takes for one name."""

import errno
import os
from contextlib import closing
from hashlib import sha1
from types import SimpleNamespace

import pytest

from tests.folders.windows_disk import held_open, ignore_case
from tests.share.hall import content, fill
from tests.share.test_disk import make_disk, put
from zyre.errors import DecodeError
from zyre.filemq.inbox import Inbox
from zyre.files.names import place
from zyre.share.replica import Task
from zyre.support.folders import left_out, walk


@pytest.fixture
def root(tmp_path, monkeypatch):
    ignore_case(tmp_path, monkeypatch)
    return tmp_path


@pytest.fixture
def disk(root):
    return make_disk(root, windows=True, folds=True)


@pytest.mark.parametrize("end", ["", ".txt", " .txt", ".", ".a:b", ".\\..\\..\\up", ".a\nb", "." + "?" * 100])
@pytest.mark.parametrize("device", ["nul", "CONIN$", "Com¹"])
def test_the_name_of_a_device_is_changed_like_all_others(device, end, tmp_path):
    """It kept its forbidden characters, so backslashes led out of the folder."""
    path = place(tmp_path, device + end, windows=True)
    assert path.parent == tmp_path
    assert path.name.partition(".")[0].strip() != device
    assert set(path.name).isdisjoint(":\\\n?")
    assert not path.name.endswith(".")
    assert len(path.name) <= 255


def test_the_short_form_of_a_folder_is_refused(disk, root, monkeypatch):
    put(disk, "MINE~1/config")
    (root / "GIT~1").mkdir()
    monkeypatch.setattr(os, "listdir", lambda folder: [".git", "MINE~1"])
    for find in (disk.path, lambda name: place(root, name, windows=True)):
        find("MINE~1/hooks/new")
        with pytest.raises(DecodeError, match="short form"):
            find("GIT~1/config")


def test_a_path_that_is_too_long_for_windows_is_named(tmp_path, monkeypatch):
    """Windows reports it as missing, so it was taken for a file that had just been deleted."""

    def missing(path):
        raise FileNotFoundError(errno.ENOENT, "The system cannot find the path specified", path)

    listing = walk.Walk(tmp_path)
    with monkeypatch.context() as patch:
        for module in (walk, left_out):
            patch.setattr(module, "sys", SimpleNamespace(platform="win32"))
        patch.setattr(os, "listdir", lambda folder: ["x" * 250])
        patch.setattr(os, "lstat", missing)
        assert list(listing) == []
    assert "enable long paths" in listing.left_out["x" * 250]


@pytest.mark.parametrize("paths", [("BUILD", "build/log"), ("build/log", "BUILD")])
def test_a_file_gives_way_to_a_folder_of_another_case(paths, disk, root):
    known = {path: put(disk, path) for path in paths}
    assert content(root).keys() == {"BUILD (2)", "build/log"}
    assert disk.scan(known).keys() == set(paths)


def test_a_file_in_an_ignored_folder_of_another_case_is_not_deleted(disk, root):
    fill(root, {".zyreignore": b"build/\n!/Build/", "build/log": b""})
    disk.rules.refresh()
    disk.scan({})
    disk.rules.settle()
    assert "Build/notes" in disk.scan({"Build/notes": put(disk, "Build/notes")})
    assert "is in 'build' here" in disk.clashes["Build/notes"]


def test_an_open_file_keeps_its_number_and_its_path(disk, root):
    """It was renamed to "file (2)" on all nodes."""
    first, _ = put(disk, "File"), put(disk, "file")
    with held_open(root / "file (2)"):
        disk.perform(Task("File", None, first), None)
    assert disk.scan({}).keys() == {"file"}


def test_names_that_only_unicode_takes_for_equal_are_both_read(disk, root):
    files = content(fill(root, {"Maße": b"1", "Masse": b"2"}))
    assert {path: disk.read(path, look, 0, 1) for path, look in disk.scan({}).items()} == files


def test_a_person_changes_the_case_of_a_folder(disk, root):
    put(disk, "trip/day/a")
    disk.scan({})
    (root / "trip").rename(root / "other").rename(root / "Trip")
    assert disk.scan({}).keys() == {"Trip/day/a"}


@pytest.mark.not_under_wine("ignores a rename that changes only the case")
def test_a_peer_changes_the_case_of_a_folder(disk, root):
    old, _ = put(disk, "trip/a"), put(disk, "Trip/a")
    disk.perform(Task("trip/a", None, old), None)
    disk.scan({})
    assert "is called 'Trip' on other nodes" in disk.clashes["trip"]
    disk.drop_empty_folders()
    assert content(root).keys() == disk.scan({}).keys() == {"Trip/a"}
    assert not disk.clashes


@pytest.mark.parametrize("second", [b"first", b"other"], ids=["renamed", "two files"])
def test_a_subscription_keeps_names_apart_that_differ_in_case(second, root):
    """After a rename, the deletion of the old name took the file."""
    with closing(Inbox(root)) as inbox:
        for name, data in (("may.txt", b"first"), ("May.txt", second)):
            inbox.write(name, 0, data)
            inbox.complete(name, sha1(data).hexdigest().upper())
        inbox.save()
    with closing(Inbox(root)) as inbox:
        inbox.refresh()
        assert inbox.digests.keys() == {"may.txt", "May.txt"}
        inbox.delete("may.txt")
    assert {path.name: path.read_bytes() for path in root.glob("*.txt")} == {"May.txt": second}
