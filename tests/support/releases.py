"""The released versions of zyre, taken from git as they were."""

import io
import shutil
import subprocess
import tempfile
import zipfile
from pathlib import Path

from tests.support.conda import CACHE

ROOT = Path(__file__).resolve().parents[2]
#: The commits whose stored data must open, the oldest first. The programs of only the last one must run.
RELEASES = ("b47053c", "eb1b977c", "0dfd30be", "8a5a45de", "480f5721", "b217c3594")
LAST = RELEASES[-1]


def released(commit):
    """The folder with all files of ``commit``. Tests share it, so they must not change it.

    Skips the test without git's history, as in a source package.
    """
    folder = CACHE / "releases" / commit
    if folder.exists():
        return folder
    # The clone may belong to another user, as under sudo.
    command = ["git", "-c", "safe.directory=*", "archive", "--format=zip", "-0", commit]
    archive = shutil.which("git") and subprocess.run(command, cwd=ROOT, capture_output=True, check=False).stdout
    if not archive:
        import pytest  # the benchmarks use this module without pytest

        pytest.skip(f"needs git, and a clone whose history has {commit}", allow_module_level=True)
    folder.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder.parent) as temporary:
        unpacked = Path(temporary, commit)
        zipfile.ZipFile(io.BytesIO(archive)).extractall(unpacked)
        try:
            unpacked.rename(folder)
        except OSError:
            if not folder.exists():  # otherwise another process of this run was quicker
                raise
    return folder
