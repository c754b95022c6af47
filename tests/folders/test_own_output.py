"""No service copies its own copies."""

import os
from hashlib import sha1

import pytest

from tests.cli.command import Command
from tests.files.conftest import write
from tests.files.test_left_out import publishing
from tests.share.hall import SteppedHall
from tests.support.nodes import until, unused_port
from zyre.errors import DecodeError
from zyre.filemq import subscribe
from zyre.filemq.inbox import Inbox
from zyre.files.source import Source
from zyre.share import SharedFolder
from zyre.support.disk import syncing
from zyre.support.folders.walk import Walk

REFUSED = "the server publishes the copies"


@pytest.fixture
def data(tmp_path):
    (tmp_path / "other").mkdir()
    return write(tmp_path / "data", a=b"a")


def copies(data):
    return sorted(path.parent.relative_to(data.parent).as_posix() for path in data.parent.rglob("a"))


@pytest.mark.full
def test_a_subscription_through_a_link_into_the_folder_of_another_process(data, tmp_path):
    (data / "copy").mkdir(), (tmp_path / "link").symlink_to(data / "copy")
    with Command("filemq", "publish", data, endpoint := f"tcp://127.0.0.1:{unused_port()}"):
        for _ in range(2):
            with subscribe(endpoint, tmp_path / "link") as subscriber:
                until(lambda: subscriber.statistics().get("refused names"))
    assert copies(data) == ["data", "data/copy"]


@pytest.mark.parametrize("inner", ["", "/in"])
def test_two_publishers_that_subscribe_to_each_other(data, tmp_path, caplog, inner):
    with publishing(data, tmp_path / f"other{inner}"), publishing(tmp_path / "other", data / "back"):
        until(lambda: REFUSED in caplog.text)
    assert copies(data) == ["data", f"data/back{inner}", f"other{inner}"]


def test_copies_are_passed_on_to_others_and_folders_may_mirror_each_other(data, tmp_path, caplog):
    other, third = tmp_path / "other", write(tmp_path / "third", b=b"b")
    with publishing(data, other / "in"), publishing(other, third), publishing(third, other):
        until(lambda: (third / "in/a").exists() and (other / "b").exists())
        write(other, c=b"c")
        until((third / "c").exists)
    assert REFUSED not in caplog.text


def test_a_subscription_that_returns_by_a_shared_folder(data, tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as hall:
        hall.share("data"), hall.share("other")
        with publishing(data, tmp_path / "other/copy"):
            hall.until(lambda: "copy" in hall.folders[1].status.problems and len(copies(data)) > 2)
    assert copies(data) == ["data", "other", "other/copy"]


@pytest.mark.slow
def test_two_shared_folders_within_each_other_stop_growing(data, tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as hall:
        for place, name in {"data": "x", "other/x": "x", "other": "y", "data/y": "y"}.items():
            (tmp_path / place).mkdir(exist_ok=True)
            hall.folders.append(hall.enter_context(SharedFolder(hall.node(place), tmp_path / place, name)))
        hall.until(lambda: any("is a copy" in str(one.status.problems) for one in hall.folders))
        for _ in range(10):
            hall.step()
    assert len(copies(data)) <= 8


def receive(inbox, name, content):
    inbox.write(name, 0, content)
    return inbox.complete(name, sha1(content).hexdigest().upper())


def test_a_circle_through_a_server_without_marks_ends(tmp_path):
    inbox = Inbox(tmp_path / "copy")
    for rounds in range(3):
        receive(inbox, "in/copy/" * rounds + "a", b"a")
    receive(inbox, "in/copy/" * 3 + "a", b"a")
    with pytest.raises(DecodeError, match=REFUSED):
        receive(inbox, "in/copy/" * 4 + "a", b"a")
    assert receive(inbox, "in/copy/" * 4 + "a", b"other").exists()
    inbox.close()


def test_an_edit_with_the_former_time_is_not_taken_for_the_received_file(tmp_path):
    inbox = Inbox(tmp_path)
    time_ns = (path := receive(inbox, "a", b"1")).stat().st_mtime_ns
    path.write_text("2"), os.utime(path, ns=(time_ns, time_ns))
    receive(inbox, "a", b"3")
    inbox.close()
    assert (tmp_path / "a (2)").read_text() == "2"


def test_a_transfer_into_the_sent_folder_does_not_list_its_copy(data):
    source = Source([write(data, **{"data/b": b""})])
    write(data / "inbox", **{"data/a": b"a", ".zyre-1.part": b""})
    assert [entry.name for entry in source.listing(1) if entry.size >= 0] == ["data/a", "data/data/b"]


def test_a_file_that_is_being_written_is_in_no_listing(tmp_path, monkeypatch):
    """A review named the draft of an edited photo as a file that it does not show."""
    listings = []
    monkeypatch.setattr(syncing, "sync", lambda descriptor: listings.append(dict(Walk(tmp_path))))
    syncing.write_file(tmp_path / "a.xmp", "stars")
    assert listings[0] == {}
