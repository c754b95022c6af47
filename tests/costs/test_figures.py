"""The comparison of costs with their figures."""

import pytest

from tests.costs import figures


@pytest.fixture
def file(tmp_path, monkeypatch):
    for variable in ("ZYRE_TEST_FIGURES", "PYTEST_XDIST_WORKER"):
        monkeypatch.delenv(variable, raising=False)
    (tmp_path / "figures.txt").write_text("# costs\nservice  messages  all bytes\nstate 3  10  200\nstate 30  1  2\n")
    return tmp_path / "figures.txt"


def test_a_rise_of_over_a_tenth_fails(file):
    figures.check("state 3", [11, 220], file)
    with pytest.raises(AssertionError, match=r"allows: all bytes 200 -> 221\."):
        figures.check("state 3", [5, 221], file)


def test_a_count_of_modules_may_hardly_rise(file):
    file.write_text("start  own modules  their bytes  their imports\nnode  300  1000  50\n")
    figures.check("node", [303, 1100, 50], file)
    with pytest.raises(AssertionError, match=r"allows: own modules 300 -> 304, their imports 50 -> 51\."):
        figures.check("node", [304, 1100, 51], file)


def test_a_cost_without_a_figure_fails(file):
    with pytest.raises(AssertionError, match="add a line 'jobs 3'"):
        figures.check("jobs 3", [0, 0], file)


def test_recording_changes_one_row(file, monkeypatch):
    monkeypatch.setenv("ZYRE_TEST_FIGURES", "record")
    figures.check("state 3", [50, 60], file)
    assert [list(row.values()) for row in figures.read(file).values()] == [[50, 60], [1, 2]]
