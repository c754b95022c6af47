"""The ways in which people write and save an ignore file. Each is understood, or sharing pauses and names the cause."""

import os
import shutil
import unicodedata

import pytest

from tests.share.hall import content, fill, fill_at_once, overwrite
from tests.support.disk import needs_links
from tests.support.saved_files import DOCUMENTS, MIXED
from tests.systems.left_out import not_on_windows
from zyre.errors import InvalidConfig
from zyre.share.disk import Disk
from zyre.share.ignoring.ignored_files import IGNORE_FILE, Rules
from zyre.share.ignoring.kept_back import KEPT_BACK
from zyre.share.ignoring.preview import preview
from zyre.share.local_names import Places
from zyre.support.folders.marks import CONTROL, label

PRIVATE = ("private/diary.txt", "taxes/2026.pdf")
OTHERS = ("letter.txt", "music/song.mp3")


def scan(disk):
    """Return the files that a scan offers, in the steps of the keeper."""
    disk.rules.refresh()
    seen = disk.scan({})
    if disk.rules.settle():
        return {path for path in seen if not disk.rules.ignores(path)}
    return set(seen)


def disk_with(root, ignore_files, files=PRIVATE + OTHERS):
    contents = {name: text if isinstance(text, bytes) else text.encode() for name, text in ignore_files.items()}
    fill(root, dict.fromkeys(files, b"1") | contents)
    (root / CONTROL).mkdir()
    return Disk(root, Places(root), Rules(root), "photos")


def shared(root, ignore_files, files=PRIVATE + OTHERS):
    """Return those of ``files`` that the first scan offers, and the problem. Later scans and the preview must agree."""
    disk = disk_with(root, ignore_files, files)
    seen = scan(disk)
    assert seen == scan(disk) == preview(root, "photos").sent.keys()
    return seen - ignore_files.keys(), disk.rules.problem


def test_a_line_also_excludes_another_case_and_says_so(tmp_path):
    files, problem = shared(tmp_path, {IGNORE_FILE: "PRIVATE/\nTaxes"})
    assert files == set(OTHERS)
    assert problem.startswith("line 1, 'PRIVATE/', also keeps 'private/' from being shared")


@pytest.mark.lan
def test_a_mistaken_line_pauses_the_folder_until_it_is_corrected(hall):
    a = hall.share("a", {IGNORE_FILE: b"*.log\n./private\n", "private/diary": b"1", "letter.txt": b"2"})
    b = hall.share("b")
    hall.until(lambda: "line 2, './private', has '.'" in hall.folders[0].status.held)
    assert not content(b)
    fill_at_once(a, {IGNORE_FILE: b"*.log\n/private\n"})
    hall.until(lambda: content(b).keys() == {IGNORE_FILE, "letter.txt"})


@pytest.mark.parametrize("names", [("Mum's", "Mum\u2019s"), ("a - b", "a \u2013 b"), ('a "b"', "a \u201cb\u201d")])
@pytest.mark.parametrize("order", [1, -1])
def test_typographic_punctuation_matches_the_plain_one(tmp_path, names, order):
    folder, line = names[::order]
    if '"' in folder:
        not_on_windows("has no names with straight quotes")
    files, problem = shared(tmp_path, {IGNORE_FILE: line}, (f"{folder}/1", *OTHERS))
    assert (files, problem[:6]) == (set(OTHERS), "line 1")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_plain_text_is_read_in_any_encoding(tmp_path, encoding, end):
    text = end.join(("private/", "上海/", "海上", "ગુજરાત", "taxes/", ""))
    files = (*PRIVATE, *OTHERS, "上海/1", "海上", "ગુજરાત")
    assert shared(tmp_path, {IGNORE_FILE: text.encode(encoding)}, files) == (set(OTHERS), "")


@pytest.mark.parametrize(
    "name",
    [".ZyreIgnore", "zyreignore.txt", "zyreignore", "_zyreignore", ".zyre-ignore", ".zyreignore.txt.txt"],
)
def test_an_ignore_file_counts_under_a_similar_name_and_beside_another(tmp_path, name):
    if name.lower() == IGNORE_FILE:  # some disks cannot have both
        files, problem = shared(tmp_path, {name: "private/\ntaxes/"})
    else:
        files, problem = shared(tmp_path, {name: "private/", IGNORE_FILE: "taxes/"})
    assert files == set(OTHERS)
    assert repr(name) in problem


