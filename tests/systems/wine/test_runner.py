"""The runner loses no test, no failure and no skip."""

import subprocess
import sys

import pytest

from tests.systems.left_out import MARKS, blamed_system

from .__main__ import named_paths
from .outcomes import read_outcomes
from .setup import ROOT
from .shards import files_below, is_pure, shards_of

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


@pytest.mark.parametrize("parts", [1, 3])
def test_each_test_file_that_uses_the_system_is_in_one_shard_of_one_part(parts):
    files = []
    for shard in (shard for part in range(parts) for shard in shards_of(part + 1, parts, 4)):
        named = [file for path in shard if not path.startswith("-") for file in files_below(path)]
        files += [file for file in named if f"--ignore={file}" not in shard]
    assert sorted(files) == [file for file in files_below("tests") if not is_pure(file)]
    assert {"tests/test_node.py", "tests/sim/test_replay.py"} <= set(files)


def test_a_run_that_is_cut_off_names_its_last_test(tmp_path):
    (tmp_path / "outcomes").write_text('["start", "one"]\n["passed", "one"]\n["start", "two"]\n')
    assert read_outcomes(tmp_path / "outcomes", 1, "pytest") == [
        ("passed", "one"),
        ("failed", "pytest was cut off in two, so some tests did not run"),
    ]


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
