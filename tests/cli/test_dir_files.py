"""The directory of node files: atomic updates, foreign files stay, and errors are survived."""

import itertools
import json
import socket
import threading
import time
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.support.disk import needs_links
from tests.support.patience import PATIENCE
from zyre.cli.watch_and_test.dir_files import NodeFiles
from zyre.cli.watch_and_test.dir_server import NodeServer

ADA = "A" * 32
BEN = "B" * 32


def names(path):
    return {entry.name for entry in path.iterdir()}


def test_files_follow_the_desired_content(tmp_path):
    with NodeFiles(tmp_path / "new" / "nodes") as files:
        files.put(ADA, {"name": "ada"})
        files.put(BEN, {"name": "ben"})
        assert files.settle() is None
        assert names(files.path) == {f"{ADA}.json", f"{BEN}.json"}
        files.put(ADA, {"name": "ada", "groups": ["ü"]})
        files.discard(BEN)
        assert files.settle() is None
        assert names(files.path) == {f"{ADA}.json"}
        assert json.loads((files.path / f"{ADA}.json").read_bytes()) == {"name": "ada", "groups": ["ü"]}
    assert names(files.path) == set()


def test_only_files_of_a_crashed_run_are_removed(tmp_path):
    ours = {f"{ADA}.json", f".{BEN}.json.new"}
    others = {"notes.json", "c" * 32 + ".json", f"{ADA}.json.bak", f"{ADA}0.json", f".{BEN}.json", "x.new"}
    for name in ours | others:
        (tmp_path / name).write_text("{}")
    (tmp_path / f"{BEN}.json").mkdir()  # has a name of ours, but is not one of our files
    with NodeFiles(tmp_path):
        assert names(tmp_path) == others | {f"{BEN}.json"}
    assert names(tmp_path) == others | {f"{BEN}.json"}


@needs_links
def test_symbolic_links_are_replaced_not_followed(tmp_path):
    precious = tmp_path / "precious"
    precious.write_text("keep me")
    path = tmp_path / "nodes"
    with NodeFiles(path) as files:
        (path / f".{ADA}.json.new").symlink_to(precious)
        files.put(ADA, {})
        assert files.settle() is not None
        assert files.settle() is None, "the link itself is in nobody's way twice"
    assert precious.read_text() == "keep me"


@pytest.mark.full
def test_a_reader_never_sees_half_a_file(tmp_path):
    """At any moment, a reader finds no file or a complete one with the content of a single version."""
    seen = set()
    stop = threading.Event()
    broken = []

    def read():
        while not stop.is_set():
            try:
                text = (tmp_path / f"{ADA}.json").read_text()
                numbers = set(json.loads(text)["numbers"])
            except FileNotFoundError:
                continue
            except ValueError:
                broken.append(text)
                return
            if len(numbers) != 1:
                broken.append(text)
            seen.update(numbers)

    with NodeFiles(tmp_path) as files:
        reader = threading.Thread(target=read)
        reader.start()
        deadline = time.monotonic() + PATIENCE
        for number in itertools.count():
            if number >= 100 and (len(seen) > 3 or time.monotonic() > deadline):
                break
            files.put(ADA, {"numbers": [number] * (1 + number % 7 * 2000)})
            assert files.settle() is None
        stop.set()
        reader.join()
    assert not broken
    assert len(seen) > 3, "the reader has to run while files change"


def test_failed_writes_are_retried_without_blocking_others(tmp_path):
    with NodeFiles(tmp_path) as files:
        obstacle = tmp_path / f"{ADA}.json"
        obstacle.mkdir()
        (obstacle / "full").touch()
        files.put(ADA, {"name": "ada"})
        files.put(BEN, {"name": "ben"})
        assert isinstance(files.settle(), OSError)
        assert names(tmp_path) == {f"{ADA}.json", f"{BEN}.json"}, "no temporary file is left"
        (obstacle / "full").unlink()
        obstacle.rmdir()
        assert files.settle() is None
        assert obstacle.is_file()


def test_impossible_places(tmp_path):
    file = tmp_path / "file"
    file.touch()
    for path in (file, file / "below", Path("/proc/nodes")):
        with pytest.raises(OSError), NodeFiles(path):
            pass


def test_directory_is_locked(tmp_path):
    with NodeFiles(tmp_path) as files:
        files.put(ADA, {})
        files.settle()
        with pytest.raises(OSError, match="another"), NodeFiles(tmp_path):
            pass
        assert names(tmp_path) == {f"{ADA}.json"}
    with NodeFiles(tmp_path):
        pass


def test_the_http_server_does_not_look_up_names(monkeypatch, tmp_path):
    """Without a network, the answer would take many seconds."""
    monkeypatch.setattr(socket, "getfqdn", Mock(side_effect=AssertionError("a name was looked up")))
    with NodeFiles(tmp_path) as files, NodeServer(files, "127.0.0.1", 0) as server:
        assert server.url.startswith("http://127.0.0.1:")
