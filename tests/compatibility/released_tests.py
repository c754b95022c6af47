"""Run the tests of the last release that use only its public interface, from git, against today's package.

    python -m tests.compatibility.released_tests [OPTIONS OF PYTEST]

`released/selection.py` has the rule, and `released/corrections.py` the exceptions.
"""

import sys

import pytest
from tests.compatibility.released.running import run_tests
from tests.compatibility.released.selection import is_edited, is_full, public_tests
from tests.full.parts import ALONE
from tests.support.releases import ROOT

#: Tests in these folders take seconds each.
LONG = ("tests/compute/", "tests/examples/", "tests/interop/", "tests/lan/", "tests/pages/")


def is_wanted(test):
    """A long test that today's suite has word for word runs there, and not a second time."""
    return is_edited(test) or not (test.startswith(LONG) or is_full(ROOT, test))


def main(options):
    """The release, too, ran its large cluster without other tests beside it."""
    tests = public_tests(is_wanted)
    alone = [test for test in tests if test.startswith(ALONE)]
    codes = [run_tests([test for test in tests if test not in alone], "-n", "5", "--dist", "worksteal", *options)]
    if alone:
        codes.append(run_tests(alone, *options))
    nothing = pytest.ExitCode.NO_TESTS_COLLECTED  # the options may choose tests of only one run
    return max((abs(code) for code in codes if code != nothing), default=nothing)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
