"""Whatever zyre does with a file, the program in which it runs keeps its POSIX locks on that file."""

import asyncio
import os
import re
import subprocess
import sys
import threading
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from tests.filemq.test_inbox import receive
from tests.files.conftest import send
from tests.folders.test_awkward_folder import WAYS, fill
from tests.house.checks import modules
from tests.share import hall
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from tests.web.conftest import home  # noqa: F401, a fixture
from zyre.filemq.inbox import Inbox
from zyre.share.ignoring.ignore_lines import read_lines
from zyre.share.programs import sqlite
from zyre.support.disk import descriptors, leases
from zyre.support.disk.file_attributes import copy_file
from zyre.support.disk.user_files import UserFile, have_same_content, read_user_file
from zyre.support.folders.in_use import is_in_use
from zyre.web.files.media.file_answer import FileAnswer

fcntl = pytest.importorskip("fcntl")
pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")


def is_locked(file):
    return "POSIX" in Path(f"/proc/self/fdinfo/{file.fileno()}").read_text()


@contextmanager
def locked(*paths, mode="rb"):
    """Lock files as SQLite does, and check at the end of the block that each lock is still there."""
    with ExitStack() as stack:
        files = [stack.enter_context(path.open(mode)) for path in paths]
        for file in files:
            fcntl.lockf(file, fcntl.LOCK_SH)
        yield
        assert [file.name for file in files if not is_locked(file)] == []


@pytest.fixture
def file(tmp_path):
    return hall.fill(tmp_path, {"may.txt": b"old"}) / "may.txt"


@pytest.fixture(params=["leases", "no leases"])
def drive(request, monkeypatch):
    if request.param == "no leases":
        monkeypatch.setattr(leases, "_libc", lambda: None)


# The ready-made pages run in a process of their own.
@pytest.mark.parametrize(("function", "ending"), [way for way in WAYS if not way.id.startswith("web.pages.")])
def test_locks_stay_in_each_service(function, ending, tmp_path, monkeypatch):
    (place := tmp_path / "place").mkdir()
    folder = fill(place / "source", ending)
    with locked(folder / f"aaa{ending}", folder / f"zzz{ending}"):
        arrived, _ = function(folder, place / "copy", monkeypatch)
    assert b"zzz" in arrived


def download(path):
    async def collect(message):
        body.append(message.get("body", b""))

    body = []
    asyncio.run(FileAnswer(path)({"type": "http", "method": "GET", "headers": []}, asyncio.Queue().get, collect))
    assert b"".join(body) == b"old"


def receive_again(path):
    original = hall.fill(path.parent / "original", {path.name: b"old"}, time=1e9) / path.name
    os.utime(path, (1e9, 1e9))
    with meeting("a", "b") as (a, b):
        b.files.receive(path.parent, accept="always")
        assert send(a, "b", original).results == {"b": "done"}


def subscribe_again(path):
    with closing(Inbox(path.parent)) as inbox:
        receive(inbox, b"old")


USES = {
    "copy": lambda path: copy_file(path, path.with_name("copy")),
    "compare": lambda path: have_same_content(path, path),
    "recognize a database": lambda path: sqlite.is_database(str(path)),
    "read an ignore file": read_lines,
    "ask who uses it": is_in_use,
    "download": download,
    "receive again": receive_again,
    "subscribe again": subscribe_again,
}


@pytest.mark.parametrize("use", USES)
def test_a_lock_stays_in_each_use(use, file, drive):
    with locked(file):
        USES[use](file)
        descriptors._table._sweep(float("inf"))


@pytest.mark.lan
def test_locks_stay_through_snapshots_patches_copies_and_conflicts(tmp_path, monkeypatch):
    large = bytes(range(256)) * 8000
    database = {"db": b"SQLite format 3\0".ljust(512, b"\0"), "db-journal": b""}
    with hall.SteppedHall(tmp_path, monkeypatch) as nodes:
        a, b = nodes.share("a", {"large": large, "plan": b"1", "log": b"", **database}), nodes.share("b")
        nodes.until(lambda: len(hall.content(b)) == 4)
        hall.fill(b, {"plan": b"earlier"}, time=1e9)
        hall.fill(a, {"plan": b"later", "large": large + b"more", "twin": large})
        with locked(a / "db", a / "db-journal", a / "log", b / "large", b / "plan"):
            for name in ("db", "log"):
                nodes.folders[0]._keeper.disk.snapshots.take(name, str(a / name), is_at_rest=True)
            nodes.until(lambda: (b / "twin").exists() and set(nodes.folders[1].status.waiting) == {"large", "plan"})
        nodes.until(lambda: (b / "plan").read_bytes() == b"later" and (b / "large").stat().st_size > len(large))