@pytest.mark.parametrize("name", [".zyreignore~", ".zyreignore.bak", "zyreignore.py"])
def test_backups_and_programs_are_no_ignore_files(tmp_path, name):
    assert shared(tmp_path, {name: "*"}) == ({*PRIVATE, *OTHERS}, "")


@pytest.mark.parametrize("name", [IGNORE_FILE, ".zyreignore.rtf", "zyreignore.docx", "music/.zyreignore"])
@pytest.mark.parametrize("form", [*DOCUMENTS, *MIXED])
def test_a_file_that_is_not_plain_text_pauses_sharing_until_it_is_mended(tmp_path, name, form):
    disk = disk_with(tmp_path, {name: (DOCUMENTS | MIXED)[form]("private/")})
    for _ in range(2):
        with pytest.raises(InvalidConfig, match=r"ignore\S* cannot be used: line (1 shows|2 mixes).* save it as"):
            scan(disk)
    assert disk.rules.ignores("music/song.mp3")
    (tmp_path / name).write_text("nothing/")
    assert scan(disk) >= set(OTHERS)


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("a\n#include more.txt", "line 2, '#include more.txt', includes a file"),
        ("\0" * 9, "zero bytes"),
        ("private/\r\n".encode("utf-16") + b"taxes/", "line 2, .* may mix UTF-16"),
    ],
)
def test_patterns_that_cannot_be_known_pause_sharing(tmp_path, text, cause):
    with pytest.raises(InvalidConfig, match=cause):
        scan(disk_with(tmp_path, {IGNORE_FILE: text}))


def test_a_line_that_matches_one_file_also_holds_another_spelling(tmp_path):
    files = ("a.jpg", "B.JPG", "C.Jpg", "letter.txt")
    seen, problem = shared(tmp_path, {IGNORE_FILE: "*.jpg\n!/C.Jpg"}, files)
    assert seen == {"letter.txt", "C.Jpg"}
    assert problem.startswith("line 1, '*.jpg', also keeps 'B.JPG' from being shared")


@pytest.mark.parametrize(
    "line", ["Old music", "music old/", "music 2020", "music\\ old", "[A-Z]*", "#include the music later"]
)
def test_right_lines_hold_no_other_files(tmp_path, line):
    """On the other computers, a right line matches nothing, because its files never arrive there."""
    assert shared(tmp_path, {IGNORE_FILE: line}, OTHERS) == (set(OTHERS), "")


def test_a_name_with_spaces_that_exists_is_no_list(tmp_path):
    assert shared(tmp_path, {IGNORE_FILE: "music old"}, (*OTHERS, "music old/1")) == (set(OTHERS), "")


@pytest.mark.parametrize("form", ["NFC", "NFD"])
def test_an_ignore_file_in_a_subfolder_counts_for_that_folder(tmp_path, form):
    folder = unicodedata.normalize(form, "Entwürfe")
    files = (f"{folder}/private/1", f"{folder}/deep/private/1", "private/1")
    seen, problem = shared(tmp_path, {f"{folder}/{IGNORE_FILE}": "/private/"}, files)
    assert (seen - {f"Entwürfe/{IGNORE_FILE}"}, problem) == ({"Entwürfe/deep/private/1", "private/1"}, "")


def test_a_subfolder_cannot_share_what_the_top_excludes(tmp_path):
    files, problem = shared(tmp_path, {IGNORE_FILE: "*.pdf", f"taxes/{IGNORE_FILE}": "*.tmp\n!2026.pdf"})
    assert "taxes/2026.pdf" not in files
    assert problem.startswith("in 'taxes/.zyreignore', line 2, '!2026.pdf', cannot share")


def test_a_wrong_ignore_file_in_an_ignored_folder_stops_nothing(tmp_path):
    disk = disk_with(tmp_path, {f"private/{IGNORE_FILE}": "#include more"})
    with pytest.raises(InvalidConfig):
        scan(disk)
    (tmp_path / IGNORE_FILE).write_text("private/\ntaxes/")
    assert scan(disk) == {IGNORE_FILE, *OTHERS}


