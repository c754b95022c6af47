"""What a peer deletes or overwrites can be brought back."""

import errno
import json
import os
import random
import shutil
import subprocess
import time
from pathlib import Path
from subprocess import PIPE
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

import zyre.filemq
from tests.cli.command import Command, run
from tests.share.hall import SteppedHall, content, fill
from tests.support.nodes import until
from tests.systems.left_out import only_on_linux
from zyre.files import Trash
from zyre.files.landing import hidden_name, take_name
from zyre.files.trash.batches import LIST, encode_line
from zyre.files.trash.trash_bin import TrashBin
from zyre.files.wire import Entry
from zyre.support.disk.busy_files import rename_file

MIB = 1 << 20


def visible(folder):
    return {path: data for path, data in content(folder).items() if ".zyre-" not in path}


def kept(folder):
    return [(file.path, file.kind, file.content.read_bytes()) for file in Trash(folder).files()]


def replace(trash, path, data):
    path.with_name("new").write_bytes(data)
    with trash.replacing(path, "bob"):
        os.replace(path.with_name("new"), path)


def test_a_restore_in_a_shared_folder_reaches_the_peer(hall):
    files = {"album/a.jpg": b"a", "album/b.jpg": b"b", "plan.txt": b"plan"}
    ann, bob = hall.share("ann", files), hall.share("bob")
    hall.until(lambda: content(bob) == files)
    inode, before = (ann / "album/a.jpg").stat().st_ino, time.time()
    shutil.rmtree(bob / "album")
    fill(bob, {"plan.txt": b"nonsense"})
    hall.until(lambda: content(ann) == {"plan.txt": b"nonsense"})
    assert [file.by for file in Trash(ann).files("plan.txt")] == ["bob"]
    assert Trash(ann).restore(as_of=before).problems == {}
    hall.until(lambda: content(ann) == content(bob) == files)
    assert (ann / "album/a.jpg").stat().st_ino == inode, "it was moved, and not copied"
    assert kept(ann) == [("plan.txt", "replaced", b"nonsense")]


def test_a_restore_as_of_a_time_undoes_renames_and_swaps_of_files_and_folders(hall):
    files = {"old": b"renamed", "note": b"note", "album/a": b"a"}
    ann, bob = hall.share("ann", files), hall.share("bob")
    hall.until(lambda: content(bob) == files)
    before = time.time()
    (bob / "old").rename(bob / "new")
    (bob / "note").unlink()
    shutil.rmtree(bob / "album")
    fill(bob, {"note/b": b"b", "album": b"file"})
    hall.until(lambda: content(ann) == content(bob))
    assert Trash(ann).restore(as_of=before).problems == {}
    assert content(ann) == files | {"new": b"renamed", "note (2)/b": b"b", "album (2)": b"file"}
    assert not (ann / "old").samefile(ann / "new")
    hall.until(lambda: content(bob) == content(ann))


def test_the_former_name_is_kept_of_a_file_that_is_open_at_the_moment_of_its_rename(hall, monkeypatch):
    def link(source, target, call=os.link, **options):
        if Path(source).name == "old":
            error = PermissionError(errno.EACCES, "a virus scanner reads it")
            error.winerror = 32
            raise error
        call(source, target, **options)

    ann, bob = hall.share("ann", {"old": b"text"}), hall.share("bob")
    hall.until(lambda: content(bob) == {"old": b"text"})
    before = time.time()
    monkeypatch.setattr(os, "link", link)
    rename_file(bob / "old", bob / "new")
    hall.until(lambda: content(ann) == {"new": b"text"})
    assert Trash(ann).restore(as_of=before).problems == {}
    assert content(ann) == {"old": b"text", "new": b"text"}


