"""Install Home Assistant once, with pip into ``.cache/home-assistant`` under the repository's root.

Tests run in a private network, so `make full` runs ``python -m tests.bridge.mqtt.home_assistant_setup`` before them.
"""

import os
import shutil
import subprocess
import sys
import venv
from pathlib import Path

TARGET = Path(__file__).resolve().parents[3] / ".cache" / "home-assistant"
PYTHON = TARGET / "bin" / "python"
HOST = Path(__file__).with_name("home_assistant_host.py")
PACKAGES = Path(__file__).with_name("home_assistant_packages.txt")
FAILURE = "failed.txt"
PATIENCE = 600.0
"""Timeout of pip in seconds; it needs 40 s of processor time."""
SUITABLE = ((3, 11), (3, 12))
"""The versions of Python for which this Home Assistant and its packages are made."""


def install():
    """Install Home Assistant, unless an earlier attempt has succeeded or failed. `missing` returns the result."""
    if TARGET.exists() or sys.version_info[:2] not in SUITABLE:
        return
    # The folder is renamed at the end, because two test runs may do this at once. `python -m` works after that.
    packages = TARGET.with_name(f"{TARGET.name}.{os.getpid()}")
    try:
        venv.create(packages, with_pip=True)
        command = [packages / "bin" / "python", "-m", "pip", "install", "-q", "--no-deps", "-r", PACKAGES]
        result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
        failure = result.stderr if result.returncode else ""
    except (OSError, subprocess.SubprocessError) as error:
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
    if sys.version_info[:2] not in SUITABLE:
        return "Home Assistant 2024.3 needs Python 3.11 or 3.12."
    if (TARGET / FAILURE).exists():
        return f"pip could not install Home Assistant; {TARGET / FAILURE} says why. Remove {TARGET} to try again."
    if not TARGET.exists():
        return "Home Assistant is not installed: python -m tests.bridge.mqtt.home_assistant_setup."
    return ""


if __name__ == "__main__":
    install()
    print(missing() or "Home Assistant is installed.")
    sys.exit((TARGET / FAILURE).exists())
