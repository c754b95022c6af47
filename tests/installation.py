"""Installs the package as users do, and runs its main job outside this folder: ``python -m tests.installation``.

The wheel is tried with every Python from 3.11 to 3.14 that this computer has, the source package, the clone and the git
URL with the first one. This is no pytest test, because tests have no way to the package index.
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from shutil import which

ROOT = Path(__file__).parents[1]
VERSIONS = [f"3.{minor}" for minor in range(11, 15)]


def pythons():
    """The version and the path of each usable Python."""
    for version in VERSIONS:
        places = [which(f"python{version}"), *map(str, Path.home().glob(f".pyenv/versions/{version}.*/bin/python"))]
        for place in filter(None, places):
            answer = subprocess.run([place, "-c", "import venv, ensurepip"], capture_output=True)
            if answer.returncode == 0:
                yield version, place
                break


def run(folder, *command):
    """Run a command in a folder, without the settings that this checkout may have."""
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "ZYRE", "PIP_U"))
    }
    done = subprocess.run(
        [str(part) for part in command], cwd=folder, env=environment, capture_output=True, text=True, timeout=600
    )
    if done.returncode:
        raise SystemExit(f"{' '.join(map(str, command))} failed:\n{done.stdout[-2000:]}\n{done.stderr[-4000:]}")
    return done.stdout


def install(folder, name, python, package):
    """Create a virtual environment with the package, and return the folder of its commands."""
    run(folder, python, "-m", "venv", name)
    commands = folder / name / "bin"
    run(folder, commands / "python", "-m", "pip", "install", "-q", "--disable-pip-version-check", package)
    return commands


def build(folder, kind):
    """Build the "wheel" or the "sdist" in a folder, and return its file."""
    builder = install(folder, "builder", sys.executable, "hatchling")
    run(ROOT, builder / "hatchling", "build", "-t", kind, "-d", folder / kind)
    (file,) = (folder / kind).iterdir()
    return file


def check(folder, commands):
    """Run the demo: four nodes meet, talk and elect a leader, and one dies."""
    assert "site-packages" in run(folder, commands / "python", "-c", "import zyre; print(zyre.__file__)")
    last = json.loads(run(folder, commands / "zyre", "demo", "--json", "--pace", "0").splitlines()[-1])
    assert last["ok"], last
    follow_advice(folder, commands)
    return run(folder, commands / "zyre", "--version").strip()


def follow_advice(folder, commands):
    """Use a feature without its extra, run the command in the error message, and use the feature again."""
    feature = [commands / "python", "-c", "import zyre.bridge.mqtt"]
    advice = subprocess.run(feature, cwd=folder, capture_output=True, text=True).stderr.splitlines()[-1]
    run(folder, "sh", "-c", advice)
    run(folder, *feature)


def main():
    found = list(pythons())
    _, first = found[0]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        wheel, source = build(folder, "wheel"), build(folder, "sdist")
        for version, python in found:
            print(f"wheel, Python {version}: {check(folder, install(folder, version, python, wheel))}", flush=True)
        print(f"source package: {check(folder, install(folder, 'source', first, source))}", flush=True)
        print(f"clone: {check(folder, install(folder, 'clone', first, ROOT))}", flush=True)
        if (ROOT / ".git").exists():
            print(f"git: {check(folder, install(folder, 'git', first, f'git+file://{ROOT}'))}", flush=True)
    print(f"not here: Python {', '.join(set(VERSIONS) - {version for version, _ in found}) or 'none'}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
