"""What a refusal says of a friend, which is a computer that was paired with ``zyre pair --only``.

A plain ``zyre pair`` would make it an own computer, so a refusal must never recommend that.
"""

from __future__ import annotations

from collections.abc import Collection

from zyre.support.system.command_lines import quote

__all__ = ["friend_remedy", "paired_only_for"]


def paired_only_for(names: Collection[str]) -> str:
    return f"paired only for {', '.join(sorted(names))}"


def friend_remedy(names: Collection[str], wanted: str = "") -> str:
    """How to admit a friend that has ``names`` to the item ``wanted``, which is empty if it is not known."""
    command = f"`zyre pair --only {quote(wanted) if wanted else 'NAME'}`"
    if wanted in names:
        return f"it seems to have removed this computer, so run {command} on both again"
    return f"run {command} on both (without --only, it grants everything)"
