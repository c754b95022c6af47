"""Files that are not shared: a line in ``.zyreignore`` is taken literally, or it pauses sharing."""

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


MISTAKES = {
    "backslash": ["private\\*", "private\\", ".\\private\\diary.txt", "\\private", "!a\\", "private\\.env"],
    "absolute path": [
        *("{root}/private/", "C:\\Users\\Anna\\private", "file:///home/anna/private/", "~/Pictures/private"),
        *("/home/anna/private/", "%USERPROFILE%\\private", "$HOME/private"),
    ],
    "as the name of a folder": ["./private/", "/./private/", "../private", "private//diary.txt", "!./a", "/", "!"],
    "in quotes": ['"private/"', "\u201cprivate\u201d", "'private'"],
    "comment": ["private/  # mine", "private // mine", "private ; mine", "private/#mine", "private REM mine"],
    "begins with a space": ["  private/", "\u00a0private"],
    "prefix of Syncthing": ["(?i)private", "(?d)(?i)/private"],
    "braces": ["*.{jpg,png}"],
    "bullet or a keyword": ["- private/", "\u2022 private", "* private", "--exclude=private"],
    "several patterns": ["private/ taxes/", "private, taxes", "private;taxes", "private\ttaxes", "*.jpg *.png"],
    "regular expression": ["^private/", ".*\\.pdf$"],
    "invisible character U+": ["\u200bprivate", "private\x1a", "private\rtaxes"],
    "brackets": ["[my diary", "[[:upper:]]*", "[z-a]", "[a/b]", "[a&&b]"],
    "versions of git": ["private**/diary.txt"],
}


@pytest.mark.parametrize(("cause", "line"), [(cause, line) for cause, lines in MISTAKES.items() for line in lines])
def test_a_line_that_cannot_be_taken_literally_names_itself_and_its_cause(tmp_path, cause, line):
    line = line.replace("{root}", tmp_path.as_posix())
    with pytest.raises(InvalidConfig) as raised:
        left_out(tmp_path, f"# mine\n*.log\n{line}\n")
    assert cause in str(raised.value).partition(f"{IGNORE_FILE} cannot be used: line 3, {line!r}, ")[2]


@pytest.mark.parametrize(
    ("line", "name"),
    [
        *(("Smith\\, John", "Smith, John"), ("Smith, John/", "Smith, John"), ("\\ a", " a"), ("\\- a", "- a")),
        *(("\\[my\\] diary", "[my] diary"), ("a \\# b", "a # b"), ("Invoice #12", "Invoice #12"), ("a[*]", "a*")),
        *(("\\{a\\,b\\}", "{a,b}"), ("Notes (old)", "Notes (old)"), ("1. Intro", "1. Intro")),
        ("\u30e1\u30e2\uff3b", "\u30e1\u30e2\uff3b"),
    ],
)
def test_an_odd_name_can_be_written(tmp_path, line, name):
    assert left_out(tmp_path, f"{line}\n", (f"{name}/1", "letter.txt")) == ({f"{name}/1"}, "")


def test_a_tab_at_the_end_of_a_line_hides_no_pattern(tmp_path):
    assert left_out(tmp_path, "private/\t\n")[0] == {"private/diary.txt"}


def test_exceptions_alone_pause_sharing(tmp_path):
    """Their author may take "!" for "do not share"."""
    with pytest.raises(InvalidConfig, match="line 1, '!private', is an exception, but its file excludes nothing"):
        left_out(tmp_path, "!private\n!taxes\n")


def test_no_line_excludes_what_it_does_not_say(tmp_path):
    files = ("prod.env", "passport.pdf", "Old/1", "a/b/c")
    assert left_out(tmp_path, ".env\npassport\nOld Photos\nb/c\n", files) == (set(), "")


@pytest.mark.parametrize("line", ["private/", "private/ ", "/private", "*/diary.*", "\ufeffprivate/\r"])
def test_a_line_that_matches_is_no_problem(tmp_path, line):
    assert left_out(tmp_path, line + "\n") == ({"private/diary.txt"}, "")


def test_usual_patterns_that_match_nothing_yet_are_no_problem(tmp_path):
    lines = "# Python\n\n__pycache__/\n*.py[cod]\n/build/\n.env\n!keep.env\n*~\nnode_modules\n/a b/\n"
    lines += "*,cover\n~$*\n$RECYCLE.BIN/\n\\#*\\#\n.#*\n[Bb]in/\n[._]*.s[a-v][a-z]\n/media/\n*$py.class\n  # C\n"
    assert left_out(tmp_path, lines) == (set(), "")


@pytest.mark.parametrize(
    ("name", "encoding"),
    [("Entwürfe", "cp1252"), ("Příběhy", "cp1250"), ("Личное", "cp1251"), ("日記", "cp932"), ("Entwürfe", "mac-roman")],
)
def test_a_legacy_encoding_pauses_sharing_unless_it_is_in_a_comment(tmp_path, name, encoding):
    with pytest.raises(InvalidConfig, match=r"line 1, .* is not in UTF-8; save the file as UTF-8"):
        left_out(tmp_path, f"{name}/\r\n".encode(encoding))
    assert left_out(tmp_path, f"# {name}\r\nprivate/\r\n".encode(encoding)) == ({"private/diary.txt"}, "")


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


@pytest.mark.parametrize(
    "name",
    [
        *(".Trash-1000", ".Trashes", "$RECYCLE.BIN", ".DS_Store", "thumbs.db", "Desktop.ini", "lost+found"),
        *("._plan.docx", "~$plan.docx", ".~lock.plan.odt#", ".plan.txt.swp", "#plan.txt#", ".#plan.txt"),
        *(".fseventsd", ".Spotlight-V100", "System Volume Information", ".zyre-share", ".nfs000000000012ab34"),
        *(".stversions", ".stfolder", ".syncthing.plan.docx.tmp", "~syncthing~plan.docx.tmp"),
    ],
)
def test_files_of_systems_and_open_documents_are_not_shared(name):
    """A deleted picture travelled to all computers, in the trash folder of a USB drive."""
    assert is_system_file(name)


@pytest.mark.parametrize("name", ["plan.docx", ".env", "~notes", "plan~", "#1.txt", "Trash", ".zyreignore", "a.swp"])
def test_similar_names_of_users_are_shared(name):
    assert not is_system_file(name)
