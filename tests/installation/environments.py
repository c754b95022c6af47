"""Installs the package as users do, and runs its main job outside this folder."""

import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def run(folder, *command):
    """Run a command in a folder, without the settings that this checkout may have."""
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "ZYRE", "PIP_U"))
    }
    done = subprocess.run(
        [str(part) for part in command], cwd=folder, env=environment, capture_output=True, text=True, timeout=1200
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
