"""Takes the messages of a direct connection from encrypted records."""

from __future__ import annotations

from typing import Final

from zyre.engine.direct.large_message import LargeMessage
from zyre.engine.direct.message_reader import MAX_BYTES_PER_TURN, PLAIN, MessageReader
from zyre.engine.direct.records import MAX_RECORD_BYTES, ForgedRecord, RecordReader
from zyre.engine.direct.states import ALTERED, INTACT, LOST
from zyre.engine.direct.streams import DONT_WAIT, Stream
from zyre.engine.fallback import log_failure
from zyre.wire.direct_stream import ACKNOWLEDGEMENT, HEADER

__all__ = ["EncryptedReader"]

_HEADER_SIZE: Final = HEADER.size
_unpack: Final = HEADER.unpack_from


class EncryptedReader(MessageReader):
    """A ``MessageReader`` that gets its bytes decrypted from ``records``. Unlike its base class, it never blocks."""

    __slots__ = ("_begun", "records")

    def __init__(self, stream: Stream, identity: bytes, max_message_bytes: int, records: RecordReader) -> None:
        super().__init__(stream, identity, max_message_bytes)
        self.records = records
        self._begun: tuple[bytes, int] | None = None
        """Set if a record ended right after the first frame of a message: that frame, and the size of the second one.
        The next record probably holds exactly the second frame.
        """

    def take_ack(self) -> bool:
        header = self.records.peek(_HEADER_SIZE)
        if not header or _unpack(header)[2] != ACKNOWLEDGEMENT:
            return False
        self.records.skip(_HEADER_SIZE)
        self.acked = _unpack(header)[0]
        return True

    def read(self, may_wait: bool = False) -> list[list[bytes]]:
        messages: list[list[bytes]] = []
        # After a forged record, ignore everything. Another thread may call ``read`` again before the connection is
        # closed.
        if self.state is not INTACT:
            return messages
        reader, left = self.records, MAX_BYTES_PER_TURN
        try:
            while True:
                has_more = reader.receive(DONT_WAIT, 0 if self._incoming is None else len(self._incoming.unfilled))
                while True:
                    if self._begun is not None or self._incoming is not None:
                        if not (size := self._continue_large(messages)):
                            break
                        left -= size
                    elif data := reader.take():
                        left -= len(data)
                        self._divide(data, messages)
                    else:
                        break
                if not has_more or left <= 0:
                    break
        except BlockingIOError, InterruptedError:
            pass
        except Exception as error:
            log_failure("a direct connection", error)
            self._end(ALTERED if isinstance(error, ForgedRecord) else LOST)
        return messages

    def _divide(self, data: bytes, messages: list[list[bytes]]) -> None:
        """Extract the messages from one decrypted record. There are fast paths for the two usual cases: exactly one
        message, or the header and first frame of a large one.
        """
        if self._rest:
            data = self._rest + data
        elif (have := len(data) - _HEADER_SIZE) > 0:
            size, first, frames = _unpack(data)
            if frames == PLAIN and first <= size == have:
                middle = _HEADER_SIZE + first
                messages.append([self._identity, data[_HEADER_SIZE:middle], data[middle:]])
                return
            if frames == PLAIN and first == have < size <= first + MAX_RECORD_BYTES:
                self._begun = data[_HEADER_SIZE:], size - first
                return
        self._cut(data, messages)

    def _receive_body(self, head: bytes, arrived: bytes, size: int, frames: int, messages: list[list[bytes]]) -> None:
        self._incoming = LargeMessage(head, size, frames)
        self._incoming.add(arrived)

    def _continue_large(self, messages: list[list[bytes]]) -> int:
        """Decrypt the next records of a large message. Returns the number of bytes, or 0 if no complete record has
        arrived.

        The peer aligns records with frames, so that we can decrypt straight into a frame's memory. Records with other
        boundaries work, too, at the cost of a copy.
        """
        size, after = self.records.next_size(), b""
        if not size:
            return 0
        if self._begun is not None:
            (head, missing), self._begun = self._begun, None
            if size == missing:
                messages.append([self._identity, head, self.records.take()])
                return size
            self._incoming = LargeMessage(head, missing, PLAIN)
        incoming = self._incoming
        assert incoming is not None
        if size <= len(incoming.unfilled):
            size = self.records.take_into(incoming.unfilled)
            incoming.advance(size)
        else:
            after = incoming.add(self.records.take())
        if not incoming.missing:
            self._finish_large(incoming.frames(), messages)
            self._cut(after, messages)
        return size
