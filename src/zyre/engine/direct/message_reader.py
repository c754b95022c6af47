"""Divides the received bytes of a direct connection into messages and acknowledgements."""

from __future__ import annotations

import socket
from collections.abc import Callable
from typing import Final

from zyre.engine.direct.large_message import LargeMessage
from zyre.engine.direct.states import ACKNOWLEDGE, INTACT, LOST, NOTHING, SETTLE, Duty, Reading
from zyre.engine.direct.streams import DONT_WAIT, WAIT_ALL, Stream
from zyre.engine.fallback import log_failure
from zyre.errors import DecodeError
from zyre.wire.direct_stream import ACKNOWLEDGEMENT, ASK, HEADER, MEMORY, OFFER, TWO_SIZES, split_frames

__all__ = ["MIN_LARGE_MESSAGE_BYTES", "PLAIN", "MAX_BYTES_PER_TURN", "MessageReader"]

#: Maximum size of one ordinary read. Larger reads are slower, because the data no longer fit into the CPU cache.
_MAX_READ_BYTES: Final = 65536
#: Messages of at least this size in bytes are received directly into their final memory, without further copies.
MIN_LARGE_MESSAGE_BYTES: Final = 65536
#: ``read`` returns after receiving this many bytes of large messages from one connection. Otherwise a fast sender could
#: keep the reading thread from ever serving the other connections.
MAX_BYTES_PER_TURN: Final = 1 << 20
_HEADER_SIZE: Final = HEADER.size
#: Value of the header field ``frames`` in most messages: two frames, and no request for an acknowledgement (flag ASK).
PLAIN: Final = 2
_unpack: Final = HEADER.unpack_from


