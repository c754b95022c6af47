"""The runner of ``make full`` hides no failure, and its parts leave out no test."""

import sys
from pathlib import PurePosixPath

import pytest

from tests.full.__main__ import ROOT, chosen, main
from tests.full.parts import PARTS


def program(output, status=0):
    return [sys.executable, "-S", "-c", f"print({output!r}); raise SystemExit({status})"]


def test_a_failure_is_in_the_summary_and_the_exit_code_and_stops_nothing(tmp_path, capfd):
    failure = program("FAILED tests/test_a.py::test_b[c d] - KeyError\n1 failed, 2 passed in 0.50s", status=1)
    parts = {"first": [failure, program("3 passed in 61.00s (0:01:01)")], "second": [program("4 passed, 0 failed")]}
    assert main([], parts, tmp_path)
    first, test, second, *_, advice = capfd.readouterr().out.splitlines()[-6:]
    assert (first.split()[:2], first.split("  ")[-1]) == (["first", "FAILED"], "1 failed, 5 passed")
    assert (second.split()[:2], second.split("  ")[-1]) == (["second", "passed"], "4 passed")
    assert test == "  tests/test_a.py::test_b[c d]"
    assert advice.endswith("make full PARTS=first")
    assert not main(["second"], parts, tmp_path)


def test_a_word_chooses_parts_and_a_wrong_one_lists_them():
    assert chosen(["arm", "costs", "arm-tests"], PARTS) == ["arm-install", "arm-tests", "costs"]
    with pytest.raises(SystemExit, match=r"(?s)no part 'cost'.* costs\n"):
        chosen(["cost"], PARTS)


def test_each_file_of_tests_is_in_exactly_one_part():
    with_long_tests = PARTS.keys() - {"imitations", *chosen(["lab"], PARTS)}
    commands = [set(command) for name in with_long_tests for command in PARTS[name]]
    for file in ROOT.glob("tests/**/test_*.py"):
        path = PurePosixPath(file.relative_to(ROOT).as_posix())
        places = set(map(str, (path, *path.parents)))
        ignoring = {f"--ignore={place}" for place in places}
        assert sum(bool(command & places) and not command & ignoring for command in commands) == 1, path
