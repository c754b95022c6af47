"""The names of computers in a membership and in a list of pairings."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import chain, count
from typing import Final

from zyre.errors import InvalidConfig

__all__ = ["check_member_name", "free_name", "is_member_name"]

#: The form of a name. It is restricted because a membership also uses it as a file name.
_NAME: Final = r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}"


def is_member_name(name: str) -> bool:
    return re.fullmatch(_NAME, name) is not None


def check_member_name(name: str) -> str:
    """Return ``name`` if it is a valid name for a member. Raises InvalidConfig otherwise."""
    if not is_member_name(name):
        raise InvalidConfig(
            f"{name!r} cannot name a member: up to 63 letters, digits, '.', '_' and '-', and a letter or digit first"
        )
    return name


def free_name(name: str, taken: Iterable[str]) -> str:
    """Return ``name`` unless it is taken. Otherwise append a number that makes it unique, as in "pi-2"."""
    lowered = {other.lower() for other in taken}
    names = chain([name], (f"{name[:55]}-{number}" for number in count(2)))
    return next(free for free in names if free.lower() not in lowered)
