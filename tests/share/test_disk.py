"""Names, ignore patterns, and careful changes of files."""

import os
import shutil
import stat

import pytest

from tests.share.hall import fill
from tests.support.disk import files_up_to, needs_change_time, needs_file_limit, needs_links, needs_modes
from tests.systems.left_out import ON_WINDOWS
from zyre.errors import DecodeError
from zyre.share.disk import Disk
from zyre.share.ignoring.ignored_files import IGNORE_FILE, Rules
from zyre.share.local_names import Places
from zyre.share.replica import Task
from zyre.share.versions import Present, Version
from zyre.support.folders.changes import Changed
from zyre.support.folders.marks import CONTROL, label


def make_disk(root, *, windows=False, folds=False):
    (root / CONTROL).mkdir(parents=True)
    return Disk(root, Places(root, windows=windows, folds=folds), Rules(root), "photos")


@pytest.fixture
def disk(tmp_path):
    return make_disk(tmp_path)


def put(disk, path, data=b"new", replaces=None):
    content = disk.control / "x.part"
    content.write_bytes(data)
    return disk.perform(Task(path, Version("0" * 64, len(data), 10**18, True, "a", "w", 1), replaces), content)


def test_a_file_arrives_with_time_and_executable_bit(tmp_path, disk):
    file = put(disk, "a/b")
    about = (tmp_path / "a" / "b").stat()
    assert file == Present("0" * 64, 3, 10**18, True, *disk.file_stat(about)[3:])
    assert about.st_mtime_ns == 10**18
    assert about.st_mode & 0o100 or ON_WINDOWS
    file = disk.perform(Task("a/b", Version("0" * 64, 3, 1, False, "a", "w", 2), file), None)
    assert disk.scan({})["a/b"][:3] == (3, 10**18, False), "only the bit has changed"
    assert disk.perform(Task("a/b", None, file), None) is None
    disk.drop_empty_folders()
    assert not (tmp_path / "a").exists(), "the empty folder goes, too"


@needs_modes
def test_a_private_file_stays_private_when_its_content_changes(tmp_path, disk):
    """Its new content could be read by all users of the computer."""
    (tmp_path / "keys").write_bytes(b"old")
    (tmp_path / "keys").chmod(0o4600)
    put(disk, "keys", replaces=disk.digest("keys", disk.scan({})["keys"]))
    assert (tmp_path / "keys").read_bytes() == b"new"
    assert stat.S_IMODE((tmp_path / "keys").stat().st_mode) == 0o700, "it is executable now"


def test_a_drive_without_permissions_changes_no_executable_bit(tmp_path, monkeypatch):
    """On a USB drive with FAT, the bit of each file looked changed, and was then changed on all other nodes."""
    monkeypatch.setattr(os, "chmod", lambda *_, **__: None)
    disk = make_disk(tmp_path)
    file = put(disk, "script")
    assert disk.scan({"script": file})["script"] == file[1:]
    assert disk.scan({})["script"].executable is False, "a new file is not executable"
    assert disk.scan({})["script"].fingerprint == 0 or ON_WINDOWS, "inodes do not last"


@needs_change_time
def test_a_change_that_keeps_size_and_time_is_noticed(tmp_path, disk):
    """npm, Nix and VeraCrypt set the time back. The change was never sent, or the file was replaced by an older one."""
    file = put(disk, "secrets.hc", b"old")
    assert disk.scan({})["secrets.hc"] == file[1:], "an unchanged file is not read again"
    (tmp_path / "secrets.hc").write_bytes(b"new")
    os.utime(tmp_path / "secrets.hc", ns=(file.mtime_ns, file.mtime_ns))
    assert disk.scan({})["secrets.hc"] != file[1:]
    with pytest.raises(Changed):
        put(disk, "secrets.hc", b"other", replaces=file)
    assert (tmp_path / "secrets.hc").read_bytes() == b"new"


@needs_file_limit
def test_a_copy_that_does_not_fit_on_the_disk_leaves_nothing(tmp_path, disk):
    (tmp_path / "film").write_bytes(bytes(100_000))
    film = disk.digest("film", disk.scan({})["film"])
    version = Version(film.digest, film.size, 1, False, "a", "w", 1)
    with files_up_to(50_000), pytest.raises(OSError, match="too large"):
        disk.copy("film", film, version)
    assert list(disk.control.iterdir()) == []


def test_a_file_that_somebody_has_just_changed_stays(tmp_path, disk):
    (tmp_path / "a").write_bytes(b"mine")
    with pytest.raises(Changed):
        put(disk, "a")
    known = disk.digest("a", disk.scan({})["a"])
    (tmp_path / "a").write_bytes(b"mine, too")
    with pytest.raises(Changed):
        put(disk, "a", replaces=known)
    with pytest.raises(Changed):
        disk.perform(Task("a", None, known), None)
    assert (tmp_path / "a").read_bytes() == b"mine, too"


@needs_links
def test_nothing_is_read_or_written_through_a_symbolic_link(tmp_path):
    fill(tmp_path / "outside", {"secret": b"1"})
    root = tmp_path / "root"
    disk = make_disk(root)
    (root / "link").symlink_to(tmp_path / "outside")
    (root / "file").symlink_to(tmp_path / "outside" / "secret")
    assert disk.scan({}) == {}
    with pytest.raises(DecodeError):
        put(disk, "link/new")
    assert os.listdir(tmp_path / "outside") == ["secret"]


