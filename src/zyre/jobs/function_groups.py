"""Names the group in which the jobs of a function are exchanged.

The group of the function ``square`` is ``square()``, so that it differs from a topic or a queue with the same name.
"""

from __future__ import annotations

from typing import Final

from zyre.requests.admission import CLOSED

__all__ = ["function_of", "group_of", "item_of"]

_SUFFIX: Final = "()"


def group_of(function: str) -> str:
    return function + _SUFFIX


def function_of(group: str) -> str:
    """Return the name of the group's function, or "" if the group is an ordinary queue."""
    return group.removesuffix(_SUFFIX) if group.endswith(_SUFFIX) else ""


def item_of(group: str) -> tuple[str, str]:
    """Return the item to which a member must be admitted; see ``zyre.services.trust``. The jobs of a function are never
    open to strangers, even if the function is."""
    function = function_of(group)
    return (CLOSED, function) if function else ("jobs", group)
