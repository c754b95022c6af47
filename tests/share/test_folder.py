"""Shared folders of real nodes, on this machine's disk."""

import asyncio
import errno
import os
import shutil
import time
import urllib.request
from contextlib import suppress
from unittest.mock import Mock, patch

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.share.hall import MIB, Hall, SteppedHall, content, fill, fill_at_once
from tests.support.disk import needs_links
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.files.wire import ENDED, Message
from zyre.share import SharedFolder, fetching
from zyre.share.changed_files import ChangeDebouncer
from zyre.share.own_node import Members
from zyre.share.wire import PIECE, ShareRequest
from zyre.support.folders.marks import CONTROL

pytestmark = pytest.mark.lan


def test_files_appear_change_and_vanish_on_all_nodes(hall):
    a, b, c = hall.share("a", {"trip/größe.jpg": b"1", "film": os.urandom(3 * MIB + 1)}), *map(hall.share, "bc")
    hall.until(lambda: len(content(a)) == 2 and content(a) == content(b) == content(c))
    (b / "trip" / "größe.jpg").write_bytes(b"two")
    (c / "new").write_bytes(b"")
    hall.until(lambda: content(a).get("trip/größe.jpg") == b"two" and content(a) == content(b) == content(c))
    shutil.rmtree(a / "trip")
    hall.until(lambda: not (b / "trip").exists() and not (c / "trip").exists())
    assert content(c).keys() == {"film", "new"}


def test_present_members_are_asked_at_once_after_a_boot(tmp_path, monkeypatch):
    """The first requests waited until the computer had run for as long as the pause between regular ones."""
    monkeypatch.setattr("zyre.share.folder._POLL_INTERVAL", time.monotonic() + 3600)
    with Hall(tmp_path) as hall:
        hall.share("a", {"film": b"film"})
        first, node = hall.folders[0], hall.node("b")
        until(lambda: first.status.files and node.peers_in(first._members.group))
        second = hall.enter_context(SharedFolder(node, fill(tmp_path / "b"), "photos"))
        until(lambda: content(second.path) == {"film": b"film"})


