"""Unpack Debian's nmcli into ``.cache`` under the repository's root, without installing NetworkManager.

Tests run in a private network, so `make lab` runs ``python -m tests.pages.hosting.nmcli_setup`` before them.
"""

import shutil
import subprocess
import tempfile
from pathlib import Path

TARGET = Path(__file__).resolve().parents[3] / ".cache" / "nmcli"


def find():
    """Return an nmcli that runs, or None."""
    path = shutil.which("nmcli") or shutil.which("nmcli", path=TARGET)
    works = path and subprocess.run([path, "--version"], capture_output=True, check=False).returncode == 0
    return Path(path) if works else None


if __name__ == "__main__" and find() is None and shutil.which("apt-get"):
    with tempfile.TemporaryDirectory() as folder:
        command = "apt-get download -qq network-manager && dpkg -x network-manager*.deb ."
        subprocess.run(command, shell=True, cwd=folder, check=True, stderr=subprocess.DEVNULL, timeout=300)
        TARGET.mkdir(parents=True, exist_ok=True)
        shutil.copy(Path(folder, "usr", "bin", "nmcli"), TARGET)
