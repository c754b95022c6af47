"""A test that was adapted to a change cannot hide a break: it also runs as it was in each release."""

import pytest
from tests.compatibility.released.corrections import CORRECTIONS
from tests.compatibility.released.running import run_tests
from tests.compatibility.released.selection import is_edited, is_full, is_public, public_tests, wording
from tests.compatibility.released.test_released_examples import plans
from tests.compatibility.released_tests import is_wanted
from tests.support.patience import patience
from tests.support.releases import WITH_TESTS, released

pytestmark = [pytest.mark.slow, pytest.mark.lan]


@pytest.mark.timeout(patience(600))
@pytest.mark.parametrize("commit", WITH_TESTS)
def test_edited_and_deleted_tests_pass_as_they_were(commit):
    tests = public_tests(commit, lambda test: is_edited(test, commit) and not is_full(released(commit), test))
    code = run_tests(tests, "-m", "not full", commit=commit) if tests else pytest.ExitCode.NO_TESTS_COLLECTED
    assert code in (0, pytest.ExitCode.NO_TESTS_COLLECTED), "undo the break, or name the wrong result in corrections.py"


def test_each_correction_names_something_that_runs():
    listed = {f"{correction.commit} {correction.test}" for correction in CORRECTIONS}
    running = {f"{commit} {test}" for (commit, _), plan in plans().items() for test in plan.tests}
    for commit in WITH_TESTS:
        corrected = {correction.test for correction in CORRECTIONS if correction.commit == commit}
        running |= {
            f"{commit} {test}" for test in public_tests(commit, corrected.__contains__) if is_wanted(test, commit)
        }
    assert listed - running == set()


def suite(root, test, size=1):
    (root / "tests").mkdir(parents=True)
    (root / "tests/conftest.py").write_text("@pytest.fixture\ndef host(): return zyre.Node()._host\n")
    (root / "tests/helpers.py").write_text("from zyre.wire import codec\ndef inner(): codec\ndef outer(): zyre.Node\n")
    (root / "tests/test_a.py").write_text(f"from tests.helpers import inner, outer\nSIZE = {size}\n{test}\n")
    return root, "tests/test_a.py::test_a"


@pytest.mark.parametrize(
    ("rest", "expected"),
    [
        ("(): outer(), zyre.web.serve, 'zyre.js'", True),
        ("(): inner()", False),
        ("(host): pass", False),
        ("(): run('import zyre.core.node')", False),
        ("(monkeypatch): monkeypatch.setattr(os, 'fsync', print)", False),
    ],
)
def test_the_rule_follows_helpers_and_fixtures(rest, expected, tmp_path):
    assert is_public(*suite(tmp_path, f"def test_a{rest}")) == expected


def test_a_constant_edits_a_test_and_a_mark_for_its_length_does_not(tmp_path):
    test = "def test_a(): assert SIZE"
    before = wording(*suite(tmp_path / "before", test))
    assert wording(*suite(tmp_path / "marked", f"@pytest.mark.full\n{test}  # long")) == before
    assert wording(*suite(tmp_path / "other", test, size=2)) != before