@pytest.mark.parametrize(
    "step", ["files.service.DataServer", "share.own_node.Members.join", "share.watching.Watcher.start"]
)
def test_an_interrupted_start_leaves_the_folder_free_and_lets_the_node_stop(hall, tmp_path, step):
    node, path = hall.node("a"), fill(tmp_path / "a")
    with patch(f"zyre.{step}", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        node.files.share(path, "photos")
    assert not node.groups
    node.files.share(path, "photos").close()
    node.stop()


def test_new_members_are_asked_for_their_changes(tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as hall:
        hall.share("a", {"film": b"film"})
        members = hall.folders[0]._members
        members.on_events([zyre.Join("b", "b", members.group), zyre.Join("c", "c", "zyre.share/music")])
        assert hall.folders[0]._peers_with_updates == {"b"}


@pytest.mark.parametrize(("before", "lost", "pause"), [("", "", 60.0), ("", "no drive", 2.0), ("no drive", "", 60.0)])
def test_a_missing_drive_is_looked_for_often_and_watched_again_when_it_returns(before, lost, pause):
    folder = Mock(
        _keeper=Mock(lost=before, has_locked_files=False, scan_seconds=0.0),
        _closed=Mock(is_set=Mock(side_effect=[False, True])),
    )
    folder._persist = lambda scan: folder._keeper.configure_mock(lost=lost)
    SharedFolder._scan(folder)
    folder._scan_wanted.wait.assert_called_once_with(pause)
    assert folder._watcher.renew.called == bool(before)


def test_only_members_of_the_group_can_read_a_folder(hall):
    """The certificate of a peer may not permit this group."""
    hall.share("a", {"film": b"film"})
    hall.until(lambda: hall.folders[0].status.files)
    digest = hall.folders[0]._keeper.replica.present["film"].digest
    stranger = hall.node("stranger")
    hall.until(lambda: stranger.peers)
    (peer,) = stranger.peers
    members = Members(stranger, "photos", print, print, print)
    questions = ShareRequest("changes", "photos"), ShareRequest("small", "photos", digests=("unknown", digest))
    read = Message("read", members.group, content=digest, length=4)
    assert [members.request(peer.uuid, question, PATIENCE) for question in questions] == [(), ()]
    assert stranger.files.own_node.request(peer.uuid, read, PATIENCE)[0] == ENDED
    stranger.join(members.group)
    hall.until(lambda: members.request(peer.uuid, questions[1], PATIENCE) == (b"film",))
    assert stranger.files.own_node.request(peer.uuid, read, PATIENCE)[1] == b"film"


def test_a_conflict_gives_one_copy_that_is_the_same_everywhere(hall, tmp_path):
    """Syncthing issue 2584 reports thousands of copies, also where only one side had written."""
    fill(tmp_path / "a", {"plan.txt": b"old", "same.txt": b"same"}, 1_777_637_000)
    fill(tmp_path / "b", {"plan.txt": b"new", "same.txt": b"same"}, 1_777_637_001)
    a, b, c = (hall.share(name) for name in "abc")
    wanted = {"plan.txt": b"new", "plan (a, 2026-05-01 12.03).txt": b"old", "same.txt": b"same"}
    hall.until(lambda: content(a) == content(b) == content(c) == wanted)
    (a / "plan.txt").write_bytes(b"one side")
    hall.until(lambda: content(a) == content(b) == content(c) == wanted | {"plan.txt": b"one side"})


def test_a_copied_folder_does_not_replace_changes_of_the_original(hall, tmp_path):
    """A copy from a USB stick numbered its changes like the original. The older change was lost without a trace."""

    def change(name, text):
        hall.share(name, {"plan": text})
        present = hall.folders[-1]._keeper.replica.present
        hall.until(lambda: (file := present.get("plan")) and file.size == len(text))
        hall.folders[-1].close()

    change("a", b"plan")
    shutil.copytree(tmp_path / "a", tmp_path / "b")
    change("a", b"by a, first")
    change("b", b"by b, later")
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: content(a) == content(b) and len(content(a)) == 2)
    assert sorted(content(a).values()) == [b"by a, first", b"by b, later"]


def test_an_unplugged_drive_deletes_nothing_elsewhere(hall, tmp_path):
    """Syncthing issue 1496: all other nodes delete."""
    a, b = hall.share("a", {str(number): b"%d" % number for number in range(3)}), hall.share("b")
    hall.until(lambda: len(content(b)) == 3)
    a.rename(tmp_path / "drive")
    a.mkdir()  # the mount point
    hall.folders[0].scan()
    hall.until(lambda: "is its drive connected?" in hall.folders[0].status.held)
    (b / "new").write_bytes(b"")
    hall.until(lambda: hall.folders[1].status.files == 4)
    assert list(a.iterdir()) == []
    a.rmdir()
    (tmp_path / "drive").rename(a)
    hall.until(lambda: len(content(a)) == 4 and not hall.folders[0].status.held)
    assert content(b) == content(a)


def test_a_mistake_that_deletes_most_files_is_held_until_it_is_confirmed(hall, tmp_path):
    a, b = hall.share("a", {f"photos/{number}": b"%d" % number for number in range(30)}), hall.share("b")
    hall.until(lambda: len(content(b)) == 30)
    (a / "photos").rename(tmp_path / "elsewhere")
    hall.until(lambda: hall.folders[0].status.held == "30 of 30 files vanished at once")
    assert len(content(b)) == 30
    assert not hall.folders[0].status.in_step
    hall.folders[0].confirm()
    hall.until(lambda: not content(b) and hall.folders[0].status.in_step)


def test_a_deletion_made_while_another_node_is_away_reaches_it_later(hall):
    a, b = hall.share("a", {"old": b"old", "kept": b""}), hall.share("b")
    hall.until(lambda: len(content(b)) == 2)
    hall.folders[1].close()
    (a / "old").unlink()
    hall.until(lambda: hall.folders[0].status.files == 1)
    hall.share("b")
    hall.until(lambda: content(b).keys() == {"kept"})
    assert content(a) == content(b)


def test_a_lost_index_deletes_nothing(hall):
    a, b = hall.share("a", {"file": b"1"}), hall.share("b")
    hall.until(lambda: content(b))
    hall.folders[0].close()
    (a / CONTROL / "index").write_bytes(b"nonsense")
    (b / "new").write_bytes(b"2")
    hall.share("a")
    hall.until(lambda: content(a) == content(b) == {"file": b"1", "new": b"2"})


def test_one_folder_is_not_shared_twice(hall):
    a, other = hall.share("a", {"file": b""}), hall.node("b")
    for folder, name, message in (
        (a, "photos", "is shared already"),
        (a, " ", "needs a name"),
        ("", "photos", "has an empty path"),  # such as "$FOLDER" without a value
        (a / "none", "photos", "does not exist"),
        (a / "file", "photos", "is a file"),
    ):
        with pytest.raises(zyre.InvalidConfig, match=message):
            SharedFolder(other, folder, name)


def test_a_second_close_does_not_end_another_folder(hall, tmp_path):
    node = hall.node("a")
    with node.files.share(fill(tmp_path / "x"), "photos") as first:
        first.close()
        second = node.files.share(fill(tmp_path / "y"), "photos")
    with second:
        assert "zyre.share/photos" in node.groups


def test_a_folder_is_free_again_when_its_node_has_stopped(tmp_path):
    """Without ``close``, the lock file and the index stayed open."""

    def is_free():
        with suppress(zyre.UsageError), SharedFolder(again, a, "photos"):
            return True

    with Hall(tmp_path) as hall:
        a, again = hall.share("a"), hall.node("again")
        hall.folders[0]._members._node.stop()
        until(is_free)


def test_names_that_programs_can_follow(hall):
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: hall.folders[1].status.peers == ("a",))
    hall.until(lambda: hall.folders[0]._keeper._original is not None)  # the files of the first scan cause no change
    fill_at_once(a, {"x": b"1"})
    hall.until((b / "x").exists)
    assert hall.folders[1].next(float("inf")) == ("x", "added", "a", False)
    assert hall.folders[0].next() == ("x", "added", "a", True)
    assert (b / "x").read_bytes() == b"1"
    hall.folders[1].close()
    assert hall.folders[1].next() is None
    assert list(hall.folders[1].changes()) == []


