"""The rights that pairing gives to another computer."""

from __future__ import annotations

from typing import Final, NamedTuple

__all__ = ["PAIRED", "STRANGER", "Grant"]


class Grant(NamedTuple):
    """What the programs of one computer may use: ``everything``, or only the items that have one of ``names``."""

    everything: bool
    names: frozenset[str] = frozenset()


PAIRED: Final = Grant(everything=True)
STRANGER: Final = Grant(everything=False)
