"""Describes one kind of SQLite store: its tables, which have a checksum in each row, and how to convert files of
earlier versions, which have none.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from zyre.engine.storage.sqlite_rows import Table

if TYPE_CHECKING:
    from zyre.engine.storage.sqlite_tables import SealedTables

__all__ = ["Format", "FormerRows"]

FormerRows: TypeAlias = Callable[[str], Iterable[Sequence[Any]]]
"""Returns the rows of a table of an earlier version."""

#: SQLite stores a real number without a fraction as an integer.
_TYPES: Final[dict[str, tuple[type, ...]]] = {"i": (int,), "r": (int, float), "t": (str,), "b": (bytes,)}


@dataclass(frozen=True)
class Format:
    name: str
    version: int
    records: Table
    """The main table. A warning about damage says how many of its rows are lost."""
    others: tuple[Table, ...]
    index: str
    """The statement that creates the index."""
    synchronous: str
    """The value for ``PRAGMA synchronous``."""
    log_pages: int
    """Number of pages in the write-ahead log at which SQLite checkpoints it (``PRAGMA wal_autocheckpoint``)."""
    noun: str
    """What warnings call the records, in the plural, such as "durable messages"."""
    remedy: str
    """The advice that a warning gives after records were lost."""
    former_tables: Mapping[str, tuple[str, ...]]
    """For each table of earlier versions, the types of its columns: i(nteger), r(eal), t(ext) or b(lob)."""
    sign: bytes
    """Bytes that occur in the schema of every version. They identify the file as ours even if no row can be read."""
    upgrade: Callable[[FormerRows, SealedTables], None]
    """Copies the rows of an earlier version to the present tables. For an invalid row, it raises Damaged, except during
    a repair (``SealedTables.is_draft``).
    """
    mismatches: str = ""
    """An SQL query that finds the records for which the payload row in a bulky table is missing."""
    reconcile: Callable[[SealedTables], int] = lambda tables: 0
    """Called during a repair to resolve what ``mismatches`` would find. Returns the number of records that lack their
    payload.
    """
    owns_name: bool = False
    """Whether zyre chooses the name of the file. If so, a file with unrecognizable content is treated as a damaged
    store. Otherwise it may be some other file of the user, and is left alone.
    """
    other_indexes: tuple[str, ...] = ()
    """The statements that create further indexes."""
    previous: Format | None = None
    """An earlier version with checksums that only lacks some tables and indexes. They are added to its files."""

    @property
    def version_text(self) -> str:
        """The version as it is stored. It is written twice, so that one damaged byte can't turn it into another
        version.
        """
        return f"v{self.version} v{self.version}"

    @cached_property
    def about(self) -> Table:
        """The table with the format's name and version. Its columns must never change, because every version of zyre
        reads it to refuse files of later versions.
        """
        return Table(self.name, "about", texts="key value")

    @cached_property
    def tally(self) -> Table:
        return Table(self.name, "tally", integers="records checksums")

    @property
    def tables(self) -> tuple[Table, ...]:
        """All tables except the tally."""
        return self.about, self.records, *self.others

    @property
    def schema(self) -> list[str]:
        return [self.tally.create, *(table.create for table in self.tables), self.index, *self.other_indexes]

    def fits_former(self, name: str, row: Sequence[Any]) -> bool:
        """Whether the values of ``row`` match the column types that the table ``name`` had in an earlier format."""
        return any(
            len(types) == len(row) and all(type(value) in _TYPES[kind] for kind, value in zip(types, row, strict=True))
            for types in self.former_tables[name]
        )
