"""A file that a restored backup lacks is not deleted on other nodes, whatever the disk can tell about the index."""

import os
import shutil

import pytest

from tests.share.hall import content, fill
from tests.share.test_keeper import open_keeper
from tests.support.nodes import until
from zyre.support.folders.changes import change_time
from zyre.support.folders.marks import CONTROL


@pytest.fixture
def root(tmp_path):
    return fill(tmp_path / "photos", {"kept": b"1", "missing": b"2"})


def shared(root):
    keeper = open_keeper(root)
    keeper.scan()
    return keeper


def deleted(keeper):
    return {path for path, record in keeper.replica.records.items() if not record.versions}


def restore(root, backup):
    """Overwrite the control folder in place, as robocopy does. The backup lacks one file of the user."""
    index = root / CONTROL / "index"
    before = change_time(index)
    for name in content(root / CONTROL).keys() - backup.keys():
        (root / CONTROL / name).unlink()
    until(lambda: fill(root / CONTROL, backup) and change_time(index) != before, "the next tick of the disk's clock")
    (root / "missing").unlink()


@pytest.fixture(params=["usual", "without times", "without inodes and times"])
def disk(request, monkeypatch):
    def without_inode(call):
        def stat(*arguments, **options):
            (mode, _, *rest), more = call(*arguments, **options).__reduce__()[1]
            return os.stat_result((mode, 0, *rest), more)

        return stat

    if "times" in request.param:
        monkeypatch.setattr("zyre.share.index.change_time", lambda path: 0)
    if "inodes" in request.param:
        monkeypatch.setattr("zyre.share.disk._has_modes", lambda folder: False)
        for name in ("stat", "lstat", "fstat"):
            monkeypatch.setattr(os, name, without_inode(getattr(os, name)))


@pytest.mark.parametrize("disk", ["usual", "without inodes and times"], indirect=True)
def test_a_backup_of_the_last_state_deletes_nothing(root, disk, caplog):
    shared(root).close()
    restore(root, content(root / CONTROL))
    assert not deleted(shared(root))
    assert "such as missing" in caplog.text


def test_a_backup_from_a_running_program_deletes_nothing(root, disk):
    keeper = shared(root)
    backup = content(root / CONTROL)
    keeper.close()
    restore(root, backup)
    keeper = shared(root)
    assert [(task.path, bool(task.version)) for task in keeper.replica.tasks()] == [("missing", True)]


def test_a_restore_under_a_running_program_pauses_sharing(root, disk):
    keeper = shared(root)
    backup = content(root / CONTROL)
    fill(root, {"later": b"3"})
    keeper.scan()
    restore(root, backup)
    (root / "later").unlink()
    keeper.scan()
    assert not deleted(keeper)
    assert "an earlier state" in keeper.held
    keeper.close()
    assert not deleted(shared(root))


def test_a_backup_stays_known_until_its_first_scan(root):
    shared(root).close()
    restore(root, content(root / CONTROL))
    open_keeper(root).close()
    shared(root).close()
    (root / "kept").unlink()
    assert deleted(shared(root)) == {"kept"}


def test_a_copy_on_a_usb_drive_deletes_only_the_old_names_of_moved_files(root, monkeypatch):
    monkeypatch.setattr("zyre.share.disk._has_modes", lambda folder: False)
    shared(root).close()
    stick = shutil.copytree(root, root.with_name("stick"), ignore=shutil.ignore_patterns("missing"))
    (stick / "kept").rename(stick / "moved")
    assert deleted(shared(stick)) == {"kept"}


def test_a_deletion_after_a_crash_is_shared(root):
    shared(root)
    (root / "missing").unlink()
    assert deleted(shared(root)) == {"missing"}


def test_a_backup_without_the_control_folder_deletes_and_replaces_nothing(root, caplog):
    """A file manager hides the control folder, so it stays while all other files are replaced."""
    fill(root, {"edited": b"old"}, time=1_700_000_000)
    backup = shutil.copytree(root, root.with_name("backup"), ignore=shutil.ignore_patterns("missing"))
    fill(root, {"edited": b"newer"})
    shared(root).close()
    (root / "missing").unlink()
    for file in backup.iterdir():
        file.replace(root / file.name)
    keeper = shared(root)
    assert not deleted(keeper)
    assert "such as missing" in caplog.text
    assert {version.size for version in keeper.replica.records["edited"].versions} == {len(b"old"), len(b"newer")}


def test_one_file_that_is_put_back_wins_a_conflict_with_the_newer_one(root):
    fill(root, {"other": b"3", "edited": b"newer"})
    shared(root).close()
    (root / "missing").unlink()
    shutil.copy2(root / "kept", root.with_name("kept")).replace(root / "kept")
    fill(root, {"edited": b"old"}, time=1_700_000_000)
    keeper = shared(root)
    assert deleted(keeper) == {"missing"}
    assert [version.size for version in keeper.replica.records["edited"].versions] == [len(b"newer"), len(b"old")]
