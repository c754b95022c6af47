"""The copies of an inbox, in a folder and with the real rclone."""

import errno
import os
import shutil
import subprocess
import sys
import threading
from functools import partial

import pytest

from tests.pages.inbox.places import TOKEN, Inbox, files, fill, needs_rclone
from tests.support.disk import needs_links
from tests.support.patience import PATIENCE
from tests.systems.left_out import ON_WINDOWS, not_under_wine
from zyre.errors import InvalidConfig
from zyre.web.pages.inbox import contents
from zyre.web.pages.inbox.backup import folder, remote
from zyre.web.pages.inbox.backup.ledger import Copy, Ledger
from zyre.web.pages.inbox.backup.target import Interrupted, Upload, digest_of
from zyre.web.pages.inbox.drafts import new_draft

HOUR = 3600


@pytest.fixture
def start(tmp_path):
    return partial(Inbox, tmp_path / "inbox")


@pytest.fixture
def bucket(tmp_path, rclone_settings, stack, monkeypatch):
    if b" s3 " not in subprocess.run(["rclone", "serve", "--help"], capture_output=True, check=False).stdout:
        pytest.skip("this rclone cannot serve S3")
    (tmp_path / "s3" / "family" / "Photos").mkdir(parents=True)
    monkeypatch.delenv("AWS_CA_BUNDLE", raising=False)
    options = ("--addr=127.0.0.1:0", f"--auth-key=mia,{TOKEN}", "--dir-cache-time=0s")
    command = ["rclone", "serve", "s3", tmp_path / "s3", *options]
    server = stack.enter_context(subprocess.Popen(command, stderr=subprocess.PIPE, text=True))
    stack.callback(server.kill)
    url = next(line for line in server.stderr if "http://" in line).split()[-1].strip("[]")
    login = f"access_key_id = mia\nsecret_access_key = {TOKEN}"
    rclone_settings.write_text(f"[cloud]\ntype = s3\nprovider = Other\nendpoint = {url}\n{login}\n")
    return tmp_path / "s3" / "family" / "Photos"


@pytest.fixture(
    params=[
        "folder",
        pytest.param("webdav", marks=[pytest.mark.slow, needs_rclone]),
        pytest.param("s3", marks=[pytest.mark.full, needs_rclone]),
    ]
)
def target(request, tmp_path):
    """The text for --to, and the folder in which the copies end up."""
    if request.param == "folder":
        return tmp_path / "disk", tmp_path / "disk"
    if request.param == "s3":
        return "cloud:family/Photos", request.getfixturevalue("bucket")
    return "cloud:Photos", request.getfixturevalue("cloud").folder


@pytest.mark.not_on_macos("allows only UTF-8 in file names")
def test_complete_files_are_copied_whatever_their_names(start, target):
    inbox, there = start(target[0]), target[1]
    kept = ["Mia/a.jpg", "Mia/A.JPG", "-n", "#1 [*].jpg", " K\u00e4se; 5%.jpg", "Zoe\u0308.jpg", "\U0001f600/x"]
    changed = ["two\nlines", "back\\slash?", "quote\u201b", "caf\udce9"]
    if ON_WINDOWS:  # an inbox there cannot have the other names
        kept, changed = [name for name in kept if name not in ("Mia/A.JPG", "#1 [*].jpg")], ["quote\u201b"]
    wanted = {name: ascii(name).encode() for name in kept + changed}
    unwanted = ("._a.jpg", "Mia/.DS_Store", "b.jpg.part", ".zyre-1.part", ".zyre-replaced/a.jpg", ".Trashes/a.jpg")
    fill(inbox.folder, wanted | dict.fromkeys(unwanted, b"no") | {"placeholder.jpg": b""})
    assert (inbox.work(), inbox.causes) == (wanted.keys(), {})
    assert sorted(files(there).values()) == sorted(wanted.values())
    assert files(there).keys() >= set(kept)


def test_a_file_that_keeps_a_temporary_name_is_copied(start, tmp_path, monkeypatch):
    fill(tmp_path / "inbox", wanted := {"Mia/scan.upload": b"scan"})
    monkeypatch.setattr(contents, "_IDLE_SECONDS", 0)
    assert (start(tmp_path / "disk").work(), files(tmp_path / "disk")) == (wanted.keys(), wanted)


