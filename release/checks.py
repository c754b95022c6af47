"""Checks that the parts of a release share."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from pathlib import Path

from tests.installation.environments import run

from release.version import ROOT, VERSION

#: The wheel does not need it. Without it, the source package fails to install, which its check notices.
_BUILD_HOOK = "src/hatch_build.py"


def require(condition: object, problem: str) -> None:
    if not condition:
        raise SystemExit(f"release: {problem}")


def require_version(output: str) -> None:
    require(output.split()[-1:] == [VERSION], f"expected the version {VERSION}, but got {output!r}")


def require_tracked(packed: Iterable[str]) -> None:
    """Require all files of ``src``, and no file that git does not track, such as a key that an example has left."""
    if not (ROOT / ".git").exists():  # an unpacked source package
        return
    # The clone may belong to another user, as under sudo.
    tracked, names = set(run(ROOT, "git", "-c", "safe.directory=*", "ls-files", "-z").split("\0")), set(packed)
    require(names <= tracked, f"git does not track {', '.join(sorted(names - tracked))}: add or remove these files")
    missing = sorted(name for name in tracked - names if name.startswith("src/") and name != _BUILD_HOOK)
    require(not missing, f"the package lacks {', '.join(missing)}")


def require_tests(tests: str, variable: str, path: Path) -> None:
    """Run tests with the file or folder that ``variable`` names. pytest gives them a private network."""
    output = run(ROOT, "env", f"{variable}={path}", sys.executable, "-m", "pytest", "-rfEs", tests)
    require("SKIPPED" not in output, f"a check could not run:\n{output}")
