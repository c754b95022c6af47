"""Asks pip whether it would have to compile a package on another computer: ``make wheels``.

One dry run of pip cannot tell that. With ``--platform``, pip still evaluates markers for the running Python, so this
module follows the requirements itself. And with ``--only-binary``, pip is content with an old wheel, whereas a user's
pip takes the newest version, also if that is only source. So this module compares the two versions.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name
from packaging.version import Version

from tests.installation.computers import OTHERS, USUAL
from tests.installation.environments import install, run
from tests.installation.requirements import README_EXTRAS, requirements_of

#: Without a compiler, the source of these packages installs as plain Python. ``build_without_compiler`` checks that.
OPTIONALLY_COMPILED = ("markupsafe", "pyyaml", "zeroconf")
#: Since this version, a dry run reads only the metadata of a wheel, if the index offers it.
_PIP = "pip>=25.3"
#: pip accepts another platform only with a target, in which a dry run leaves nothing.
_DRY_RUN = ["--dry-run", "-q", "--report=-", "--ignore-installed", "--no-deps", "--only-binary=:all:", "--target=build"]
#: Bounds the rounds in which indirect requirements are added.
_MAX_ROUNDS = 20


class Index:
    """The package index, as ``python -m pip`` sees it."""

    def __init__(self, python):
        self._python = python
        self._for_all_platforms = {}
        self.source_versions = cache(self._source_versions)

    def _pip(self, *arguments):
        command = [self._python, "-m", "pip", "--disable-pip-version-check", *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=1200, check=False)

    def _source_versions(self, name, python_version=None):
        """The versions that any computer may try, because they have source or a wheel of plain Python."""
        python = ("--python-version", python_version) if python_version else ("--ignore-requires-python",)
        done = self._pip("index", "versions", "--platform", "any", *python, name)
        if "No matching distribution" in done.stderr:
            return []
        if done.returncode:
            raise SystemExit(done.stderr)
        return [*map(Version, re.search(r"Available versions: (.*)", done.stdout)[1].split(", "))]

    def newest_wheels(self, wanted, computer):
        """For each name in ``wanted``, the metadata of the newest allowed wheel, or None."""
        known = self._for_all_platforms.setdefault(computer.interpreter.python_version, {})
        found = {name: known[name, versions] for name, versions in wanted.items() if (name, versions) in known}
        while rest := [f"{name}{versions}" for name, versions in wanted.items() if name not in found]:
            done = self._pip("install", *_DRY_RUN, *computer.pip_options, *rest)
            if missing := re.search(r"No matching distribution found for ([\w.-]+)", done.stderr):
                found[canonicalize_name(missing[1])] = None
                continue
            if done.returncode:
                raise SystemExit(done.stderr)
            for wheel in json.loads(done.stdout)["install"]:
                name = canonicalize_name(wheel["metadata"]["name"])
                found[name] = wheel["metadata"]
                if name in OPTIONALLY_COMPILED or wheel["download_info"]["url"].endswith("-none-any.whl"):
                    known[name, wanted[name]] = found[name]
            break
        return found


def _required_by(package, extras, computer):
    environments = [computer.markers | {"extra": extra} for extra in ("", *extras)]
    requirements = map(Requirement, package.get("requires_dist", ()))
    return [one for one in requirements if not one.marker or any(map(one.marker.evaluate, environments))]


def _resolve(index, direct, computer):
    """Return the allowed versions and the newest wheel of each direct and indirect requirement."""
    requirements, asked, wheels = set(direct), {}, {}
    for _ in range(_MAX_ROUNDS):
        allowed = {}
        for one in requirements:
            name = canonicalize_name(one.name)
            if name not in computer.from_system:
                allowed[name] = allowed.get(name, SpecifierSet()) & one.specifier
        new = {name: versions for name, versions in allowed.items() if asked.get(name) != versions}
        if not new:
            return {name: (allowed[name], wheels[name]) for name in allowed}
        asked |= new
        plain = {name: new.pop(name) for name in OPTIONALLY_COMPILED if name in new}
        wheels |= index.newest_wheels(new, computer) | index.newest_wheels(plain, USUAL[0])  # for their requirements
        known, requirements = requirements, set(direct)
        for one in known:
            if wheel := wheels.get(canonicalize_name(one.name)):
                requirements.update(_required_by(wheel, one.extras, computer))
    raise SystemExit(f"The requirements for {computer} do not settle.")


def compiled_on(computer, direct, index):
    """Describe each package that pip would compile for these requirements."""
    for name, (allowed, wheel) in sorted(_resolve(index, direct, computer).items()):
        if wheel is None:
            yield f"{name}{allowed} has no wheel"
        elif name not in OPTIONALLY_COMPILED and (newer := _newer_source(name, allowed, wheel, computer, index)):
            yield f"{name} {newer} has no wheel; the last one is of {wheel['version']}"


def _newer_source(name, allowed, wheel, computer, index):
    """The version that pip would compile although there is this wheel, or None."""
    newer = allowed & SpecifierSet(f">{wheel['version']}")
    if not any(newer.filter(index.source_versions(name))):  # one answer serves all Pythons
        return None
    newest = max(newer.filter(index.source_versions(name, computer.interpreter.python_version)), default=None)
    # The version may have been released, with its wheel, during this run.
    has_wheel = newest and index.newest_wheels({name: SpecifierSet(f"=={newest}")}, computer)[name]
    return None if has_wheel else newest


def build_without_compiler(folder, python):
    for name in OPTIONALLY_COMPILED:
        build = ("wheel", "-q", "--no-cache-dir", "--no-deps", "--no-binary", name, name)
        run(folder, "env", "CC=false", "CXX=false", python, "-m", "pip", *build)


def check_wheels(folder):
    """Print a line for each computer. Return whether no computer needs a compiler."""
    python = install(folder, "pip", sys.executable, _PIP) / "python"
    index = Index(python)

    def problems_of(case):
        computer, extras = case
        return [*compiled_on(computer, requirements_of(extras, computer.interpreter), index)]

    cases = [(computer, README_EXTRAS) for computer in (*USUAL, *OTHERS)] + [(computer, ["all"]) for computer in USUAL]
    has_passed = True
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for (computer, extras), problems in zip(cases, pool.map(problems_of, cases), strict=True):
            print(f"[{','.join(extras)}] for {computer}: {'. '.join(problems) or 'all have wheels'}", flush=True)
            has_passed &= not problems
    build_without_compiler(folder, python)
    return has_passed


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        sys.exit(
            0 if check_wheels(Path(name)) else "pip would compile some packages. Correct the markers in pyproject.toml."
        )