@pytest.mark.only_on_linux("does not tell which files are open")
def test_only_abandoned_uploads_are_deleted(start, tmp_path, monkeypatch):
    kept = {".zyre-upload-1-open.part": b"another inbox", ".zyre-0123456789abcdef.part": b"zyre receive"}
    kept[new_draft(tmp_path).name] = b"this run"
    fill(tmp_path / "inbox", kept | {"Mia/.zyre-upload-1-closed.part": b"half"})
    monkeypatch.setattr(contents, "_IDLE_SECONDS", 0)
    with (tmp_path / "inbox" / ".zyre-upload-1-open.part").open("ab"):
        start(tmp_path / "disk").work()
    assert files(tmp_path / "inbox") == kept


def test_other_content_is_neither_replaced_nor_deleted(start, target):
    inbox, there = start(target[0]), target[1]
    fill(there, before := {"a.jpg": b"their", "b.jpg": b"be", "c.jpg": b"same", "d.jpg": b"only there"})
    fill(inbox.folder, {"a.jpg": b"first", "b.jpg": b"begins alike", "c.jpg": b"same"})
    assert len(inbox.work()) == 3
    (inbox.folder / "c.jpg").unlink()
    date = (path := inbox.folder / "a.jpg").stat().st_mtime_ns
    path.write_bytes(b"later")
    date += ON_WINDOWS * 10**9  # there, no other time shows a change
    os.utime(path, ns=(date, date))
    inbox.contents.expire()
    inbox.contents.refresh()
    assert (inbox.safe, inbox.work()) == ({"b.jpg"}, {"a.jpg", "b.jpg"})
    after = files(there)
    assert after.items() > before.items()
    assert sorted(after[name] for name in after.keys() - before) == [b"begins alike", b"first", b"later"]
    shutil.rmtree(inbox.data)  # without the ledger, the same copies are found
    assert (len(start(target[0]).work()), files(there)) == (2, after)


def test_a_file_is_safe_only_as_long_as_its_copy_is_there(start, target, tmp_path, monkeypatch):
    to, there = target
    fill(tmp_path / "inbox", {"stays": b"1", "vanishes": b"2", "changes": b"3"})
    start(to).work()
    monkeypatch.setenv("TZ", "Asia/Tokyo")  # for rclone
    inbox = start(to)
    assert (len(inbox.safe), start(tmp_path / "other").safe) == (3, set())
    (there / "vanishes").unlink()
    (there / "changes").write_bytes(b"edited")
    inbox.copier.step()
    assert inbox.safe == {"stays"}
    assert (len(inbox.work()), sorted(files(there).values())) == (3, [b"1", b"2", b"3", b"edited"])


def test_a_damaged_copy_is_repaired_under_its_name_and_the_changed_file_is_kept(start, target, tmp_path, caplog):
    to, there = target
    damaged = {"cut": b"whole", "empty": b"", "flipped": b"whole phOto", "longer": b"whole photo!", "other": b"theirs"}
    fill(tmp_path / "inbox" / "Mia", wanted := dict.fromkeys(damaged, b"whole photo"))
    start(to).work()
    for _ in range(2):
        fill(there / "Mia", damaged)
        os.utime(there / "Mia" / "flipped", (0, 1_720_000_000))  # a cloud states whole seconds
        (inbox := start(to)).copier.step()
        assert inbox.safe == set()
        assert (len(start(to).work()), files(there / "Mia")) == (5, wanted)
    assert set(files(there / ".zyre-replaced" / "Mia").values()) == set(damaged.values())
    assert "The changed file is now .zyre-replaced/Mia/cut (" in caplog.text


def test_a_copy_with_a_bad_sector_is_repaired(start, tmp_path, monkeypatch):
    def read(path, proceed):
        monkeypatch.setattr(folder, "digest_of", digest_of)
        raise OSError(errno.EIO, "Input/output error")

    fill(tmp_path, {"inbox/a": b"photo"})
    (inbox := start(tmp_path / "disk")).work()
    os.utime(tmp_path / "disk" / "a", (0, 0))
    monkeypatch.setattr(folder, "digest_of", read)
    assert (inbox.work(HOUR), len(files(tmp_path / "disk" / ".zyre-replaced"))) == ({"a"}, 1)


