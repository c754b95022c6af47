"""Documents with a store: they survive restarts, crashes and old backups."""

import gc
import shutil
import struct
import time
import weakref
import zlib
from contextlib import contextmanager
from pathlib import Path

import pytest

import zyre
from tests.support.disk import files_up_to, needs_file_limit
from tests.support.nodes import PATIENCE, meeting, until
from zyre.services.storage import content_file, record_file

pytest.importorskip("pycrdt", reason="the extra documents is not installed")


@pytest.fixture
def path(tmp_path):
    return tmp_path / "notes.document"


@contextmanager
def alone(path, initial=""):
    """The document of a node that meets nobody."""
    with zyre.Node("alice", interface="lo", port=0) as node:
        yield node.document("notes", initial, store=path)["text"]
        node.stop(PATIENCE)


def test_the_file_is_complete_when_the_node_has_stopped(path, monkeypatch):
    """Its thread appended to a file that the program had already replaced."""
    monkeypatch.setattr(record_file, "sync", lambda descriptor: time.sleep(0.1))
    with alone(path) as text:
        text += "one"
    assert path.read_bytes().count(b"one") == 3


def test_a_document_survives_restarts_and_a_new_initial_text(path):
    for initial, expected in (("one ", "one "), ("one ", "ne !"), ("two ", "ne !!")):
        with alone(path, initial) as text:
            assert str(text) == expected
            if expected == "one ":
                del text[0]
            text += "!"


def test_an_edit_that_is_made_while_a_store_is_added_is_kept(path, monkeypatch):
    """The document had been empty before, so the file got only later edits."""
    with alone(path) as text:
        text += "two"
    with zyre.Node("alice", interface="lo", port=0) as node:
        text = node.document("notes")["text"]

        def open_slowly(file, open=content_file.ContentFile.open):
            text.insert(0, "one ")
            return open(file)

        monkeypatch.setattr(content_file.ContentFile, "open", open_slowly)
        node.document("notes", store=path)
        monkeypatch.undo()
    with alone(path) as text:
        assert str(text) in ("one two", "twoone ")


def test_a_file_of_the_first_version_opens(path):
    shutil.copyfile(Path(__file__).with_name("version-1.document"), path)
    with meeting("alice") as node:
        node.document("notes", "Minutes")  # the file has this edit, too
        assert str(node.document("notes", store=path)["text"]) == "inutes \U0001f600"


def test_a_document_has_one_file_until_it_is_closed(path):
    with meeting("alice") as node:
        with node.document("notes", "saved", store=path) as notes, pytest.raises(zyre.InvalidConfig, match="already"):
            node.document("notes", store=path.with_name("other"))
        with pytest.raises(zyre.ObjectClosed):
            _ = notes["text"]
        assert str(node.document("notes", "ignored", store=path)["text"]) == "saved"


def test_an_old_backup_undoes_nothing(path, tmp_path, port):
    with meeting("alice", "bob", port=port) as (alice, bob):
        one, two = alice.document("notes", "a", store=path)["text"], bob.document("notes", "a")["text"]
        one += "b"
        until(lambda: str(two) == "ab", "bob has the text")
        backup = shutil.copyfile(path, tmp_path / "backup")
        one += "c"
        until(lambda: str(two) == "abc", "bob has the text")
        del two[0]
        alice.stop()
        with zyre.Node("alice", port=port, interface="lo") as again:
            one = again.document("notes", "a", store=backup)["text"]
            one += "d"
            until(lambda: str(one) == str(two) and sorted(str(one)) == ["b", "c", "d"], "both have all edits")


def test_the_file_is_bounded_by_the_content(path, monkeypatch):
    monkeypatch.setattr(content_file, "_COMPACTION_MARGIN_BYTES", 5_000)
    with alone(path) as text:
        for _ in range(500):
            text += "x"
        until(lambda: path.stat().st_size < 16_000, "the file was written anew")
    with alone(path) as text:
        assert len(text) == 500


@needs_file_limit
def test_a_full_disk_is_reported_and_nothing_is_lost(path, monkeypatch):
    monkeypatch.setattr(record_file, "_RETRY_DELAY", 0.05)
    with zyre.Node("alice", interface="lo", port=0) as node:
        notes = node.document("notes", store=path)
        assert notes.store_error == ""
        with files_up_to(path.stat().st_size + 100):
            with pytest.raises(zyre.ResourceError, match="large"):
                notes["text"] += "x" * 200
            assert len(notes["text"]) == 200
            assert "large" in notes.store_error
        until(lambda: not notes.store_error, "the store has everything")
    with alone(path) as text:
        assert len(text) == 200


def test_a_damaged_file_is_reported_and_not_kept_locked(path):
    with alone(path) as text:
        text += "x"
    content = path.read_bytes()
    head = content[: content.index(b"notes\n") + 6]
    garbage = b"garbage"
    path.write_bytes(head + struct.pack(">II", len(garbage), zlib.crc32(garbage)) + garbage)
    with zyre.Node("alice", interface="lo", port=0) as node:
        with pytest.raises(zyre.StoreError, match="cannot be read"):
            node.document("notes", store=path)
        path.write_bytes(content)
        assert str(node.document("notes", store=path)["text"]) == "x"


def test_a_stopped_node_and_its_documents_leave_the_memory(path):
    with zyre.Node("alice", interface="lo", port=0) as node:
        documents = node.document("notes", store=path), node.document("other")
        left = [weakref.ref(one) for one in (node._host, *documents)]
    del node, documents
    until(lambda: (gc.collect(), not any(reference() for reference in left))[1], "the end of the node")


def test_a_damaged_edit_harms_no_edit_of_another_run(path, caplog):
    places = []
    for word in ("one", "two", "three"):
        with alone(path) as text:
            places.append(path.stat().st_size)
            text.insert(0, word)
    damaged = bytearray(path.read_bytes())
    damaged[places[1] + 15] ^= 1
    path.write_bytes(damaged)
    with alone(path) as text:
        assert "one" in str(text)
        assert str(path) in caplog.text
    assert path.with_name("notes.document.damaged").read_bytes() == damaged


@pytest.mark.parametrize("history", ["closed", "crashed", "rewritten"])
def test_a_zeroed_block_costs_no_edit(path, history):
    """Both copies of an edit lay in one block, and all later edits depend on it."""
    lines = [f"day {number}: {'rain ' * 20}\n" for number in range(50)]
    with meeting("alice") as node:
        with node.document("notes", store=None if history == "rewritten" else path) as notes:
            for line in lines:
                notes["text"] += line
            node.document("notes", store=path)
            crashed = path.read_bytes()
        if history == "crashed":
            path = path.with_name("crashed")
            path.write_bytes(crashed)
            node.document("notes", store=path).close()
        whole = path.read_bytes()
        for start in range(0, len(whole), 2000):
            path.write_bytes(whole[:start] + bytes(4096) + whole[start + 4096 :])
            with node.document("notes", store=path) as notes:
                assert str(notes["text"]) == "".join(lines), start
