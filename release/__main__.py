"""``python -m release [PART...]`` puts each part into ``dist/VERSION`` when it has passed its check."""

from __future__ import annotations

import hashlib
import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from release.checks import require
from release.parts import PARTS
from release.version import ROOT, VERSION, outdated

CHECKSUMS = "SHA256SUMS"


def write_checksums(folder: Path) -> None:
    """Write the list that ``sha256sum -c`` reads."""
    files = sorted(path for path in folder.iterdir() if path.name != CHECKSUMS)
    lines = [f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in files]
    (folder / CHECKSUMS).write_text("".join(lines), "utf-8")


def release(names: Sequence[str], target: Path) -> None:
    """Add the named parts to ``target``. Without names, replace it by all parts."""
    require(set(names) <= PARTS.keys(), f"the parts are: {' '.join(PARTS)}")
    require(not outdated(), f"the version in {', '.join(outdated())} is not {VERSION}: run `make version`")
    if not names and target.exists():
        shutil.rmtree(target)
    target.mkdir(parents=True, exist_ok=True)
    (target / CHECKSUMS).unlink(missing_ok=True)  # so a failed run does not look finished
    for name in names or PARTS:
        print(f"{name}: building and checking", flush=True)
        with tempfile.TemporaryDirectory() as folder:
            for file in PARTS[name](Path(folder)):
                shutil.copy(file, target)
                print(f"    {file.name}, {file.stat().st_size:,} bytes", flush=True)
    shutil.copy(ROOT / "LICENSE", target)
    write_checksums(target)
    print(f"The files are in {target}. Nothing was published.")


if __name__ == "__main__":
    release(sys.argv[1:], ROOT / "dist" / VERSION)
