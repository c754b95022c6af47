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

#: The peer announces over ZeroMQ how many encrypted records it has written, and we check periodically that they arrive.
#: We close the connection after this many consecutive checks in which a record was missing and fewer than
#: ``_MIN_PROGRESS_BYTES`` new bytes came. A slow network still delivers that many, but an attacker can't keep the
#: connection alive by letting single records through.
_MAX_STALLED_CHECKS: Final = 3
_MIN_PROGRESS_BYTES: Final = 8192
#: An announcement takes as much airtime as a write to shared data. So while the node defers its delivery reports,
#: because it sends only small messages of services, it also skips up to this many announcements in a row.
_MAX_SKIPPED_ANNOUNCEMENTS: Final = 7


class EncryptedConnection(Connection):
    """An encrypted direct connection, used in a secured cluster between different computers or different users.

    Authentication tags reveal any change to the stream, but not records that are withheld. So the peer also announces
    over ZeroMQ how many records it has written (``expected``), and ``is_stalled`` checks that they arrive.
    """

    __slots__ = (
        "_announced", "_awaited", "_is_unhurried", "_received_records", "_seen", "_sent_records", "_skipped", "_stalls",
        "expected",
    )  # fmt: skip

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
        self._announced = self._skipped = 0
        """The number of written records that we last announced to the peer, and the announcements skipped since."""
        self._is_unhurried = False
        self._seen = self._awaited = self._stalls = 0
        """State of ``is_stalled``: the bytes received by its last call, the record count that it is waiting for, and
        the number of consecutive calls without enough progress.
        """

    @property
    def written(self) -> int:
        """Number of records that this node has written, or has begun to write."""
        return self._sent_records.records

    def defer(self) -> None:
        """Note that the latest records have only small messages of services."""
        self._is_unhurried = True

    def take_announcement(self) -> int | None:
        """Return the number of written records if we should announce it over ZeroMQ now; call this periodically.

        An announcement can be lost, for example if the peer's end wasn't open yet. Normally the next heartbeat adds a
        record and so causes a new announcement. But if the send window or the socket is full, no more records are
        written, so we repeat the announcement for as long as that lasts.
        """
        is_unhurried, self._is_unhurried = self._is_unhurried, False
        if self.window is not FULL and not self.writer.unsent:
            if self._announced == self.written:
                return None
            if is_unhurried and self._skipped < _MAX_SKIPPED_ANNOUNCEMENTS:
                self._skipped += 1
                return None
        self._announced, self._skipped = self.written, 0
        return self._announced

    def is_stalled(self, *, is_reading: bool) -> bool:
        """Check for withheld records; call this periodically. Returns True if records that the peer has announced were
        missing in several consecutive calls, although we were reading.
        """
        progress, self._seen = self._received_records.arrived - self._seen, self._received_records.arrived
        if not is_reading or progress >= _MIN_PROGRESS_BYTES or self._received_records.records >= self._awaited:
            self._awaited, self._stalls = self.expected, 0
        else:
            self._stalls += 1
        return self._stalls >= _MAX_STALLED_CHECKS