@pytest.mark.parametrize("hall", ["threads", "stepped"], indirect=True)
def test_a_restore_holds_although_a_crash_has_kept_the_change_out_of_the_index(hall, monkeypatch):
    files = {"gone": b"gone", "plan": b"plan"}
    ann, bob = hall.share("ann", files), hall.share("bob")
    hall.until(lambda: content(bob) == files)
    before, keeper = time.time(), hall.folders[0]._keeper
    monkeypatch.setattr(
        keeper.index, "append", lambda lines, files, call=keeper.index.append: kept(ann) == [] and call(lines, files)
    )
    (bob / "gone").unlink()
    fill(bob, {"plan": b"nonsense"})
    hall.until(lambda: content(ann) == {"plan": b"nonsense"})
    hall.folders[0].close()
    Trash(ann).restore(as_of=before)
    hall.share("ann")
    if isinstance(hall, SteppedHall):  # it acts before its first scan, on a disk that shows no trace of the restore
        hall.folders[-1]._keeper.disk.has_inodes = False
        hall.folders[-1]._turn()
    hall.until(lambda: content(ann) == content(bob) == files)


@pytest.mark.slow
def test_a_subscription_keeps_what_its_server_deletes_and_replaces(tmp_path):
    source, copy = fill(tmp_path / "source", {"a": b"a", "b": b"b"}), tmp_path / "copy"
    with (
        zyre.filemq.publish(source, "tcp://127.0.0.1:*", interval=0.05) as server,
        zyre.filemq.subscribe(server.endpoint, copy),
    ):
        until(lambda: len(visible(copy)) == 2)
        (source / "a").unlink()
        fill(source, {"b": b"other"})
        until(lambda: visible(copy) == {"b": b"other"})
    assert sorted(kept(copy)) == [("a", "deleted", b"a"), ("b", "replaced", b"b")]


def test_a_transfer_keeps_the_version_that_it_replaces(tmp_path):
    fill(tmp_path, {"album/a": b"1", "part": b"22"}, time=1000)
    entry = Entry("album/a", 1, 1000 * 10**9)
    take_name(str(tmp_path / "part"), str(tmp_path / "album/a"), entry, hidden_name(entry), tmp_path)
    assert (visible(tmp_path), kept(tmp_path)) == ({"album/a": b"22"}, [("album/a", "replaced", b"1")])


def test_a_folder_gets_its_deleted_files_and_a_named_file_its_latest_version(tmp_path):
    trash = TrashBin(fill(tmp_path, {"a/gone": b"gone", "a/plan": b"1", "ab": b"other"}))
    for name in ("a/gone", "ab"):
        trash.delete(tmp_path / name)
    for data in (b"2", b"3"):
        replace(trash, tmp_path / "a/plan", data)
    assert Trash(tmp_path).restore("a").files == [tmp_path / "a/gone"]
    Trash(tmp_path).restore("a/plan")
    assert visible(tmp_path) == {"a/gone": b"gone", "a/plan": b"2"}
    Trash(tmp_path).restore(Trash(tmp_path).files("a/plan")[-1], to=tmp_path / "look")
    assert (tmp_path / "look/a/plan").read_bytes() == b"1"
    assert (Trash(tmp_path).empty(), kept(tmp_path)) == (3, [])
    trash.delete(tmp_path / "a/plan")
    assert kept(tmp_path) == [("a/plan", "deleted", b"2")]


def test_a_restore_as_of_a_time_can_be_repeated(tmp_path):
    trash, before = TrashBin(fill(tmp_path, {"plan": b"first"}, time=1000)), time.time() - 5
    replace(trash, tmp_path / "plan", b"second")
    trash.delete(fill(tmp_path, {"later": b"later"}) / "later")
    for _ in range(2):
        assert Trash(tmp_path).restore(as_of=before).problems == {}
        assert visible(tmp_path) == {"plan": b"first"}
    trash.delete(tmp_path / "plan")
    Trash(tmp_path).restore(as_of=before)
    assert visible(tmp_path) == {"plan": b"first"}


@pytest.mark.parametrize("has_links", [True, False])
def test_a_replacement_that_fails_changes_nothing(tmp_path, monkeypatch, has_links):
    if not has_links:
        monkeypatch.setattr(os, "link", Mock(side_effect=PermissionError))
    with pytest.raises(FileNotFoundError), TrashBin(fill(tmp_path, {"plan": b"1"})).replacing(tmp_path / "plan"):
        os.replace(tmp_path / "missing", tmp_path / "plan")
    assert (visible(tmp_path), kept(tmp_path)) == ({"plan": b"1"}, [])


