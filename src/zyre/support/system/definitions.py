"""Decides whether a function that is registered under a name in use is a redefinition or a mistake.

When a notebook cell runs again or a module is reloaded, it registers its function again, and the new function should
replace the old one. But if two functions in one script claim the same name, that is a mistake, even if both are called
``handler``. We tell the cases apart by the top-level code that made the registration: each run of a cell and each
reload has a newly compiled code object.
"""

from __future__ import annotations

import os
import sys
from functools import partial
from types import FrameType

__all__ = ["Definition"]


class Definition:
    """Records a user's function together with the top-level code (script, module or notebook cell) that is registering
    it. The constructor inspects the call stack, so it must be called during the registration.
    """

    def __init__(self, function: object) -> None:
        while isinstance(function, partial):
            function = function.func
        self._name: str = getattr(function, "__qualname__", None) or f"{type(function).__qualname__}.__call__"
        self._module = str(getattr(function, "__module__", ""))
        self._code = getattr(getattr(function, "__wrapped__", function), "__code__", None)
        # ``importlib.reload`` gives a module a new ``__spec__``.
        self._spec = getattr(sys.modules.get(self._module), "__spec__", None)
        frame = _top_level_frame()
        self._top_level_code = None if frame is None else frame.f_code
        self._top_level_names = {} if frame is None else frame.f_globals

    @property
    def is_distinct(self) -> bool:
        """Whether the function's qualified name is enough to identify it. That is not so for lambdas, closures and
        methods, many of which can have the same name.
        """
        return self._name.isidentifier()

    @property
    def name(self) -> tuple[str, str]:
        """Only a definition with the same name can repeat this one."""
        return self._module, self._name

    @property
    def origin(self) -> tuple[int, ...]:
        """Identifies one run of a cell, script or module. No definition with the same origin repeats this one."""
        return id(self._spec), id(self._top_level_code), id(self._top_level_names or None)

    def repeats(self, earlier: Definition) -> bool:
        """Whether this is the ``earlier`` definition once more, perhaps after an edit."""
        if (self._module, self._name) != (earlier._module, earlier._name):
            return False
        if self._spec is not earlier._spec:
            return True
        names, earlier_names = self._top_level_names, earlier._top_level_names
        if not names or names.get("__name__") != earlier_names.get("__name__"):
            return False
        # Some tools rerun a script without compiling it again. They give each run new globals, so compare those too.
        return self._top_level_code is not earlier._top_level_code or names is not earlier_names

    def __str__(self) -> str:
        if self._code is None:
            return self._name
        return f"{self._name} ({os.path.basename(self._code.co_filename)}, line {self._code.co_firstlineno})"


def _top_level_frame() -> FrameType | None:
    """The innermost frame that runs a module, a script or a cell. Only the main thread always has one."""
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_code.co_name != "<module>":
        frame = frame.f_back
    return frame
