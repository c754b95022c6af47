"""Describes one kind of SQLite file with sealed rows, and its earlier versions without seals."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from zyre.engine.storage.sqlite_rows import Table
from zyre.support.light.dataclasses import dataclass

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
    """The table with the rows that a warning counts."""
    others: tuple[Table, ...]
    index: str
    """The statement that creates the index."""
    synchronous: str
    """SQLite's setting for how often it syncs."""
    log_pages: int
    """Size of the log at which SQLite moves it into the file."""
    noun: str
    """The word for the records, in the plural."""
    remedy: str
    """The sentence that follows a loss."""
    former_tables: Mapping[str, tuple[str, ...]]
    """For each table of earlier versions, the types of its columns: i(nteger), r(eal), t(ext) or b(lob)."""
    sign: bytes
    """A name in the schema of all versions, by which a file without a readable row is recognized."""
    upgrade: Callable[[FormerRows, SealedTables], None]
    """Writes the rows of an earlier version to the present tables. Raises Damaged, unless the tables are a draft."""
    mismatches: str = ""
    """A query for rows that lack their rows in a bulky table."""
    reconcile: Callable[[SealedTables], int] = lambda tables: 0
    """Removes such mismatches after damage, and returns the number of records that are lost through them."""
    owns_name: bool = False
    """Whether zyre chooses the name of the file. Then unknown bytes in it are damage, and no file of the user."""

    @property
    def version_text(self) -> str:
        """The version is written twice, so that no damaged byte makes it another one."""
        return f"v{self.version} v{self.version}"

    @cached_property
    def about(self) -> Table:
        """Every version reads the columns of this table, to refuse later ones."""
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
        return [self.tally.create, *(table.create for table in self.tables), self.index]

    def fits_former(self, name: str, row: Sequence[Any]) -> bool:
        """Whether a row has the types of a table of an earlier version."""
        return any(
            len(types) == len(row) and all(type(value) in _TYPES[kind] for kind, value in zip(types, row, strict=True))
            for types in self.former_tables[name]
        )