def test_a_scan_never_excludes_less_than_at_its_start(tmp_path):
    """Otherwise, the files that it has left out would count as deleted."""
    disk = disk_with(tmp_path, {f"private/{IGNORE_FILE}": "diary.txt"})
    scan(disk)
    disk.rules.refresh()
    os.remove(tmp_path / "private" / IGNORE_FILE)
    disk.scan({})
    disk.rules.settle()
    assert disk.rules.ignores("private/diary.txt")
    assert "private/diary.txt" in scan(disk)


@needs_links
def test_the_preview_gives_a_reason_for_all_that_a_scan_leaves_out(tmp_path):
    disk = disk_with(
        tmp_path, {IGNORE_FILE: "Private\nabsent/"}, (*PRIVATE, "Thumbs.db", f"copy/{CONTROL}/x", "copy/1")
    )
    label(tmp_path / "copy" / CONTROL, "photos")
    (tmp_path / "link").symlink_to("taxes")
    found = preview(tmp_path, "photos")
    assert found.sent.keys() == scan(disk)
    assert found.left_out == {
        "Thumbs.db": "named like a file of the system or an editor",
        "copy/": "shared as 'photos' itself, or a copy of that",
        "link": "a symbolic link",
        "private/": ".zyreignore, line 1: Private",
    }
    assert found.unmatched == [".zyreignore, line 2: absent/"]


@pytest.mark.lan
@pytest.mark.parametrize("times", [(1000, 2000), (2000, 1000)])
def test_the_patterns_that_lose_a_conflict_still_count(hall, tmp_path, times):
    """The ignore file of the other computer replaced this one, and the private files were sent."""
    for name, time in zip("ab", times, strict=True):
        fill(tmp_path / name, {IGNORE_FILE: f"of-{name}/\n".encode(), f"of-{name}/diary": b"1"}, 1.7e9 + time)
    a, b = hall.share("a"), hall.share("b")
    hall.until(lambda: all(len(list(folder.glob(".zyreignore*"))) == 2 for folder in (a, b)))
    fill(a, {"x": b"1"})
    fill(b, {"y": b"2"})
    hall.until(lambda: (b / "x").exists() and (a / "y").exists())
    hall.until(lambda: all(folder.status.files == 4 for folder in hall.folders))  # a file counts after its rename
    assert not (b / "of-a").exists()
    assert not (a / "of-b").exists()


@pytest.mark.lan
def test_a_new_ignore_file_in_a_subfolder_deletes_nothing(hall):
    a, b = hall.share("a", {"work/old.log": b"1"}), hall.share("b")
    hall.until((b / "work" / "old.log").exists)
    fill(a, {f"work/{IGNORE_FILE}": b"*.log", "work/new.log": b"2"})
    hall.until((b / "work" / IGNORE_FILE).exists)
    fill(b, {"last": b"3"})
    hall.until((a / "last").exists)
    assert {path.name for path in (b / "work").iterdir()} == {IGNORE_FILE, "old.log"}


@pytest.mark.parametrize(
    "ignore_files",
    [
        {".stignore": "// mine\n(?i)PRIVATE\n(?d)*.pdf\n!*.txt\n"},
        {".stignore": "!/letter.txt\n!/music\n*\n"},
        {".stignore": "#include all/patterns\n", "all/patterns": "private\n#include ../.stignore\n(?d)taxes\n"},
        {".stignore": "private\n", IGNORE_FILE: "taxes/\n"},
    ],
)
def test_the_ignore_file_of_syncthing_is_obeyed_and_stays_here(tmp_path, ignore_files):
    assert shared(tmp_path, ignore_files)[0] == set(OTHERS)
    assert ".stignore" in preview(tmp_path, "photos").left_out


@pytest.mark.parametrize(
    ("text", "sent"),
    [
        ("/Docs/private\n!/Docs\n*", {"Docs/a.key", "Docs/work/a.pdf"}),
        ("*.{key,pem}\n(?i)PRIVATE\n!/Docs\n*", {"Docs/work/a.pdf"}),
        ("!/Docs/work\n*", {"Docs/work/a.pdf"}),
        ("!*.pdf\n*", {"Docs/work/a.pdf", "Docs/private/a.pdf"}),
        ("#recycle\nwork/*.pdf\n/Docs/**.key", {"Docs/private/a.pdf"}),
        ("#escape=^\n^#recycle\nD**te", {"Docs/a.key", "Docs/work/a.pdf"}),
    ],
)
def test_the_rules_of_syncthing_differ_from_those_of_git(tmp_path, text, sent):
    files = ("Docs/a.key", "Docs/work/a.pdf", "Docs/private/a.pdf", "#recycle/a", ".stversions/a")
    assert shared(tmp_path, {".stignore": text}, files)[0] == sent


