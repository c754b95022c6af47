"""Builds the advice on how to install an optional dependency (an "extra") of zyre.

zyre is not published on a package index, so the install command has to name the source from which this copy was
installed.
"""

from __future__ import annotations

import json
import os
import re
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from zyre.support.plain_text import command_below
from zyre.support.system.command_lines import command_line

if TYPE_CHECKING:
    from zyre.support.system.wheels import Interpreter

__all__ = [
    "how_to_install",
    "install_command",
    "is_one_file",
    "missing_module",
    "missing_module_for_guests",
    "missing_wheels",
]

#: The package that provides a compiled module, for the modules that are not named like their package.
_PACKAGES: Final = {"PIL": "pillow", "pillow_heif": "pillow-heif"}
_OTHER_COMPUTERS: Final = "docs/reference/installation.md#other-computers"


def is_one_file() -> bool:
    """Whether this process is the single-file executable that ``make program`` builds. It has its own Python and no
    pip.
    """
    return bool(getattr(sys, "frozen", False))


def how_to_install(extra: str) -> str:
    """Return advice on how to install an extra, to complete an error message such as "X needs Y; ...". The install
    command is on an indented line of its own, so that it is easy to copy.
    """
    if is_one_file():
        return f"this one-file program lacks the extra '{extra}': build it again with 'make program'"
    return missing_wheels(extra) or _run_installer(extra)


def missing_wheels(extra: str) -> str:
    """If a package of the extra has no wheel for this computer, return the end of an error message that says so.
    Otherwise return an empty string.
    """
    return _without_wheels(_packages_of(extra))


def missing_module(name: str | None, extra: str = "all") -> str:
    """Return the name of a missing module with advice on how to install it, to complete an error message such as "X
    needs ...". If the module belongs to the standard library, no extra can provide it, and the text says that this
    Python was built without it.
    """
    if name in sys.stdlib_module_names:
        return f"the module {name}, which this Python was built without"
    if is_one_file():
        return f"{name}; {how_to_install(extra)}"
    return f"{name}; {_without_wheels([_package_of(name)]) or _run_installer(extra)}"


def missing_module_for_guests(name: str | None, extra: str) -> str:
    """Like ``missing_module``, for messages that guests such as browsers will see. The text is a single line and omits
    the install command, which would reveal paths on this computer.
    """
    from zyre.support.system.wheels import this_interpreter

    if name in sys.stdlib_module_names or is_one_file():
        return missing_module(name, extra)
    if _has_wheel(package := _package_of(name), this_interpreter()):
        return f"{name}; it comes with the extra '{extra}'"
    return f"{name}; there is no wheel of {package} for it; see {_OTHER_COMPUTERS}"


def install_command(extra: str) -> str:
    """The shell command that adds an extra."""
    return "make program" if is_one_file() else command_line([*_installer(), *_requirement(extra)])


def _run_installer(extra: str) -> str:
    return f"it comes with the extra '{extra}'. Run:{command_below(install_command(extra))}"


def _without_wheels(requirements: list[str]) -> str:
    """Return a message that names those ``requirements`` that have no wheel for this computer, or an empty string if
    all have one. The extras leave such packages out, so installing the extra again would not help.
    """
    from zyre.support.system.wheels import this_interpreter

    here = this_interpreter()
    packages = [name for name in dict.fromkeys(map(_name_of, requirements)) if not _has_wheel(name, here)]
    if not packages:
        return ""
    names = " and ".join(packages)
    if all(_has_wheel(name, here._replace(python_version="3.11")) for name in packages):  # this Python is too new
        command = command_line([*_installer(), "--only-binary", ":all:", *packages])
        return f"zyre knows no wheel of {names} for {here}. If there is one by now, run:{command_below(command)}"
    return f"there is no wheel of {names} for {here}; see {_OTHER_COMPUTERS}"


def _has_wheel(package: str, interpreter: Interpreter) -> bool:
    """Whether ``package`` has a wheel for this interpreter. We can tell from zyre's own requirements: if a package
    lacks wheels for some platforms, at least one extra restricts it with an environment marker.
    """
    markers = [one.marker for one in _requirements() if one.marker and _name_of(one.text) == package]
    return not markers or any(interpreter.gets(package, marker) for marker in markers)


def _installer() -> list[str]:
    """The command that installs into the environment of this Python, even if that is not activated."""
    import shutil
    from importlib.util import find_spec

    prefix = Path(sys.prefix)
    if (prefix / "pipx_metadata.json").exists():
        return ["pipx", "runpip", prefix.name, "install"]
    if find_spec("pip") is None and shutil.which("uv"):  # environments of uv have no pip
        return ["uv", "pip", "install", "--python", sys.executable]
    if (pip := shutil.which("pip")) and sys.prefix != sys.base_prefix and Path(pip).parents[1] == prefix:
        return ["pip", "install"]
    return [sys.executable, "-m", "pip", "install"]


def _requirement(extra: str) -> list[str]:
    """Return the pip arguments that install ``extra`` from the same source as this copy of zyre."""
    from urllib.parse import urlsplit
    from urllib.request import url2pathname

    origin = _origin()
    url = origin.get("url", "")
    if vcs := origin.get("vcs_info"):
        url = url.replace("file:///", "file://localhost/")  # pip 23 refuses an address without a host here
        return [f"zyre[{extra}] @ {vcs['vcs']}+{url}@{vcs['commit_id']}"]
    if url and not url.startswith("file:"):
        return [f"zyre[{extra}] @ {url}"]
    if url and (path := Path(url2pathname(urlsplit(url).path))).exists():
        place = "." if os.path.samefile(path, os.curdir) else path
        return [*["-e"] * origin.get("dir_info", {}).get("editable", False), f"{place}[{extra}]"]
    return _packages_of(extra)


def _packages_of(extra: str) -> list[str]:
    """Return the requirements of an extra that apply to this computer.

    If the source of this copy is unknown, we advise installing these directly. ``pip install zyre[extra]`` would be
    unsafe, because the package called zyre on an index could be anything.
    """
    from zyre.support.system.wheels import this_interpreter

    here = this_interpreter()
    listed = (one for one in _requirements() if one.extra == extra)
    return [one.text for one in listed if not one.marker or here.gets(_name_of(one.text), one.marker)]


class _Requirement(NamedTuple):
    text: str
    marker: str
    extra: str


def _requirements() -> list[_Requirement]:
    """The requirements of all extras. The metadata has them as "TEXT; MARKER and extra == 'EXTRA'"."""
    from importlib.metadata import PackageNotFoundError, requires

    try:
        lines = [line.replace('"', "'") for line in requires("zyre") or ()]
    except PackageNotFoundError:  # a clone on PYTHONPATH
        return []
    matches = (re.fullmatch(r"(.+?); (?:(.+) and )?extra == '(.+)'", line) for line in lines)
    return [_Requirement(*found.groups("")) for found in matches if found]


def _package_of(module: str | None) -> str:
    top = str(module).partition(".")[0]
    return _PACKAGES.get(top, top)


def _name_of(requirement: str) -> str:
    return re.split(r"[^\w.-]", requirement)[0]


def _origin() -> dict[str, Any]:
    """What the installer has recorded about the origin of this copy (PEP 610)."""
    from importlib.metadata import PackageNotFoundError, distribution

    try:
        return dict(json.loads(distribution("zyre").read_text("direct_url.json") or "{}"))
    except PackageNotFoundError:  # a clone on PYTHONPATH
        return {"url": Path(__file__).parents[3].as_uri(), "dir_info": {"editable": True}}
