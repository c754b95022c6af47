"""The course of ``make release``, with parts that build nothing."""

import hashlib
import shutil

import pytest
from release.checks import require_tests, require_tracked
from release.version import COPIES, ROOT, outdated

import zyre
from release import __main__ as command


def test_the_copies_of_the_version_follow_their_source():
    assert list(outdated(zyre.__version__)) == [], "run `make version`"
    assert [name for name, text in outdated("7.8.9").items() if text.count('"7.8.9"') == 1] == list(COPIES)


def test_the_changelog_has_the_version():
    assert f"\n## {zyre.__version__}\n" in (ROOT / "CHANGELOG.md").read_text("utf-8")


def passing(folder):
    (folder / "new").write_bytes(b"new")
    return [folder / "new"]


def failing(folder):
    raise SystemExit("its check has failed")


@pytest.mark.parametrize(("names", "files"), [([], ["LICENSE", "new"]), (["one"], ["LICENSE", "new", "old"])])
def test_each_file_gets_a_checksum_and_a_whole_run_keeps_no_earlier_one(names, files, tmp_path, monkeypatch):
    monkeypatch.setattr(command, "PARTS", {"one": passing})
    (tmp_path / "old").touch()
    command.release(names, tmp_path)
    lines = [f"{hashlib.sha256((tmp_path / name).read_bytes()).hexdigest()}  {name}" for name in files]
    assert (tmp_path / "SHA256SUMS").read_text().splitlines() == lines


def test_a_failed_run_leaves_no_checksums(tmp_path, monkeypatch):
    monkeypatch.setattr(command, "PARTS", {"one": passing, "two": failing})
    command.release(["one"], tmp_path)
    with pytest.raises(SystemExit, match="has failed"):
        command.release(["two"], tmp_path)
    assert not (tmp_path / "SHA256SUMS").exists()


def test_a_misspelt_part_is_refused(tmp_path):
    with pytest.raises(SystemExit, match="wheel source npm board program"):
        command.release(["weel"], tmp_path)


@pytest.mark.not_under_wine("has no git")
@pytest.mark.skipif(not (ROOT / ".git").exists() or not shutil.which("git"), reason="needs a clone, and git")
@pytest.mark.parametrize(("name", "problem"), [("my.secret", "not track my.secret"), ("LICENSE", "lacks src/")])
def test_a_package_with_a_stray_or_missing_file_is_refused(name, problem):
    with pytest.raises(SystemExit, match=problem):
        require_tracked([name])


@pytest.mark.slow
@pytest.mark.not_on_windows("has no `make release`")
def test_a_skipped_check_is_a_failure(tmp_path):
    (tmp_path / "test_part.py").write_text("import pytest\ndef test_part(): pytest.skip('no board')")
    with pytest.raises(SystemExit, match="no board"):
        require_tests(str(tmp_path), "PYTEST_DISABLE_PLUGIN_AUTOLOAD", tmp_path)
