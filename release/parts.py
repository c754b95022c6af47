"""The parts of a release.

Each function gets an empty folder outside the checkout. It builds its files, installs them there, runs their main job,
and returns them.
"""

from __future__ import annotations

import platform
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

from program.licences import NO_LICENCE, UNDER_THE_GPL
from tests.devices.boards import PROGRAMS, compile_module
from tests.installation.environments import build, check, install, run
from tests.installation.wheels import check_wheels
from tests.peers.zyrejs_setup import NPM

from release.checks import require, require_tests, require_tracked, require_version
from release.version import ROOT, VERSION


def requirements(folder: Path) -> list[Path]:
    require(check_wheels(folder), "pip would compile some packages: correct the markers in pyproject.toml")
    return []


def wheel(folder: Path) -> list[Path]:
    file = build(folder, "wheel")
    with zipfile.ZipFile(file) as archive:
        names = archive.namelist()
    require_tracked(f"src/{name}" for name in names if ".dist-info/" not in name)
    require(f"zyre-{VERSION}.dist-info/licenses/LICENSE" in names, "the wheel lacks its licence")
    require_version(check(folder, install(folder, "user", sys.executable, file)))
    return [file]


def source(folder: Path) -> list[Path]:
    file = build(folder, "sdist")
    with tarfile.open(file) as archive:
        names = {name.partition("/")[2] for name in archive.getnames()}
    require_tracked(names - {"PKG-INFO"})
    require("LICENSE" in names, "the source package lacks its licence")
    require_version(check(folder, install(folder, "user", sys.executable, file)))
    return [file]


def npm(folder: Path) -> list[Path]:
    require(shutil.which("npm"), "the npm package needs Node.js 26 and npm")
    written = folder / run(folder, sys.executable, "-m", "zyre", "npm").strip()
    file = written.rename(folder / f"zyre-{VERSION}.tgz")
    (folder / "package.json").write_text('{"type": "module"}')
    run(folder, *NPM, file)
    require((folder / "node_modules/zyre/LICENSE").exists(), "the npm package lacks its licence")
    require_version(run(folder, "node", "-p", "require('zyre/package.json').version"))
    test = "tests/web/test_npm_package.py::test_a_program_uses_the_stores_and_ends[node]"
    require_tests(test, "ZYRE_TEST_NPM_PROJECT", folder)
    return [file]


def board(folder: Path) -> list[Path]:
    run(ROOT, sys.executable, "-m", "tests.devices.boards")
    compile_module(folder)
    require_version(run(folder, PROGRAMS / "micropython", "-c", "import zyre; print(zyre.__version__)"))
    require_tests("tests/devices/test_boards.py::test_messages_and_groups", "ZYRE_TEST_BOARD_LIBRARY", folder)
    return [folder / "zyre.mpy"]  # the name of the module, so it has no number


def java(folder: Path) -> list[Path]:
    return _client("java", ROOT / "java/Zyre.java")


def c(folder: Path) -> list[Path]:
    return _client("c", ROOT / "c/zyre.h")


def _client(name: str, file: Path) -> list[Path]:
    """Users compile this file themselves, so it is released as it is. The test compiles and runs it."""
    test = f"tests/devices/clients/test_clients.py::test_functions_in_both_directions[{name}]"
    output = run(ROOT, sys.executable, "-m", "pytest", "-rfEs", test)
    require("SKIPPED" not in output, f"{file.name} could not be compiled:\n{output}")
    return [file]


def program(folder: Path) -> list[Path]:
    require(subprocess.run([sys.executable, ROOT / "program/build.py"]).returncode == 0, "the program was not built")
    name = f"zyre-{VERSION}-{sys.platform}-{platform.machine()}"
    file, licences = folder / name, folder / f"{name}-LICENSES.txt"
    shutil.copy(ROOT / "dist/zyre", file)
    shutil.copy(ROOT / "dist/zyre-LICENSES.txt", licences)
    require(
        NO_LICENCE not in licences.read_text("utf-8"),
        f"dist/zyre-LICENSES.txt has parts with {NO_LICENCE!r}. Only those of dpkg's and conda's libraries are found",
    )
    require(UNDER_THE_GPL not in licences.read_text("utf-8"), "the program has x265, which only Linux can leave out")
    require_version(run(folder, "env", f"XDG_CACHE_HOME={folder}", file, "--version"))
    require_tests("tests/program/test_program.py", "ZYRE_TEST_PROGRAM", file)
    return [file, licences]


PARTS = {part.__name__: part for part in (requirements, wheel, source, npm, board, program, java, c)}
