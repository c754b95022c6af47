"""What users of other tools reported, on real nodes: full disks, many small files, hostile names, and more."""

import errno
import os
import shutil
from unittest.mock import Mock

import pytest

import zyre
from tests.files.conftest import MIB, arrives, before_reading, content, deliver, send, write
from tests.support.disk import needs_links, needs_pipes
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from tests.systems.left_out import ON_WINDOWS
from zyre.files.partial import PartialFile
from zyre.files.source import Source

pytestmark = pytest.mark.lan


def test_a_full_disk_pauses_both_ends_until_there_is_room(a, b, tmp_path, monkeypatch):
    (tmp_path / "film").write_bytes(os.urandom(3 * MIB))
    free = [2 * MIB]
    monkeypatch.setattr(shutil, "disk_usage", lambda path: Mock(total=100 * MIB, free=free[0]))
    monkeypatch.setattr("zyre.files.receiving.sender._DISK_RETRY_DELAY", 0.05)
    inbox = b.files.receive(tmp_path / "in", accept="always", keep_free=MIB)
    transfer = a.files.send("b", tmp_path / "film")
    receiving = inbox.next(PATIENCE)
    until(lambda: transfer.progress.state == receiving.progress.state == "paused")
    reason = f"the disk of b lacks {2 * MIB:,} bytes; {MIB:,} must stay free"
    until(lambda: transfer.progress.why == receiving.progress.why == reason)
    free[0] = 10 * MIB
    arrives(transfer)


def test_a_file_that_does_not_fit_leaves_room_for_the_one_before(a, b, tmp_path, monkeypatch):
    """The second file began while the first one was still arriving. Then the disk was full, and none was complete."""
    folder, looks, write_piece = tmp_path / "in", [], PartialFile.write

    def disk_usage(path):
        try:
            used = sum(one.st_size if ON_WINDOWS else one.st_blocks * 512 for one in map(os.stat, folder.iterdir()))
        except FileNotFoundError:  # a file has just got its final name
            return disk_usage(path)
        looks.append(path)
        return Mock(total=20 * MIB, free=6 * MIB - used)

    def write_later(self, number, data):
        until(lambda: len(looks) > 1)
        write_piece(self, number, data)

    monkeypatch.setattr(shutil, "disk_usage", disk_usage)
    monkeypatch.setattr(PartialFile, "write", write_later)
    write(tmp_path, first=os.urandom(3 * MIB), second=os.urandom(3 * MIB))
    b.files.receive(folder, accept="always")
    transfer = a.files.send("b", tmp_path / "first", tmp_path / "second")
    until(lambda: (folder / "first").exists() and transfer.progress.state == "paused")
    assert not (folder / "second").exists()
    transfer.cancel()


def test_a_file_that_cannot_be_read_needs_no_room(a, inbox, tmp_path, monkeypatch):
    """The next file waited without end for the room of a file that the sender could not read."""
    before_reading(monkeypatch, "damaged", Mock(side_effect=OSError(errno.EIO, "damaged")))
    monkeypatch.setattr("zyre.files.receiving.sender._DISK_RETRY_DELAY", 0.05)
    monkeypatch.setattr(shutil, "disk_usage", lambda path: Mock(total=20 * MIB, free=6 * MIB))
    write(tmp_path, damaged=os.urandom(3 * MIB), whole=os.urandom(3 * MIB))
    transfer = send(a, "b", tmp_path / "damaged", tmp_path / "whole")
    assert transfer.results == {"b": "failed"}
    assert (tmp_path / "in" / "whole").exists()


@pytest.mark.slow
def test_a_huge_file_begins_at_once(a, b, tmp_path):
    """Other tools first read the whole file, to make its checksum. Here that would take minutes."""
    os.truncate(write(tmp_path, disk=b"") / "disk", 20 << 30)
    inbox = b.files.receive(tmp_path / "in", accept="always", keep_free=0)
    transfer = a.files.send("b", tmp_path / "disk")
    receiving = inbox.next(PATIENCE)
    until(lambda: receiving.progress.bytes > 0 or receiving.progress.state == "paused")
    receiving.cancel()
    assert transfer.wait(PATIENCE)


@pytest.mark.full
def test_holes_are_not_sent(a, inbox, tmp_path):
    disk = tmp_path / "disk.img"
    with disk.open("wb") as file:
        file.truncate(64 * MIB)
        file.seek(30 * MIB)
        file.write(os.urandom(MIB))
    transfer = deliver(a, "b", disk)
    assert transfer.sent <= 4 * MIB
    copy = tmp_path / "in" / "disk.img"
    assert copy.read_bytes() == disk.read_bytes()
    assert copy.stat().st_blocks * 512 <= 4 * MIB


