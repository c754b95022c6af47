"""Empty folders stay, no copy is more open or larger than its original, and the trash knows who has deleted a file."""

import mailbox
import os
import shutil
import stat
from pathlib import Path

import pytest

from tests.share.hall import MIB, content, fill
from tests.support.disk import needs_modes
from tests.support.patience import PATIENCE
from zyre.files import Trash
from zyre.share.replica import Task
from zyre.share.versions import Version
from zyre.support.folders.marks import CONTROL

pytestmark = pytest.mark.lan


@pytest.fixture(autouse=True)
def umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


def folders(root):
    """``rglob`` would fail at a folder that vanishes."""
    found = (Path(above, name) for above, names, _ in os.walk(root) for name in names)
    return {path.relative_to(root).as_posix() for path in found if CONTROL not in path.parts}


def mode(path):
    return stat.S_IMODE(path.stat().st_mode) if path.exists() else None


def test_empty_folders_arrive_are_renamed_and_leave(hall):
    a, b = hall.share("a"), hall.share("b")
    (a / "trip" / "day 1").mkdir(parents=True)
    hall.until(lambda: folders(b) == {"trip", "trip/day 1"})
    (b / "trip").rename(b / "tour")
    hall.until(lambda: folders(a) == {"tour", "tour/day 1"})
    (a / "tour" / "day 1").rmdir()
    hall.until(lambda: folders(b) == {"tour"})
    (b / "tour").rmdir()
    (b / "tour").write_bytes(b"a file now")
    hall.until(lambda: content(a) == content(b) == {"tour": b"a file now"})
    hall.until(lambda: [folder.status.files for folder in hall.folders] == [1, 1])
    changes = [hall.folders[0].next(PATIENCE), *iter(lambda: hall.folders[0].next(0), None)]
    assert {change.path for change in changes} == {"tour"}


def test_a_folder_stays_when_its_last_file_is_deleted_but_not_when_it_is_deleted_itself(hall):
    a, b = hall.share("a", {"kept/1": b"1", "deleted/2": b"2"}), hall.share("b")
    hall.until(lambda: len(content(b)) == 2)
    (a / "kept" / "1").unlink()
    shutil.rmtree(a / "deleted")
    hall.until(lambda: not content(b) and folders(b) == {"kept"})
    (a / "later").write_bytes(b"3")
    hall.until(lambda: content(b))
    assert folders(a) == folders(b) == {"kept"}


def test_ignored_folders_are_not_created(hall):
    a, b = hall.share("a", {".zyreignore": b"private/\n"}), hall.share("b")
    (a / "private" / "doctor").mkdir(parents=True)
    (a / "public").mkdir()
    hall.until(lambda: folders(b))
    assert folders(b) == {"public"}


@pytest.mark.not_on_windows("forbids the colon in the names of messages")
def test_a_maildir_has_each_message_once(hall, tmp_path):
    box = mailbox.Maildir(fill(tmp_path / "a") / "Inbox")
    keys = [box.add(f"Subject: {number}\n\nhello") for number in range(3)]
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: len(content(b)) == 3 and folders(b) == folders(a))
    for key in keys:
        (a / "Inbox" / "new" / key).rename(a / "Inbox" / "cur" / f"{key}:2,S")
    hall.until(lambda: content(a) == content(b))
    assert folders(a) == folders(b)
    assert sorted(message["Subject"] for message in mailbox.Maildir(b / "Inbox", create=False)) == ["0", "1", "2"]


@needs_modes
@pytest.mark.parametrize("size", [10, MIB])
def test_a_key_is_never_more_open_than_its_original(hall, tmp_path, size):
    a = fill(tmp_path / "a", {"key": os.urandom(size), "script": b"#!", "doctor/letter": b"1", "notes": b"2"})
    for name, wanted in (("key", 0o600), ("script", 0o750), ("doctor", 0o700)):
        (a / name).chmod(wanted)
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: content(a) == content(b))
    assert [mode(b / name) for name in ("key", "script", "doctor", "doctor/letter")] == [0o600, 0o750, 0o700, 0o644]
    (a / "notes").chmod(0o600)
    hall.until(lambda: mode(b / "notes") == 0o600)
    (a / "notes").chmod(0o644)
    (a / "notes").write_bytes(b"open again")
    (b / "doctor").rename(b / "health")
    hall.until(lambda: content(a) == content(b) and content(b)["notes"] == b"open again")
    assert (mode(b / "notes"), mode(a / "health")) == (0o600, 0o700), "a peer can close a file, but not open it"


