"""The file of the notes: its earlier versions in the trash, other programs that write it, and crashes."""

import os
import stat

import pytest

from tests.support.nodes import until
from zyre.files.trash.restoring import Trash
from zyre.support.disk.busy_files import FileBusy
from zyre.web.pages.notes import notes_file
from zyre.web.pages.notes.earlier_versions import EarlierVersions
from zyre.web.pages.notes.notes_file import NotesFile
from zyre.web.site.page_trash import PageTrash

LIST = "".join(f"item number {number}\n" for number in range(40))
sees_writers = pytest.mark.only_on_linux("cannot tell whether a file is open for writing")


@pytest.fixture
def path(tmp_path):
    (tmp_path / "notes").mkdir()
    (path := tmp_path / "notes" / "notes.md").write_text(LIST)
    return path


def trashed(path):
    return [file.content.read_text() for file in Trash(path.parent).files(path.name)]


def watch(path, text=LIST):
    """Returns a function that gives the notes one text after the other."""
    versions = EarlierVersions(NotesFile(path, "tag"), PageTrash(path.parent), text, clock=lambda: 0.0)

    def change(*texts):
        for text in texts:
            versions.notice(text, "Mia")
            versions.store()

    return change


def test_a_held_backspace_key_leaves_one_version_in_the_trash(path):
    path.chmod(0o640)
    watch(path)(*(LIST[:length] for length in reversed(range(len(LIST)))))
    assert trashed(path) == [LIST]
    (file,) = Trash(path.parent).files()
    assert (file.path, file.kind, file.by) == ("notes.md", "replaced", "Mia")
    assert os.name == "nt" or stat.S_IMODE(file.content.stat().st_mode) == 0o640
    assert sorted(os.listdir(path.parent)) == [".zyre-trash", "notes.md"]


def test_typing_and_correcting_do_not_flood_the_trash(path):
    change = watch(path)
    for number in range(100):
        change(*(LIST + f"typo{number}"[:length] for length in (1, 3, 5, 2, 0)))
    assert trashed(path) == []
    change = watch(path, "")
    for number in range(100):
        change(f"typo{number}", "")
    assert trashed(path) == ["typo0"]


def test_each_deletion_of_other_text_is_kept_and_so_is_a_restored_version(path):
    change = watch(path)
    change("", LIST, "", other := "quite another text of some length", "")
    assert trashed(path) == [other, LIST]
    Trash(path.parent).empty()
    change(other, "")
    assert trashed(path) == [other]


def test_a_version_waits_while_the_trash_cannot_be_written(path):
    (path.parent / ".zyre-trash").touch()
    with pytest.raises(FileExistsError):
        (change := watch(path))("")
    (path.parent / ".zyre-trash").unlink()
    change("")
    assert trashed(path) == [LIST]


def test_an_editor_that_saves_during_our_write_is_not_overwritten(path, monkeypatch):
    monkeypatch.setattr(notes_file, "sync", lambda _: path.write_text("of the editor"))
    assert not NotesFile(path, "tag").replace(LIST, "of a guest")
    assert (path.read_text(), os.listdir(path.parent)) == ("of the editor", ["notes.md"])


@sees_writers
def test_a_program_that_opens_the_file_just_before_the_rename_keeps_it(path, monkeypatch, stack):
    opened = []

    def open_and_replace(source, target):
        opened.append(opened or stack.enter_context(path.open("a")))
        os.replace(source, target)

    monkeypatch.setattr(notes_file, "replace_file", open_and_replace)
    with pytest.raises(FileBusy):
        NotesFile(path, "tag").replace(LIST, "of a guest")
    print("more", file=opened[0], flush=True)
    assert path.read_text() == f"{LIST}more\n"


@pytest.mark.full
def test_deleted_notes_can_be_restored_while_the_page_runs_and_after_a_crash(web, guest, path):
    mia = guest((host := web("notes", path)).url)
    mia.call("sync", base=LIST, text="", ticket="1")
    until(lambda: path.read_text() == "")
    assert Trash(path.parent).restore("notes.md").files == [path]
    until(lambda: mia.call("sync", base="", text="")["edits"] == [[0, 0, LIST]])
    path.write_text("an editor's old buffer")
    until(lambda: trashed(path)[0] == LIST)
    mia.call("sync", base="an editor's old buffer", text="x", ticket="2")
    host.process.kill()
    host.end()
    web("notes", path)
    until(lambda: path.read_text() == "x")
    assert trashed(path)[:2] == ["an editor's old buffer", LIST]


@pytest.mark.full
@sees_writers
def test_saving_waits_for_a_writer_and_loses_nothing_in_a_stop_or_a_crash(web, guest, browser, path):
    with path.open("a") as writer:
        phone = browser.open((host := web("notes", path)).url)
        guest(host.url).call("sync", base="", text="milk\n", ticket="1")
        phone.says("Saving waits until another program closes notes.md")
        assert "open for writing" in host.record("obstacle")["remedy"]
        print("first", file=writer, flush=True)
        phone.until("document.querySelector('textarea').value.endsWith('first\\n')")
        assert "lacks the latest changes" in host.stop()
        host = web("notes", path, "--http", host.http)
        guest(host.url).call("sync", base="", text="tea\n", ticket="2")
        host.process.kill()
        host.end()
        web("notes", path, "--http", host.http).record("obstacle")
        print("second", file=writer, flush=True)
        assert os.path.samestat(path.stat(), os.fstat(writer.fileno()))
    until(lambda: path.read_text() == f"tea\nmilk\n{LIST}first\nsecond\n")
    phone.says("Saved in")
