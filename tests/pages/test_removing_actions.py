"""Whatever a page removes can be had back. A new call or a new deletion fails here until it is listed."""

import ast
from pathlib import Path

import zyre.web.pages

PAGES = Path(zyre.web.pages.__file__).parent
TESTS = Path(__file__).parent

_REVIEW = "test_review.py::test_originals_survive_a_crash_until_they_are_confirmed"
#: The calls that remove or replace something, each with the test that brings it back.
REMOVING = {
    "door remove": "door/test_command.py::test_the_host_removes_a_guest_and_takes_that_back_after_a_restart",
    "door remove_device": "door/test_guests.py::test_further_devices_are_bounded_and_share_the_end",
    "music remove": "music/test_accidents.py::"
    "test_turns_rights_and_the_trash_survive_a_crash_and_no_tap_hits_another_song",
    "notes sync": "test_notes_file.py::test_deleted_notes_can_be_restored_while_the_page_runs_and_after_a_crash",
    "photos remove": "photos/test_trash.py::test_twins_are_removed_and_restored_singly_after_a_crash",
    "review delete": "photos/test_trash.py::test_twins_are_removed_and_restored_singly_after_a_crash",
    **{f"review {call}": _REVIEW for call in ("turn", "crop", "revert", "confirm")},
    "talk remove": "talk/test_audience.py::test_all_that_the_speaker_removes_comes_back_singly",
    **{
        f"vote {call}": "test_vote.py::test_the_file_has_the_questions_from_before_a_crash" for call in ("ask", "close")
    },
}
#: The other functions that get a guest. ``music discard`` takes a refused upload, which the phone still has.
HARMLESS = {
    "door": "add reserve about enter use_code add_device restore chosen_by_host",
    "films": "playlist piece preview folder_poster about fingerprint damage lack convert converted subtitles "
    "inner_subtitles",
    "home": "tiles",
    "inbox": "require_host account note recover passwords folders_of folder_name overview preview original retry "
    "recognize ask_host answer about",
    "map": "picture",
    "music": "pause offer prepare discard play_next restore",
    "photos": "add sign is_author times about preview film all restore",
    "preview_call": "preview",
    "removed_photos": "removed removed_preview restore",
    "review": "rate restore",
    "talk": "slides picture page_picture page_text ask",
    "vote": "reopen",
}
#: The functions that delete files without the trash, and what they delete.
ERASING = {
    "films/conversion.py": ("close _finish _start", "converted copies"),
    "films/inner_subtitles.py": ("close", "extracted copies"),
    "inbox/backup/claims.py": ("release", "its own reservation"),
    "inbox/backup/folder.py": ("_write", "drafts"),
    "inbox/backup/remote.py": ("_copy", "temporary links"),
    "inbox/contents.py": ("_remove_abandoned_drafts", "drafts"),
    "inbox/dav_files.py": ("copy_move_single end_write", "drafts"),
    "inbox/storage.py": ("remove", "empty files, and the metadata of file managers"),
    "music/songs.py": ("delete", "an uploaded song that has played to its end, or was converted"),
    "notes/base_copy.py": ("write_base", "its own copy, in an earlier format"),
    "notes/earlier_versions.py": ("_put", "drafts"),
    "notes/notes_file.py": ("replace write_copy", "drafts"),
    "review/originals.py": (
        "delete _bring_back revert confirm _trash_deleted edit",
        "checks, and an original that is back in the folder",
    ),
    "review/other_writers.py": ("replace_unchanged", "drafts"),
    "rounds.py": ("_begin _delete_old", "a round without answers, or one that has expired"),
    "talk/deck.py": ("__init__", "pictures of slides"),
    "talk/pdf_pages.py": ("close", "pictures of slides"),
}


def functions():
    for path in PAGES.rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.FunctionDef):
                yield path.relative_to(PAGES), node


def gets_guest(function):
    first = next((one for one in function.args.args if one.arg != "self"), None)
    return getattr(first and first.annotation, "id", "") == "Caller" and not function.name.startswith("_")


def erases(function):
    names = {getattr(node, "attr", getattr(node, "id", "")) for node in ast.walk(function)}
    return bool(names & {"unlink", "rmtree", "remove_file"})


def test_each_call_that_removes_something_has_a_test_that_brings_it_back():
    calls = {f"{path.with_suffix('').parts[0]} {one.name}" for path, one in functions() if gets_guest(one)}
    harmless = {f"{page} {name}" for page, names in HARMLESS.items() for name in names.split()}
    assert calls - harmless == REMOVING.keys()
    for file, test in (one.split("::") for one in REMOVING.values()):
        assert f"def {test}(" in (TESTS / file).read_text("utf-8")


def test_pages_erase_only_their_own_files():
    found = {(path.as_posix(), one.name) for path, one in functions() if erases(one)}
    assert found == {(path, name) for path, (names, _) in ERASING.items() for name in names.split()}