def test_a_film_can_be_watched_before_it_has_arrived(hall):
    """The end comes first if the player asks for it, as for a film with its index at the end."""
    a, b = hall.share("a"), hall.share("b", direction="send")  # never gets the file itself
    data = os.urandom(3 * MIB)
    fill_at_once(a, {"film.mp4": data})
    hall.until(lambda: hall.folders[1].knows("film.mp4"))
    url = hall.folders[1].url("film.mp4")
    request = urllib.request.Request(url, headers={"Range": "bytes=-1000"})
    with urllib.request.urlopen(request, timeout=PATIENCE) as response:
        assert response.read() == data[-1000:]
    with urllib.request.urlopen(url, timeout=PATIENCE) as response:
        assert response.read() == data
    assert not (b / "film.mp4").exists()
    with pytest.raises(zyre.UsageError, match="has no file"):
        hall.folders[1].url("other")


@pytest.mark.slow
def test_a_film_waits_for_a_node_that_has_it(hall):
    """The film ended if its computer died while another one was still reading its files after the start."""
    a, _ = hall.share("a"), hall.share("b", direction="send")
    data = os.urandom(2 * MIB)
    fill_at_once(a, {"film.mp4": data})
    until(lambda: hall.folders[1].knows("film.mp4"))
    url = hall.folders[1].url("film.mp4")
    hall.folders[0].close()
    until(lambda: not hall.folders[1].status.peers)
    with urllib.request.urlopen(url, timeout=PATIENCE) as response:
        hall.share("c", {"film.mp4": data})
        assert response.read() == data


