"""Installs CPython for Windows, the packages of the tests and a Wine prefix into ``.cache``.

Run it as ``python -m tests.systems.wine.setup``. The source of zyre is used in place.
"""

import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from tests.support.conda import CACHE, PATIENCE, NotInstalled, conda_environment
from tests.support.network import enter_private_network

from .computer import PYTHON, TEMPLATE, WindowsComputer, windows_path, wine_environment

ROOT = CACHE.parent
VERSION = "3.14"
PACKAGES = PYTHON / "Lib/site-packages"

_PROGRAMS = {"wine": "wine wine64", "x86_64-w64-mingw32-ld": "binutils-mingw-w64-x86-64"}
#: Foreign peers, which run on Linux only.
_LEFT_OUT = ("ingescape", "localsendd")
#: Plain Python that has no wheel, so pip cannot install it for another platform.
_SOURCE_ONLY = ("zeromq-pyre",)
#: pip evaluates markers for the system on which it runs, and so misses these dependencies.
_ONLY_ON_WINDOWS = ("colorama", "cffi", "tzdata")
_PIP = ("-m", "pip", "-q", "--disable-pip-version-check")


def missing():
    """The reason why Windows programs cannot run here, or an empty string."""
    if not _obstacle() and not _stamp(_install_zyre).exists():
        return "Python for Windows is not installed: python -m tests.systems.wine.setup"
    return _obstacle()


def install():
    """Install the parts that are missing or out of date. This may move the process into a private network."""
    if obstacle := _obstacle():
        raise NotInstalled(obstacle)
    conda_environment(PYTHON.name, f"python={VERSION}.*=*_cp{VERSION.replace('.', '')}", platform="win-64")
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    wanted = sorted({*project["dependencies"], *_extra(project, "test"), *_ONLY_ON_WINDOWS, "pip"})
    _once(_install_packages, [one for one in wanted if not one.startswith(_SOURCE_ONLY)])
    _once(_install_sources, [one for one in wanted if one.startswith(_SOURCE_ONLY)])
    _once(_build_wheel, project)
    _once(_fill_gaps, Path(__file__).with_name("gaps.py").read_text())
    if not (network := enter_private_network()):
        raise NotInstalled(f"Wine needs a private network: {network.reason}")
    _once(_create_template, _run("wine", "--version"))
    _once(_install_zyre, (ROOT, project))


def _obstacle():
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        return "Wine runs these tests on Linux for x86-64 only."
    if absent := [package for program, package in _PROGRAMS.items() if not shutil.which(program)]:
        return f"Tests for Windows need further programs: apt install {' '.join(absent)}"
    return ""


def _once(step, source):
    """Call ``step(source)``, unless it has succeeded with the same source."""
    stamp = _stamp(step)
    if not stamp.exists() or stamp.read_text() != repr(source):
        stamp.unlink(missing_ok=True)
        step(source)
        stamp.write_text(repr(source))


def _stamp(step):
    return PYTHON / f".{step.__name__}"


def _extra(project, name):
    for requirement in project["optional-dependencies"][name]:
        if own := re.fullmatch(r"zyre\[(.*)\]", requirement):
            for other in own[1].split(","):
                yield from _extra(project, other)
        elif not requirement.startswith(_LEFT_OUT):
            yield requirement


def _install_packages(requirements):
    target = ("--target", PACKAGES, "--platform", "win_amd64", "--python-version", VERSION)
    _run(sys.executable, *_PIP, "install", "--upgrade", "--no-compile", "--only-binary=:all:", *target, *requirements)
    # trio asks for a socket's handle in two ways, of which Wine 8 knows one. On a plain Windows, both give the same.
    constants = PACKAGES / "trio/_core/_windows_cffi.py"
    constants.write_text(re.sub(r"(SIO_BSP_HANDLE_SELECT = )\w+", r"\1SIO_BASE_HANDLE", constants.read_text()))


def _install_sources(requirements):
    _run(
        sys.executable, *_PIP, "install", "--upgrade", "--no-compile", "--no-deps", "--target", PACKAGES, *requirements
    )


def _build_wheel(project):
    shutil.rmtree(PYTHON / "wheel", ignore_errors=True)
    _run(sys.executable, *_PIP, "wheel", "--no-deps", "--wheel-dir", PYTHON / "wheel", ROOT)


def _fill_gaps(code):
    """Make up for functions that Windows 10 has and Wine 8 lacks."""
    (PACKAGES / "wine_gaps.py").write_text(code)
    (PACKAGES / "wine_gaps.pth").write_text("import wine_gaps\n")
    # Packages written in Rust import ProcessPrng. RtlGenRandom has the same arguments, so a library forwards to it.
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "exports.def").write_text("EXPORTS\nProcessPrng = advapi32.SystemFunction036\n")
        _run("x86_64-w64-mingw32-as", "-o", "empty.o", os.devnull, cwd=folder)
        library = PYTHON / "bcryptprimitives.dll"
        _run("x86_64-w64-mingw32-ld", "--shared", "--entry=0", "-o", library, "empty.o", "exports.def", cwd=folder)


def _create_template(version):
    shutil.rmtree(TEMPLATE, ignore_errors=True)
    TEMPLATE.mkdir()
    _run("wine", "winecfg", "-v", "win10", env=wine_environment(TEMPLATE))
    _run("wineserver", "--wait", env=wine_environment(TEMPLATE))


def _install_zyre(source):
    """Let the pip of Windows write ``zyre.exe`` and the entry points, then replace the code by a path to ``src``."""
    (wheel,) = (PYTHON / "wheel").iterdir()
    options = ("--no-index", "--no-deps", "--no-compile", "--force-reinstall")
    with WindowsComputer() as windows:
        result = windows.run(*_PIP, "install", *options, windows_path(wheel), timeout=PATIENCE)
    if result.returncode:
        raise NotInstalled(f"pip for Windows did not install zyre:\n{result.stderr}")
    shutil.rmtree(PACKAGES / "zyre")
    for module in PACKAGES.glob("zyre_*.py"):
        module.unlink()
    (PACKAGES / "zyre.pth").write_text(os.path.relpath(ROOT / "src", PACKAGES) + "\n")


def _run(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False, **options)
    if result.returncode:
        raise NotInstalled(f"{' '.join(map(str, command))} failed:\n{result.stderr}")
    return result.stdout


if __name__ == "__main__":
    try:
        install()
    except NotInstalled as error:
        sys.exit(str(error))