def test_a_file_on_another_disk_is_copied(tmp_path, monkeypatch):
    def rename(source, target, call=os.rename):
        if ".zyre-" not in str(source):
            raise OSError(errno.EXDEV, "another disk")
        call(source, target)

    monkeypatch.setattr(os, "rename", rename)
    TrashBin(fill(tmp_path, {"plan": b"1"})).delete(tmp_path / "plan")
    assert (visible(tmp_path), kept(tmp_path)) == ({}, [("plan", "deleted", b"1")])


def test_only_lived_time_ends_the_thirty_days(tmp_path, monkeypatch):
    now = [1e6]
    monkeypatch.setattr("zyre.files.trash.trash_bin.time", Mock(monotonic=lambda: now[0], time=lambda: 1000.0))
    (trash := TrashBin(fill(tmp_path, {"plan": b"1"}))).delete(tmp_path / "plan")
    TrashBin(tmp_path).sync_and_evict()  # the file was deleted in 1970
    now[0] += 30 * 86400
    trash.sync_and_evict()
    assert kept(tmp_path)
    now[0] += 86400
    trash.sync_and_evict()
    assert not kept(tmp_path)


@pytest.mark.parametrize(
    ("free", "needed", "left"), [(10, 0, "1234"), (4, 0, "1234"), (2, 0, "134"), (4, 6, "4"), (0, 5, "1234")]
)
def test_a_trash_gives_way_on_a_full_disk_and_says_so(tmp_path, monkeypatch, caplog, free, needed, left):
    trash = TrashBin(fill(tmp_path, {"film": b"1" * MIB}))
    for digit in b"2345":
        replace(trash, tmp_path / "film", bytes([digit]) * MIB)
    disk_with(monkeypatch, free * MIB)
    trash.make_room(needed * MIB)
    assert "".join(sorted(data[:1].decode() for *_, data in kept(tmp_path))) == left
    assert ("has reached its limit" in caplog.text) == (left != "1234")


def disk_with(monkeypatch, free, total=100 * MIB):
    monkeypatch.setattr(shutil, "disk_usage", lambda path: SimpleNamespace(total=total, used=total - free, free=free))


def test_a_file_that_must_leave_anyway_displaces_no_older_one(tmp_path, monkeypatch):
    files = {"empty": b"", "photo": b"photo", "film": bytes(4 * MIB)}
    trash = TrashBin(fill(tmp_path, files))
    for name in files:
        trash.delete(tmp_path / name)
    disk_with(monkeypatch, MIB)
    trash.sync_and_evict()
    assert {file.path for file in Trash(tmp_path).files()} == {"empty", "photo"}


def test_a_large_disk_that_is_never_roomy_keeps_a_deleted_folder_for_a_week(tmp_path, monkeypatch):
    now = [1e6]
    monkeypatch.setattr("zyre.files.trash.trash_bin.time", Mock(monotonic=lambda: now[0], time=time.time))
    monkeypatch.setattr("zyre.files.trash.space._BLOCK_BYTES", 50 << 30)
    disk_with(monkeypatch, 25 << 30, total=500 << 30)
    (trash := TrashBin(fill(tmp_path, {"photos": b"1"}))).delete(tmp_path / "photos")
    for days, count in ((0, 1), (7, 1), (1, 0)):
        now[0] += days * 86400
        trash.sync_and_evict()
        assert len(kept(tmp_path)) == count


@pytest.mark.parametrize("origin", ["edited", "restored"])
def test_an_own_version_is_not_thinned_out_between_those_of_a_peer(tmp_path, monkeypatch, origin):
    now = [1000.0]
    monkeypatch.setattr("zyre.files.trash.trash_bin.time", Mock(monotonic=time.monotonic, time=lambda: now[0]))
    monkeypatch.setattr("zyre.files.trash.space._BLOCK_BYTES", 50 << 30)
    trash = TrashBin(fill(tmp_path, {"plan": b"first"}))
    for number in range(5):
        now[0] += 60
        with trash.replacing(tmp_path / "plan", "a restore" if (number, origin) == (1, "restored") else "bob"):
            os.replace(fill(tmp_path, {"new": b"%d" % number}, time=now[0]) / "new", tmp_path / "plan")
        if (number, origin) == (1, "edited"):
            fill(tmp_path, {"plan": b"1"}, time=now[0] + 30)
    disk_with(monkeypatch, 25 << 30, total=2000 << 30)
    trash.sync_and_evict()
    assert {data for *_, data in kept(tmp_path)} == {b"first", b"1", b"3"}


