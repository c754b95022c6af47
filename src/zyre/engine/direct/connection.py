"""One direct connection: divides the received bytes into messages, and keeps sent messages until the peer confirms
them.

The thread that sends a message also writes it to the socket. If the socket's buffer is full, this object keeps the
remaining bytes, and the engine's thread writes them later."""

from __future__ import annotations

import socket
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from io import BytesIO
from typing import Any, Final

from zyre.engine.direct.streams import NOW, WHOLE, Stream, Writer, is_unix, keep_alive, stream_of
from zyre.errors import DecodeError
from zyre.wire.direct_stream import ACKNOWLEDGEMENT, ASK, HEADER, TWO_SIZES, encode, split_frames

__all__ = ["PLAIN", "PUSH_TIMEOUT", "TURN", "Connection"]

#: Largest number of bytes that one system call reads. Larger reads are slower, because the data no longer fit into the
#: processor's cache.
_READ: Final = 65536
#: Messages of at least this size in bytes are received directly into their final memory, without further copies.
_LARGE: Final = 65536
#: When one call of ``read`` has received this number of bytes of large messages, it returns, so that other connections
#: get their turn.
TURN: Final = 1 << 20
#: Largest number of buffers that one ``sendmsg`` call writes. Linux allows 1024.
_PIECES: Final = 64
_HEADER_SIZE: Final = HEADER.size
#: Value of the header field ``frames`` in most messages: two frames, and no request for an acknowledgement (flag ASK).
PLAIN: Final = 2
#: Seconds for which ``push`` waits while the peer reads nothing. After that, the engine's thread writes the rest.
PUSH_TIMEOUT: Final = 0.01
#: Seconds for which ``read`` waits for the rest of a large message. It waits once for each message. The system may
#: round this up to 8 ms.
_READ_TIMEOUT: Final = 0.001
#: Size in bytes of the send buffer of a Unix domain socket. The default size has room for only three messages of 64
#: KiB, so the two processes would have to work in turn. Linux reduces the number to ``net.core.wmem_max``, and then
#: doubles it.
_UNIX_BUFFER: Final = 1 << 20
_unpack: Final = HEADER.unpack_from
_pack: Final = HEADER.pack


