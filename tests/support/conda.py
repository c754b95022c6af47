"""Installs programs from conda-forge into ``.cache`` under the repository's root.

Tests run in private networks, so the Makefile installs these programs before them.
"""

import shutil
import subprocess
from pathlib import Path

CACHE = Path(__file__).resolve().parents[2] / ".cache"
#: Seconds for a download of a few hundred megabytes on a slow line.
PATIENCE = 1200


class NotInstalled(Exception):
    """A program is missing, and could not be installed."""


def installer():
    """The program that installs from conda-forge, or None."""
    return next(filter(None, map(shutil.which, ("micromamba", "mamba", "conda"))), None)


def conda_environment(name, *packages, platform=None):
    """Return the folder ``name`` with these packages, and install them if needed. ``platform`` may be ``win-64``."""
    folder = CACHE / name
    stamp, wanted = folder / ".packages", " ".join(packages)
    if stamp.exists() and stamp.read_text() == wanted:
        return folder
    if installer() is None:
        raise NotInstalled(f"{wanted} comes from conda-forge. Install micromamba, mamba or conda first.")
    shutil.rmtree(folder, ignore_errors=True)
    command = [installer(), "create", "-q", "-y", "-p", folder, "--override-channels", "-c", "conda-forge", *packages]
    if platform:
        command += ["--platform", platform]
    result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    if result.returncode:
        raise NotInstalled(f"{wanted} could not be installed:\n{result.stderr}")
    stamp.write_text(wanted)
    return folder
