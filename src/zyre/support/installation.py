"""Words the advice for a missing optional dependency (an "extra") of zyre.

The advice points to the manual, and has no command: zyre is on no package index, so ``pip install zyre[web]`` could
install anything. It has no path of this computer either, because guests see it, too.
"""

from __future__ import annotations

import sys

__all__ = ["how_to_install", "is_one_file", "missing_module"]


def is_one_file() -> bool:
    """Whether this process is the single-file executable that ``make program`` builds. It has its own Python and no
    pip.
    """
    return bool(getattr(sys, "frozen", False))


def how_to_install(extra: str) -> str:
    """Return the end of an error message such as "X needs Y; ..."."""
    return f"install zyre with the extra '{extra}', as docs/guides/install.md#extras shows"


def missing_module(name: str | None, extra: str = "all") -> str:
    """Return the name of a missing module with advice on how to install it, to complete an error message such as "X
    needs ...". If the module belongs to the standard library, no extra can provide it, and the text says that this
    Python was built without it.
    """
    if name in sys.stdlib_module_names:
        return f"the module {name}, which this Python was built without"
    return f"{name}; {how_to_install(extra)}"
