"""What the trash lists can be restored, and a restore tells what it could not bring back."""

import json
import os

import pytest

from tests.cli.command import run
from tests.share.hall import fill
from zyre.filemq.inbox import Inbox
from zyre.files import Trash
from zyre.files.trash.batches import IN_CONTROL, RESTORED
from zyre.files.trash.trash_bin import TrashBin
from zyre.support.folders.marks import CONTROL


@pytest.fixture
def papers(tmp_path):
    """A shared folder with a shared subfolder. Each trash has one file of the subfolder."""
    papers = fill(tmp_path / "papers", {"club/members": b"1", "club/rules": b"2", "tax": b"3"})
    for folder in (papers, papers / "club"):
        (folder / CONTROL).mkdir()
    TrashBin(papers, IN_CONTROL).delete(papers / "club/members", "laptop")
    TrashBin(papers, IN_CONTROL).delete(papers / "tax", "laptop")
    TrashBin(papers / "club", IN_CONTROL).delete(papers / "club/rules", "friend")
    return papers


@pytest.mark.parametrize("root", ["..", ".", "club"])
@pytest.mark.parametrize("named", [["club"], ["club/members", "club/rules"]])
def test_files_are_listed_and_restored_from_outer_and_inner_trashes(papers, root, named):
    trash = Trash(os.path.normpath(papers / root))
    listed = {(trash.folder / file.path, file.by) for file in trash.files(papers / "club")}
    assert listed == {(papers / "club/members", "laptop"), (papers / "club/rules", "friend")}
    for name in named:
        assert trash.restore(papers / name).problems == {}
    assert [(papers / name).exists() for name in ("club/members", "club/rules", "tax")] == [True, True, False]
    for folder, start in ((papers, "club/"), (papers / "club", "")):
        told = set(map(json.loads, (folder / RESTORED).read_text().split()))
        assert told == {f"{start}members", f"{start}rules"}


@pytest.mark.slow
def test_emptying_a_trash_leaves_the_others_and_says_so(papers):
    code, lines, error = run("trash", papers / "club", "--empty")
    assert (code, lines) == (0, ["deleted 1 file for good"])
    assert "still have 1 file from here" in error
    assert len(run("trash", papers.parent)[1]) == 2


@pytest.mark.slow
def test_a_restore_that_lacks_a_displaced_file_fails(papers):
    Trash(papers).files("tax")[0].content.unlink()
    code, lines, error = run("trash", papers, "--restore")
    assert (code, len(lines)) == (3, 2)
    assert "tax is not restored: that version is no longer in the trash" in error


def test_a_restored_file_that_its_owner_has_deleted_is_not_lost(papers):
    Trash(papers).restore("tax").files[0].unlink()
    assert Trash(papers).restore().problems == {}


def test_the_part_of_another_user_is_not_passed_over_in_silence(papers, monkeypatch, caplog):
    monkeypatch.setattr(os, "access", lambda path, rights: False)
    assert "belongs to another user" in "".join(Trash(papers).restore().problems.values())
    Trash(papers).files()
    assert "belongs to another user" in caplog.text


def test_the_trash_of_a_subscriber_names_the_server(tmp_path):
    inbox = Inbox(tmp_path, "nas")
    inbox.complete("empty", "")
    inbox.delete("empty")
    inbox.close()
    assert [(file.kind, file.by) for file in Trash(tmp_path).files()] == [("deleted", "nas")]
