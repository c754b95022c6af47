"""Says how to add an extra to this copy of zyre. The package is on no index, so the command must name its origin."""

from __future__ import annotations

import json
import os
import re
import sys
from pathlib import Path
from typing import Any

from zyre.support.plain_text import command_below
from zyre.support.system.command_lines import command_line

__all__ = ["how_to_install", "install_command", "is_one_file", "missing_module"]


def is_one_file() -> bool:
    """Whether this process is the program of ``make program``, which has its own Python and no pip."""
    return bool(getattr(sys, "frozen", False))


def how_to_install(extra: str) -> str:
    """The end of a message such as "X needs Y; ...". The command has an indented line of its own, for copying."""
    if is_one_file():
        return f"this one-file program lacks the extra '{extra}': build it again with 'make program'"
    return f"it comes with the extra '{extra}'. Run:{command_below(install_command(extra))}"


def missing_module(name: str | None, extra: str = "all") -> str:
    """The end of a message such as "X needs ...". No extra brings a module of Python itself."""
    if name in sys.stdlib_module_names:
        return f"the module {name}, which this Python was built without"
    return f"{name}; {how_to_install(extra)}"


def install_command(extra: str) -> str:
    """The shell command that adds an extra."""
    return "make program" if is_one_file() else command_line([*_installer(), *_requirement(extra)])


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
    """The arguments that name this copy with an extra."""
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
    """The requirements of an extra, for a copy without an origin. Under the name zyre, an index may have anything."""
    from importlib.metadata import requires

    lines = (line.replace('"', "'").partition(";") for line in requires("zyre") or ())
    return [package for package, _, marker in lines if f"extra == '{extra}'" in marker and _is_needed(marker)]


def _is_needed(marker: str) -> bool:
    """Whether a requirement applies to this Python. A backport cannot be installed on the versions that have it."""
    below = re.search(r"python_version < '3\.(\d+)'", marker)
    return below is None or sys.version_info < (3, int(below[1]))


def _origin() -> dict[str, Any]:
    """What the installer has recorded about the origin of this copy (PEP 610)."""
    from importlib.metadata import PackageNotFoundError, distribution

    try:
        return dict(json.loads(distribution("zyre").read_text("direct_url.json") or "{}"))
    except PackageNotFoundError:  # a clone on PYTHONPATH
        return {"url": Path(__file__).parents[3].as_uri(), "dir_info": {"editable": True}}
