"""Files that are out of sight are not deleted elsewhere: behind a link, or on a disk that is not mounted."""

import errno
import os
import shutil
from pathlib import Path

import pytest

from tests.share.test_disk import make_disk, put
from tests.share.test_keeper import open_keeper
from tests.support.disk import needs_links, needs_pipes
from zyre.share import mounted_disks
from zyre.share.disk import Disk

FILES = ("music/1", "music/2", "letter")


@pytest.fixture
def disk(tmp_path):
    disk = make_disk(tmp_path / "root")
    for path in FILES:
        put(disk, path)
    return disk


@pytest.fixture
def mounts(tmp_path, monkeypatch):
    """Sets the mount points that the system reports."""
    table = tmp_path / "mountinfo"

    def write(*places):
        paths = [str(tmp_path / "root" / place).replace(" ", r"\040") for place in places]
        table.write_text("".join(f"1 1 8:1 / {path} rw - ext4 /dev/sda1 rw\n" for path in ("/", *paths)))

    write()
    monkeypatch.setattr(mounted_disks, "_TABLE", str(table))
    monkeypatch.setattr(mounted_disks.sys, "platform", "linux")
    return write


def known(disk):
    return {path: disk.digest(path, look) for path, look in disk.scan({}).items()}


@pytest.mark.parametrize("target", ["moved", "nowhere"])
@needs_links
def test_a_folder_that_was_replaced_by_a_link_is_not_deleted(disk, tmp_path, target):
    """Its owner had moved it to a bigger disk. All other computers deleted their copies."""
    before = known(disk)
    shutil.move(disk.root / "music", tmp_path / "moved")
    (disk.root / "music").symlink_to(tmp_path / target)
    assert disk.scan(before).keys() == set(FILES)
    assert "is a link or a device now: 2 files out of sight" in disk.clashes["music"]
    assert disk.scan(before, confirmed=True).keys() == set(FILES), "the files are there, behind the link"
    (disk.root / "music").unlink()
    (disk.root / "music").mkdir()
    assert disk.scan(before).keys() == set(FILES), "they are being moved back"
    for number in "12":
        shutil.copy2(tmp_path / "moved" / number, disk.root / "music")
    assert disk.scan(before).keys() == set(FILES)
    assert not disk.clashes
    (disk.root / "music" / "1").unlink()
    assert disk.scan(before).keys() == {"music/2", "letter"}


@needs_pipes
def test_a_file_that_was_replaced_by_a_link_or_a_device_is_not_deleted(disk):
    before = known(disk)
    (disk.root / "letter").unlink()
    os.mkfifo(disk.root / "letter")
    (disk.root / "music" / "1").unlink()
    (disk.root / "music" / "1").symlink_to("2")
    assert disk.scan(before).keys() == set(FILES)
    assert disk.clashes.keys() == {"letter", "music/1"}


@pytest.mark.parametrize("is_folder_left", [True, False])
def test_a_disk_that_is_unmounted_deletes_nothing(disk, mounts, is_folder_left):
    mounts("music")
    before = known(disk)
    mounts()
    shutil.rmtree(disk.root / "music")
    if is_folder_left:
        (disk.root / "music").mkdir()
    later = Disk(disk.root, disk.places, disk.rules)  # the program was started again in the meantime
    assert later.scan(before).keys() == set(FILES)
    assert "is not mounted" in later.clashes["music"]
    with pytest.raises(FileNotFoundError, match="the disk of music is not mounted"):
        put(later, "music/new")
    assert not (disk.root / "music" / "new").exists()
    assert later.scan(before, confirmed=True).keys() == {"letter"}
    assert later.scan(before).keys() == {"letter"}
    put(later, "music/new")


def test_files_on_a_mounted_disk_can_be_deleted(disk, mounts):
    mounts("music")
    before = known(disk)
    (disk.root / "music" / "1").unlink()
    assert disk.scan(before).keys() == {"music/2", "letter"}
    put(disk, "music/new/3")


def test_files_arrive_on_a_mounted_disk(disk, monkeypatch):
    """They were refused with "Invalid cross-device link"."""
    replace = os.replace

    def replace_here(source, target):
        if Path(source).parent != Path(target).parent:
            raise OSError(errno.EXDEV, os.strerror(errno.EXDEV))
        replace(source, target)

    monkeypatch.setattr(os, "replace", replace_here)
    file = put(disk, "music/3")
    assert (disk.root / "music" / "3").read_bytes() == b"new"
    assert disk.scan({"music/3": file})["music/3"] == file[1:], "it is not read again"
    assert sorted(os.listdir(disk.root / "music")) == ["1", "2", "3"]
    assert not list(disk.control.glob("*.part"))


