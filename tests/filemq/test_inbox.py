"""Files in the folder of a subscription that did not come from the server as they are now."""

from hashlib import sha1

import pytest

from zyre.filemq.inbox import Inbox


def receive(inbox, data):
    inbox.write("may.txt", 0, data)
    inbox.complete("may.txt", sha1(data).hexdigest().upper())


def content(folder):
    return {path.name: path.read_bytes() for path in folder.glob("*.txt")}


def test_files_of_a_person_are_not_replaced_or_deleted(tmp_path, caplog):
    """They were lost without a word."""
    inbox, file = Inbox(tmp_path), tmp_path / "may.txt"
    file.write_bytes(b"own")
    receive(inbox, b"first")
    assert content(tmp_path) == {"may.txt": b"first", "may (2).txt": b"own"}
    assert "may (2).txt" in caplog.text
    receive(inbox, b"second")
    assert content(tmp_path) == {"may.txt": b"second", "may (2).txt": b"own"}
    file.write_bytes(b"second, and changed here")
    receive(inbox, b"third")
    assert sorted(content(tmp_path).values()) == [b"own", b"second, and changed here", b"third"]
    file.write_bytes(b"changed again")
    assert inbox.delete("may.txt") is None
    assert file.read_bytes() == b"changed again"
    inbox.close()


def test_a_byte_that_changes_before_a_file_is_complete_is_noticed(tmp_path):
    inbox = Inbox(tmp_path)
    inbox.write("may.txt", 0, b"first")
    inbox._part.flush()
    (tmp_path / ".zyre-filemq.part").write_bytes(b"fIrst")
    with pytest.raises(OSError, match="another program has changed the file"):
        inbox.complete("may.txt", sha1(b"first").hexdigest().upper())
    assert not content(tmp_path)
    inbox.close()
