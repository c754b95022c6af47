"""An empty mount point in an unusual place once passed for its disk, and phones were told "Safe"."""

import os
import plistlib
import struct
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import Mock

import pytest

from tests.pages.inbox.places import Inbox, files, fill, needs_rclone
from zyre.support.disk import devices
from zyre.support.disk.drives import DriveFolder
from zyre.web.pages.inbox.overview import Overview

pytestmark = pytest.mark.not_on_windows("has letters for its drives")


@pytest.fixture
def mounts(monkeypatch):
    """Each of these mount points has a disk of its own."""
    monkeypatch.setattr(os.path, "ismount", (mounts := {"/"}).__contains__)
    monkeypatch.setattr("zyre.web.pages.inbox.backup.disk.devices_of", lambda path: {DriveFolder(path).mount})
    return mounts


def plug_in(disk, mounts):
    disk.rename(disk.with_name("hidden"))
    disk.mkdir()
    mounts.add(str(disk))


def shown(inbox):
    inbox.contents.refresh()
    answer = Overview(Mock(), inbox.contents, Mock(), inbox.copier, Mock()).overview(Mock(is_host=True))
    return [file["standing"] for file in answer["files"]], "No separate disk" in answer["problem"]


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("to", ["usb", "usb/Photos", pytest.param("vault:", marks=[needs_rclone, pytest.mark.full])])
def test_a_copy_is_safe_only_on_the_real_disk(tmp_path, mounts, rclone_settings, to, restarts):
    (disk := tmp_path / "usb").mkdir()
    if to == "vault:":
        password = subprocess.check_output(["rclone", "obscure", "made-up"], text=True)
        rclone_settings.write_text(f"[vault]\ntype = crypt\nremote = {disk}/secret\npassword = {password}")
    else:
        to = tmp_path / to
    fill(tmp_path, {"inbox/a": b"1"})
    (inbox := Inbox(tmp_path / "inbox", to)).work()
    assert (shown(inbox), len(files(disk))) == ((["here"], True), 1)
    plug_in(disk, mounts)
    inbox = Inbox(inbox.folder, to) if restarts else inbox
    assert shown(inbox) == (["here"], True)
    inbox.work()
    assert (shown(inbox), len(files(disk))) == ((["safe"], False), 1)
    mounts.remove(str(disk))
    assert shown(Inbox(inbox.folder, to)) == (["safe"], False)


def test_a_copy_under_another_name_is_not_called_safe(tmp_path, mounts):
    mounts.add(str(tmp_path / "usb"))
    fill(tmp_path, {"inbox/a": b"1", "inbox/b": b"2", "usb/a": b"theirs"})
    (inbox := Inbox(tmp_path / "inbox", tmp_path / "usb")).work()
    assert (shown(inbox), (tmp_path / "usb" / "a").read_bytes()) == ((["renamed", "safe"], False), b"theirs")


@pytest.mark.only_on_linux("has no /dev/shm")
def test_a_copy_in_memory_is_never_safe(tmp_path, stack, monkeypatch):
    to = Path(stack.enter_context(TemporaryDirectory(dir="/dev/shm")))
    fill(tmp_path, {"inbox/a": b"1"})
    (to / "no-disk").touch()
    (inbox := Inbox(tmp_path / "inbox", to)).work()
    assert shown(inbox) == (["here"], True)
    monkeypatch.setattr(os.path, "ismount", {"/"}.__contains__)  # after a restart, it may look like an unplugged disk
    assert shown(Inbox(inbox.folder, to)) == (["here"], True)


def test_a_disk_that_leaves_before_its_first_copy_makes_nothing_safe(tmp_path, mounts):
    fill(tmp_path, {"inbox/a": b"1"})
    (inbox := Inbox(tmp_path / "inbox", disk := tmp_path / "usb")).work()
    plug_in(disk, mounts)
    inbox.copier.step()
    assert files(disk) == {}
    mounts.remove(str(disk))
    assert shown(inbox) == shown(Inbox(inbox.folder, disk)) == (["waiting"], False)