@needs_modes
def test_a_node_with_a_strict_umask_closes_nothing_elsewhere(hall):
    a = hall.share("a", {"site/index.html": b"1"})
    os.umask(0o077)
    b = hall.share("b")
    hall.until(lambda: content(b))
    (b / "site" / "index.html").write_bytes(b"edited")
    hall.until(lambda: content(a) == content(b))
    assert [mode(one / name) for one in (a, b) for name in ("site", "site/index.html")] == [0o755, 0o644, 0o700, 0o600]


@needs_modes
def test_a_folder_stays_closed_if_a_peer_without_modes_renames_it(hall, tmp_path):
    (fill(tmp_path / "a", {"doctor/2026/letter": b"1"}) / "doctor").chmod(0o700)
    a = hall.share("a")
    keeper = hall.folders[0]._keeper
    hall.until(lambda: "doctor/2026/letter" in keeper.replica.present)
    hall.folders[0].close()  # its thread could end the round of changes in the middle of the rename below
    file = keeper.replica.present["doctor/2026/letter"]
    keeper.disk.rename("doctor/2026/letter", file, "health/2026/letter")
    assert 0o700 in (mode(a / "health"), mode(a / "health" / "2026"))
    content_of_copy = keeper.disk.control / "x.part"
    content_of_copy.write_bytes(b"2")
    keeper.disk.perform(Task("new", Version("0" * 64, 1, 1, False, "windows", "w", 1), None), content_of_copy)
    assert mode(a / "new") == 0o644


@pytest.mark.only_on_linux("may store zeros like data")
def test_holes_stay_holes_also_in_copies_and_in_the_trash(hall, tmp_path):
    with (fill(tmp_path / "a") / "image").open("wb") as image:
        image.write(b"boot")
        image.truncate(20 * MIB)
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: (b / "image").exists())
    (a / "copy").hardlink_to(a / "image")
    hall.until(lambda: (b / "copy").exists())
    (a / "copy").unlink()
    with (a / "image").open("r+b") as image:
        image.seek(10 * MIB)
        image.write(b"data")
    hall.until(lambda: content(a) == content(b))
    assert len(Trash(b).files()) == 2
    assert sum(path.stat().st_blocks * 512 for path in b.rglob("*")) < MIB


def test_the_trash_and_the_change_name_the_computer_that_has_deleted_a_file(hall):
    a, b = hall.share("a", {"plan": b"1"}), hall.share("b")
    hall.until(lambda: content(b))
    (b / "plan").unlink()
    hall.until(lambda: Trash(a).files())
    assert (Trash(a).files()[0].by, hall.folders[0].next(PATIENCE).name) == ("b", "b")


@needs_modes
@pytest.mark.parametrize("is_copy", [False, True])
def test_a_restored_mailbox_has_its_empty_folders(hall, tmp_path, is_copy):
    a, b = hall.share("a"), hall.share("b")
    mailbox.Maildir(a / "mail").add("Subject: hello\n\ntext")
    (a / "unrelated").mkdir()
    hall.until(lambda: content(b) and len(folders(b)) == 5)
    shutil.rmtree(a / "mail")
    (a / "unrelated").rmdir()
    hall.until(lambda: not folders(b))
    hall.finish_changes()
    root = tmp_path / "copy" if is_copy else b
    assert not Trash(b).restore(to=root if is_copy else None).problems
    assert folders(root) == {"mail", "mail/cur", "mail/new", "mail/tmp"}
    assert mode(root / "mail" / "cur") == 0o700


@needs_modes
def test_other_users_cannot_read_the_names_in_the_index(hall):
    assert mode(hall.share("a") / CONTROL / "index") == 0o600
