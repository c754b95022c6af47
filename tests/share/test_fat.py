"""On FAT, a deleted file stays deleted, and a change that keeps size and time is found."""

import os
import shutil
import subprocess
from contextlib import contextmanager

import pytest

from tests.share.hall import content, fill, overwrite
from tests.share.test_backups import deleted, shared
from tests.share.test_keeper import open_keeper
from tests.support.nodes import until
from zyre.share.replica import Task
from zyre.share.wire import PIECE
from zyre.support.folders.marks import CONTROL


class ModelDrive:
    """A folder that acts like one on FAT."""

    def __init__(self, path, monkeypatch):
        self.path = fill(path / "drive")
        monkeypatch.setattr("zyre.share.disk._has_modes", lambda folder: False)
        monkeypatch.setattr("zyre.share.rereading._has_coarse_times", lambda folder: True)

    def reconnect(self):
        """Give each file a new inode."""
        shutil.copytree(self.path.rename(self.path.with_name("before")), self.path)
        shutil.rmtree(self.path.with_name("before"))


class RealDrive:
    """An image with exFAT on a loop device."""

    def __init__(self, path, device):
        self.path, self._device = fill(path / "drive"), device

    def connect(self):
        subprocess.run(["mount.exfat-fuse", self._device, self.path], check=True, capture_output=True)

    def eject(self):
        subprocess.run(["umount", self.path], check=True)

    def reconnect(self):
        self.eject()
        self.connect()


@contextmanager
def real_drive(path):
    if not (
        shutil.which("mount.exfat-fuse") and shutil.which("mkfs.exfat") and os.access("/dev/loop-control", os.W_OK)
    ):
        pytest.skip("needs exfat-fuse, exfatprogs and the right to use loop devices")
    with (image := path / "image").open("wb") as file:
        file.truncate(64 << 20)
    subprocess.run(["mkfs.exfat", image], check=True, capture_output=True)
    device = subprocess.check_output(["losetup", "--find", "--show", image], text=True).strip()
    try:
        drive = RealDrive(path, device)
        drive.connect()
        try:
            yield drive
        finally:
            drive.eject()
    finally:
        subprocess.run(["losetup", "--detach", device], check=True)


@pytest.fixture(params=["model", pytest.param("exfat", marks=[pytest.mark.slow, pytest.mark.full])])
def drive(request, tmp_path, monkeypatch):
    if request.param == "model":
        yield ModelDrive(tmp_path, monkeypatch)
    else:
        with real_drive(tmp_path) as drive:
            yield drive


@pytest.fixture
def root(drive):
    return fill(drive.path / "photos", {"letter": b"1", "vault": bytes(2 * PIECE)}, time=1_700_000_000)


def change_in_secret(file):
    overwrite(file, b"new")
    os.utime(file, (1_700_000_000,) * 2)


def scan_until_changed(keeper, path):
    before = keeper.replica.records[path]
    until(lambda: keeper.scan() is not None and keeper.replica.records[path] != before, "the change is found")


def test_a_file_that_is_deleted_while_sharing_is_off_stays_deleted(drive, root, caplog):
    for _ in range(2):
        shared(root).close()
        drive.reconnect()
    (root / "letter").unlink()
    drive.reconnect()
    assert deleted(shared(root)) == {"letter"}
    assert not caplog.text


def test_a_partial_copy_on_the_same_drive_deletes_nothing_even_after_a_failed_start(drive, root):
    shared(root).close()
    copy = fill(root.with_name("copy"))
    shutil.copytree(root / CONTROL, copy / CONTROL)
    open_keeper(copy).close()
    drive.reconnect()
    assert not deleted(shared(copy))


@pytest.mark.parametrize("is_shared", [True, False])
def test_a_change_with_the_same_size_and_time_is_found(drive, root, is_shared):
    keeper = shared(root)
    if not is_shared:
        keeper.close()
    change_in_secret(root / "vault")
    if not is_shared:
        drive.reconnect()
        keeper = shared(root)
    scan_until_changed(keeper, "vault")
    [version] = keeper.replica.records["vault"].versions
    assert keeper.read(version.digest, 0, 3) == b"new"


def test_such_a_change_is_not_deleted_for_a_peer(root):
    keeper = shared(root)
    change_in_secret(root / "vault")
    assert not keeper._perform(Task("vault", None, keeper.replica.present["vault"]), None)
    scan_until_changed(keeper, "vault")
    assert content(root)["vault"].startswith(b"new")
