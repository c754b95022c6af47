"""Explains why an expected node is not connected, if one of the two nodes has refused the other one."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from zyre.core.admission.access import VIOLATIONS
from zyre.refusals import EXPLANATIONS, RefusalCode

__all__ = ["add_refusal", "has_met_private", "why_absent"]

#: Reasons for refusing a peer that mostly come from wrong settings on one of the two machines.
_MISTAKES: Final[tuple[RefusalCode, ...]] = (
    "wrong secret", "open peer", "secured peer", "unknown key", "expired", "stale"
)  # fmt: skip


def why_absent(violations: Mapping[str, int]) -> str:
    """Explain why a node has refused a peer, or was refused. ``violations`` are the counters in
    ``statistics().violations``. Returns an empty text if there was no refusal that comes from wrong settings."""
    code = next((code for code in _MISTAKES if violations.get(VIOLATIONS[code])), None)
    return "" if code is None else f"another node was refused: {EXPLANATIONS[code]}"


def has_met_private(violations: Mapping[str, int]) -> bool:
    """Whether a private or secured node has turned this one away as a stranger."""
    return bool(violations.get(VIOLATIONS["secured peer"]))


def add_refusal(error: Exception, violations: Mapping[str, int]) -> None:
    """If a node has refused a peer, or was refused, add the reason to an exception as a note. Python prints it below
    the exception."""
    if why := why_absent(violations):
        error.add_note(why)
