"""The runner loses no test, no failure and no skip."""

import subprocess
import sys

import pytest

from tests.systems.left_out import MARKS, blamed_system

from .__main__ import all_shards, named_paths
from .outcomes import read_outcomes
from .setup import ROOT

SAMPLE = """
import sys, pytest
def test_runs(): assert sys.platform == "win32"
@pytest.mark.skipif(True, reason="no reason")
@pytest.mark.not_under_wine("lacks that")
@pytest.mark.not_on_windows("lacks this")
def test_windows(): assert False
@pytest.mark.parametrize("case", [1, 2])
@pytest.mark.not_under_wine("lacks that")
def test_wine(case): assert False
def test_unexplained(): pytest.skip("no reason")
"""


@pytest.mark.parametrize(
    ("system", "blamed"),
    [
        ("Linux", [None, None, None, None]),
        ("macOS", [None, "macOS", None, "macOS"]),
        ("Windows", ["Windows", "Windows", None, None]),
        ("Wine", ["Windows", "Windows", "Wine", None]),
    ],
)
def test_a_mark_applies_only_to_its_systems(system, blamed):
    assert [blamed_system(mark, system) for mark in MARKS] == blamed


def test_each_test_file_is_in_one_shard():
    paths = [ROOT / path for shard in all_shards() for path in shard]
    files = [file for path in paths for file in (path.rglob("test_*.py") if path.is_dir() else [path])]
    assert sorted(files) == sorted(ROOT.glob("tests/**/test_*.py"))


def test_the_values_of_options_select_no_paths(monkeypatch):
    monkeypatch.chdir(ROOT)
    assert named_paths(["-k", "docs", "--ignore", "tests/sim", "tests/test_node.py::x"]) == {4: "tests/test_node.py::x"}


@pytest.mark.parametrize(
    ("end", "status", "fails"), [('["end", ""]', 0, False), ('["end", ""]', 1, True), ("", 0, True)]
)
def test_a_run_fails_if_it_is_cut_off_or_ends_badly(tmp_path, end, status, fails):
    (tmp_path / "outcomes").write_text(f'["passed", "test_one"]\n{end}')
    assert ("failed" in dict(read_outcomes(tmp_path / "outcomes", status, "pytest"))) == fails


@pytest.mark.full
def test_skips_are_counted_by_reason_and_others_fail(wine, tmp_path):
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    (tmp_path / "test_module.py").write_text("import pytest; pytest.importorskip('fcntl')")
    (tmp_path / "pytest.ini").touch()
    command = [sys.executable, "-m", "tests.systems.wine", "--shards=1", "-p", "tests.systems.left_out", tmp_path]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.stdout.splitlines()[-7:] == [
        "Left out because of Windows: 1",
        "     1  Windows: lacks this",
        "Left out because of Wine: 2",
        "     2  Wine: lacks that",
        "FAILED test_module.py",
        "FAILED test_sample.py::test_unexplained",
        "Under Wine: 2 failed, 1 passed, 3 skipped",
    ], result
    assert result.returncode == 1