@pytest.mark.parametrize("is_inbox_elsewhere", [False, True])
def test_the_disk_of_the_system_counts_only_on_request_and_without_the_inbox(tmp_path, mounts, is_inbox_elsewhere):
    mounts.update([str(tmp_path / "inbox")] * is_inbox_elsewhere)
    fill(tmp_path, {"inbox/a": b"1"})
    (inbox := Inbox(tmp_path / "inbox", tmp_path / "copies")).work()
    assert not inbox.copier.is_separate
    (tmp_path / "copies" / "no-disk").touch()
    inbox.work(3600)
    assert inbox.copier.is_separate == is_inbox_elsewhere


@pytest.mark.parametrize(
    ("source", "kind", "names"),
    [
        ("/dev/sdx1", "btrfs", {"sdx"}),
        ("/dev/dm-99", "ext4", {"dm-99", "sdx"}),
        ("tank/photos", "zfs", {"pool tank"}),
        ("nas:/photos", "nfs", set()),
        ("none", "ramfs", {"memory"}),
        ("/dev/zram0", "ext4", {"memory"}),
    ],
)
def test_partitions_and_volumes_lead_to_their_disk(tmp_path, mounts, monkeypatch, source, kind, names):
    table = f"/dev/sdy / ext4 rw 0 0\n{source} {tmp_path}/my\\040disk {kind} rw 0 0\n".encode()
    fill(tmp_path, {"mounts": table, "my disk/volume/a": b""})
    fill(tmp_path / "sdx" / "sdx1", {"partition": b"1", "holders/dm-99": b""})
    (tmp_path / "sdx1").symlink_to(Path("sdx", "sdx1"))
    mounts.add(str(volume := tmp_path / "my disk" / "volume"))
    monkeypatch.setattr(devices, "_MOUNTS", tmp_path / "mounts")
    monkeypatch.setattr(devices, "_BLOCKS", tmp_path)
    assert devices.devices_of(volume / "new") == {f"file system {volume.stat().st_dev}", *names}


@pytest.fixture
def diskutil(tmp_path, mounts, monkeypatch):
    """Prints the file "about" of a mount point."""
    fill(tmp_path, {"diskutil": b'#!/bin/sh\ntest "$1 $2" = "info -plist" && cat "$3/about"'})
    (tmp_path / "diskutil").chmod(0o755)
    monkeypatch.setattr(devices, "_DISKUTIL", tmp_path / "diskutil")
    mounts.add(str(tmp_path))
    return tmp_path / "about"


@pytest.mark.parametrize(
    ("about", "names"),
    [
        ({"ParentWholeDisk": "disk3", "APFSPhysicalStores": [{"APFSPhysicalStore": "disk0s2"}]}, {"disk3", "disk0"}),
        ({"ParentWholeDisk": "disk12"}, {"disk12"}),
        (None, set()),
    ],
)
def test_volumes_of_a_mac_lead_to_their_disk(tmp_path, diskutil, about, names):
    if about:
        diskutil.write_bytes(plistlib.dumps(about))
    assert devices.devices_of(tmp_path) == {f"file system {tmp_path.stat().st_dev}", *names}


def test_an_unreadable_answer_proves_no_separate_disk(tmp_path, diskutil):
    diskutil.write_bytes(plistlib.dumps({"ParentWholeDisk": "disk3"})[:-20])
    with pytest.raises(OSError, match="cannot describe"):
        devices.devices_of(tmp_path)


def test_a_volume_of_windows_leads_to_all_its_disks():
    extents = struct.pack("<Q" + "Qqq" * 3, 2, *(1, 1 << 20, 1 << 40), *(4, 1 << 20, 1 << 39), *(0, 0, 0))
    assert devices._disks_in(extents) == {"disk 1", "disk 4"}
