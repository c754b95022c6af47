"""Installs the package in each way, and runs the demo: ``make install-check``.

The wheel is tried with every supported Python that this computer has. The source package, the clone and the git URL are
tried with the newest one. This is no pytest test, because tests have no way to the package index.
"""

import subprocess
import tempfile
from pathlib import Path
from shutil import which

from tests.installation.environments import ROOT, build, check, install
from tests.installation.requirements import PYTHONS, README_EXTRAS
from tests.support.conda import CACHE


def pythons():
    """The version and the path of each usable Python."""
    for version in PYTHONS:
        places = [
            which(f"python{version}"),
            *Path.home().glob(f".pyenv/versions/{version}.*/bin/python"),
            # not the free-threaded one, which needs the source package for README's extras
            *CACHE.glob(f"python-*[!t]/bin/python{version}"),
            *CACHE.glob(f"python-newest/bin/python{version}"),
        ]
        for place in filter(None, places):
            answer = subprocess.run([place, "-c", "import venv, ensurepip"], capture_output=True)
            if answer.returncode == 0:
                yield version, place
                break


def main():
    found = dict(pythons())
    newest = list(found)[-1]
    extras = f"[{','.join(README_EXTRAS)}]"
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        wheel, source = build(folder, "wheel"), build(folder, "sdist")
        ways = [("wheel", version, f"{wheel}{extras}") for version in found]
        ways += [("source", newest, f"{source}{extras}"), ("clone", newest, ROOT)]
        if (ROOT / ".git").exists():
            ways.append(("git", newest, f"zyre{extras} @ git+file://localhost{ROOT}"))
        for way, version, package in ways:
            commands = install(folder, f"{way}-{version}", found[version], package)
            print(f"{way}, Python {version}: {check(folder, commands)}", flush=True)
    print(f"not here: Python {', '.join(version for version in PYTHONS if version not in found) or 'none'}")


if __name__ == "__main__":
    main()
