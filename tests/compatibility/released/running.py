"""Runs tests of the last release against today's package, in a pytest of their own."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.compatibility.released.corrections import CORRECTED, RACE
from tests.compatibility.released.races import mend_races
from tests.compatibility.released.selection import public_names
from tests.support.conda import CACHE
from tests.support.releases import LAST, ROOT, released


def copy_release(folder):
    """Copy the last release, but with today's source and installed tools."""
    source = released(LAST)
    shutil.copytree(source, folder, ignore=lambda parent, _: ["src", ".cache"] if Path(parent) == source else [])
    mend_races(folder)
    for name in ("src", "node_modules"):
        (folder / name).symlink_to(ROOT / name)
    for tool in CACHE.iterdir():
        # Tests build the example with the notes beside its packages, and today's tests may do so at the same time.
        name = "notes/node_modules" if tool.name == "notes" else tool.name
        (link := folder / ".cache" / name).parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(CACHE / name)


def run_tests(tests, *options, commit=LAST, files=()):
    """Return the exit code of pytest. The ``files`` of ``commit`` take the place of those of the last release."""
    corrected = {
        name: reason
        for (release, name), reason in CORRECTED.items()
        if release == commit and (name in tests or name.partition("[")[0] in tests)
    }
    races = [name for name, reason in corrected.items() if reason.startswith(RACE)]
    with tempfile.TemporaryDirectory() as scratch:
        copy_release(folder := Path(scratch, commit))
        for file in files:
            (folder / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(released(commit) / file, folder / file)
        shutil.copy(Path(__file__).with_name("plugin.py"), folder / "released_plugin.py")
        plan = {"tests": tests, "corrected": corrected, "races": races, "public": sorted(public_names())}
        (folder / "plan.json").write_text(json.dumps(plan))
        modules = sorted({test.partition("::")[0] for test in tests})
        command = [sys.executable, "-m", "pytest", "-p", "released_plugin", "-ra", *modules, *options]
        environment = {name: value for name, value in os.environ.items() if name != "PYTEST_ADDOPTS"}
        return subprocess.run(command, cwd=folder, env=environment, check=False).returncode