def test_a_file_on_another_disk_stays_if_its_copy_has_no_room(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "rename", Mock(side_effect=OSError(errno.EXDEV, "another disk")))
    disk_with(monkeypatch, MIB)
    with pytest.raises(OSError, match="no room"):
        TrashBin(fill(tmp_path, {"film": bytes(MIB)})).delete(tmp_path / "film")
    assert list(visible(tmp_path)) == ["film"]


@pytest.fixture
def small_disk(tmp_path):
    """A real disk of 16 MiB with 1,200 inodes, which is mounted in the namespace of a child."""
    only_on_linux("has no namespaces for mounts")
    if not shutil.which("unshare"):
        pytest.skip("needs the program unshare")
    script = 'mount -t tmpfs -o size=16m,nr_inodes=1200 none "$0" && echo && exec cat'
    with subprocess.Popen(["unshare", "-rm", "sh", "-c", script, tmp_path], stdin=PIPE, stdout=PIPE) as holder:
        if not holder.stdout.readline():
            pytest.skip("this user may not mount a disk in a namespace")
        yield Path(f"/proc/{holder.pid}/root{tmp_path}")


@pytest.mark.parametrize(("count", "is_at_limit"), [(1050, False), (1150, True)])
def test_a_flood_of_small_deletions_displaces_no_photo(small_disk, caplog, count, is_at_limit):
    files = {"photo": b"photo"} | dict.fromkeys(map(str, range(count)), b"")
    trash = TrashBin(fill(small_disk, files))
    for name in files:
        trash.delete(small_disk / name)
    trash.sync_and_evict()
    assert ("photo", "deleted", b"photo") in kept(small_disk)
    assert (len(kept(small_disk)) < len(files)) == ("has reached its limit" in caplog.text) == is_at_limit


def test_on_a_full_drive_without_a_size_the_oldest_file_makes_room_for_the_newest(small_disk, monkeypatch):
    disk_with(monkeypatch, free=0, total=0)
    trash = TrashBin(fill(small_disk, {"oldest": bytes(MIB), "older": bytes(MIB), "newest": b"plan"}))
    trash.delete(small_disk / "oldest")
    trash.delete(small_disk / "older")
    with pytest.raises(OSError, match="No space"):
        (small_disk / "filler").write_bytes(bytes(16 * MIB))
    TrashBin(small_disk).delete(small_disk / "newest")  # a new run needs room for a new list
    assert {path for path, *_ in kept(small_disk)} == {"older", "newest"}


def test_a_restore_on_a_full_disk_loses_nothing(small_disk):
    trash = TrashBin(fill(small_disk, {"plan": b"old", "photo": bytes(MIB)}))
    trash.delete(small_disk / "photo")
    replace(trash, small_disk / "plan", b"new")
    with pytest.raises(OSError, match="No space"):
        (small_disk / "filler").write_bytes(bytes(16 * MIB))
    assert list(Trash(small_disk).restore("plan").problems) == ["plan"]
    assert ((small_disk / "plan").read_bytes(), len(kept(small_disk))) == (b"new", 2)
    assert Trash(small_disk).restore("photo").files == [small_disk / "photo"]


@pytest.mark.slow
def test_the_page_for_photos_leaves_the_trash_of_its_folder_alone(at, place):
    folder = fill(at("ann") / "photos", {"plan": b"1"})
    TrashBin(folder).delete(folder / "plan")
    assert run("web", "photos", folder, "--http", 0, "--no-wifi", "--for", 0.1, *place)[0] == 0
    assert kept(folder) == [("plan", "deleted", b"1")]


