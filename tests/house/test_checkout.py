"""A clone must have the same files, with the same bytes, on Windows and macOS."""

import re
import shutil
import subprocess
from pathlib import Path, PurePosixPath
from unicodedata import normalize

import pytest

ROOT = Path(__file__).parents[2]
FORBIDDEN = re.compile(r'[<>:"|?*\\\x00-\x1f]|[. ]$|(^|/)(con|prn|aux|nul|com\d|lpt\d)(\.|$)', re.IGNORECASE)
#: Characters in a path. Windows allows 259, and the folder of the clone needs some.
LONGEST = 160

pytestmark = [
    pytest.mark.not_under_wine("has no git"),
    pytest.mark.skipif(not (ROOT / ".git").exists() or not shutil.which("git"), reason="needs a clone, and git"),
]


def listing(*options):
    """Maps each path to git's description of it. The clone may belong to another user."""
    command = ["git", "-c", "safe.directory=*", "-C", ROOT, "ls-files", "-z", *options]
    entries = subprocess.check_output(command, encoding="utf-8").rstrip("\0").split("\0")
    return {path: about for about, _, path in (entry.rpartition("\t") for entry in entries)}


def test_every_system_allows_the_names_and_tells_them_apart():
    paths = {str(part) for path in map(PurePosixPath, listing()) for part in (path, *path.parents[:-1])}
    assert [path for path in paths if FORBIDDEN.search(path) or len(path) > LONGEST] == []
    assert len({normalize("NFC", path).casefold() for path in paths}) == len(paths)


def test_no_file_is_a_symbolic_link():
    assert [path for path, about in listing("--stage").items() if about.startswith("120000")] == []


def test_git_changes_no_line_ends():
    assert [path for path, about in listing("--eol").items() if "attr/-text" not in about] == []
