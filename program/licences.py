"""Collects the licences of the files that PyInstaller bundles. ``zyre.spec`` runs this beside the bundled packages."""

from __future__ import annotations

import platform
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from importlib.metadata import Distribution, distributions
from pathlib import Path

#: Stands in place of a licence. ``make release`` refuses such a program.
NO_LICENCE = "NO LICENCE FOUND"
_LICENCE_FILE = re.compile(r"licen[cs]e|copying|copyright|notice", re.IGNORECASE)
_CODE = (".py", ".pyc", ".pyi", ".so", ".pyd", ".js")
#: Debian's copyright files refer to the long licences in this folder.
_COMMON = re.compile(r"/usr/share/common-licenses/[\w.-]*\w")
_RULE = "=" * 79


def licences_of(sources: Iterable[str]) -> str:
    """One text with the licence of each part from which one of these files comes."""
    files = {Path(source).resolve() for source in sources}
    parts = {}
    for package in distributions():
        if own := files & {Path(file.locate()).resolve() for file in package.files or ()}:
            parts[f"{package.name} {package.version}"] = _of_package(package)
            files -= own
    library = Path(sysconfig.get_path("stdlib")).resolve()
    parts[f"Python {platform.python_version()}"] = _read(library / "LICENSE.txt", Path(sys.base_prefix, "LICENSE.txt"))
    for file in sorted(files):
        is_python = file.is_relative_to(library) and "site-packages" not in file.parts
        if not is_python and not file.name.startswith("libpython"):
            name, text = _of_system_library(file)
            parts[name] = text
    return "\n".join(_lines(parts))


def _lines(parts: dict[str, str]) -> Iterator[str]:
    names = sorted(parts, key=str.lower)
    yield "The one-file program zyre contains these parts. Their licences follow.\n"
    yield from (f"    {name}" for name in names)
    for name in names:
        yield f"\n{_RULE}\n{name}\n{_RULE}\n\n{parts[name] or NO_LICENCE}"
    for path in sorted(set(_COMMON.findall("\n".join(parts.values())))):
        yield f"\n{_RULE}\n{path}\n{_RULE}\n\n{_read(Path(path))}"


def _read(*paths: Path) -> str:
    return "\n".join(f"--- {path.name}\n\n{path.read_text('utf-8', 'replace')}" for path in paths if path.is_file())


def _of_package(package: Distribution) -> str:
    """The declared licence, the addresses of the source, and all licence files, also of fonts and libraries inside."""
    fields = [f"{name}: {value}" for name, value in package.metadata.items()]  # type: ignore[attr-defined]
    declared = [line for line in fields if line.startswith(("License:", "License-Expression:", "Classifier: License"))]
    origin = [line for line in fields if line.startswith(("Author:", "Home-page:", "Project-URL:"))]
    files = [file for file in package.files or () if _LICENCE_FILE.search(str(file)) and file.suffix not in _CODE]
    texts = _read(*(Path(file.locate()) for file in files))
    if not texts and not declared:
        return ""
    return "\n".join([*declared, *origin, "", texts or "The package brings no licence file."])


def _of_system_library(file: Path) -> tuple[str, str]:
    """The name and the copyright file of the Debian package that has this file."""
    # /lib is a link to /usr/lib, and dpkg knows a file by only one of the two paths.
    for path in (str(file), str(file).removeprefix("/usr")) if shutil.which("dpkg-query") else ():
        answer = subprocess.run(["dpkg-query", "-S", path], capture_output=True, text=True).stdout
        if found := re.search(r"^([a-z0-9.+-]+):", answer, re.MULTILINE):
            return found[1], _read(Path("/usr/share/doc", found[1], "copyright"))
    return file.name, ""