def test_a_lock_stays_that_is_taken_while_the_file_is_read(file, drive):
    with UserFile(file) as reading, locked(file):
        reading.close()
        descriptors._table._sweep(float("inf"))


def test_no_moment_is_unsafe_for_a_lock(file):
    def read():
        while not done.is_set():
            read_user_file(file)

    done = threading.Event()
    readers = [threading.Thread(target=read) for _ in range(2)]
    for reader in readers:
        reader.start()
    try:
        for _ in range(1000):
            with locked(file, mode="r+b"):
                pass
    finally:
        done.set()
        for reader in readers:
            reader.join()


def test_a_file_needs_one_descriptor_and_only_until_the_program_closes_it(file, drive):
    until(lambda: not descriptors.own_numbers())
    with locked(file):
        assert {read_user_file(file) for _ in range(100)} == {b"old"}
        assert len(descriptors.own_numbers()) == 1
        hall.fill_at_once(file.parent, {file.name: b"new"})
        assert read_user_file(file) == b"new"
    until(lambda: not descriptors.own_numbers())


def test_many_files_need_few_descriptors(tmp_path, drive):
    for path in hall.fill(tmp_path, {str(number): b"" for number in range(200)}).iterdir():
        read_user_file(path)
        assert len(descriptors.own_numbers()) <= 32


def test_a_reader_in_another_process_is_not_waited_for(file):
    with file.open("rb") as output:
        player = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=output)
    with player:
        read_user_file(file)
        until(lambda: not descriptors.own_numbers())


def test_the_command_closes_files_at_once_without_a_lease(file, monkeypatch):
    until(lambda: not descriptors.own_numbers())
    monkeypatch.setattr(descriptors, "close_if_alone", None)
    with file.open("ab"), descriptors.without_own_locks():
        assert read_user_file(file) == b"old"
        assert not descriptors.own_numbers()


def test_a_forked_child_keeps_no_program_from_opening_the_file(file):
    program = """
import os, sys
from zyre.process.forks import watch_forks
from zyre.support.disk.user_files import UserFile
watch_forks()
ending, parent = os.pipe()
with UserFile(sys.argv[1]):
    if not os.fork():
        os.close(parent)
        os._exit(len(os.read(ending, 1)))
os.open(sys.argv[1], os.O_RDWR | os.O_NONBLOCK)
"""
    subprocess.run([sys.executable, "-c", program, file], check=True, timeout=PATIENCE)


OPENS = re.compile(r'\bopen\(.*"r\+?b?"|\.read_(bytes|text)\(|O_RDONLY|FileIO\(|filecmp|shutil\.copy(file|2)?\(')
SERVICES = ("share.", "files.", "filemq.", "localsend.", "support.folders.", "web.files.", "web.http.", "web.pages.")
MAY_OPEN = {
    "zyre's own files: indexes, journals, caches, snapshots, and files that are still arriving": {
        *("share.disk", "share.fetching", "share.folder_lock", "share.index", "share.mounted_disks"),
        *("share.together.snapshots", "files.partial", "files.trash.batches", "filemq.inbox", "localsend.certificate"),
        *("support.folders.changes", "support.folders.marks", "web.files.shared_folder", "web.files.media.previews"),
        *("web.files.media.ffmpeg_errors", "web.files.media.place_removal.any_file", "web.pages.films.conversion"),
        *("web.pages.notes.base_copy", "web.pages.talk.pdf_pages", "files.trash.trash_bin"),
    },
    "files of the package": {
        *("web.files.icons", "web.files.languages", "web.files.library", "web.http.load_check"),
        "web.pages.films.episodes",
    },
    "/proc": {"web.pages.door.network"},
    "a folder": {"files.landing"},
    "only on Windows": {"files.source"},
    "git's files, which it locks by other means": {
        *("share.programs.git_files", "share.programs.git_history", "share.programs.git_stacks"),
    },
}


def test_other_ways_to_open_a_file_need_a_reason():
    sources = {name: path for name, path in modules().items() if name.startswith(SERVICES)}
    found = {name for name, path in sources.items() if OPENS.search(path.read_text("utf-8"))}
    assert found.difference(*MAY_OPEN.values()) == set(), "open users' files with support.disk.user_files"