def test_two_inboxes_that_have_had_the_same_name_settle(tmp_path):
    fill(tmp_path, {"1/inbox/a": b"photo 1", "2/inbox/a": b"photo 2"})
    first, second = inboxes = [Inbox(tmp_path / name / "inbox", disk := tmp_path / "disk") for name in "12"]
    first.work()
    (disk / "a").unlink()
    second.work()
    for inbox in inboxes * 2:
        assert (inbox.work(HOUR), (disk / "a").read_bytes()) == ({"a"}, b"photo 1")
    assert (disk / second.copier.other_name("a")).read_bytes() == b"photo 2"


@needs_links
def test_a_repair_moves_no_original(start, tmp_path):
    fill(tmp_path, {"inbox/Mia/a": b"1"})
    (inbox := start(tmp_path / "disk")).work()
    shutil.rmtree(tmp_path / "disk" / "Mia")
    (tmp_path / "disk" / "Mia").symlink_to(inbox.folder / "Mia")
    assert (inbox.work(HOUR), files(inbox.folder)) == (set(), {"Mia/a": b"1"})


def test_after_a_crash_only_our_own_half_copy_is_replaced(start, target):
    inbox, there = start(target[0]), target[1]
    fill(inbox.folder, {"half": b"whole film", "taken": b"our photo"})

    def crash(uploads):
        fill(there, {"half": b"whole", "taken": b"theirs"})
        raise Interrupted

    inbox.copier.target.send = crash
    assert (inbox.work(), len(start(target[0]).work())) == (set(), 2)
    assert sorted(files(there).values()) == [b"our photo", b"theirs", b"whole film"]


@pytest.mark.parametrize("theirs", [b"theirs", b"same size"])
def test_the_file_of_a_second_writer_is_not_taken_for_our_damaged_copy(start, tmp_path, theirs):
    inbox = start(disk := tmp_path / "disk")
    fill(inbox.folder, {"a": b"our photo"})
    inbox.copier.target.send = lambda uploads: fill(disk, {"a": theirs}) or {}
    assert (inbox.work(), start(disk).work()) == (set(), {"a"})
    assert sorted(files(disk).values()) == [b"our photo", theirs]


@pytest.fixture
def computers(tmp_path, cloud):
    """Two inboxes for one folder in the cloud. Their photos have the same name and size."""
    fill(tmp_path, {"1/inbox/a.jpg": b"photo 1", "2/inbox/a.jpg": b"photo 2"})
    return [Inbox(tmp_path / name / "inbox", "cloud:Photos") for name in "12"]


@needs_rclone
@pytest.mark.parametrize(
    "moment",
    [
        pytest.param(("PUT", "jpg"), marks=pytest.mark.full),
        *(pytest.param((method, "claim"), marks=pytest.mark.full) for method in ("PUT", "GET", "DELETE")),
    ],
    ids=" ".join,
)
def test_a_computer_that_overtakes_another_keeps_its_copy(computers, cloud, monkeypatch, moment):
    def overtake(method, path):
        if (method, path.rpartition(".")[2]) == moment:
            cloud.refuses = lambda method, path: None
            fast.work()

    monkeypatch.setattr(remote, "_MIN_WATCH_INTERVAL", HOUR)
    (slow, fast), cloud.refuses = computers, overtake
    assert (slow.work() or slow.work(), fast.safe) == ({"a.jpg"}, {"a.jpg"})
    assert sorted(files(cloud.folder).values()) == [b"photo 1", b"photo 2"]
    assert "a.jpg" in files(cloud.folder)


@pytest.mark.full
@needs_rclone
def test_the_claim_of_a_crashed_computer_holds_up_no_other_and_goes_with_its_restart(computers, cloud):
    def crash(uploads):
        raise Interrupted

    crashed, other = computers
    crashed.copier.target.send = crash
    fill(other.folder, {"b.jpg": b"photo 3"})
    assert (crashed.work(), other.work()) == (set(), {"a.jpg", "b.jpg"})
    assert Inbox(crashed.folder, "cloud:Photos").work() == {"a.jpg"}
    there = files(cloud.folder)
    assert (there.pop("a.jpg"), there.pop("b.jpg"), *there.values()) == (b"photo 1", b"photo 3", b"photo 2")


@pytest.mark.full
@needs_rclone
def test_a_server_that_refuses_claims_still_gets_copies(computers, cloud, caplog):
    cloud.refuses = lambda method, path: path.endswith(".claim") and "403 Forbidden"
    assert (computers[0].work(), files(cloud.folder)) == ({"a.jpg"}, {"a.jpg": b"photo 1"})
    assert "names cannot be reserved" in caplog.text


