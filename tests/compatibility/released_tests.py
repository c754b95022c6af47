"""Run the tests of the releases that use only the public interface, from git, against today's package.

    python -m tests.compatibility.released_tests [COMMIT] [OPTIONS OF PYTEST]

Without a commit, it runs those of each release since 0.4.
`released/selection.py` has the rule, and `released/corrections.py` the exceptions.
"""

import sys

import pytest
from tests.compatibility.released.running import run_tests
from tests.compatibility.released.selection import is_edited, is_full, public_tests
from tests.full.parts import ALONE
from tests.support.releases import ROOT, WITH_TESTS

#: Tests in these folders take seconds each.
LONG = ("tests/compute/", "tests/examples/", "tests/interop/", "tests/lan/", "tests/pages/")


def is_wanted(test, commit):
    """A long test that today's suite has word for word runs there, and not a second time."""
    return is_edited(test, commit) or not (test.startswith(LONG) or is_full(ROOT, test))


def run_release(commit, options):
    """Yield the exit codes of pytest. The release, too, ran its large cluster without other tests beside it."""
    tests = public_tests(commit, lambda test: is_wanted(test, commit))
    alone = [test for test in tests if test.startswith(ALONE)]
    others = [test for test in tests if test not in alone]
    yield run_tests(others, "-n", "5", "--dist", "worksteal", *options, commit=commit)
    if alone:
        yield run_tests(alone, *options, commit=commit)


def main(arguments):
    commits = [word for word in arguments if word in WITH_TESTS] or WITH_TESTS
    options = [word for word in arguments if word not in WITH_TESTS]
    codes = [code for commit in commits for code in run_release(commit, options)]
    nothing = pytest.ExitCode.NO_TESTS_COLLECTED  # the options may choose tests of only one run
    return max((abs(code) for code in codes if code != nothing), default=nothing)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