def test_a_scan_waits_while_the_changes_of_peers_are_applied(tmp_path, monkeypatch):
    """Scans of a half-renamed folder took a fifth of the receiver's CPU time."""
    scan = SharedFolder._scan
    with SteppedHall(tmp_path, monkeypatch) as hall:
        hall.share("a")
        (folder,) = hall.folders
        would_pass = []

        def wait(seconds):
            would_pass.append(folder._between_plans.is_set())
            raise InterruptedError

        monkeypatch.setattr(folder._between_plans, "wait", wait)
        monkeypatch.setattr(folder._keeper, "scan", lambda: pytest.fail("the scan has not waited"))
        monkeypatch.setattr(folder._keeper, "plan", lambda: scan(folder))
        for step in (SharedFolder._turn, scan):
            with pytest.raises(InterruptedError):
                step(folder)
        assert would_pass == [False, True]


def test_a_full_disk_pauses_and_goes_on_by_itself(hall, monkeypatch):
    """In LocalSend issue 2440 the transfer never continues."""
    write_at = Mock(wraps=fetching.write_at, side_effect=OSError(errno.ENOSPC, "full"))
    monkeypatch.setattr(fetching, "write_at", write_at)
    monkeypatch.setattr(fetching, "_DISK_RETRY_DELAY", 0.05)
    a, b = hall.share("a"), hall.share("b")
    (a / "film").write_bytes(os.urandom(MIB))
    hall.until(lambda: hall.folders[1].status.problems == {".": "the disk is full"})
    write_at.side_effect = None
    hall.until(lambda: content(a) == content(b))
    assert not hall.folders[1].status.problems


def test_a_file_that_does_not_fit_leaves_room_for_the_index(hall, monkeypatch):
    """It filled the disk, also after it was deleted everywhere. After a restart, the folder could not be shared."""
    monkeypatch.setattr(shutil, "disk_usage", lambda path: Mock(total=20 * MIB, free=2 * MIB))
    monkeypatch.setattr(fetching, "_DISK_RETRY_DELAY", PATIENCE)
    a, b = hall.share("a"), hall.share("b")
    (a / "film").write_bytes(os.urandom(MIB))
    fill_at_once(a, {"notes": b"small"})
    reason = f"the disk is full: the next file needs {MIB:,} bytes"
    hall.until(lambda: hall.folders[1].status.problems == {".": reason})
    hall.until(lambda: (b / "notes").exists())
    (a / "film").unlink()
    hall.until(lambda: not hall.folders[1].status.problems)
    assert not list((b / ".zyre-share").glob("*.part"))


@pytest.mark.full
def test_thousands_of_small_files_arrive_in_seconds(hall, tmp_path):
    """In Syncthing issue 9273, 6,311 files with 18 MB take an hour. LocalSend issue 1657: each file is slower."""
    fill(tmp_path / "a", {f"{number % 20}/{number}.jpg": b"%d" % number * 100 for number in range(2000)})
    a, b = hall.share("a"), hall.share("b")
    until(lambda: hall.folders[1].status.files == 2000)
    assert content(a) == content(b)
    assert hall.folders[1].status.received == sum(map(len, content(a).values())), "each byte came once"


def test_of_a_large_file_only_the_changed_pieces_travel(hall):
    data = bytearray(os.urandom(8 * MIB))
    a, b = hall.share("a", {"image": data}), hall.share("b", {"image": data})
    hall.until(lambda: hall.folders[1].status.peers and hall.folders[1].status.files == 1)
    data[5 * MIB] ^= 1
    with (a / "image").open("r+b") as image:  # write_bytes would begin with an empty file, which may be shared, too
        image.seek(5 * MIB)
        image.write(data[5 * MIB : 5 * MIB + 1])
    hall.until(lambda: (b / "image").read_bytes() == data)
    assert hall.folders[1].status.received == PIECE


