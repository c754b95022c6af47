"""Tries other builds of Python: ``python -m tests.systems.pythons [VERSION ...]``.

Each pair of builds talks, and each build runs the quick tests of the parts that depend on the interpreter: threads,
signals, forks, event loops, buffers, sockets and SQLite.
"""

import os
import subprocess
import sys

from tests.support.conda import NotInstalled
from tests.systems.pythons.setup import BUILDS, ROOT, install_for_tests, python_for_tests

TALKS = "systems/pythons/test_talks.py"
PARTS = (
    *("test_node.py", "test_aio.py", "test_handlers.py", "test_streams.py", "test_exactly_once.py"),
    *("engine/direct", "engine/memory", "engine/sending", "engine/receiving", "engine/circuits", "engine/storage"),
    *("conversion/arrays", "requests", "lifecycle", "process", "values"),
    *(f"support/package/test_{name}.py" for name in ("event_loop", "signals", "wakeup")),
)


def passes(python, partners, *parts):
    command = [python, "-m", "pytest", "-n", "3", "--dist", "worksteal", "-m", "not slow"]
    command += [f"tests/{part}" for part in (TALKS, *parts)]
    print(f"== {python}", flush=True)
    return subprocess.call(command, cwd=ROOT, env={**os.environ, "ZYRE_TEST_PYTHONS": " ".join(partners)}) == 0


def main(versions):
    for version in versions:
        install_for_tests(version)
    failed = [] if passes(sys.executable, versions) else ["the talks of this Python"]
    for index, version in enumerate(versions):
        if not passes(python_for_tests(version), versions[index:], *PARTS):
            failed.append(version)
    return f"Failed: {', '.join(failed)}" if failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:] or list(BUILDS)))
    except NotInstalled as error:
        sys.exit(str(error))
