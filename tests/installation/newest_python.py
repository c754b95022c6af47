"""Follows README with the newest Python of conda-forge: ``make newest-python``, which is part of ``make full``.

The version is not fixed, so that the tests meet a new Python as soon as users do.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from packaging.version import Version

from tests.installation.environments import ROOT, run
from tests.installation.requirements import INSTALLATION
from tests.support.conda import NotInstalled, conda_environment, installer


def newest_version(folder, wanted="python"):
    """The newest final version, as the installer's solver sees it."""
    options = ("--dry-run", "--json", "-y", "-p", folder / "dry-run", "--override-channels", "-c", "conda-forge")
    packages = json.loads(run(folder, installer(), "create", *options, wanted))["actions"]["LINK"]
    (version,) = (Version(package["version"]) for package in packages if package["name"] == "python")
    return newest_version(folder, f"python<{version.base_version}a0") if version.is_prerelease else version


def follow_readme(folder, python):
    """Run README's lines in a copy of the clone, without a compiler. Return the installed command."""
    shutil.copytree(ROOT / "src", folder / "src", ignore=shutil.ignore_patterns("__pycache__"))
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, folder)
    settings = (f"PATH={python.parent}{os.pathsep}{os.environ['PATH']}", "CC=false", "CXX=false", "PIP_COMPILE=no")
    run(folder, "env", *settings, "sh", "-ec", INSTALLATION)
    return folder / ".venv/bin/zyre"


def main():
    if installer() is None:
        print("SKIPPED: the newest Python comes from conda-forge, which needs micromamba, mamba or conda.")
        return 0
    with tempfile.TemporaryDirectory() as name:
        version = newest_version(Path(name))
        with_gil = f"python={version}=*_cp{version.major}{version.minor}"
        command = follow_readme(Path(name), conda_environment("python-newest", with_gil) / "bin/python3")
        print(f"README's lines have installed zyre with Python {version}.", flush=True)
        tests = [sys.executable, "-m", "pytest", "-n", "2", "-rfEs", "tests/installation/test_readme.py"]
        return subprocess.call(
            tests, cwd=ROOT, env={**os.environ, "ZYRE_TEST_README": "1", "ZYRE_TEST_PROGRAM": command}
        )


if __name__ == "__main__":
    try:
        sys.exit(main())
    except NotInstalled as error:
        sys.exit(str(error))
