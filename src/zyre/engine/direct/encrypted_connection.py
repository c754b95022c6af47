"""A direct connection that carries its stream of bytes in encrypted records."""

from __future__ import annotations

from io import BytesIO
from typing import Final

from zyre.engine.direct.connection import PLAIN, TURN, Connection
from zyre.engine.direct.handshakes import Keys
from zyre.engine.direct.records import ForgedRecord, RecordReader, RecordWriter
from zyre.engine.direct.streams import NOW
from zyre.errors import DecodeError
from zyre.wire.direct_stream import ACKNOWLEDGEMENT, HEADER

__all__ = ["EncryptedConnection"]

#: A connection ends if a record is still missing after this number of checks, and each check has found fewer than
#: ``_LEAST_PROGRESS`` new bytes. So a slow network keeps its connection, but single records do not keep it alive.
_MOST_STALLS: Final = 3
_LEAST_PROGRESS: Final = 8192
_HEADER_SIZE: Final = HEADER.size
_unpack: Final = HEADER.unpack_from


class EncryptedConnection(Connection):
    """A direct connection between two computers or users in a secured cluster. Call ``use`` before any other method.

    A wrong tag reveals every change of the stream, except for records that never arrive. So the peer also tells over
    ZeroMQ how many records it has written (``expected``), and ``is_stalled`` compares."""

    __slots__ = ("_awaited", "_missing_bytes", "_reader", "_records", "_seen", "_stalls", "expected", "told")

    def use(self, keys: Keys) -> None:
        self._writer = self._records = RecordWriter(self._stream, keys.cipher, keys.sending)
        self._send = self._writer.send
        self._reader = RecordReader(self._stream, keys.cipher, keys.receiving)
        self._missing_bytes = 0
        """Number of bytes that the large message ``begun`` still lacks."""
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
        return self._records.records

    @property
    def must_tell(self) -> bool:
        """Whether the peer must get the number of written records. The last message about it may be lost, for example
        if the peer's end was not open yet. Usually the next heartbeat causes another one, but a full connection writes
        no further record."""
        return self.told < self.written or self.is_full or bool(self.unsent)

    def is_stalled(self, *, is_reading: bool) -> bool:
        """Whether records of the peer have been missing for several calls, although this node reads the connection."""
        progress, self._seen = self._reader.arrived - self._seen, self._reader.arrived
        if not is_reading or progress >= _LEAST_PROGRESS or self._reader.records >= self._awaited:
            self._awaited, self._stalls = self.expected, 0
        else:
            self._stalls += 1
        return self._stalls >= _MOST_STALLS

    def _take_confirmation(self) -> bool:
        header = self._reader.peek(_HEADER_SIZE)
        if not header or _unpack(header)[2] != ACKNOWLEDGEMENT:
            return False
        self._reader.skip(_HEADER_SIZE)
        self.confirmed_now = _unpack(header)[0]
        return True

    def read(self) -> list[list[bytes]]:
        messages: list[list[bytes]] = []
        if self.is_lost:  # another thread may read before the connection is closed; no record counts after a forged one
            return messages
        reader, left = self._reader, TURN
        try:
            while True:
                has_more = reader.receive(NOW)
                while True:
                    if self.begun is not None:
                        if not (size := self._continue_large(messages)):
                            break
                        left -= size
                    elif octets := reader.take():
                        left -= len(octets)
                        self._divide(octets, messages)
                    else:
                        break
                if not has_more or left <= 0:
                    break
        except (BlockingIOError, InterruptedError):
            pass
        except (OSError, DecodeError, MemoryError) as error:
            self.is_lost = self.has_news = True
            self.is_attacked = isinstance(error, ForgedRecord)
        return messages

    def _divide(self, octets: bytes, messages: list[list[bytes]]) -> None:
        """Take the messages of a record. Most records have one message, or only the beginning of a large one."""
        if self._rest:
            octets = self._rest + octets
        elif (have := len(octets) - _HEADER_SIZE) > 0:
            size, first, frames = _unpack(octets)
            if frames == PLAIN and first <= size == have:
                middle = _HEADER_SIZE + first
                messages.append([self.identity, octets[_HEADER_SIZE:middle], octets[middle:]])
                return
            if frames == PLAIN and first == have < size <= TURN:
                self.begun, self._missing_bytes = (octets[_HEADER_SIZE:], first, frames), size - first
                return
        self._cut(octets, messages)

    def _receive_body(self, arrived: bytes, size: int, messages: list[list[bytes]]) -> None:
        self._missing_bytes = size
        if arrived:
            self._add(arrived)

    def _continue_large(self, messages: list[list[bytes]]) -> int:
        """Decrypt the next record, which continues a large message. Returns its size; 0 if it has not arrived. The peer
        cuts its records so that they need no copy, but any other cut works, too."""
        size, after = self._reader.next_size(), b""
        if not size:
            return 0
        if self._incoming is None and size == self._missing_bytes:
            self._finish_large(self._reader.take(), messages)
            return size
        if size <= self._missing_bytes:
            with self._next_part(size) as target:
                self._reader.take_into(target)
        else:
            octets = self._reader.take()
            after = octets[self._missing_bytes :]
            self._add(octets[: self._missing_bytes])
        if not self._missing_bytes:
            assert self._incoming is not None
            body, self._incoming = self._incoming.getvalue(), None  # does not copy
            self._finish_large(body, messages)
            self._cut(after, messages)
        return size

    def _add(self, octets: bytes) -> None:
        with self._next_part(len(octets)) as target:
            target[:] = octets

    def _next_part(self, size: int) -> memoryview:
        """The memory for the next ``size`` bytes of the large message. The caller releases the view."""
        if self._incoming is None:
            self._incoming = BytesIO(bytes(self._missing_bytes))
        with self._incoming.getbuffer() as whole:
            begin = len(whole) - self._missing_bytes
            self._missing_bytes -= size
            return whole[begin : begin + size]
