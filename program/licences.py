"""Collects the licences of the files that PyInstaller bundles. ``zyre.spec`` runs this beside the bundled packages."""

from __future__ import annotations

import json
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from importlib.metadata import Distribution, distributions
from pathlib import Path
from typing import Any

#: Stands in place of a licence. ``make release`` refuses such a program.
NO_LICENCE = "NO LICENCE FOUND"
#: Begins the notice of a program that has the encoder x265. ``make release`` refuses it, too.
UNDER_THE_GPL = "THIS PROGRAM IS UNDER THE GPL"
_WITH_X265 = f"""{UNDER_THE_GPL} as a whole, because it contains x265, from pillow-heif.
If you pass it on, you must follow version 3 of that licence, and offer the source of all its parts.
"""
_WITHOUT_X265 = """The encoder x265, which pillow-heif lists below, is not included, so its GPL does not apply. A file
of that name is a stand-in with empty functions.
"""
_LGPL = """Some parts are under the GNU Lesser General Public License (LGPL): libheif and libde265 in pillow-heif,
libquadmath in NumPy, zeroconf, and some libraries of the system. They are unchanged, and the entry of each
names the place of its source. zeroconf's source is also in the program. Each is a separate file or folder within
_internal, where the program has unpacked itself. You may replace it there by your own version, or build the program
anew from zyre's source, and you may reverse engineer the program to debug such changes. The licences follow at the end:
/usr/share/common-licenses/LGPL-3, /usr/share/common-licenses/GPL-3 and /usr/share/common-licenses/LGPL-2.1.
"""
_LICENCE_FILE = re.compile(r"licen[cs]e|copying|copyright|notice", re.IGNORECASE)
_CODE = (".py", ".pyc", ".pyi", ".so", ".pyd", ".js")
#: Debian's copyright files refer to the long licences in this folder.
_COMMON = re.compile(r"/usr/share/common-licenses/[\w.-]*\w")
_RULE = "=" * 79


def licences_of(sources: Iterable[str]) -> str:
    """One text with the licence of each part from which one of these files comes."""
    files = {Path(source).resolve() for source in sources}
    notices = [_WITH_X265 if any(file.name.startswith("libx265") for file in files) else _WITHOUT_X265, _LGPL]
    parts = {}
    for package in distributions():
        if own := files & {Path(file.locate()).resolve() for file in package.files or ()}:
            parts[f"{package.name} {package.version}"] = _of_package(package)
            files -= own
    library = Path(sysconfig.get_path("stdlib")).resolve()
    parts[f"Python {platform.python_version()}"] = _read(library / "LICENSE.txt", Path(sys.base_prefix, "LICENSE.txt"))
    for name, text, own in _conda_packages(files):
        parts[name] = text
        files -= own
    for file in sorted(files):
        is_python = file.is_relative_to(library) and "site-packages" not in file.parts
        if not is_python and not file.name.startswith("libpython"):
            name, text = _of_system_library(file)
            parts[name] = text
    return "\n".join(_lines(parts, notices))


def _lines(parts: dict[str, str], notices: list[str]) -> Iterator[str]:
    names = sorted(parts, key=str.lower)
    yield "The one-file program zyre contains these parts. Their licences follow.\n"
    yield from (f"    {name}" for name in names)
    yield from (f"\n{notice.rstrip()}" for notice in notices)
    for name in names:
        yield f"\n{_RULE}\n{name}\n{_RULE}\n\n{parts[name] or NO_LICENCE}"
    for path in sorted(set(_COMMON.findall("\n".join([*notices, *parts.values()])))):
        yield f"\n{_RULE}\n{path}\n{_RULE}\n\n{_read(Path(path)) or NO_LICENCE}"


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


def _conda_packages(files: set[Path]) -> Iterator[tuple[str, str, set[Path]]]:
    """If Python comes from conda, so do its libraries. Yield the name, the licence and the bundled files of each."""
    prefix = Path(sys.base_prefix)
    for record in sorted(prefix.glob("conda-meta/*.json")):
        package = json.loads(record.read_text("utf-8"))
        own = files & {(prefix / name).resolve() for name in package["files"]}
        if own and package["name"] != "python":
            yield f"{package['name']} {package['version']}", _of_conda_package(package, record.stem), own


def _of_conda_package(package: dict[str, Any], build: str) -> str:
    """The declared licence, and the licence files. Most of these stay in conda's cache of packages."""
    cached = Path(package["extracted_package_dir"], "info", "licenses").rglob("*")
    installed = (Path(sys.base_prefix, name) for name in package["files"] if name.startswith("share/licenses/"))
    texts, declared = _read(*sorted(cached), *installed), package.get("license")
    if not texts and not declared:
        return ""
    origin = f"Source: see info/recipe in the conda package {build}"
    return f"License: {declared or 'see below'}\n{origin}\n\n{texts or 'The package brings no licence file.'}"


def _of_system_library(file: Path) -> tuple[str, str]:
    """The name, the source and the copyright file of the Debian package that has this file."""
    # /lib is a link to /usr/lib, and dpkg knows a file by only one of the two paths.
    for path in (str(file), str(file).removeprefix("/usr")) if shutil.which("dpkg-query") else ():
        answer = subprocess.run(["dpkg-query", "-S", path], capture_output=True, text=True).stdout
        if found := re.search(r"^([a-z0-9.+-]+):", answer, re.MULTILINE):
            text = _read(Path("/usr/share/doc", found[1], "copyright"))
            return found[1], text and f"{_source_of(found[1])}\n\n{text}"
    return file.name, ""


def _source_of(package: str) -> str:
    query = ["dpkg-query", "-W", "-f", "${source:Package}=${source:Version}\n", package]
    source = subprocess.run(query, capture_output=True, text=True, check=True).stdout.splitlines()[0]
    return f"Source: `apt-get source {source}` on {platform.freedesktop_os_release()['PRETTY_NAME']}"