class Connection:
    """A direct connection to a peer, in addition to the ZeroMQ connection with the number ``link``.

    ``read`` is called by the thread that reads the node's inbox. All other methods are called with the node's lock
    held. At most ``most_messages`` sent messages with ``most_bytes`` in total may be unconfirmed. A received message
    may have at most ``longest`` bytes. ``on_unsent`` is called when the socket's buffer is full and bytes must be
    written later. Raises OSError if the connection has ended already."""

    __slots__ = (
        "_amount", "_ask_at", "_bytes", "_incoming", "_kept", "_longest", "_most_bytes", "_most_messages",
        "_on_unsent", "_receive", "_rest", "_send", "_stream", "_view", "_writer", "ask_after", "asked", "begun",
        "confirmed", "confirmed_now", "has_asked", "has_news", "identity", "is_attacked", "is_awaited", "is_full",
        "is_lost", "is_open", "is_pushed", "is_refused", "is_slow", "is_watched", "link", "may_wait",
        "received", "socket", "unsent",
    )  # fmt: skip

    def __init__(
        self,
        link: int,
        identity: bytes,
        connected: socket.socket,
        most_messages: int,
        most_bytes: int,
        longest: int,
        on_unsent: Callable[[Connection], object],
    ) -> None:
        self.link = link
        self._on_unsent = on_unsent
        self.identity = identity
        """The identity frame that ZeroMQ puts before the peer's messages."""
        self.socket = connected
        if is_unix(connected):
            connected.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _UNIX_BUFFER)
        else:
            keep_alive(connected)
        self._stream: Stream = stream_of(connected, PUSH_TIMEOUT, _READ_TIMEOUT)
        self._writer: Writer = self._stream
        self._send, self._receive = self._writer.send, self._stream.recv
        self.is_open = True
        self.is_watched = False
        """Whether this node already reads the peer's messages from this connection."""
        self.is_lost = False
        """Whether ``read`` has found that the peer has closed the connection."""
        self.is_attacked = False
        """Whether the connection is lost because its bytes were altered. Only encrypted connections notice that."""
        self.is_pushed = False
        """Whether a thread is writing the unsent bytes with ``push``, or will soon begin. No other thread may write
        then, although ``push`` does not hold the node's lock."""
        self.is_slow = False
        """Whether the peer has recently read too slowly for ``push``."""
        self.is_refused = False
        """Whether writing has failed, because the peer has closed the connection."""
        self.received = 0
        """Number of received messages that were passed to the node's protocol code."""
        self.has_news = False
        """Whether the peer has asked for an acknowledgement or sent one, so that ``DirectLinks.settle`` must be
        called."""
        self.asked = False
        """Whether the peer has asked for an acknowledgement."""
        self.has_asked = False
        """Whether a sent message has asked for an acknowledgement. The sending thread resets this."""
        self.confirmed_now = 0
        """Number of sent messages that the peer has received, according to its latest acknowledgement."""
        self.confirmed = 0
        """Number of sent messages that were confirmed and removed from memory."""
        self.is_full = False
        """Whether ``send`` has refused a message because too many were unconfirmed, and there is still no room."""
        self.is_awaited = False
        """Whether a thread waits until ``is_crowded`` is false."""
        self.unsent: deque[memoryview | bytes] = deque()
        """Bytes that must still be written to the socket."""
        self._kept: deque[Sequence[bytes]] = deque()
        self._bytes = 0
        """Size in bytes of the sent messages that are not confirmed."""
        self._most_messages, self._most_bytes = most_messages, most_bytes
        self.ask_after = most_messages // 4
        """Number of messages until one asks for an acknowledgement. The message that reaches the limit always asks."""
        self._ask_at = most_bytes // 4
        """The message with which ``_bytes`` reaches this value asks for an acknowledgement."""
        self._prepare_reading(longest)

    def _prepare_reading(self, longest: int) -> None:
        self._longest = longest
        self._rest = b""
        """Received bytes that are not a complete message yet."""
        self._amount = _READ
        """Size in bytes of the first ``recv`` in ``read``. After a large message, this is the length of its header and
        first frame. The next message is probably large, too, and its second frame can then be received without a copy.
        """
        self.may_wait = False
        """Whether ``read`` may wait for the rest of a large message. Only a thread that waits for an event anyway
        allows this."""
        self._incoming: BytesIO | None = None
        """Memory for the large message that is being received. If the message has two frames, this holds only the
        second one."""
        self._view: memoryview | None = None
        """The part of ``_incoming`` that is still empty."""
        self.begun: Any = None
        """Header and first frame of the large message that is being received."""

    def __del__(self) -> None:
        self.socket.close()  # only here, because any thread that refers to this object may use the socket

    def fileno(self) -> int:
        return self.socket.fileno()

    # -- sending ---------------------------------------------------------------------------------------------------

    @property
    def is_crowded(self) -> bool:
        """Whether ``send`` would refuse a message now, but has accepted all earlier ones. The peer's next
        acknowledgement probably makes room."""
        return self._bytes >= self._most_bytes and self.is_open and self.is_watched and not self.is_full

    @property
    def has_unconfirmed(self) -> bool:
        return bool(self._kept)

    def send(self, frames: Sequence[bytes]) -> bool:
        """Send a message. Returns False if the unconfirmed messages have reached the limit of their number or of their
        bytes."""
        self.ask_after -= 1
        if self.ask_after > 0 and len(frames) == 2:
            first, content = frames
            size = len(first) + len(content)
            total = self._bytes + size
            if total < self._ask_at and size < _LARGE:  # true for most messages
                self._kept.append(frames)
                self._bytes = total
                return self._write(_pack(size, len(first), PLAIN) + first + content)
        return self._send_and_ask(frames)

    def _send_and_ask(self, frames: Sequence[bytes]) -> bool:
        """Send a message that may reach a limit. If necessary, it asks the peer for an acknowledgement."""
        kept = self._kept
        if (self._bytes >= self._most_bytes or len(kept) >= self._most_messages) and (
            self.is_watched or not self._read_confirmations()
        ):
            self.is_full = True
            return False
        size = 0
        for frame in frames:
            size += len(frame)
        kept.append(frames)
        self._bytes += size
        ask = 0
        if self.ask_after <= 0 or self._bytes >= self._ask_at:
            ask, self.has_asked = ASK, True
            self.ask_after = min(self._most_messages // 4, self._most_messages - len(kept))
            self._ask_at = min(self._bytes + self._most_bytes // 4, self._most_bytes)
        if len(frames) == 2:
            first, content = frames
            octets = _pack(size, len(first), 2 | ask) + first
            if size >= _LARGE:
                self._send_large([octets, content], size + _HEADER_SIZE)
                return True
            octets += content
        elif len(frames) == 3 and size < _LARGE:  # a message of a service
            first, mark, content = frames
            head = _pack(size + TWO_SIZES.size, len(first), 3 | ask)
            octets = b"".join((head, first, TWO_SIZES.pack(len(mark), len(content)), mark, content))
        elif size >= _LARGE:
            pieces = [encode(frames, ask), *frames[1:]]
            self._send_large(pieces, sum(map(len, pieces)))
            return True
        else:
            octets = encode(frames, ask) + b"".join(frames[1:])
        return self._write(octets)

    def _write(self, octets: bytes) -> bool:
        if self.unsent:
            self.unsent.append(octets)
            return True
        try:
            sent = self._send(octets, NOW)
            if sent == len(octets):
                return True
        except (BlockingIOError, InterruptedError):
            sent = 0
        except OSError:
            self.is_refused, sent = True, 0
        self.unsent.append(memoryview(octets)[sent:])
        self._on_unsent(self)
        return True

    def _send_large(self, pieces: list[bytes], size: int) -> None:
        """Write a large message without copying its frames, as far as the socket's buffer has room."""
        sent = 0
        if not self.unsent:
            try:
                sent = self._writer.sendmsg(pieces[:_PIECES], (), NOW)
                if sent == size:
                    return
            except (BlockingIOError, InterruptedError):
                pass
            except OSError:
                self.is_refused = True
        self.unsent.extend(pieces)
        self._drop_sent(sent)
        if not self.is_pushed:
            self._on_unsent(self)

    def _read_confirmations(self) -> bool:
        """Read the peer's acknowledgements before this node begins to read messages from the connection. Stops at the
        peer's first message. Returns whether there is room for another message now."""
        try:
            while self._take_confirmation():
                pass
        except OSError:  # no more bytes have arrived, or the connection has ended, which ``read`` will find
            pass
        self.settle()
        return self._bytes < self._most_bytes and len(self._kept) < self._most_messages

    def _take_confirmation(self) -> bool:
        """Read an acknowledgement if one comes next, and return whether there was one. Raises OSError."""
        header = self._receive(_HEADER_SIZE, socket.MSG_PEEK | NOW)
        if len(header) < _HEADER_SIZE or _unpack(header)[2] != ACKNOWLEDGEMENT:
            return False
        self._receive(_HEADER_SIZE, NOW)
        self.confirmed_now = _unpack(header)[0]
        return True

    def flush(self) -> bool:
        """Write unsent bytes until the socket's buffer is full. Returns False if bytes are left that the owner of this
        object must write later."""
        if self.is_pushed:
            return True
        while self.unsent:
            try:
                self._drop_sent(self._writer.sendmsg(self._pieces(), (), NOW))
            except (BlockingIOError, InterruptedError):
                return False
            except OSError:
                self.is_refused = True
                return False
        self.is_slow = False
        return True

    def _pieces(self) -> list[memoryview | bytes]:
        return [self.unsent[at] for at in range(min(len(self.unsent), _PIECES))]

    def _drop_sent(self, count: int) -> None:
        unsent = self.unsent
        while unsent and count >= len(unsent[0]):
            count -= len(unsent.popleft())
        if count:
            unsent[0] = memoryview(unsent[0])[count:]

    def push(self, lock: threading.Lock, deadline: float) -> bool:
        """Write the rest of a large message, in the thread that sends it. This thread does not hold the node's ``lock``
        while it writes, so other threads can use the node. The socket is blocking, so writing continues whenever the
        peer has read a part. Returns False if the peer reads too slowly or ``deadline`` has passed, so that the
        engine's thread must write the rest."""
        sent = 0
        while True:
            with lock:
                self._drop_sent(sent)
                if not self.unsent or not self.is_open:
                    self.is_pushed = False
                    return True
                if time.monotonic() > deadline:
                    self.is_pushed, self.is_slow = False, True
                    return False
                pieces = self._pieces()
            try:
                sent = self._writer.sendmsg(pieces, (), 0)
            except OSError:  # timeout, or the peer has closed the connection: the engine's next attempt shows which
                with lock:
                    self.is_pushed, self.is_slow = False, True
                return False

    def leave(self) -> None:
        """Prepare to close the connection: write the unsent bytes, and discard received ones. If a socket is closed
        with unread bytes, the kernel resets the connection, and the peer may lose the last messages."""
        self.flush()
        try:
            while self._receive(_READ, NOW):
                pass
        except OSError:  # all received bytes were discarded
            pass

    @property
    def has_unread(self) -> bool:
        """Whether the socket has received bytes that were not read."""
        try:
            return bool(self._receive(1, socket.MSG_PEEK | NOW))
        except OSError:
            return False

    def acknowledge(self) -> None:
        """Send an acknowledgement: the number of messages that have arrived."""
        self.asked = False
        self.unsent.append(_pack(self.received, 0, ACKNOWLEDGEMENT))
        if not self.flush():
            self._on_unsent(self)

    def settle(self) -> bool:
        """Remove confirmed messages from memory. Returns True if ``send`` had refused a message, but accepts messages
        again now."""
        kept = self._kept
        while self.confirmed < self.confirmed_now and kept:
            size = sum(map(len, kept.popleft()))
            self._bytes -= size
            self._ask_at -= size
            self.confirmed += 1
        if self.is_full and len(kept) <= self._most_messages // 2 and self._bytes <= self._most_bytes // 2:
            self.is_full = False
            return True
        return False

    def take_back(self, received: int) -> Sequence[Sequence[bytes]]:
        """Return the sent messages that the peer has not received, so that they can be sent by ZeroMQ. ``received`` is
        the number of messages that the peer has received."""
        self.confirmed_now = max(received, self.confirmed)
        self.settle()
        return tuple(self._kept)

    # -- receiving -------------------------------------------------------------------------------------------------

    def read(self) -> list[list[bytes]]:
        """Read from the socket, and return the messages that are complete. They have the same frames as messages from
        the ZeroMQ inbox. If the peer has closed the connection, ``is_lost`` is set.

        After a large message, this method reads again, because the next large message has often arrived by then."""
        messages: list[list[bytes]] = []
        try:
            if self._view is not None:
                self._receive_large(messages)
                return messages
            octets = self._receive(self._amount, NOW)
            if len(octets) > _HEADER_SIZE and not self._rest:
                size, first, frames = _unpack(octets)
                if first <= size == len(octets) - _HEADER_SIZE:  # the usual case: one message
                    middle = _HEADER_SIZE + first
                    if frames == PLAIN:
                        return [[self.identity, octets[_HEADER_SIZE:middle], octets[middle:]]]
                    if frames == 3 and size - first >= TWO_SIZES.size:  # a message of a service
                        second, third = TWO_SIZES.unpack_from(octets, middle)
                        begin = middle + TWO_SIZES.size
                        if begin + second + third == len(octets):
                            end = begin + second
                            return [[self.identity, octets[_HEADER_SIZE:middle], octets[begin:end], octets[end:]]]
            if self._amount < _READ and not self._rest:
                next_octets = self._read_alike(octets, messages)
                if next_octets is None:
                    return messages
                octets = next_octets
            beginning, left = self._amount, TURN
            while octets:
                is_short, self._amount = len(octets) == self._amount < _READ, _READ
                self._cut(self._rest + octets if self._rest else octets, messages)
                if self._amount < _READ:  # a large message was completed
                    beginning = self._amount
                    left -= sum(map(len, messages[-1]))
                    if left <= 0:
                        return messages
                elif not is_short:
                    return messages
                elif beginning < _READ:  # probably a small message between two large ones
                    self._amount = min(self._missing() + beginning, _READ)
                    beginning = _READ
                octets = self._receive(self._amount, NOW)
            self.is_lost = self.has_news = True
        except (BlockingIOError, InterruptedError):
            pass
        except (OSError, DecodeError, MemoryError):
            self.is_lost = self.has_news = True
        return messages

    def _read_alike(self, octets: bytes, messages: list[list[bytes]]) -> bytes | None:
        """Receive large messages as long as they have the form of the previous one: two frames, and a first frame of
        equal length. ``octets`` are the first bytes of the next message. Returns the first bytes of a message with
        another form, or None after ``TURN`` bytes.

        ``read`` can receive such messages, too, but takes more steps for each."""
        receive, identity, amount, left = self._receive, self.identity, self._amount, TURN
        how = WHOLE if self.may_wait else NOW
        while len(octets) == amount:
            size, first, frames = _unpack(octets)
            size -= first
            if frames & ~ASK != PLAIN or first != amount - _HEADER_SIZE or not _LARGE <= size <= TURN:
                break
            if frames & ASK:
                self.asked = self.has_news = True
            head = octets[_HEADER_SIZE:]
            try:
                body = receive(size, how)
            except (BlockingIOError, InterruptedError):
                body = b""
            if len(body) == size:
                messages.append([identity, head, body])
            else:
                self.begun = head, first, PLAIN
                self._receive_rest(body, size, messages)
            left -= size
            if left <= 0 or self.is_lost:
                return None
            octets = receive(amount, NOW)
        return octets

    def _missing(self) -> int:
        """Number of bytes that are missing from the incomplete message or, if its length is not known yet, from its
        header."""
        if len(self._rest) < _HEADER_SIZE:
            return _HEADER_SIZE - len(self._rest) if self._rest else 0
        size, _, _ = _unpack(self._rest)
        return int(size) + _HEADER_SIZE - len(self._rest)

    def _cut(self, octets: bytes, messages: list[list[bytes]]) -> None:
        at, end, identity = 0, len(octets), self.identity
        while end - at >= _HEADER_SIZE:
            size, first, frames = _unpack(octets, at)
            begin = at + _HEADER_SIZE
            if frames == ACKNOWLEDGEMENT:
                self.confirmed_now, self.has_news = size, True
                at = begin
                continue
            if frames & ASK:
                self.asked = self.has_news = True
                frames ^= ASK
            stop = begin + size
            if stop > end:
                if size >= _LARGE and end - begin >= first:
                    self._rest = b""
                    self._begin_large(octets[begin:], size, first, frames, messages)
                    return
                break
            if frames == 2 and first <= size:
                middle = begin + first
                messages.append([identity, octets[begin:middle], octets[middle:stop]])
            else:
                messages.append([identity, *split_frames(octets[begin:stop], first, frames)])
            at = stop
        self._rest = octets[at:]

    def _begin_large(self, arrived: bytes, size: int, first: int, frames: int, messages: list[list[bytes]]) -> None:
        """Receive a large message of which only the beginning has arrived. If the message has two frames, the second
        frame gets memory of its own, so that it need not be copied again."""
        if size > self._longest:
            raise DecodeError("a message on a direct connection is too long")
        head = arrived[:first] if frames == 2 else b""
        self.begun = head, first, frames
        self._receive_body(arrived[len(head) :], size - len(head), messages)

    def _receive_body(self, arrived: bytes, size: int, messages: list[list[bytes]]) -> None:
        """Begin to receive the ``size`` bytes that follow ``begun``. ``arrived`` contains the first of them."""
        if not arrived and size <= TURN:
            # ``recv`` is faster here than ``recv_into``, which needs a buffer full of zeros: filling it takes as long
            # as a copy
            try:
                arrived = self._receive(size, WHOLE if self.may_wait else NOW)
            except (BlockingIOError, InterruptedError):
                pass
            if len(arrived) == size:
                self._finish_large(arrived, messages)
                return
        self._receive_rest(arrived, size, messages)

    def _receive_rest(self, arrived: bytes, size: int, messages: list[list[bytes]]) -> None:
        """Receive the rest of a large message, as far as it has arrived. ``begun`` already has the first part of the
        message. ``size`` bytes follow that part; ``arrived`` contains the first of them."""
        self._incoming = BytesIO(bytes(size))
        view = self._incoming.getbuffer()
        view[: len(arrived)] = arrived
        self._view = view[len(arrived) :]
        view.release()
        self._receive_large(messages)

    def _receive_large(self, messages: list[list[bytes]]) -> None:
        assert self._view is not None
        assert self._incoming is not None
        left = TURN
        while self._view and left > 0:
            count = self._stream.recv_into(self._view, 0, NOW)
            if not count:
                self.is_lost = self.has_news = True
                return
            left -= count
            rest = self._view[count:]
            self._view.release()
            self._view = rest
        if not self._view:
            self._view.release()
            body = self._incoming.getvalue()  # does not copy
            self._incoming = self._view = None
            self._finish_large(body, messages)

    def _finish_large(self, body: bytes, messages: list[list[bytes]]) -> None:
        head, first, frames = self.begun
        self.begun = None
        self._amount = _HEADER_SIZE + len(head)
        found = [head, body] if frames == 2 else split_frames(body, first, frames)
        messages.append([self.identity, *found])