@pytest.mark.slow
@needs_rclone
def test_a_slow_upload_stops_when_another_writer_takes_its_name(start, cloud, monkeypatch, stack):
    def stall(method, path):
        if method != "PUT":
            return None
        fill(cloud.folder, {"a": b"same size"})
        over.wait(PATIENCE)
        return "403 Forbidden"

    monkeypatch.setattr(remote, "_MIN_WATCH_INTERVAL", 0.1)
    monkeypatch.setattr(remote, "_WATCH_FACTOR", 0)
    inbox, over, cloud.refuses = start("cloud:Photos"), threading.Event(), stall
    stack.callback(over.set)
    fill(inbox.folder, {"a": b"our photo"})
    target, upload = inbox.copier.target, Upload(inbox.folder / "a", "a")
    with pytest.raises(Interrupted):
        target.send([upload])
    monkeypatch.setattr(remote, "_MIN_WATCH_INTERVAL", HOUR)
    assert "taken the name" in target.send([upload])["a"].cause
    assert files(cloud.folder) == {"a": b"same size"}
    fill(cloud.folder, {"a": b"our"})  # some servers show a copy while it grows
    assert not target._has_other_file([upload])


@pytest.mark.slow
@needs_rclone
def test_a_damaged_copy_is_not_safe_and_is_sent_again(start, cloud):
    inbox, cloud.stores = start("cloud:Photos"), lambda content: content.replace(b"bad", b"BAD")
    fill(inbox.folder, wanted := {"a": b"bad luck", "b": b"fine"})
    assert (inbox.work(), inbox.causes) == ({"b"}, {"a": "The copy differs from the original."})
    cloud.stores = bytes
    assert (inbox.work(), inbox.causes, files(cloud.folder)) == ({"a", "b"}, {}, wanted)
    assert {"DELETE", "MOVE"}.isdisjoint(cloud.methods)


@needs_rclone
@pytest.mark.parametrize(
    "refused",
    [
        pytest.param("PUT", marks=pytest.mark.slow),
        *(pytest.param(one, marks=pytest.mark.full) for one in ("GET", "PROPFIND")),
    ],
)
def test_one_refused_file_holds_up_no_other(start, cloud, refused, caplog):
    inbox = start("cloud:Photos")
    cloud.refuses = lambda method, path: (method, path) == (refused, "/Photos/a") and "403 Forbidden"
    fill(inbox.folder, dict.fromkeys("abc", b"photo"))
    assert (inbox.work(), inbox.causes) == ({"b", "c"}, {"a": "The cloud refuses access."})
    assert "not copied yet: a (The cloud refuses access. rclone: " in caplog.text
    assert TOKEN not in caplog.text


@needs_links
def test_an_unreadable_folder_of_earlier_copies_holds_up_no_new_file(start, tmp_path, caplog):
    fill(tmp_path, {"inbox/Mia/a": b"1"})
    (inbox := start(tmp_path / "disk")).work()
    shutil.rmtree(tmp_path / "disk" / "Mia")
    (tmp_path / "disk" / "Mia").symlink_to("Mia")  # permissions would not stop root
    fill(inbox.folder, {"b": b"2"})
    assert "b" in inbox.work(HOUR)
    assert "cannot be compared" in caplog.text


def test_a_failed_file_is_tried_again_with_backoff(start, tmp_path):
    inbox, delays = start(tmp_path / "disk"), []
    fill(tmp_path, {"inbox/Mia/a": b"1", "inbox/Tom/a": b"2", "disk/Mia": b"in the way"})
    for _ in range(8):
        assert inbox.work() == {"Tom/a"}
        delays.append(inbox.copier.failures["Mia/a"].delay)
    assert delays == [2, 4, 4, 8, 8, 8, 8, 16]
    (tmp_path / "disk" / "Mia").unlink()
    inbox.copier.hurry()
    assert (len(inbox.work()), inbox.causes) == (2, {})


@pytest.mark.skipif(sys.platform == "darwin", reason="macOS: does not show open files")
def test_a_file_waits_for_a_writer_that_pauses(start, tmp_path):
    inbox = start(tmp_path / "disk")
    with (inbox.folder / "film").open("wb", buffering=0) as film:
        film.write(b"first")
        assert inbox.work() == set()
        film.write(b" and last")
    assert (inbox.work(), files(tmp_path / "disk")) == ({"film"}, {"film": b"first and last"})


