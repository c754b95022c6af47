"""Litter keeps no deleted folder alive, and nothing else is deleted with it."""

import shutil

import pytest

from tests.files.conftest import write
from tests.share.hall import SteppedHall, content
from tests.support.disk import needs_links
from zyre.filemq.inbox import Inbox
from zyre.support.folders.litter import remove_emptied

LITTER = {".DS_Store": b"", "day/Thumbs.db": b"", "day/._sea": b"", "._day": b"\0\x05\x16\x07"}


def test_a_shared_folder_vanishes_with_its_litter(tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as hall:
        here, there = hall.share("here", {"trip/day/sea": b"", "letter": b"a"}), hall.share("there")
        hall.until((there / "trip/day/sea").exists)
        write(there / "trip", **LITTER)
        shutil.rmtree(here / "trip")
        hall.until(lambda: not (there / "trip").exists())


def test_a_subscription_keeps_only_the_litter_that_the_server_has(tmp_path):
    inbox = Inbox(tmp_path)
    for name in ("trip/day/sea", "icons/a", "icons/desktop.ini"):
        inbox.complete(name, "")
    write(tmp_path / "trip", **LITTER)
    inbox.delete("trip/day/sea"), inbox.delete("icons/a")
    inbox.close()
    assert [(tmp_path / name).exists() for name in ("trip", "icons/desktop.ini")] == [False, True]


@pytest.mark.parametrize(
    "name", ["note", "._note", ".note.swp", "#note#", ".Trash-1/a", "Thumbs.db/a", ".zyre-trash/a"]
)
def test_anything_else_keeps_the_folder_as_it_is(tmp_path, name):
    trip = write(tmp_path / "trip", **(files := {".DS_Store": b"", name: b"work"}))
    remove_emptied(tmp_path, [str(trip / "sea")])
    assert content(trip) == files


@needs_links
def test_litter_stays_in_the_root_and_behind_a_link(tmp_path):
    root = write(tmp_path / "root", **{".DS_Store": b""})
    (tmp_path / "link").symlink_to(root)
    remove_emptied(root, [str(root / "sea")]), remove_emptied(tmp_path, [str(tmp_path / "link" / "sea")])
    assert (root / ".DS_Store").exists()


def test_a_shared_folder_vanishes_when_its_document_is_closed(tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) as hall:
        here, there = hall.share("here", {"trip/plan": b"", "letter": b"a"}), hall.share("there")
        hall.until((there / "trip/plan").exists)
        (there / "trip/~$plan").touch()
        shutil.rmtree(here / "trip")
        hall.until(lambda: not (there / "trip/plan").exists())
        (there / "trip/~$plan").unlink()
        hall.until(lambda: not (there / "trip").exists())


@pytest.mark.parametrize(("name", "stays"), [("~$plan", False), ("own", True)])
def test_a_subscription_waits_for_a_lock_but_not_for_own_files(tmp_path, name, stays):
    inbox = Inbox(tmp_path)
    (other := inbox.complete("trip/plan", "").with_name(name)).touch()
    inbox.delete("trip/plan"), inbox.drop_empty_folders()
    other.unlink()
    inbox.drop_empty_folders(), inbox.close()
    assert other.parent.exists() == stays