def test_a_false_list_writes_nothing_outside(tmp_path):
    folder = fill(tmp_path / "inbox", {"plan": b"1"})
    TrashBin(folder).delete(folder / "plan")
    (file,) = Trash(folder).files()
    for path in ("../outside", str(tmp_path / "outside")):
        file.content.with_name(LIST).write_bytes(encode_line(1, path, 1.0, "deleted", "", file.content.stat()))
        assert list(Trash(folder).restore().problems) == [path]
    assert not (tmp_path / "outside").exists()


def test_a_file_without_its_line_can_still_be_restored(tmp_path):
    TrashBin(fill(tmp_path, {"plan": b"1"})).delete(tmp_path / "plan")
    Trash(tmp_path).files()[0].content.with_name(LIST).unlink()
    assert [path.read_bytes() for path in Trash(tmp_path).restore("unknown").files] == [b"1"]


def test_folders_become_equal_after_any_number_of_conflicts_and_lose_no_version(hall):
    ann, bob = hall.share("ann"), hall.share("bob")
    for number in range(8):
        for folder in (ann, bob):
            fill(folder, {"layout.json": f"{folder.name} {number}".encode()}, 1_777_637_000 + 60 * number)
        hall.until(lambda: content(ann) == content(bob) and len(content(ann)) > 1)
    assert len(content(ann)) <= 7
    trashed = {file.content.read_bytes() for folder in (ann, bob) for file in Trash(folder).files()}
    assert {text[-1] for text in (*content(ann).values(), *trashed)} == set(b"01234567"), "each loser is kept"
    assert any("oldest conflict copies" in one.status.problems.get("layout.json", "") for one in hall.folders)


@pytest.mark.slow
def test_the_command_lists_and_restores(tmp_path):
    trash = TrashBin(fill(tmp_path, {"album/a\x7f": b"a", "plan": b"1"}, time=1000))
    trash.delete(tmp_path / "album/a\x7f")
    replace(trash, tmp_path / "plan", b"2")
    (tmp_path / "album").rmdir()
    _, (deleted, replaced), _ = run("trash", tmp_path)
    assert deleted.endswith("album/a\\x7f")
    assert replaced.endswith("plan  (by bob)")
    assert json.loads(*run("trash", tmp_path / "album", "--restore", "--json")[1])["type"] == "restored"
    assert run("trash", tmp_path, "--restore")[0] == 1
    assert run("trash", tmp_path, "--as-of", "yesterday")[0] == 0
    assert visible(tmp_path) == {"album/a\x7f": b"a", "plan": b"1"}


@pytest.mark.full
@pytest.mark.timeout(900)
def test_200_deletions_and_overwrites_with_kills_between_them_are_all_restored(tmp_path, port, place):
    chance = random.Random(76)
    files = {f"{number % 7}/{number}": chance.randbytes(chance.choice((9, 200_000))) for number in range(250)}
    ann, bob, names = fill(tmp_path / "ann", files), fill(tmp_path / "bob"), chance.sample(sorted(files), 200)
    with zyre.Node(port=port, interface="lo") as node, node.files.share(bob, "photos") as his:
        with Command("share", ann, "photos", *place):
            until(lambda: content(bob) == files and his.status.files == len(files))
        before = time.time()
        for start in range(0, 200, 20):
            for name in names[start : start + 20]:
                (bob / name).unlink() if chance.random() < 0.5 else (bob / name).write_bytes(chance.randbytes(50))
            goal = start + chance.randrange(1, 20)
            with Command("share", ann, "photos", *place):  # its end is a kill
                until(lambda goal=goal: len(Trash(ann).files()) >= goal)
        with Command("share", ann, "photos", *place):
            until(lambda: content(ann) == content(bob))
            assert Trash(ann).restore(as_of=before).problems == {}
            until(lambda: content(ann) == content(bob) == files)


@pytest.mark.only_on_linux("does not tell who has a file open")
def test_a_restore_replaces_no_file_that_a_program_is_writing(tmp_path):
    fill(tmp_path, {"plan": b"old"})
    replace(TrashBin(tmp_path), tmp_path / "plan", b"new")
    with (tmp_path / "plan").open("ab"):
        assert "a program has it open" in Trash(tmp_path).restore("plan").problems["plan"]
    assert not Trash(tmp_path).restore("plan").problems
    assert visible(tmp_path) == {"plan": b"old"}
