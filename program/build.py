"""Builds ``dist/zyre``: the command in one file, with its own Python and all extras. ``make program`` runs this.

PyInstaller collects everything in a folder. On Linux and macOS, the file is ``unpack.sh`` with that folder behind it.
On Windows it is ``dist/zyre.exe``, which PyInstaller makes itself. Only Linux on x86-64 was tried.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import venv
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent
WORK = ROOT / "build" / "program"
#: The wheels of these packages have 30 MB for debuggers. Other libraries are left alone: strip breaks some.
UNSTRIPPED = ("zstandard", "lz4", "kiwisolver", "yaml", "msgpack")
#: Bytes that are reserved for the script, so that the archive begins at a known place.
SCRIPT_BYTES = 4096


def say(step: str) -> None:
    print(f"program: {step}", flush=True)


def run(*command: object) -> None:
    """Run a step, and show its output only if it fails."""
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode:
        sys.exit(done.stdout.decode(errors="replace")[-4000:])


def install() -> Path:
    """Make an environment with zyre and nothing that a developer has added. Returns its Python."""
    folder = WORK / "environment"
    python = folder / ("Scripts/python.exe" if sys.platform == "win32" else "bin/python")
    venv.create(folder, with_pip=True, clear=True)  # a former requirement would stay, and its metadata be bundled
    run(python, "-m", "pip", "install", "--disable-pip-version-check", "--no-compile", f"{ROOT}[program]")
    return python


def strip(folder: Path) -> None:
    if sys.platform == "linux":
        run("strip", "--strip-debug", *(path for name in UNSTRIPPED for path in folder.glob(f"*/{name}/**/*.so")))


def digest_of(folder: Path) -> str:
    """A name for the unpacked folder that changes with its content."""
    digest = hashlib.sha256()
    for path in sorted(path for path in folder.rglob("*") if path.is_file()):
        digest.update(os.fsencode(path.relative_to(folder)) + path.read_bytes())
    return digest.hexdigest()[:16]


def pack(folder: Path, version: str, target: Path) -> None:
    """Write the script and the folder into one file. It is not compressed: gzip would add 1.4 s to the first start."""
    digest, system = digest_of(folder), os.uname()
    with tempfile.NamedTemporaryFile(dir=target.parent, delete=False) as file:
        file.seek(SCRIPT_BYTES)
        with tarfile.open(fileobj=file, mode="w|", format=tarfile.GNU_FORMAT) as archive:
            archive.add(folder, f"program-{digest}", filter=_without_owner)
        size = file.tell()
        values = {"VERSION": version, "SYSTEM": f"{system.sysname} {system.machine}", "DIGEST": digest}
        values |= {"START": str(SCRIPT_BYTES), "SIZE": str(size), "MEGABYTES": str(size // 10**6 + 10)}
        script = (HERE / "unpack.sh").read_text()
        for name, value in values.items():
            script = script.replace(f"@{name}@", value)
        assert len(script) < SCRIPT_BYTES
        file.seek(0)
        file.write(script.encode().ljust(SCRIPT_BYTES, b"\n"))
    os.chmod(file.name, 0o755)
    os.replace(file.name, target)


def _without_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
    return entry


def main() -> None:
    if sys.platform == "linux" and not (shutil.which("objdump") and shutil.which("cc")):
        sys.exit("program: the build needs objdump and cc; on Debian, run: apt install gcc")
    say("installing zyre with all extras")
    python = install()
    say("collecting Python and the packages, which takes a minute or two")
    folders = ("--distpath", WORK / "collected", "--workpath", WORK / "pyinstaller")
    run(python, "-m", "PyInstaller", "--noconfirm", *folders, HERE / "zyre.spec")
    (ROOT / "dist").mkdir(exist_ok=True)
    shutil.copy(WORK / "pyinstaller" / "zyre" / "LICENSES.txt", ROOT / "dist" / "zyre-LICENSES.txt")
    if sys.platform == "win32":
        target = Path(shutil.copy(WORK / "collected" / "zyre.exe", ROOT / "dist"))
    else:
        folder, target = WORK / "collected" / "zyre", ROOT / "dist" / "zyre"
        strip(folder)
        version = subprocess.run([folder / "zyre", "--version"], capture_output=True, text=True, check=True).stdout
        pack(folder, version.split()[-1], target)
    say(f"{target.relative_to(ROOT)} has {target.stat().st_size / 1e6:.0f} MB")


if __name__ == "__main__":
    main()