@pytest.mark.not_on_windows("has no fstab")
def test_the_mount_point_of_a_missing_disk_gets_no_copies(start, tmp_path, monkeypatch):
    (disk := tmp_path / "my disk").mkdir()
    mounts, missing = {"/"}, {"": "The disk for the copies is not connected."}
    monkeypatch.setattr(os.path, "ismount", mounts.__contains__)
    monkeypatch.setattr("zyre.support.disk.drives._FSTAB", tmp_path / "fstab")
    fill(tmp_path, {"inbox/a": b"1", "fstab": f"UUID=1 {tmp_path}/my\\040disk ext4 nofail".encode()})
    inbox = start(disk / "Photos")
    assert (inbox.work(), inbox.causes, os.listdir(disk)) == (set(), missing, [])
    mounts.add(str(disk))
    assert (inbox.work(HOUR), inbox.causes) == ({"a"}, {})
    mounts.remove(str(disk))
    shutil.rmtree(disk / "Photos")
    fill(tmp_path, {"inbox/b": b"2", "fstab": b""})
    for one in (inbox, start(disk / "Photos")):
        assert (one.work(HOUR), one.causes, os.listdir(disk)) == ({"a"}, missing, [])
    mounts.add(str(disk))  # another disk
    assert (inbox.work(HOUR), inbox.causes) == (set(), {"": "The folder for the copies is missing."})


def test_a_missing_folder_is_told_without_a_warning_about_its_files(start, tmp_path, caplog):
    fill(tmp_path, {"inbox/a": b"1"})
    (inbox := start(tmp_path / "disk")).work()
    shutil.rmtree(tmp_path / "disk")
    assert (inbox.work(HOUR), inbox.causes) == (set(), {"": "The folder for the copies is missing."})
    assert "checking" not in caplog.text


@needs_links
def test_a_link_to_the_original_is_no_copy(start, tmp_path):
    fill(tmp_path, {"inbox/Mia/a": b"1", "disk/other": b"2"})
    (tmp_path / "disk" / "Mia").symlink_to(tmp_path / "inbox" / "Mia")
    assert (start(tmp_path / "disk").work(), files(tmp_path / "inbox")) == (set(), {"Mia/a": b"1"})


@pytest.mark.parametrize(
    ("to", "words"),
    [
        *((to, "one inside the other") for to in ("inbox", "inbox/new/copies", "link/copies", ".")),
        ("rclone.conf", "is a file"),
        (f"https://mia:{TOKEN}@127.0.0.1/dav", "takes no URL"),
        pytest.param("here:copies", "one inside the other", marks=[needs_rclone, pytest.mark.slow]),
        pytest.param(f"clod,pass='{TOKEN}':x", "no remote 'clod'", marks=[needs_rclone, pytest.mark.slow]),
    ],
)
def test_a_target_that_cannot_work_is_refused(start, tmp_path, monkeypatch, rclone_settings, to, words):
    monkeypatch.chdir(tmp_path)
    if to.startswith("link"):
        not_under_wine("makes no symbolic links")
        (tmp_path / "link").symlink_to("inbox")
    rclone_settings.write_text(f"[here]\ntype = alias\nremote = {tmp_path}/inbox\n")
    with pytest.raises(InvalidConfig, match=words) as refusal:
        start(to)
    assert TOKEN not in str(refusal.value)


def test_only_a_remote_needs_rclone(start, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    fill(tmp_path, {"inbox/a": b"1"})
    assert start(tmp_path / "disk").work() == {"a"}
    with pytest.raises(InvalidConfig, match="needs the program rclone"):
        start("cloud:Photos")


def test_a_large_ledger_writes_only_a_small_part(tmp_path):
    copy = Copy((1, 2, 3), "digest", "name", (1, "noon"), True)
    Ledger(tmp_path).update(dict.fromkeys(map(str, range(2200)), copy))
    before, ledger = files(tmp_path), Ledger(tmp_path)
    ledger.update({"7": None, "new": copy})
    assert (len(before), len(files(tmp_path).items() - before.items())) == (5, 2)
    assert Ledger(tmp_path).copies == ledger.copies
