"""In each service that copies files, a copy is never more open than its original, and holes stay holes."""

import errno
import os
import shutil
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

import zyre.filemq
from tests.files.conftest import MIB, deliver, send
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from tests.systems.left_out import only_on_linux
from zyre.cli.data_and_work.job_results import ResultFiles
from zyre.filemq.inbox import Inbox
from zyre.files import Trash
from zyre.files.partial import PartialFile
from zyre.files.trash.trash_bin import TrashBin
from zyre.files.wire import Entry
from zyre.localsend import Device
from zyre.support.disk.file_attributes import move_file
from zyre.support.disk.modes import decode_modes, prepare_copy
from zyre.web.pages.inbox.backup.folder import FolderTarget
from zyre.web.pages.inbox.backup.target import Upload
from zyre.web.pages.inbox.storage import Storage
from zyre.web.site.page_trash import PageTrash

pytestmark = pytest.mark.lan

FILES = {"key": 0o600, "empty": 0o600, "team": 0o640, "open": 0o644, "run": 0o700, "image": 0o700, "own/diary": 0o644}


@pytest.fixture(autouse=True)
def usual_umask():
    only_on_linux("has other modes, and other holes")
    before = os.umask(0o022)
    yield
    os.umask(before)


@pytest.fixture
def home(tmp_path):
    """The originals. The folder "own" is private, and the image has 64 blocks of data between its holes."""
    home = tmp_path / "from" / "home"
    (home / "own").mkdir(0o700, parents=True)
    for name, bits in FILES.items():
        with (home / name).open("wb") as file:
            for number in range({"image": 64, "empty": 0}.get(name, 1)):
                file.seek(number * MIB // 8)
                file.write(name.encode())
            if name == "image":
                file.truncate(12 * MIB)
        (home / name).chmod(bits)
    return home


def mode(path):
    return path.stat().st_mode & 0o777


def by_send(home, to, monkeypatch):
    with meeting("a", "b") as (a, b):
        b.files.receive(to, accept="always")
        deliver(a, "b", home)


def by_group(home, to, monkeypatch):
    with meeting("a", "b", "c", groups=["LAB"]) as (a, b, c):
        b.files.receive(to, accept="always")
        c.files.receive(to.with_name("other"), accept="always")
        assert send(a, "LAB", home).results == {"b": "done", "c": "done"}


def by_filemq(home, to, monkeypatch):
    with (
        zyre.filemq.publish(home.parent, "tcp://127.0.0.1:*", interval=0.02) as publisher,
        zyre.filemq.subscribe(publisher.endpoint, to),
    ):
        until(lambda: all((to / "home" / name).exists() for name in FILES))


def by_localsend(home, to, monkeypatch):
    options = {"interface": "lo", "port": 0, "encrypted": False}
    with Device("a", **options) as a, Device("b", **options) as b:
        b.receive(to, "always")
        transfer = a.send(f"127.0.0.1:{b.port}", home)
        assert transfer.wait(PATIENCE)
        assert transfer.progress.state == "done"


def by_backup(home, to, monkeypatch):
    target = FolderTarget(to, home.parent, to.with_name("data"), lambda: None)
    for name in FILES:
        target._write(Upload(home / name, f"home/{name}"))


def trashed(home):
    trash = TrashBin(home.parent)
    for name in FILES:
        trash.delete(home / name)
    shutil.rmtree(home)
    return Trash(home.parent)


def by_restore_elsewhere(home, to, monkeypatch):
    assert trashed(home).restore(to=to).problems == {}


def by_trash_on_another_disk(home, to, monkeypatch):
    with monkeypatch.context() as patch:
        across = Mock(side_effect=lambda old, new: os.replace(old, new) if old.endswith(".new") else another_disk())
        patch.setattr("zyre.files.trash.trash_bin.rename_file", across)
        trash = trashed(home)
    assert trash.restore().problems == {}
    home.parent.rename(to)


def by_move_to_another_disk(home, to, monkeypatch):
    to.mkdir()
    monkeypatch.setattr(os, "rename", another_disk)
    move_file(home, to / "home")


def another_disk(*paths):
    raise OSError(errno.EXDEV, "another disk")


WAYS = [function for name, function in list(globals().items()) if name.startswith("by_")]
INTO_FOLDERS = [by_send, by_group, by_filemq, by_localsend, by_backup, by_restore_elsewhere]


@pytest.mark.parametrize("way", WAYS)
def test_copies_are_as_closed_and_as_small_as_their_originals(way, home, tmp_path, monkeypatch):
    contents, copy = {name: (home / name).read_bytes() for name in FILES}, tmp_path / "to" / "home"
    way(home, copy.parent, monkeypatch)
    assert {name: (copy / name).read_bytes() for name in FILES} == contents
    assert [name for name, original in FILES.items() if mode(copy / name) & ~original] == []
    assert [mode(copy / name) for name in ("own", "open", "team")] == [0o700, 0o644, 0o640]
    assert (copy / "image").stat().st_blocks * 512 < MIB // 2


@pytest.mark.parametrize("way", INTO_FOLDERS)
def test_files_of_a_private_folder_are_closed_in_an_open_one(way, home, tmp_path, monkeypatch):
    (own := tmp_path / "to/home/own").mkdir(parents=True)
    way(home, tmp_path / "to", monkeypatch)
    assert (mode(own), mode(own / "diary")) == (0o755, 0o600)


def test_incomplete_files_are_closed_too(tmp_path):
    for limit in (0o644, 0o600):  # the original is closed between two transfers
        (file := PartialFile(tmp_path / "key", Entry("key", MIB, 1, mode=limit))).close()
        assert mode(file.part) == limit
    inbox = Inbox(tmp_path)
    inbox.write("own/diary", 0, b"1", (0o700, 0o644))
    inbox.close()
    assert mode(tmp_path / ".zyre-filemq.part") == 0o600


def test_sending_a_closed_file_again_closes_its_copy(a, inbox, home):
    for bits in (0o644, 0o600):
        (home / "open").chmod(bits)
        deliver(a, "b", home / "open")
        assert mode(inbox.folder / "open") == bits


def replace_by_filemq(path):
    inbox = Inbox(path.parent)
    inbox.write(path.name, 0, b"new", (0o644,))
    inbox.complete(path.name, "")
    inbox.close()


def replace_by_result(path):
    ResultFiles(str(path.with_name("{}"))).save(str(path), SimpleNamespace(content=(b"new",)))


def replace_by_upload(path):
    (draft := path.with_name("draft")).write_bytes(b"new")
    Storage(path.parent, Mock(folder=path.parent), PageTrash(path.parent), Mock()).put(draft, path)


def replace_by_restore(path):
    path.rename(aside := path.with_name("aside"))
    path.write_bytes(b"new")
    TrashBin(path.parent).delete(path)
    aside.rename(path)
    Trash(path.parent).restore(path.name)


@pytest.mark.parametrize("way", [replace_by_filemq, replace_by_result, replace_by_upload, replace_by_restore])
def test_a_file_is_no_more_open_than_the_one_that_it_replaces(way, home):
    way(home / "key")
    assert ((home / "key").read_bytes(), mode(home / "key")) == (b"new", 0o600)


def test_the_result_of_a_private_file_is_private(home, tmp_path):
    files = ResultFiles(str(tmp_path / "{}"))
    files.derive_from([str(home / "key"), str(home / "open")])
    for name in ("key", "open"):
        files.save(str(tmp_path / name), SimpleNamespace(content=(b"1",)), name)
    assert (mode(tmp_path / "key"), mode(tmp_path / "open")) == (0o600, 0o644)


@pytest.mark.parametrize("text", ["4777", "-1", "rw", "", None, 7, "000 000 000 777"])
def test_odd_modes_of_a_peer_give_a_usual_file(text, tmp_path):
    assert prepare_copy(tmp_path / "new" / "file", "file", decode_modes(text)) == 0o666
    assert mode(tmp_path / "new") == 0o755
