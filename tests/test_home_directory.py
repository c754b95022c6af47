from pathlib import Path

import pytest

import zyre
import zyre.filemq
from zyre.cli.common.options import UserPath
from zyre.engine.storage.zplfile import load_zpl, save_zpl
from zyre.recording.reading import Reader
from zyre.wire.zpl import Setting


@pytest.mark.parametrize("setting", ["identity", "journal", "store", "remember"])
def test_a_path_may_begin_with_the_home_directory_and_name_a_new_folder(setting, tmp_path, monkeypatch):
    """systemd, Docker and .env files do not expand ``~``."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("USERPROFILE", str(tmp_path))
    with zyre.Node("service", interface="lo", port=0, **{setting: f"~/new/folder/{setting}"}):
        pass
    assert (tmp_path / "new" / "folder").is_dir()
    assert not Path("~").exists()


def test_settings_recordings_and_folders_accept_the_home_directory_too(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("USERPROFILE", str(tmp_path))
    save_zpl(Setting("", "", [Setting("a", "b")]), "~/settings")
    assert load_zpl("~/settings").children[0].value == "b"
    assert Reader("~/recording").path == tmp_path / "recording"
    with zyre.filemq.publish("~", "tcp://127.0.0.1:*") as publisher:
        assert publisher.folder == tmp_path
    assert Path(UserPath(exists=True).convert("~/settings", None, None)) == tmp_path / "settings"
    assert not Path("~").exists()


def test_a_folder_that_cannot_be_created_is_named(tmp_path):
    (tmp_path / "file").write_text("")
    with pytest.raises(zyre.InvalidConfig, match="file"):
        zyre.Node(interface="lo", port=0, store=tmp_path / "file" / "store", uuid="A" * 32)
