"""Files that are not shared: a line in ``.zyreignore`` that matches nothing must not share private files."""

import unicodedata

import pytest

from tests.support.disk import needs_links
from zyre.errors import InvalidConfig
from zyre.share.ignoring.ignored_files import IGNORE_FILE, Rules
from zyre.support.folders.names import is_system_file

FILES = ("private/diary.txt", "letter.txt")


def left_out(root, text, files=FILES):
    """Return the files that are not shared after a scan, and the problem with the patterns."""
    (root / IGNORE_FILE).write_bytes(text if isinstance(text, bytes) else text.encode())
    rules = Rules(root)
    assert rules.refresh()
    for path in files:
        rules.ignores(path)
    rules.settle()
    ignored = {path for path in files if rules.ignores(path)}
    assert not rules.settle()
    return ignored, rules.problem


@pytest.mark.parametrize(
    "line",
    [
        "private\\*",
        "private\\",
        ".\\private\\diary.txt",
        "./private/",
        "/./private/",
        '"private/"',
        "\u201cprivate\u201d",
        "private/  # mine",
        "  private/",
        "{root}/private/",
        "{root}\\private\\",
        "C:\\Users\\Anna\\Pictures\\private\\",
        "file:///home/anna/Pictures/private/",
        "~/Pictures/private",
        "../Pictures/private",
        "/home/anna/private/",
        "Private/",
        "private//diary.txt",
        "PRIVATE/*.TXT",
    ],
)
def test_a_line_that_matches_nothing_is_read_as_it_was_meant(tmp_path, line):
    """The diary was sent to all computers, without a word."""
    ignored, problem = left_out(tmp_path, line.format(root=tmp_path) + "\n")
    assert ignored == {"private/diary.txt"}
    assert problem.startswith("line 1, ")
    assert problem.endswith("was probably meant, and is not shared")


@pytest.mark.parametrize("line", ["private/", "private/ ", "private/\t", "/private", "*/diary.*", "\ufeffprivate/\r"])
def test_a_line_that_matches_is_no_problem(tmp_path, line):
    assert left_out(tmp_path, line + "\n") == ({"private/diary.txt"}, "")


def test_usual_patterns_that_match_nothing_yet_are_no_problem(tmp_path):
    lines = "# Python\n\n__pycache__/\n*.py[cod]\n/build/\n.env\n!keep.env\n*~\nnode_modules\n/a b/\n"
    assert left_out(tmp_path, lines) == (set(), "")


def test_a_line_that_can_match_nothing_is_reported_before_its_files_exist(tmp_path):
    ignored, problem = left_out(tmp_path, "./secret/\nletter.txt\n")
    assert ignored == {"letter.txt"}
    assert problem == "line 1, './secret/', matches nothing as it is written: write '/secret/'"


def test_a_wrong_guess_shares_no_more_files(tmp_path):
    files = ("a/1", "a/2")
    assert left_out(tmp_path, "a/*\n!./a/2\n", files)[0] == set(files)


@pytest.mark.parametrize(
    ("name", "encoding"),
    [("Entwürfe", "cp1252"), ("Příběhy", "cp1250"), ("Личное", "cp1251"), ("日記", "cp932"), ("Entwürfe", "mac-roman")],
)
def test_the_encoding_of_an_old_editor_hides_no_pattern(tmp_path, name, encoding):
    files = (f"{name}/1", "letter.txt", "music/2")
    assert left_out(tmp_path, f"{name}/\r\n".encode(encoding), files)[0] == {f"{name}/1"}


def test_an_ignore_file_with_a_hidden_extension_counts(tmp_path):
    """Notepad saves it as ``.zyreignore.txt``, and Windows does not show the end of the name."""
    (tmp_path / f"{IGNORE_FILE}.txt").write_bytes(b"private/\r\n")
    rules = Rules(tmp_path)
    assert rules.refresh()
    assert rules.ignores("private/diary.txt")


@needs_links
def test_without_its_ignore_file_a_folder_is_not_shared(tmp_path):
    (tmp_path / IGNORE_FILE).symlink_to("nowhere")
    with pytest.raises(InvalidConfig, match="is it a link to a file that is missing"):
        Rules(tmp_path).refresh()


@pytest.mark.parametrize("form", ["NFC", "NFD"])
def test_accents_match_in_both_unicode_forms(tmp_path, form):
    """macOS writes the dots as characters of their own."""
    files = ("Entwürfe/1", "letter.txt")
    line = unicodedata.normalize(form, "Entwürfe/\n")
    assert left_out(tmp_path, line, files) == ({"Entwürfe/1"}, "")


def test_a_name_with_brackets_matches_itself(tmp_path):
    files = ("[my] diary/1", "letter.txt")
    assert left_out(tmp_path, "[my] diary/\n", files)[0] == {"[my] diary/1"}
    assert left_out(tmp_path, "[my diary\n", ("[my diary", "letter.txt"))[0] == {"[my diary"}
    assert left_out(tmp_path, "!a\\\n") == (set(), "line 1, '!a\\\\', is no valid pattern")


@pytest.mark.parametrize(
    "name",
    [
        *(".Trash-1000", ".Trashes", "$RECYCLE.BIN", ".DS_Store", "thumbs.db", "Desktop.ini", "lost+found"),
        *("._plan.docx", "~$plan.docx", ".~lock.plan.odt#", ".plan.txt.swp", "#plan.txt#", ".#plan.txt"),
        *(".fseventsd", ".Spotlight-V100", "System Volume Information", ".zyre-share", ".nfs000000000012ab34"),
    ],
)
def test_files_of_systems_and_open_documents_are_not_shared(name):
    """A deleted picture travelled to all computers, in the trash folder of a USB drive."""
    assert is_system_file(name)


@pytest.mark.parametrize("name", ["plan.docx", ".env", "~notes", "plan~", "#1.txt", "Trash", ".zyreignore", "a.swp"])
def test_similar_names_of_users_are_shared(name):
    assert not is_system_file(name)
