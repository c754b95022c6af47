"""Damage that changes neither the size nor the date of a copy, or of its original."""

import errno
import os
from functools import partial

import pytest

from tests.pages.inbox.places import Inbox, files, fill, needs_rclone
from zyre.support.folders.changes import file_state
from zyre.web.pages.inbox.backup import folder, scrub

HOUR, DAY = 3600, 86400


@pytest.fixture
def start(tmp_path, monkeypatch):
    """The disk for the copies keeps no time of the last change, like FAT."""
    monkeypatch.setattr(folder, "state_of", lambda about: (about.st_size, about.st_mtime_ns, 0))
    return partial(Inbox, tmp_path / "inbox")


@pytest.fixture
def reads(monkeypatch):
    """The names of the copies that were read from the disk."""
    names, digest_of = [], folder.digest_of
    monkeypatch.setattr(folder, "digest_of", lambda path, proceed: names.append(path.name) or digest_of(path, proceed))
    return names


def rot(path):
    about = path.stat()
    path.write_bytes(path.read_bytes().swapcase())
    os.utime(path, ns=(about.st_atime_ns, about.st_mtime_ns))


def rot_original(inbox, name):
    """No program can keep the time of a file's last change, so the ledger gets the new one."""
    rot(path := inbox.folder / name)
    inbox.copier.ledger.update({name: inbox.copier.ledger.copies[name]._replace(state=file_state(path)[1:])})


@pytest.mark.parametrize("kind", ["folder", pytest.param("cloud", marks=[pytest.mark.slow, needs_rclone])])
def test_a_rotten_copy_is_repaired_at_the_start_and_on_the_next_day(start, tmp_path, request, kind):
    there = request.getfixturevalue("cloud").folder if kind == "cloud" else tmp_path / "disk"
    to = "cloud:Photos" if kind == "cloud" else there
    fill(tmp_path / "inbox" / "Mia", wanted := {"a": b"first", "b": b"second"})
    start(to).work()
    rot(there / "Mia" / "a")
    (inbox := start(to)).copier.step()
    assert inbox.safe == {"Mia/b"}
    assert (len(inbox.work(2)), files(there / "Mia")) == (2, wanted)
    rot(there / "Mia" / "b")
    inbox.work(DAY)
    assert (len(inbox.safe), files(there / "Mia")) == (2, wanted)
    assert sorted(files(there / ".zyre-replaced").values()) == [b"FIRST", b"SECOND"]


def test_the_pass_goes_on_after_a_restart_and_lets_the_disk_sleep(start, tmp_path, monkeypatch, reads):
    monkeypatch.setattr(scrub, "_MIN_DISK_PORTION_BYTES", 10)
    fill(tmp_path / "inbox", dict.fromkeys("abcde", b"photo"))
    start(disk := tmp_path / "disk").work()
    reads.clear()
    for _ in range(2):
        (inbox := start(disk)).work()
    for _ in range(23):
        inbox.work(HOUR)
    assert len(set(reads)) == len(reads) == 4
    inbox.work(HOUR)
    assert (len(reads), set(reads)) == (6, set("abcde"))


def test_a_long_film_uses_up_several_portions(start, tmp_path, monkeypatch, reads):
    monkeypatch.setattr(scrub, "_MIN_DISK_PORTION_BYTES", 10)
    fill(tmp_path / "inbox", {"film": bytes(30)})
    (inbox := start(tmp_path / "disk")).work()
    reads.clear()
    for _ in range(6):
        inbox.work(DAY)
    assert reads == ["film", "film"]


def test_a_copy_that_may_not_be_read_holds_up_no_other(start, tmp_path, monkeypatch, caplog):
    def refuse(path, proceed, digest_of=folder.digest_of):
        if path.name == "a":
            raise OSError(errno.EACCES, "Permission denied")
        return digest_of(path, proceed)

    fill(tmp_path / "inbox", wanted := dict.fromkeys("abc", b"photo"))
    (inbox := start(disk := tmp_path / "disk")).work()
    rot(disk / "c")
    monkeypatch.setattr(folder, "digest_of", refuse)
    assert (inbox.work(DAY), (disk / "c").read_bytes()) == (wanted.keys(), b"photo")
    assert "cannot be read back: a (Permission denied)" in caplog.text


def test_a_rotten_original_leaves_its_good_copy_alone(start, tmp_path, caplog):
    fill(tmp_path / "inbox", {"a": b"photo"})
    (inbox := start(disk := tmp_path / "disk")).work()
    rot_original(inbox, "a")
    os.utime(disk / "a", (0, 0))
    assert (inbox.work(DAY), inbox.work(DAY), files(disk)) == ({"a"}, {"a"}, {"a": b"photo"})
    assert "a is damaged in the inbox; restore it from a in" in caplog.text


@pytest.mark.parametrize("harm", [rot, os.unlink])
def test_a_rotten_original_is_no_source_for_a_repair(start, tmp_path, harm):
    fill(tmp_path / "inbox", {"a": b"photo"})
    (inbox := start(disk := tmp_path / "disk")).work()
    rot_original(inbox, "a")
    harm(disk / "a")
    before = files(disk)
    assert (inbox.work(DAY), files(disk)) == (set(), before)
    assert inbox.causes == {"a": "The computer cannot read the file: it is damaged."}
    fill(inbox.folder, {"a": b"photo"})
    assert (inbox.work(), (disk / "a").read_bytes()) == ({"a"}, b"photo")