def test_mount_points_may_have_spaces(disk, mounts):
    put(disk, "my films/1")
    put(disk, "my films 2/1")
    mounts("my films")
    before = known(disk)
    mounts()
    (disk.root / "my films" / "1").unlink()
    (disk.root / "my films 2" / "1").unlink()
    assert disk.scan(before).keys() == {*FILES, "my films/1"}


def test_a_damaged_list_of_disks_is_kept(disk, caplog):
    (disk.control / "elsewhere").write_bytes(b"[1")
    Disk(disk.root, disk.places, disk.rules)
    assert (disk.control / "elsewhere.damaged").read_bytes() == b"[1"
    assert str(disk.control / "elsewhere") in caplog.text


@pytest.mark.parametrize("number", [errno.ENOTCONN, errno.ESTALE, errno.EIO, errno.ENXIO, errno.EACCES])
@pytest.mark.parametrize("call", ["listdir", "stat"])
def test_what_cannot_be_read_now_is_not_deleted(disk, monkeypatch, number, call):
    """A network drive that is not reachable, or a damaged sector. One such file stopped the sharing of all others."""
    before = known(disk)
    (disk.root / "new").write_bytes(b"")
    error = OSError(number, os.strerror(number))
    listdir, stat = os.listdir, os.lstat

    def list_music(path):
        if Path(path).name != "music":
            return listdir(path)
        raise error

    def stat_music(path, **options):
        if Path(path).parent.name == "music":
            raise error
        return stat(path, **options)

    if call == "stat":
        monkeypatch.setattr(os, "lstat", stat_music)
    else:
        monkeypatch.setattr(os, "listdir", list_music)
    assert disk.scan(before).keys() == {*FILES, "new"}
    monkeypatch.undo()
    assert all(why == f"cannot be read: {os.strerror(number)}" for why in disk.clashes.values())
    assert disk.clashes


def test_files_that_another_disk_lacks_are_not_deleted(disk, mounts):
    """A new disk was mounted in place of the old one, or over a folder with files. The other computers deleted these
    files."""
    before = known(disk)
    (disk.root / "music").rename(disk.root.parent / "old disk")
    (disk.root / "music").mkdir()
    mounts("music")
    assert disk.scan(before).keys() == {"letter"}
    assert disk.elsewhere.unseen == {"music/1", "music/2"}
    put(disk, "music/1")
    put(disk, "music/2")
    assert disk.scan(before).keys() == set(FILES)
    (disk.root / "music" / "1").unlink()
    assert disk.scan(before).keys() == {"music/2", "letter"}
    assert not disk.elsewhere.unseen, "a person has deleted the file from this disk"


@needs_links
def test_files_that_are_lost_behind_a_link_are_fetched(disk, tmp_path):
    """Somebody renamed a file there, and then moved the folder back. The file counted as out of sight for good."""
    before = known(disk)
    shutil.move(disk.root / "music", tmp_path / "moved")
    (disk.root / "music").symlink_to(tmp_path / "moved")
    disk.scan(before)
    (disk.root / "music").unlink()
    (tmp_path / "moved" / "1").rename(tmp_path / "moved" / "one")
    shutil.move(tmp_path / "moved", disk.root / "music")
    assert disk.scan(before).keys() == {"music/one", "music/2", "letter"}
    assert disk.elsewhere.unseen == {"music/1"}
    assert not disk.clashes


def test_one_changed_byte_in_the_list_of_disks_deletes_nothing(disk, mounts):
    mounts("music")
    before = known(disk)
    text = (disk.control / "elsewhere").read_text("utf-8")
    (disk.control / "elsewhere").write_text(text.replace("music", "munic"), "utf-8")
    mounts()
    shutil.rmtree(disk.root / "music")
    later = Disk(disk.root, disk.places, disk.rules)
    assert later.scan(before).keys() == {"letter"}
    assert later.elsewhere.unseen == {"music/1", "music/2"}


def test_files_that_another_disk_lacks_are_fetched(disk, mounts):
    keeper = open_keeper(disk.root)
    keeper.scan()
    (disk.root / "music").rename(disk.root.parent / "hidden by the mount")
    (disk.root / "music").mkdir()
    (disk.root / "letter").unlink()
    mounts("music")
    assert keeper.scan(), "the next scan must follow soon"
    assert {path for path, record in keeper.replica.records.items() if not record.versions} == {"letter"}
    assert [task.path for task in keeper.replica.tasks()] == ["music/1", "music/2"]
    assert not keeper.scan()
    put(keeper.disk, "music/1")
    assert keeper.scan() is False