class MessageReader:
    """Parses the byte stream of one direct connection.

    ``read`` is called without the node's lock, by the thread that reads the node's sockets. Each message gets
    ``identity`` as its first frame, as it would from ZeroMQ. A message of more than ``max_message_bytes`` ends the
    connection.
    """

    __slots__ = (
        "_next_read_bytes", "_body_flags", "_identity", "_incoming", "_max_message_bytes", "_receive", "_rest",
        "_stream", "acked", "duty", "state", "take_shared",
    )  # fmt: skip

    def __init__(self, stream: Stream, identity: bytes, max_message_bytes: int) -> None:
        self._stream, self._receive = stream, stream.recv
        self._identity = identity
        self.state: Reading = INTACT
        self.duty: Duty = NOTHING
        self.acked = 0
        """Number of sent messages that the peer has received, according to its latest acknowledgement."""
        self.take_shared: Callable[[int, bytes, int], list[bytes] | None] | None = None
        """The handler for messages and notices about shared memory (``Channel.take``), if the connection can use it."""
        self._max_message_bytes = max_message_bytes
        self._rest = b""
        """Received bytes that are not a complete message yet."""
        self._next_read_bytes = _MAX_READ_BYTES
        """How many bytes the next ``recv`` asks for.

        After a large message, the next one is probably large, too. So we ask only for a header and a first frame of the
        same length. The second frame can then be received on its own, without a copy.
        """
        self._body_flags = DONT_WAIT
        """Flags of the ``recv`` for the rest of a large message, during this call of ``read``."""
        self._incoming: LargeMessage | None = None
        """The large message that is being received."""

    def use(self, stream: Stream) -> None:
        """Switch to another wrapper around the same socket. This takes effect by the next call of ``read``."""
        self._stream, self._receive = stream, stream.recv

    def take_duty(self) -> Duty:
        """Return and clear the follow-up work that ``read`` has left for the caller, such as sending an
        acknowledgement.

        If the peer has requested an acknowledgement while a large message is still incomplete, we acknowledge again
        when it is complete. The sender may be waiting for the acknowledgement of exactly that message.
        """
        if self._incoming is not None and self.duty is ACKNOWLEDGE:
            self._incoming.has_requested_ack = True
        duty, self.duty = self.duty, self.duty.to(NOTHING)
        return duty

    def _ask_to_settle(self) -> None:
        if self.duty is NOTHING:
            self.duty = self.duty.to(SETTLE)

    def _end(self, state: Reading) -> None:
        self.state = self.state.to(state)
        self._ask_to_settle()

    @property
    def has_unread(self) -> bool:
        """Whether the socket has received bytes that were not read."""
        try:
            return bool(self._receive(1, socket.MSG_PEEK | DONT_WAIT))
        except OSError:
            return False

    def discard_unread(self) -> None:
        try:
            while self._receive(_MAX_READ_BYTES, DONT_WAIT):
                pass
        except OSError:  # all received bytes were discarded
            pass

    def take_ack(self) -> bool:
        """Read an acknowledgement if one comes next, and return whether there was one. Raises OSError."""
        header = self._receive(_HEADER_SIZE, socket.MSG_PEEK | DONT_WAIT)
        if len(header) < _HEADER_SIZE or _unpack(header)[2] != ACKNOWLEDGEMENT:
            return False
        self._receive(_HEADER_SIZE, DONT_WAIT)
        self.acked = _unpack(header)[0]
        return True

    def read(self, may_wait: bool = False) -> list[list[bytes]]:
        """Read from the socket, and return the complete messages, with the same frames as messages from ZeroMQ.

        If the peer has closed the connection, ``state`` becomes LOST. With ``may_wait``, we block briefly for the
        rest of a large message; pass it only from a thread that is waiting for an event anyway. After a large message
        we read again, because the next one has often arrived by then.
        """
        messages: list[list[bytes]] = []
        try:
            if self._incoming is not None:
                self._receive_large(self._incoming, messages)
                return messages
            data = self._receive(self._next_read_bytes, DONT_WAIT)
            if len(data) > _HEADER_SIZE and not self._rest:
                size, first, frames = _unpack(data)
                if first <= size == len(data) - _HEADER_SIZE:  # the usual case: one message
                    middle = _HEADER_SIZE + first
                    if frames == PLAIN:
                        return [[self._identity, data[_HEADER_SIZE:middle], data[middle:]]]
                    if frames == 3 and (message := self._cut_three(data, _HEADER_SIZE, middle, len(data))):
                        return [message]
            self._body_flags = WAIT_ALL if may_wait else DONT_WAIT
            if self._next_read_bytes < _MAX_READ_BYTES and not self._rest:
                next_data = self._read_alike(data, messages)
                if next_data is None:
                    return messages
                data = next_data
            beginning, left = self._next_read_bytes, MAX_BYTES_PER_TURN
            while data:
                is_short, self._next_read_bytes = len(data) == self._next_read_bytes < _MAX_READ_BYTES, _MAX_READ_BYTES
                self._cut(self._rest + data if self._rest else data, messages)
                if self._next_read_bytes < _MAX_READ_BYTES:  # a large message was completed
                    beginning = self._next_read_bytes
                    left -= sum(map(len, messages[-1]))
                    if left <= 0:
                        return messages
                elif not is_short or self._incoming is not None:
                    return messages
                elif beginning < _MAX_READ_BYTES:  # probably a small message between two large ones
                    self._next_read_bytes = min(self._missing() + beginning, _MAX_READ_BYTES)
                    beginning = _MAX_READ_BYTES
                data = self._receive(self._next_read_bytes, DONT_WAIT)
            self._end(LOST)
        except BlockingIOError, InterruptedError:
            pass
        except Exception as error:
            # After an unexpected error, give up the connection. No message is lost: the peer falls back to ZeroMQ, and
            # retransmits there all messages that we haven't read.
            log_failure("a direct connection", error)
            self._end(LOST)
        return messages

    def _read_alike(self, data: bytes, messages: list[list[bytes]]) -> bytes | None:
        """Fast path for a stream of large messages with the same shape: two frames, the first always of the same
        length.

        ``data`` holds the first bytes of the next message. Returns the first bytes of a message with another shape,
        which the general loop in ``read`` must handle, or None if ``read`` should return.
        """
        receive, identity, amount, left = self._receive, self._identity, self._next_read_bytes, MAX_BYTES_PER_TURN
        how = self._body_flags
        while len(data) == amount:
            size, first, frames = _unpack(data)
            size -= first
            if (
                frames & ~ASK != PLAIN
                or first != amount - _HEADER_SIZE
                or not MIN_LARGE_MESSAGE_BYTES <= size <= MAX_BYTES_PER_TURN
            ):
                break
            if frames & ASK:
                self.duty = self.duty.to(ACKNOWLEDGE)
            head = data[_HEADER_SIZE:]
            try:
                body = receive(size, how)
            except BlockingIOError, InterruptedError:
                body = b""
            if len(body) == size:
                messages.append([identity, head, body])
            else:
                self._receive_rest(LargeMessage(head, size, PLAIN), body, messages)
            left -= size
            if left <= 0 or self.state is not INTACT:
                return None
            data = receive(amount, DONT_WAIT)
        return data

    def _missing(self) -> int:
        """Return how many bytes the buffered partial message still lacks. If even its header is incomplete, count only
        up to the end of the header.
        """
        if len(self._rest) < _HEADER_SIZE:
            return _HEADER_SIZE - len(self._rest) if self._rest else 0
        size, _, _ = _unpack(self._rest)
        return int(size) + _HEADER_SIZE - len(self._rest)

    def _cut(self, data: bytes, messages: list[list[bytes]]) -> None:
        at, end, identity = 0, len(data), self._identity
        while end - at >= _HEADER_SIZE:
            size, first, frames = _unpack(data, at)
            begin = at + _HEADER_SIZE
            if frames == ACKNOWLEDGEMENT:
                self.acked = size
                self._ask_to_settle()
                at = begin
                continue
            if frames & ASK:
                self.duty = self.duty.to(ACKNOWLEDGE)
                frames ^= ASK
            stop = begin + size
            if stop > end:
                if size >= MIN_LARGE_MESSAGE_BYTES and end - begin >= first:
                    self._rest = b""
                    self._begin_large(data[begin:], size, first, frames, messages)
                    return
                break
            if frames == 2 and first <= size:
                middle = begin + first
                messages.append([identity, data[begin:middle], data[middle:stop]])
            elif frames == 3 and (message := self._cut_three(data, begin, begin + first, stop)):
                messages.append(message)
            else:
                self._split(data[begin:stop], first, frames, messages)
            at = stop
        self._rest = data[at:]

    def _cut_three(self, data: bytes, begin: int, sizes_at: int, stop: int) -> list[bytes] | None:
        """Fast path for messages with three frames, which services send. It takes a third of the time of ``_split``.
        Returns None if the frame sizes are inconsistent.
        """
        second_at = sizes_at + TWO_SIZES.size
        if second_at > stop:
            return None
        second, third = TWO_SIZES.unpack_from(data, sizes_at)
        third_at = second_at + second
        if third_at + third != stop:
            return None
        return [self._identity, data[begin:sizes_at], data[second_at:third_at], data[third_at:stop]]

    def _split(self, body: bytes, first: int, frames: int, messages: list[list[bytes]]) -> None:
        if not frames & MEMORY or (take_shared := self.take_shared) is None:
            # A peer offers shared memory if it sees that we run as the same user. With user namespaces, we may see
            # different users, and then have shared memory turned off. Ignore the offer in that case.
            if frames != OFFER:
                messages.append([self._identity, *split_frames(body, first, frames)])
        elif (message := take_shared(frames, body, first)) is not None:
            messages.append(message)
        else:
            self._ask_to_settle()

    def _begin_large(self, arrived: bytes, size: int, first: int, frames: int, messages: list[list[bytes]]) -> None:
        """Start to receive a large message. ``arrived`` holds its first frame, and possibly part of the rest."""
        if size > self._max_message_bytes:
            raise DecodeError("a message on a direct connection is too long")
        self._receive_body(arrived[:first], arrived[first:], size - first, frames, messages)

    def _receive_body(self, head: bytes, arrived: bytes, size: int, frames: int, messages: list[list[bytes]]) -> None:
        """Start to receive the ``size`` bytes that follow the first frame ``head``. ``arrived`` holds the part that
        was already read.
        """
        if not arrived and size <= MAX_BYTES_PER_TURN and frames == PLAIN:
            # Often the whole frame is already in the socket. Try a single ``recv``, which is faster than setting up a
            # LargeMessage.
            try:
                arrived = self._receive(size, self._body_flags)
            except BlockingIOError, InterruptedError:
                pass
            if len(arrived) == size:
                self._finish_large([head, arrived], messages)
                return
        self._receive_rest(LargeMessage(head, size, frames), arrived, messages)

    def _receive_rest(self, incoming: LargeMessage, arrived: bytes, messages: list[list[bytes]]) -> None:
        self._incoming = incoming
        incoming.add(arrived)
        self._receive_large(incoming, messages)

    def _receive_large(self, incoming: LargeMessage, messages: list[list[bytes]]) -> None:
        """Receive more of a large message, as far as it has arrived."""
        enough = max(0, incoming.missing - MAX_BYTES_PER_TURN)
        while incoming.missing > enough:
            count = self._stream.recv_into(incoming.unfilled, 0, DONT_WAIT)
            if not count:
                self._end(LOST)
                return
            incoming.advance(count)
        if not incoming.missing:
            self._finish_large(incoming.frames(), messages)

    def _finish_large(self, frames: list[bytes], messages: list[list[bytes]]) -> None:
        if self._incoming is not None and self._incoming.has_requested_ack:
            self.duty = self.duty.to(ACKNOWLEDGE)
        self._incoming = None
        self._next_read_bytes = min(_HEADER_SIZE + len(frames[0]), _MAX_READ_BYTES)
        messages.append([self._identity, *frames])
