"""Run the tests of the last release that use only its public interface, from git, against today's package.

    python -m tests.compatibility.released_tests [OPTIONS OF PYTEST]

`released/selection.py` has the rule, and `released/corrections.py` the exceptions.
"""

import sys

from tests.compatibility.released.running import run_tests
from tests.compatibility.released.selection import is_edited, is_full, public_tests
from tests.support.releases import ROOT

#: Tests in these folders take seconds each.
LONG = ("tests/compute/", "tests/examples/", "tests/interop/", "tests/lan/", "tests/pages/")


def is_wanted(test):
    """A long test that today's suite has word for word runs there, and not a second time."""
    return is_edited(test) or not (test.startswith(LONG) or is_full(ROOT, test))


if __name__ == "__main__":
    sys.exit(run_tests(public_tests(is_wanted), "-n", "5", "--dist", "worksteal", *sys.argv[1:]))
