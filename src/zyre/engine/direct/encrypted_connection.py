"""A direct connection that carries its stream of bytes in encrypted records."""

from __future__ import annotations

import socket
from collections.abc import Callable
from typing import Final

from zyre.engine.direct.byte_writer import ByteWriter
from zyre.engine.direct.connection import Connection
from zyre.engine.direct.encrypted_reader import EncryptedReader
from zyre.engine.direct.records import RecordWriter
from zyre.engine.direct.states import FULL

__all__ = ["EncryptedConnection"]

#: A connection ends if a record is still missing after this number of checks, and each check has found fewer than
#: ``_LEAST_PROGRESS`` new bytes. So a slow network keeps its connection, but single records do not keep it alive.
_MOST_STALLS: Final = 3
_LEAST_PROGRESS: Final = 8192


class EncryptedConnection(Connection):
    """A direct connection between two computers or users in a secured cluster.

    A wrong tag reveals every change of the stream, except for records that never arrive. So the peer also tells over
    ZeroMQ how many records it has written (``expected``), and ``is_stalled`` compares."""

    __slots__ = ("_awaited", "_received_records", "_seen", "_sent_records", "_stalls", "expected", "told")

    def __init__(
        self,
        link: int,
        connected: socket.socket,
        records: RecordWriter,
        reader: EncryptedReader,
        limits: tuple[int, int],
        on_unsent: Callable[[Connection], object],
    ) -> None:
        super().__init__(link, connected, ByteWriter(records), reader, limits, on_unsent)
        self._sent_records, self._received_records = records, reader.records
        self.expected = 0
        """Number of records that the peer has written, according to its latest message over ZeroMQ."""
        self.told = 0
        """Number of written records that this node has told the peer."""
        self._seen = self._awaited = self._stalls = 0
        """Number of bytes that had arrived at the last check, number of records that ``is_stalled`` waits for, and
        number of its checks since then."""

    @property
    def written(self) -> int:
        """Number of records that this node has written, or has begun to write."""
        return self._sent_records.records

    @property
    def must_tell(self) -> bool:
        """Whether the peer must get the number of written records. The last message about it may be lost, for example
        if the peer's end was not open yet. Usually the next heartbeat causes another one, but a full connection writes
        no further record."""
        return self.told < self.written or self.window is FULL or bool(self.writer.unsent)

    def is_stalled(self, *, is_reading: bool) -> bool:
        """Whether records of the peer have been missing for several calls, although this node reads the connection."""
        progress, self._seen = self._received_records.arrived - self._seen, self._received_records.arrived
        if not is_reading or progress >= _LEAST_PROGRESS or self._received_records.records >= self._awaited:
            self._awaited, self._stalls = self.expected, 0
        else:
            self._stalls += 1
        return self._stalls >= _MOST_STALLS
