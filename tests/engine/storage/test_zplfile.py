import os
import stat
from unittest.mock import Mock

import pytest

from tests.support.disk import needs_modes
from zyre.engine.storage import filewatch
from zyre.engine.storage.zplfile import load_zpl, save_zpl
from zyre.errors import InvalidConfig, StoreError
from zyre.wire.zpl import Setting


def some():
    root = Setting(comments=[" mine"])
    root.put("server/timeout", "10000")
    return root


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def test_a_saved_file_can_be_loaded(tmp_path):
    save_zpl(some(), tmp_path / "file.zpl")
    assert load_zpl(str(tmp_path / "file.zpl")) == some()
    assert [path.name for path in tmp_path.iterdir()] == ["file.zpl"], "nothing else is left"


def test_a_file_without_settings_can_be_loaded(tmp_path):
    save_zpl(Setting(), tmp_path / "file.zpl")
    assert load_zpl(tmp_path / "file.zpl") == Setting()


@needs_modes
def test_a_private_file_is_for_its_owner_only(tmp_path):
    save_zpl(some(), tmp_path / "open")
    save_zpl(some(), tmp_path / "secret", private=True)
    assert mode(tmp_path / "secret") == 0o600
    (tmp_path / "open").chmod(0o640)
    save_zpl(some(), tmp_path / "open")
    assert mode(tmp_path / "open") == 0o640, "the permissions that it was given"


def test_bytes_that_are_not_utf8_survive(tmp_path):
    (tmp_path / "old").write_bytes(b'name = "J\xf6rg"\n')
    save_zpl(load_zpl(tmp_path / "old"), tmp_path / "new")
    assert (tmp_path / "old").read_bytes() == (tmp_path / "new").read_bytes()
    assert load_zpl(tmp_path / "new").get("name") == "J\udcf6rg"


def test_a_byte_order_mark_is_ignored(tmp_path):
    (tmp_path / "file").write_text("server\n    timeout = 10000\n", "utf-8-sig")
    assert load_zpl(tmp_path / "file").get("server/timeout") == "10000"


def test_the_file_and_the_line_are_named(tmp_path):
    (tmp_path / "bad.zpl").write_text("a = 1\nb\n      c = 2\n")
    with pytest.raises(InvalidConfig, match=r"bad\.zpl: line 3 "):
        load_zpl(tmp_path / "bad.zpl")
    with pytest.raises(FileNotFoundError):
        load_zpl(tmp_path / "none.zpl")


@pytest.mark.not_on_windows("has no /dev/zero")
def test_a_file_that_never_ends_is_refused():
    with pytest.raises(OSError, match="Longer"):
        load_zpl("/dev/zero")


def test_an_error_names_the_file_that_could_not_be_saved(tmp_path):
    """Regression test: the message named a temporary file, which the user has never seen."""
    (tmp_path / "folder").mkdir()
    (tmp_path / "file").touch()
    for path in (tmp_path / "nowhere" / "file", tmp_path / "file" / "file", tmp_path / "folder"):
        with pytest.raises(OSError, match="Errno") as caught:
            save_zpl(some(), path)
        assert str(caught.value).endswith(f"{str(path)!r}")


def test_a_file_is_on_the_disk_before_it_replaces_the_former_one(tmp_path, monkeypatch):
    """Regression test: after a power failure, the file with the identity of a node could be empty. The node then could
    not start, and its durable messages were lost to it."""
    save_zpl(some(), tmp_path / "file")
    synced = []
    replace = os.replace

    def watched(source, target):
        assert synced == [source.stat().st_ino]
        replace(source, target)

    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.append(os.fstat(descriptor).st_ino))
    monkeypatch.setattr(os, "replace", watched)
    save_zpl(some(), tmp_path / "file")
    folder = [] if os.name == "nt" else [tmp_path.stat().st_ino]  # Windows cannot open a folder
    assert synced == [(tmp_path / "file").stat().st_ino, *folder]


def test_a_save_that_fails_leaves_what_was_there(tmp_path):
    save_zpl(some(), tmp_path / "file")
    broken = some()
    broken.children.append(Setting("no name"))
    with pytest.raises(InvalidConfig):
        save_zpl(broken, tmp_path / "file")
    assert load_zpl(tmp_path / "file") == some()


def test_a_file_with_the_line_ends_of_old_macs_is_read(tmp_path):
    """Regression test: the whole file was one comment, so a gossip hub had no settings."""
    (tmp_path / "hub").write_bytes(b"# the workshop\rserver\r    timeout = 5000\r")
    assert load_zpl(tmp_path / "hub").get("server/timeout") == "5000"


def test_the_checksum_that_a_release_has_stored_is_a_comment(tmp_path, caplog):
    first, last = "# zyre checksum 0123abcd 14: delete this line if you edit the file", "# end of the checked text"
    (tmp_path / "file").write_text(f"{first}\nname = edited\n{last}\n")
    assert (load_zpl(tmp_path / "file").get("name"), caplog.text) == ("edited", "")


@pytest.mark.parametrize(("data", "why"), [(b"", "empty"), (b"name = ori\0\0\0al\n", "zero bytes")])
def test_a_file_that_no_editor_has_written_is_damaged(tmp_path, data, why):
    (tmp_path / "file").write_bytes(data)
    with pytest.raises(StoreError, match=f"is damaged .*{why}"):
        load_zpl(tmp_path / "file")


def test_a_syntax_error_does_not_quote_a_secret_key(tmp_path):
    (tmp_path / "ada.cert_secret").write_text('curve\n    secret-key < "sesame"\n')
    with pytest.raises(InvalidConfig, match="line 2") as raised:
        load_zpl(tmp_path / "ada.cert_secret")
    assert "sesame" not in str(raised.value)


def test_a_watched_file_is_reloaded_once_for_each_change_and_not_when_it_is_gone(tmp_path, virtual, monkeypatch):
    time, watch, path = virtual(filewatch), filewatch.FileWatch(), tmp_path / "file"
    monkeypatch.setattr(filewatch, "threading", threads := Mock())
    watch.begin(path, time.now)  # any method will do, because no thread starts
    for step in (path.touch, path.exists, path.unlink):
        step()
        time.ring(watch.alarm)
        assert threads.Thread.call_count == 1
    assert time.at == 103.0
