"""Tells the modules of a user's program from those of Python and of installed libraries."""

from __future__ import annotations

import sys

__all__ = ["is_library"]


def is_library(module: str, program: str) -> bool:
    """Whether a module belongs to Python, or to an installed package other than that of the module ``program``."""
    package, path = module.partition(".")[0], getattr(sys.modules.get(module), "__file__", None) or ""
    is_installed = package in sys.stdlib_module_names or "site-packages" in path or "dist-packages" in path
    return is_installed and package != program.partition(".")[0]
