"""The files that version 1.1 has kept back by a guess stay private after the upgrade."""

import os
import tarfile
from pathlib import Path

import pytest

from tests.compatibility.make_ignore_samples import FOLDERS
from tests.share.hall import SteppedHall, content, fill
from zyre.errors import InvalidConfig
from zyre.share.ignoring.kept_back import KEPT_BACK, read_kept_back, write_kept_back
from zyre.share.ignoring.preview import preview
from zyre.share.ignoring.upgrade import upgrade

USABLE = [name for name in FOLDERS if name not in ("comment", "mistake")]


@pytest.fixture(autouse=True)
def stored(tmp_path):
    with tarfile.open(Path(__file__).with_name("samples") / "b217c3594" / "ignoring.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")


@pytest.fixture
def hall(tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as hall:
        yield hall


@pytest.mark.lan
@pytest.mark.parametrize("name", USABLE)
def test_only_new_files_are_sent_until_the_list_is_deleted(hall, name):
    ignore_files, private = FOLDERS[name]
    ann, bob = hall.share(name, {"new.txt": b"1", private[0]: b"edited since"}), hall.share("bob")
    hall.until(lambda: {"new.txt", "letter.txt"} <= content(bob).keys())
    assert KEPT_BACK in str(hall.folders[0].status.problems)

    hall.folders[0].close()
    hall.share(name, {"last.txt": b"1"})
    hall.until((bob / "last.txt").exists)
    assert content(bob).keys() - ignore_files.keys() == {"letter.txt", "new.txt", "last.txt"}

    hall.folders[-1].close()
    (ann / KEPT_BACK).unlink()
    hall.share(name)
    hall.until(lambda: content(bob).keys() >= set(private))


@pytest.mark.parametrize("name", [*USABLE, "comment"])
def test_a_dry_run_shows_the_upgrade_and_writes_nothing(tmp_path, name):
    before = sorted(tmp_path.rglob("*"))
    assert preview(tmp_path / name, "papers").sent.keys() - FOLDERS[name][0].keys() == {"letter.txt"}
    assert sorted(tmp_path.rglob("*")) == before


def test_files_stay_private_if_a_mistaken_line_is_only_half_corrected(tmp_path):
    upgrade(root := tmp_path / "mistake")
    with pytest.raises(InvalidConfig, match="line 1"):
        preview(root, "papers")
    fill(root, {".zyreignore": b"private/\n"})
    assert preview(root, "papers").sent.keys() == {".zyreignore", "letter.txt"}


def test_an_existing_list_is_extended(tmp_path):
    write_kept_back(root := tmp_path / "words", ["older.txt"])
    upgrade(root)
    assert read_kept_back(root) == {"older.txt", "private/", "taxes/"}


def test_a_damaged_index_reveals_nothing(tmp_path):
    upgrade(root := fill(tmp_path / "words", {".zyre-share/index": b"\0" * 100}))
    assert read_kept_back(root) == {"private/", "taxes/"}


def test_an_unreadable_folder_is_kept_back_as_a_whole(tmp_path, monkeypatch):
    def listdir(path, real=os.listdir):
        if Path(path).name == "scans":
            raise PermissionError(13, "Permission denied")
        return real(path)

    with monkeypatch.context() as patch:
        patch.setattr(os, "listdir", listdir)
        upgrade(tmp_path / "extensions")
    assert read_kept_back(tmp_path / "extensions") == {"home.kdbx", "scans/"}


def test_a_folder_that_version_1_has_never_shared_is_read_literally(tmp_path):
    upgrade(root := fill(tmp_path / "new", {".zyreignore": b".env\n", "prod.env": b"1", ".zyre-share/name": b""}))
    upgrade(fill(root, {".zyre-share/index": b""}))
    assert "prod.env" in preview(root, "papers").sent