@needs_links
def test_a_file_that_the_disk_refuses_is_reported_and_does_not_travel_again(hall, tmp_path):
    a, b = hall.share("a"), hall.share("b")
    (b / "link").symlink_to(fill(tmp_path / "outside"))
    fill_at_once(a, {"link/x": b"1", "other": b"22"})
    hall.until(lambda: "link/x" in hall.folders[1].status.problems and (b / "other").exists())
    assert "symbolic link" in hall.folders[1].status.problems["link/x"]
    fill_at_once(a, {"last": b"333", "copy of other": b"22"})
    hall.until(lambda: {"last", "copy of other"} <= content(b).keys())
    assert hall.folders[1].status.received == 5
    assert not list((tmp_path / "outside").iterdir())


def test_nodes_of_asyncio_share_folders_too(tmp_path, monkeypatch):
    async def main():
        port = unused_port()
        async with (
            zyre.AsyncNode("a", port=port, interface="lo") as a,
            zyre.AsyncNode("b", port=port, interface="lo") as b,
        ):
            with a.files.share(source, "x"), b.files.share(target, "x") as folder:
                change = await asyncio.to_thread(folder.next, PATIENCE)
                assert change == ("file", "added", "a", False)

    monkeypatch.setattr("zyre.share.keeper.ChangeDebouncer", lambda: ChangeDebouncer(0.0))
    source, target = fill(tmp_path / "a", {"file": b"1"}), fill(tmp_path / "b")
    asyncio.run(main())


def test_a_node_between_two_others_passes_changes_on_at_once(hall, monkeypatch):
    """The far node heard of new files only at its next regular request, up to 30 s later."""
    monkeypatch.setattr("zyre.share.folder._POLL_INTERVAL", 3600.0)
    phone, _, cloud = hall.share("phone"), hall.share("laptop"), hall.share("cloud", port=0)
    laptop, far = (folder._members._node for folder in hall.folders[1:])
    laptop.connect(far.endpoint)
    hall.until(lambda: hall.folders[1].status.peers == ("cloud", "phone"))
    (phone / "beach").write_bytes(os.urandom(2 * MIB))
    hall.until(lambda: content(cloud) == content(phone))
    (phone / "beach").unlink()
    hall.until(lambda: content(cloud) == {})
    assert [peer.name for peer in far.peers] == ["laptop"]


@pytest.mark.slow
def test_a_member_without_extensions_hears_of_changes_at_once(hall, tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.share.folder._POLL_INTERVAL", 3600.0)
    a, b, plain = hall.share("a", open=True), hall.share("b", open=True), fill(tmp_path / "plain")
    node = hall.node("plain", extensions=())  # it cannot prove a key, so it is a stranger
    hall.folders.append(hall.enter_context(SharedFolder(node, plain, "photos", open=True)))
    for path in (a, plain, b, plain):
        (path / "notes").write_bytes(os.urandom(20))
        hall.until(lambda: content(a) == content(b) == content(plain))
    for folder in hall.folders:
        with suppress(zyre.Timeout):
            while True:
                assert not isinstance(folder._members._node.recv(0), zyre.Whisper), "a notice has reached the program"


def test_a_drive_that_returns_gets_its_file_at_once(hall, monkeypatch):
    """Regression test: the file counted as one that no peer has, and was asked for again only after up to a minute."""
    monkeypatch.setattr("zyre.share.folder._POLL_INTERVAL", 3600.0)
    monkeypatch.setattr(fetching, "_DISK_RETRY_DELAY", 0.05)
    assemble, failures = fetching.Fetcher._assemble, [FileNotFoundError("the drive is gone")]

    def fail_once(self, version):
        if failures:
            raise failures.pop()
        return assemble(self, version)

    monkeypatch.setattr(fetching.Fetcher, "_assemble", fail_once)
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: hall.folders[1].status.peers == ("a",))
    (a / "film").write_bytes(os.urandom(2 * MIB))
    hall.until(lambda: content(b) == content(a))
    assert not failures
