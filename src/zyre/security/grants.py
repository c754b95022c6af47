"""The rights that pairing gives to another computer."""

from __future__ import annotations

from typing import Final, NamedTuple, Protocol

__all__ = ["PAIRED", "STRANGER", "Grant", "Grantee"]


class Grant(NamedTuple):
    """What the programs of one computer may use: ``everything``, or only the items that have one of ``names``."""

    everything: bool
    names: frozenset[str] = frozenset()


class Grantee(Protocol):
    """Anything that has the rights of a computer, such as a peer or a guest."""

    @property
    def paired(self) -> bool: ...

    @property
    def paired_for(self) -> frozenset[str]: ...


PAIRED: Final = Grant(everything=True)
STRANGER: Final = Grant(everything=False)
