"""Explains errors that are due to a package which some machines do not have."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from importlib.metadata import PackageNotFoundError, distribution, packages_distributions
from importlib.util import find_spec
from typing import Any, Final

from zyre.support.installation import is_one_file
from zyre.support.plain_text import safe

__all__ = ["ASK_WORKER", "describe", "look_for"]

#: The operation by which a scheduler asks a worker whether it has a module.
ASK_WORKER: Final = "zyre_package"


def look_for(machine: str, module: str | None) -> dict[str, Any]:
    """Report whether this machine has ``module``, as a dict with the keys "machine" and "package".

    "package" is None if the module is missing. Otherwise it is "name==version", or only the module's name if it was not
    installed from a package index.
    """
    top = (module or "").partition(".")[0]
    try:
        is_here = bool(top) and find_spec(top) is not None
    except ImportError, ValueError:
        is_here = False
    answer = {"machine": machine, "package": _package_of(top) if is_here else None}
    return {**answer, "one_file": True} if is_one_file() else answer


def _package_of(top: str) -> str:
    """Return "name==version" of the installed package that provides the top-level module ``top``.

    If the module was not installed from a package index, return only ``top``. We must not suggest ``pip install`` for
    it, because an unrelated package on the index may have the same name.
    """
    try:
        found = distribution(top)
    except PackageNotFoundError:
        names = _distributions().get(top)
        if not names:
            return top
        found = distribution(names[0])
    # pip writes this file for packages from a folder, an archive or a repository.
    is_from_elsewhere = found.read_text("direct_url.json") is not None
    return top if is_from_elsewhere else f"{found.name}=={found.version}"


#: Cached, because it reads the files of all installed packages. This can take seconds, and many tasks can fail in a
#: row.
_distributions = cache(packages_distributions)


def describe(error: ImportError, answers: Iterable[Any]) -> ImportError:
    """Return an error like ``error``, with a text that names the machines on which the module is missing. ``answers``
    are the results of ``look_for``.
    """
    replies = [answer for answer in answers if isinstance(answer, dict) and "machine" in answer]
    missing = sorted({answer["machine"] for answer in replies if answer["package"] is None})
    packages = sorted({answer["package"] for answer in replies if "==" in (answer["package"] or "")})
    top = (error.name or "").partition(".")[0]
    if not missing or not top:
        return error
    if packages:
        what, remedy = "package", f"Run there: pip install '{packages[0]}'"
    else:
        what = "module"
        remedy = (
            "If it is your own, move it into the folder of your script, or below: modules there are sent along. "
            "Otherwise install it there from the source that you have used here"
        )
    if fixed := sorted({answer["machine"] for answer in replies if answer.get("one_file")} & {*missing}):
        remedy += f". The one-file program takes no packages: first install zyre with pip on {', '.join(fixed)}"
    text = f"{error}. The {what} {top!r} is missing on: {', '.join(missing)}. {remedy}"
    return type(error)(safe(text), name=error.name)
