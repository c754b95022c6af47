"""Tells apart what the pages of two sites show. All sites of one user are paired, but the link to a party's photos must
not open the family's, nor the link to the children's films those of their parents."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from zyre.web.digest import digest_of

__all__ = ["Collection", "mark_of"]

#: Length of a file's mark in bytes. Two folders with 10,000 files each share a mark by chance with odds of 1 in 10**11.
_MARK_BYTES: Final = 8


def mark_of(name: str, size: int) -> str:
    """Return the text by which another computer recognizes its copy of a file."""
    return digest_of(name, str(size))[:_MARK_BYTES].hex()


class Collection(NamedTuple):
    """The folder, file or question of a page.

    If two collections have one of their ``names`` in common, a link to either opens both; see ``related_sites``.
    Otherwise it opens only the files that are in the ``marks`` of both.
    """

    names: frozenset[str] = frozenset()
    marks: frozenset[str] = frozenset()

    def is_same(self, other: Collection) -> bool:
        """Whether a link to one of the folders opens all files of the other."""
        return not self.names.isdisjoint(other.names)

    def overlaps(self, other: Collection) -> bool:
        """Whether a link to one of the folders opens anything in the other."""
        return self.is_same(other) or not self.marks.isdisjoint(other.marks)

    def record(self) -> dict[str, Any]:
        """Return the form for JSON."""
        return {"names": sorted(self.names), "marks": sorted(self.marks)}

    @classmethod
    def from_record(cls, record: Mapping[str, Any]) -> Collection:
        """Decode the result of ``record``. Raises KeyError, TypeError."""
        return cls(frozenset(map(str, record["names"])), frozenset(map(str, record["marks"])))
