"""Process each durable message exactly once, with the help of the program's own database.

If the program dies before the confirmation of a durable message is on disk, the message is delivered again. Only the
program's database can tell whether the message was already processed. So the message number is stored there, in the
same transaction as the program's changes.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from zyre.errors import UsageError
from zyre.events import DurableShout, DurableWhisper

if TYPE_CHECKING:
    import sqlite3

__all__ = ["once"]

_TABLES = (
    "zyre_streams (peer TEXT NOT NULL, stream INTEGER NOT NULL, number INTEGER NOT NULL, PRIMARY KEY (peer, stream))",
    "zyre_done (peer TEXT PRIMARY KEY, stream INTEGER NOT NULL, number INTEGER NOT NULL)",
    "zyre_earlier (peer TEXT PRIMARY KEY, stream INTEGER NOT NULL, number INTEGER NOT NULL)",
)
#: Migrates stored data. A database that was written with zyre 0.1 to 0.3 has only ``zyre_done``, where one row means
#: that all lower streams are processed, too. This statement recognises such a row by its absence from ``zyre_streams``,
#: and saves it before it is overwritten.
_KEEP_EARLIER = """REPLACE INTO zyre_earlier
    SELECT * FROM zyre_done WHERE peer = :peer EXCEPT SELECT * FROM zyre_streams WHERE peer = :peer"""
_NOTE_HIGHEST = "REPLACE INTO zyre_done SELECT * FROM zyre_streams WHERE peer = ? ORDER BY stream DESC LIMIT 1"


@contextmanager
def once(connection: sqlite3.Connection, event: DurableWhisper | DurableShout) -> Iterator[bool]:
    """Process a durable message in a transaction of your database, and only once even if it is delivered again.

        with once(database, event) as fresh:
            if fresh:
                database.execute("INSERT INTO orders VALUES (?)", [event.text])

    ``fresh`` is False if the message was already processed. Everything that the block writes to ``connection`` is
    committed together with the message number. An exception in the block rolls back both.

    The table ``zyre_streams`` records the last message number of each stream, and ``zyre_done`` the highest stream of
    each peer. Missing tables are created. Use each database for one node only. Uncommitted changes from before the
    block become part of the transaction. Raises sqlite3.Error, UsageError.
    """
    if not isinstance(event, (DurableWhisper, DurableShout)):
        raise UsageError(f"zyre.once needs a message that was sent with mode='durable', not a {type(event).__name__}")
    peer, place = str(event.peer), (event.stream, event.number)
    if not connection.in_transaction:
        connection.execute("BEGIN IMMEDIATE")
    try:
        for table in _TABLES:
            connection.execute(f"CREATE TABLE IF NOT EXISTS {table}")
        connection.execute(_KEEP_EARLIER, {"peer": peer})
        fresh = _is_fresh(connection, peer, *place)
        yield fresh
        if fresh:
            connection.execute("REPLACE INTO zyre_streams VALUES (?, ?, ?)", (peer, *place))
            connection.execute(_NOTE_HIGHEST, (peer,))
        _end(connection, "COMMIT")
    except BaseException:
        _end(connection, "ROLLBACK")
        raise


def _is_fresh(connection: sqlite3.Connection, peer: str, stream: int, number: int) -> bool:
    """Whether a message has not been processed yet.

    Message numbers are compared only within their stream, because stream ids do not always grow: if a backup is
    restored on a computer with a wrong clock, a new stream can get a lower id than an earlier one. The table
    ``zyre_earlier`` has the rows that ``_KEEP_EARLIER`` has migrated.
    """
    queries = (
        "SELECT 1 FROM zyre_streams WHERE peer = ? AND stream = ? AND number >= ?",
        "SELECT 1 FROM zyre_earlier WHERE peer = ? AND (stream, number) >= (?, ?)",
    )
    return not any(connection.execute(query, (peer, stream, number)).fetchall() for query in queries)


def _end(connection: sqlite3.Connection, statement: str) -> None:
    """Commit or roll back. If the connection has ``autocommit=True``, its ``commit`` and ``rollback`` methods do
    nothing, so ``statement`` is executed as SQL instead."""
    if connection.autocommit is not True:
        connection.commit() if statement == "COMMIT" else connection.rollback()
    elif connection.in_transaction:
        connection.execute(statement)