def test_a_folder_that_is_searched_for_exceptions_does_not_reveal_its_subfolders(tmp_path):
    disk = disk_with(tmp_path, {".stignore": "!*.pdf\n*"})
    (tmp_path / "private" / "empty").mkdir()
    assert scan(disk) == {"taxes/2026.pdf"}


@pytest.mark.parametrize("line", ["[a", "{a,b", "[a-z0-9]", "(?i)", "#include missing", "#escape=|"])
def test_a_line_that_syncthing_cannot_use_pauses_sharing(tmp_path, line):
    with pytest.raises(InvalidConfig) as raised:
        scan(disk_with(tmp_path, {".stignore": "#include more", "more": f"private\n{line}"}))
    assert f".stignore cannot be used: line 2 of 'more', {line!r}, " in str(raised.value)


def test_an_exception_that_syncthing_overlooks_pauses_sharing(tmp_path):
    with pytest.raises(InvalidConfig, match=r"line 1, .* follows a byte-order mark"):
        scan(disk_with(tmp_path, {".stignore": "\ufeff!private\n*"}))


def test_a_change_of_a_file_that_syncthing_includes_is_noticed(tmp_path):
    disk = disk_with(tmp_path, {".stignore": "#include patterns", "patterns": "private"})
    assert "taxes/2026.pdf" in scan(disk)
    fill(tmp_path, {"patterns": b"private\ntaxes"})
    assert scan(disk).isdisjoint(PRIVATE)


@pytest.mark.lan
@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda work: (work / IGNORE_FILE).unlink(), id="deleted"),
        pytest.param(lambda work: (work / IGNORE_FILE).write_text("other/\n"), id="replaced"),
        pytest.param(lambda work: work.rename(work.with_name("job")), id="folder renamed"),
        pytest.param(shutil.rmtree, id="folder deleted"),
    ],
)
def test_another_computer_cannot_make_this_one_send_its_excluded_files(hall, change):
    files = {f"work/{IGNORE_FILE}": b"private/\n*.key\n", "work/private/diary": b"1", "work/id.key": b"2"}
    a, b = hall.share("a", files), hall.share("b")
    hall.until((b / "work" / IGNORE_FILE).exists)
    change(b / "work")
    hall.until(lambda: "no longer excludes 'work/id.key' and 1 more" in str(hall.folders[0].status.problems))
    fill(a, {"last": b"3"})
    hall.until((b / "last").exists)
    assert not [*b.glob("*/private"), *b.glob("*/id.key")]
    assert KEPT_BACK in preview(a, "photos").left_out["work/private/"]  # so a restart keeps them back, too

    (a / KEPT_BACK).unlink()
    hall.until(lambda: (b / "work/private/diary").exists() and (b / "work/id.key").exists())


@pytest.mark.lan
def test_files_can_be_shared_by_an_edit_here_after_a_harmless_edit_elsewhere(hall):
    a, b = hall.share("a", {IGNORE_FILE: b"private/\n", "private/diary": b"1"}), hall.share("b")
    hall.until((b / IGNORE_FILE).exists)
    overwrite(b / IGNORE_FILE, b"private/\n*.log\n")
    hall.until(lambda: b"log" in (a / IGNORE_FILE).read_bytes())
    # While a applies b's edit, it cannot tell a local edit from that one, and would keep the files back.
    hall.until(lambda: not (a / ".zyre-share/kept-back").exists())
    fill(a, {IGNORE_FILE: b"*.log\n"})
    hall.until((b / "private/diary").exists)


def test_a_damaged_list_of_kept_files_pauses_sharing(tmp_path):
    disk = disk_with(tmp_path, {})
    (tmp_path / KEPT_BACK).write_text("zyre kept back 1\n[")
    with pytest.raises(InvalidConfig, match="check that your ignore files"):
        scan(disk)
