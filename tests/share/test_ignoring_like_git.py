"""A ``.zyreignore`` keeps back at least what git would, and more only where letter case or accents differ."""

import os
import shutil
import subprocess

import pytest

from tests.share.generated_ignore_files import OF_GIT, folder_with, ignore_file, sent_by_zyre
from tests.support.patience import PATIENCE
from zyre.share.ignoring.ignored_files import IGNORE_FILE
from zyre.share.ignoring.preview import preview

pytestmark = [
    pytest.mark.skipif(not shutil.which("git"), reason="needs git"),
    pytest.mark.only_on_linux("has other rules for names"),
]


@pytest.fixture
def compare(tmp_path):
    """A function that writes ignore files, and returns what zyre would send and what git would add."""
    root = folder_with(tmp_path / "papers")
    environment = {"PATH": os.environ["PATH"], "GIT_DIR": str(tmp_path / "git"), "GIT_CONFIG_NOSYSTEM": "1"}

    def git(*arguments):
        command = ["git", f"--work-tree={root}", *arguments]
        return subprocess.check_output(command, cwd=root, env=environment, timeout=PATIENCE).decode()

    def compare(texts):
        for folder, text in texts.items():
            (root / folder / IGNORE_FILE).write_bytes(text.encode())
        listed = git("ls-files", "-z", "--others", f"--exclude-per-directory={IGNORE_FILE}")
        return sent_by_zyre(root), set(listed.split("\0")[:-1])

    git("init", "-q")
    return compare


@pytest.mark.parametrize(
    "seeds",
    [range(150), *(pytest.param(range(n, n + 1000), marks=pytest.mark.full) for n in range(1000, 6000, 1000))],
    ids=str,
)
def test_generated_files(compare, tmp_path, seeds):
    paused = 0
    for seed in seeds:
        text = ignore_file(seed, OF_GIT)
        ours, theirs = compare({"": text})
        if ours is None:
            paused += 1
            continue
        assert ours <= theirs, (seed, text)
        if ours != theirs:
            assert "add a line with that spelling" in preview(tmp_path / "papers", "papers").problem, (seed, text)
    assert paused < len(seeds) / 3


@pytest.mark.parametrize("seeds", [range(30), pytest.param(range(1000, 2000), marks=pytest.mark.full)], ids=str)
def test_generated_files_in_subfolders(compare, seeds):
    compared = 0
    for seed in seeds:
        texts = {folder: ignore_file(f"{seed} {folder}", OF_GIT) for folder in ("", "Docs")}
        ours, theirs = compare(texts)
        if ours is not None:
            compared += 1
            assert ours <= theirs, (seed, texts)
    assert compared > len(seeds) / 3


@pytest.mark.parametrize(
    "text",
    [
        "*\n!/Docs/\n!/Docs/**\n/Docs/private/\n",
        "**\n!a/\n!a/**\nprivate\n",
        "*.key\n!/Docs/\n",
        "*\n!*/\n!*.key\n",
        "Docs/**\n!Docs/b\n",
        "b.key\n!*.key\n",
        "/a/*\n!/a[!x]b\n",
        "  # indented\r\nend\\  \r\nb  \r\n",
    ],
)
def test_usual_files_give_the_same_result(compare, text):
    ours, theirs = compare({"": text})
    assert ours == theirs


@pytest.mark.parametrize("line", ["Icon\r\r", "Icon[\r]", "Icon?", "**/Icon*"])
def test_names_with_line_breaks(compare, tmp_path, line):
    folder_with(tmp_path / "papers", ["Icon\r", "two\nlines/Icon\r"])
    ours, theirs = compare({"": f"{line}\n"})
    assert ours == theirs
    assert "Icon\r" not in ours
