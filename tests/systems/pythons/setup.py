"""Installs Pythons from conda-forge: ``python -m tests.systems.pythons.setup`` the one that ``make lab`` needs.

conda-forge builds for an old C library, so its Pythons lack names that those of a distribution have.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.conda import CACHE, PATIENCE, NotInstalled, conda_environment, installer

ROOT = Path(__file__).resolve().parents[3]
BUILDS = {
    "3.14": "python=3.14.*=*_cp314",
    "3.15": "python=3.15.*=*_cp315",
    "3.14t": "python-freethreading=3.14",
}
IN_THE_GATE = "3.15"
_FOR_A_NODE = ("pyzmq", "ifaddr", "msgspec", "pathspec")
#: Not all packages of the extra ``test`` have wheels for each build.
_FOR_TESTS = ("pytest", "pytest-timeout", "pytest-xdist", "hypothesis", "trio", "numpy", "pillow", "opentelemetry-sdk")


def _pip(python, *packages):
    command = [python, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-compile", *packages]
    subprocess.run(command, env={**os.environ, "PIP_ROOT_USER_ACTION": "ignore"}, check=True, timeout=PATIENCE)


def _install(version):
    return conda_environment(f"python-{version}", BUILDS[version], "pip") / "bin/python"


def gate_python():
    """The real conda Python, without zyre. If it is missing, the test is skipped, unless CI could have installed it."""
    python = CACHE / f"python-{IN_THE_GATE}/bin/python"
    if not python.exists():
        end = pytest.fail if os.environ.get("CI") and installer() else pytest.skip
        end(f"needs the Python of conda-forge: python -m {__name__}")
    return python


def python_for_tests(version):
    return ROOT / "build/pythons" / version / "bin/python"


def install_for_tests(version):
    """Make a virtual environment with this clone and pytest."""
    python = python_for_tests(version)
    stamp = python.parents[1] / ".test"
    if python.exists() and stamp.exists() and stamp.stat().st_mtime > (ROOT / "pyproject.toml").stat().st_mtime:
        return
    subprocess.run([_install(version), "-m", "venv", stamp.parent], check=True)
    _pip(python, "-e", f"{ROOT}[security,share,dns]", *_FOR_TESTS)
    stamp.touch()


if __name__ == "__main__":
    try:
        _pip(_install(IN_THE_GATE), *_FOR_A_NODE)
    except NotInstalled as error:
        sys.exit(str(error))
