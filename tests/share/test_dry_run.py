"""``zyre share --dry-run``, and the command's first line."""

import json

import pytest

from tests.cli.command import run
from tests.share.hall import fill

pytestmark = pytest.mark.slow

NO_NODE = "import zyre; zyre.Node = None\n"


def test_a_large_folder_is_summed_up_and_not_changed(tmp_path):
    files = {
        f"{year}/{number}.{kind}": b"1" for year in (2025, 2026) for number in range(50) for kind in ("jpg", "tmp")
    }
    root = fill(tmp_path / "photos", files | {".zyreignore": b"*.tmp\nPrivate/\nabsent/", "private/diary": b"1"})
    before = {path: path.stat().st_mtime_ns for path in (root, *root.rglob("*"))}
    code, lines, _ = run("share", root, "photos", "--dry-run", first=NO_NODE)
    assert code == 0
    assert lines[0].startswith("Would send 101 files")
    assert lines[1].startswith("  2025/  (50 files")
    assert {"  .zyreignore, line 1: *.tmp", "   - private/", "  .zyreignore, line 3: absent/"} < set(lines)
    assert len(lines) < 25
    assert before == {path: path.stat().st_mtime_ns for path in (root, *root.rglob("*"))}


@pytest.mark.parametrize(("direction", "sent"), [("both", ["a"]), ("receive", [])])
def test_programs_get_each_file(tmp_path, direction, sent):
    root = fill(tmp_path / "photos", {"a": b"1", "Thumbs.db": b""})
    lines = run("share", root, "photos", "--dry-run", "--json", "--direction", direction)[1]
    *entries, last = map(json.loads, lines)
    assert [entry["path"] for entry in entries if entry["type"] == "send"] == sent
    assert (last["type"], last["files"], last["left_out"], len(entries)) == ("dry run", len(sent), 2 - len(sent), 2)


@pytest.mark.parametrize(
    ("name", "patterns", "warning"),
    [
        (".stignore", b"secret*", "'.stignore' keeps files back"),
        (".zyreignore", b"Secret*", "also keeps 'secret.txt' from being shared"),
    ],
)
def test_an_unexpected_exclusion_is_explained(tmp_path, name, patterns, warning):
    root = fill(tmp_path / "a", {name: patterns, "secret.txt": b"1"})
    *entries, summary = map(json.loads, run("share", root, "photos", "--dry-run", "--json")[1])
    assert "secret.txt" in [entry["path"] for entry in entries if entry["type"] == "left out"]
    assert warning in summary["problem"]
    assert summary["problem"].startswith(".zyreignore ")
    assert not summary["unmatched"]


def test_locks_of_a_bare_repository_without_a_suffix_are_left_out(tmp_path):
    sent = ["Cargo.lock", "shop/HEAD", "shop/objects/info/packs", "shop/refs/heads/main"]
    root = fill(tmp_path / "a", dict.fromkeys([*sent, "shop/HEAD.lock", "shop/refs/heads/main.lock"], b"1"))
    entries = map(json.loads, run("share", root, "photos", "--dry-run", "--json")[1])
    assert sorted(entry["path"] for entry in entries if entry["type"] == "send") == sent


def test_an_ignore_file_that_would_pause_sharing_is_an_error(tmp_path):
    code, lines, error = run("share", fill(tmp_path / "a", {".zyreignore": b"{\\rtf1 a}"}), "photos", "--dry-run")
    assert (code != 0, lines) == (True, [])
    assert "rich text" in error