def test_names_that_windows_forbids_return_unchanged(tmp_path):
    """As users of Syncthing have asked for since 2015."""
    disk = make_disk(tmp_path, windows=True)
    names = ["12:30 Uhr.txt", "con.txt", "what?/end.", "100%3A.txt"]
    for name in names:
        put(disk, name)
    assert (tmp_path / "12%3A30 Uhr.txt").exists()
    assert (tmp_path / "%63on.txt").exists()
    assert disk.scan({}).keys() == set(names)
    later = Disk(tmp_path, Places(tmp_path, windows=True), Rules(tmp_path))
    assert set(names) - later.scan({}).keys() <= {"100%3A.txt"}, "without an index, too"


def test_a_disk_that_ignores_case_keeps_both_files(tmp_path):
    disk = make_disk(tmp_path, folds=True)
    put(disk, "File.txt", b"1")
    put(disk, "file.txt", b"2")
    assert (tmp_path / "file (2).txt").read_bytes() == b"2"
    assert disk.scan({}).keys() == {"File.txt", "file.txt"}


def test_a_disk_that_ignores_case_keeps_that_of_a_folder(tmp_path):
    """Otherwise two nodes would rename the folder in turn, without end."""
    places = Places(tmp_path, folds=True)
    places.remember("Trip/a", "Trip/a")
    assert places.path_of("trip/a") == "Trip/a"
    assert places.path_of("Trip/A") == "Trip/A", "a person has renamed the file"


def test_two_unicode_forms_of_a_name_are_one_file(tmp_path, disk):
    (tmp_path / "e\u0301").write_bytes(b"1")
    known = disk.digest("é", disk.scan({})["é"])
    put(disk, "é", b"2", replaces=known)
    assert [path.name for path in tmp_path.iterdir() if path.name != CONTROL] == ["e\u0301"]
    (tmp_path / "é").write_bytes(b"other")
    assert {path: look.size for path, look in disk.scan({}).items()} == {"é": 1}
    assert disk.clashes == {"é": "has the same name as 'e\u0301', in another Unicode form"}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
def test_ignore_patterns_work_in_the_encodings_of_editors(tmp_path, disk, encoding):
    (tmp_path / IGNORE_FILE).write_bytes("# große\r\n*.tmp\r\n/übung/\r\n!keep.tmp\r\n".encode(encoding))
    fill(tmp_path, dict.fromkeys(("a.tmp", "keep.tmp", "b/c.tmp", "übung/d", "b/übung/e", "Thumbs.db"), b""))
    assert disk.rules.refresh()
    assert disk.scan({}).keys() == {IGNORE_FILE, "keep.tmp", "b/übung/e"}
    assert disk.rules.ignores("übung/x/y")
    assert disk.rules.ignores_folder("übung"), "it is not even scanned"
    assert not disk.rules.refresh()


def test_a_drive_that_goes_during_a_scan_deletes_nothing(tmp_path, monkeypatch):
    drive = tmp_path / "drive"
    disk = make_disk(drive)
    put(disk, "a")
    put(disk, "b/c")

    def disconnect(path):
        if drive.exists():
            drive.rename(tmp_path / "elsewhere")
        return False

    monkeypatch.setattr(disk.rules, "ignores_folder", disconnect)
    with pytest.raises(OSError):
        disk.scan({})


@pytest.mark.skipif(os.name == "nt" or os.geteuid() == 0, reason="root can read everything")
@pytest.mark.parametrize("mode", [0, 0o400])
@needs_modes
def test_files_in_an_unreadable_folder_count_as_unchanged(mode, tmp_path, disk):
    put(disk, "a/b")
    known = {"a/b": disk.digest("a/b", disk.scan({})["a/b"])}
    (tmp_path / "a").chmod(mode)
    try:
        found = disk.scan(known)
    finally:
        (tmp_path / "a").chmod(0o700)
    # The folder is closed to other users, so its copies become private. Their owners can still read them.
    assert found.pop("a/.zyre-folder").mode == 0o700
    assert found.keys() == {"a/b"}


def test_a_file_can_be_replaced_after_a_snapshot(tmp_path, disk):
    """On Windows, the snapshot had another fingerprint than the scan, so the changes of peers were never applied."""
    put(disk, "a")
    os.utime(tmp_path / "a", (1e9, 1e9))
    snapshot = disk.snapshots.take("a", disk.path("a"), is_at_rest=True)
    assert snapshot == disk.digest("a", disk.scan({})["a"])
    disk.check("a", snapshot)


def test_a_second_copy_inside_the_folder_is_left_out(tmp_path, disk):
    """Each file was copied into it again and again, one level deeper each second."""
    for folder, name in (("backup", "photos"), ("work", "other")):
        (tmp_path / folder / CONTROL).mkdir(parents=True)
        (tmp_path / folder / "a").write_bytes(b"")
        label(tmp_path / folder / CONTROL, name)
    assert disk.scan({}).keys() == {"work/a"}
    assert disk.rules.ignores("backup/new")
    assert disk.clashes == {"backup": "is left out: it is shared as 'photos' itself, or is a copy of that"}
    shutil.copytree(tmp_path / "backup", tmp_path / "copy")
    assert disk.scan({}).keys() == {"work/a", "copy/a"}, "a copy is not shared itself"
