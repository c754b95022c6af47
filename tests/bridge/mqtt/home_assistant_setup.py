"""Install Home Assistant once, with pip into ``.cache/home-assistant`` under the repository's root.

Tests run in a private network, so `make full` runs ``python -m tests.bridge.mqtt.home_assistant_setup`` before them.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from tests.support.conda import CACHE, NotInstalled, conda_environment, installer

TARGET = CACHE / "home-assistant"
PYTHON = TARGET / "bin" / "python"
HOST = Path(__file__).with_name("home_assistant_host.py")
PACKAGES = Path(__file__).with_name("home_assistant_packages.txt")
FAILURE = "failed.txt"
PATIENCE = 600.0
"""Timeout of pip in seconds; it needs 40 s of processor time."""
OWN_PYTHON = "python=3.12"
"""The Python of conda-forge for which this Home Assistant and its packages are made."""


def install():
    """Install Home Assistant, unless an earlier attempt has succeeded or failed. `missing` returns the result."""
    if TARGET.exists() or installer() is None:
        return
    # The folder is renamed at the end, because two test runs may do this at once. `python -m` works after that.
    packages = TARGET.with_name(f"{TARGET.name}.{os.getpid()}")
    try:
        python = conda_environment("home-assistant-python", OWN_PYTHON) / "bin" / "python"
        subprocess.run([python, "-m", "venv", packages], timeout=PATIENCE, check=True)
        command = [packages / "bin" / "python", "-m", "pip", "install", "-q", "--no-deps", "-r", PACKAGES]
        result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
        failure = result.stderr if result.returncode else ""
    except (NotInstalled, OSError, subprocess.SubprocessError) as error:
        failure = str(error)
    if failure:
        shutil.rmtree(packages, ignore_errors=True)
        packages.mkdir(parents=True)
        (packages / FAILURE).write_text(failure)
    try:
        packages.rename(TARGET)
    except OSError:
        shutil.rmtree(packages)


def missing():
    """The reason why Home Assistant cannot run here, or an empty string."""
    if not TARGET.exists() and installer() is None:
        return "Home Assistant's Python comes from conda-forge, which needs micromamba, mamba or conda."
    if (TARGET / FAILURE).exists():
        return f"Home Assistant could not be installed; {TARGET / FAILURE} says why. Remove {TARGET} to try again."
    if not TARGET.exists():
        return "Home Assistant is not installed: python -m tests.bridge.mqtt.home_assistant_setup."
    return ""


if __name__ == "__main__":
    install()
    print(missing() or "Home Assistant is installed.")
    sys.exit((TARGET / FAILURE).exists())