@pytest.mark.full
def test_thousands_of_small_files_arrive_with_a_few_requests(a, inbox, tmp_path):
    """One request for each file made other tools slower and slower."""
    photos = write(tmp_path / "photos", **{f"{number // 100}/{number}.jpg": b"%d" % number for number in range(3000)})
    deliver(a, "b", photos)
    assert a.statistics().calls["served"] < 40
    assert content(tmp_path / "in" / "photos") == content(photos)


HOSTILE = ["../up", "/etc/x", "a/../../b", "a//b", ".", "..", "a/.", "x\0y", "sub/../../x", ""]
HOSTILE += [pytest.param(name, marks=needs_links) for name in ("out/x", "link")]


@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_names_write_nothing_outside_the_inbox(name, a, b, note, tmp_path, monkeypatch):
    inbox = write(tmp_path / "home" / "in")
    (inbox / "out").symlink_to(tmp_path)
    (inbox / "link").symlink_to(note)
    look = Source._scan

    def renamed(self):
        entries, paths = look(self)
        return [entry._replace(name=name) for entry in entries], paths

    monkeypatch.setattr(Source, "_scan", renamed)
    before = sorted(tmp_path.rglob("*"))
    b.files.receive(inbox, accept="always")
    transfer = send(a, "b", note)
    assert transfer.results == {"b": "failed"}
    assert sorted(tmp_path.rglob("*")) == before


@needs_links
def test_links_are_sent_on_request_and_stay_in_their_folder(a, b, tmp_path):
    folder = write(tmp_path / "folder", file=b"text", last=b"text")
    (folder / "sub").mkdir()
    (folder / "good").symlink_to("file")  # between two small files, which arrive together
    (folder / "sub" / "good").symlink_to("../file")
    (folder / "bad").symlink_to("../secret")
    (folder / "absolute").symlink_to("/etc")
    for links, names in ((False, {"file", "last", "sub"}), (True, {"file", "last", "sub", "good"})):
        b.files.receive(tmp_path / str(links), accept="always")
        transfer = deliver(a, "b", folder, links=links)
        assert {path.name for path in (tmp_path / str(links) / "folder").rglob("*")} == names
        left_out = {"folder/absolute", "folder/bad"} | (set() if links else {"folder/good", "folder/sub/good"})
        assert set(transfer.left_out) == left_out
    assert os.readlink(tmp_path / "True" / "folder" / "sub" / "good") == "../file"


@needs_pipes
def test_a_pipe_is_refused_at_once(a, tmp_path):
    os.mkfifo(tmp_path / "pipe")  # as in ``zyre send <(tar c photos) hall``, which succeeded without a file
    with pytest.raises(zyre.InvalidConfig, match="neither a file nor a folder"):
        a.files.send("b", tmp_path / "pipe")


def test_wrong_calls_are_refused_at_once(a, note, tmp_path):
    async def accept(offer):  # its result counted as a yes, so that no offer was ever refused
        return False

    for call, message in (
        (lambda: a.files.send("b", ""), "a path is empty"),
        (lambda: a.files.receive(note), "because it is a file"),
        (lambda: a.files.receive(tmp_path, accept), "plain function"),
        (lambda: a.files.receive(tmp_path, "members", open=True), "means paired computers"),
        (lambda: a.files.receive(tmp_path, most_bytes="5"), "most_bytes is '5'; it must be a number above 0"),
    ):
        with pytest.raises(zyre.InvalidConfig, match=message):
            call()
    with pytest.raises(zyre.InvalidPeer, match="is not here"):
        a.files.send("0" * 32, note)


def test_members_are_accepted_where_strangers_cannot_be_peers(note, tmp_path):
    with meeting("a", "b", secret="correct horse battery staple") as (a, b):
        b.files.receive(tmp_path / "in", accept="members")
        deliver(a, "b", note)


def test_the_progress_counts_only_members_that_get_the_files(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.files.outgoing._MAX_OFFERS", 1)
    with meeting("a", "b", "refuses", "listens", groups=["LAB"]) as (a, b, refuses, _):
        b.files.receive(tmp_path / "in", accept="always")
        refuses.files.receive(tmp_path / "other", accept=lambda offer: False)
        transfer = send(a, "LAB", write(tmp_path, film=os.urandom(1000)) / "film")
    assert transfer.progress[:2] == (1000, 1000)


def test_both_ends_count_the_new_size_of_a_changed_file(a, inbox, note, monkeypatch):
    before_reading(monkeypatch, "note", lambda: note.stat().st_size == 9 or note.write_bytes(b"much more"))
    assert deliver(a, "b", note).progress[:2] == (9, 9)
    incoming = inbox.next(PATIENCE)
    assert incoming.wait(PATIENCE)
    assert incoming.progress[:2] == (9, 9)
