"""Windows neither replaces nor deletes a file that is open or read-only. No service loses a change because of it."""

from contextlib import closing

import pytest

from tests.filemq.test_inbox import receive
from tests.folders.windows_disk import held_open
from tests.share.hall import SteppedHall, content, fill
from zyre.filemq.inbox import Inbox
from zyre.recording.writing import RecordingFiles
from zyre.share.index import Index
from zyre.support.disk.busy_files import FileBusy, remove_file
from zyre.support.disk.damage import set_aside
from zyre.support.disk.syncing import write_file

CHANGES = {
    "write": lambda path: write_file(path, "new"),
    "remove": remove_file,
    "set aside": set_aside,
    "index": lambda path: Index(path).rewrite([]),
}


@pytest.fixture
def file(tmp_path):
    return fill(tmp_path, {"file": b"old"}) / "file"


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_waits_for_a_virus_scanner_but_not_for_a_person(change, file):
    with held_open(file), pytest.raises(PermissionError, match="another program has it open"):
        CHANGES[change](file)
    assert file.read_bytes() == b"old"
    with held_open(file, attempts=3):
        CHANGES[change](file)
    assert content(file.parent).get("file") != b"old"


@pytest.mark.parametrize("change", CHANGES)
def test_a_read_only_file_is_changed_like_any_other(change, file):
    file.chmod(0o444)
    CHANGES[change](file)
    assert content(file.parent).get("file") != b"old"


@pytest.mark.parametrize("later", [{}, {"plan": b"newer"}, {"moved": b"old"}], ids=["deleted", "changed", "moved"])
def test_a_shared_file_follows_as_soon_as_it_is_closed(later, tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.share.keeper._INITIAL_RETRY_DELAY", 3600.0)
    with SteppedHall(tmp_path, monkeypatch) as hall:
        a, b = hall.share("a", {"plan": b"old"}), hall.share("b")
        hall.until((b / "plan").exists)
        with held_open(b / "plan"):
            (a / "plan").unlink()
            fill(a, later)
            why = "cannot be written: another program has it open, so the change waits until it is closed"
            hall.until(lambda: hall.folders[1].status.problems == {"plan": why})
        hall.until(lambda: content(a) == content(b) == later and not hall.folders[1].status.problems)


def test_a_subscription_deletes_a_file_when_it_is_closed(tmp_path, caplog):
    with closing(Inbox(tmp_path)) as inbox:
        receive(inbox, b"old")
        with held_open(tmp_path / "may.txt"):
            with pytest.raises(FileBusy):
                receive(inbox, b"new")
            assert inbox.delete("may.txt") is None
            assert inbox.take_closed() == []
        assert "may.txt was deleted by the server, but stays" in caplog.text
        (closed,) = inbox.take_closed()
        assert not inbox.delete(*closed).exists()


def test_a_recording_continues_while_an_old_part_is_read(tmp_path):
    with closing(RecordingFiles(tmp_path / "night.jsonl", list, keep=1)) as files:
        with held_open(tmp_path / "night.jsonl"):
            files._next_file()
        files._next_file()
    assert list(content(tmp_path)) == ["night-3.jsonl"]
