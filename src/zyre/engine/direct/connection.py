"""One direct connection: encodes outgoing messages, and keeps them until the peer acknowledges them.

The unacknowledged messages form a send window, which provides flow control. They are also a retransmission buffer: if
the connection breaks, they are sent again over ZeroMQ. Acknowledgements are cumulative, and the sender requests them
with the flag ASK.

``ByteWriter`` and ``MessageReader`` move the bytes. The states of all three classes are defined in ``states.py``.
"""

from __future__ import annotations

import socket
import threading
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from itertools import chain
from typing import TYPE_CHECKING, Final

from zyre.engine.direct.byte_writer import ByteWriter
from zyre.engine.direct.message_reader import MIN_LARGE_MESSAGE_BYTES, PLAIN, MessageReader
from zyre.engine.direct.states import ACCEPTING, CLOSED, FULL, UNWATCHED, WATCHED, ConnectionState, Window
from zyre.engine.direct.streams import IS_LINUX, is_unix, unsent_in_kernel
from zyre.wire import chunk, zre
from zyre.wire.direct_stream import ACKNOWLEDGEMENT, ASK, HEADER, TWO_SIZES, encode

if TYPE_CHECKING:
    from zyre.engine.memory.channel import Channel

__all__ = ["PUSH_TIMEOUT", "Connection"]

#: Seconds that ``push`` blocks while the peer reads nothing. After that, the engine's thread writes the rest.
PUSH_TIMEOUT: Final = 0.01
#: A stopping node waits until its connections have sent their data, but not for a connection with at most this many
#: unacknowledged bytes. Otherwise a few heartbeats to an unreachable peer would delay ``stop`` for its whole timeout.
#: These bytes still get a short time to arrive after the node's goodbye; see ``lingering.py``.
_MAX_UNDRAINED_BYTES: Final = 65536
_HEADER_SIZE: Final = HEADER.size
_WHOLE: Final = zre.pack_beginning(chunk.WHOLE)
#: The beginning of a request or a reply; see ``zyre.requests.wire``.
_CALL: Final = b"ZYC\x01"
_pack: Final = HEADER.pack


class Connection:
    """A direct connection to a peer, alongside the ZeroMQ connection with the number ``link``.

    All methods except ``push`` are called with the node's lock held. ``limits`` is the size of the send window: the
    maximum number of unacknowledged messages, and of their bytes. ``on_unsent`` is called when the socket's buffer is
    full and bytes must be written later.
    """

    __slots__ = (
        "_ask_at", "_unacked_bytes", "_unacked", "_max_unacked_bytes", "_max_unacked_messages", "_on_unsent",
        "ask_after", "channel", "acked", "has_requested_ack", "is_awaited", "state", "link", "reader", "received",
        "socket", "window", "writer", "_whole_bytes", "stalled_at", "_asked_up_to", "_ask_every", "lingers",
    )  # fmt: skip

    def __init__(
        self,
        link: int,
        connected: socket.socket,
        writer: ByteWriter,
        reader: MessageReader,
        limits: tuple[int, int],
        on_unsent: Callable[[Connection], object],
    ) -> None:
        self.link, self.socket = link, connected
        self.writer, self.reader = writer, reader
        self._on_unsent = on_unsent
        self.channel: Channel | None = None
        """Moves large frames through shared memory, if both nodes can use that."""
        self.state: ConnectionState = UNWATCHED
        self.window: Window = ACCEPTING
        self.lingers = False
        """Whether ``close`` shuts down only our direction, and leaves the socket open for reading; see
        ``lingering.py``.
        """
        self.received = 0
        """Number of received messages that were passed to the node's protocol code."""
        self.acked = 0
        """Number of sent messages that the peer has acknowledged, and that we have discarded."""
        self.has_requested_ack = False
        """Whether we have requested an acknowledgement since a sender of large messages last reset this flag."""
        self._asked_up_to = 0
        """The value of ``sent`` when we last requested an acknowledgement."""
        self.is_awaited = False
        """Whether a sender is waiting for acknowledgements, and must be woken when ``is_at_byte_limit`` becomes
        false.
        """
        self.stalled_at = -1
        """The value of ``acked`` when a sender last timed out waiting for acknowledgements. As long as the two are
        equal, the peer counts as stalled.
        """
        self._unacked: deque[Sequence[bytes]] = deque()
        self._unacked_bytes = 0
        """Total size of the unacknowledged messages."""
        self._whole_bytes = 0
        """How many of the unacknowledged bytes belong to WHOLE messages, which are large messages sent in one piece.

        The protocol code limits those itself, so they don't count towards our window. If they did, one of them could
        fill the window and block heartbeats and votes.
        """
        self._max_unacked_messages, self._max_unacked_bytes = limits
        self.ask_after = self._max_unacked_messages // 4
        """Countdown of messages until we request the next acknowledgement. The message that fills the window always
        requests one.
        """
        # Only Linux shows how many bytes the kernel hasn't sent yet. Elsewhere ``has_unsent`` relies on
        # acknowledgements, so we request them more often.
        self._ask_every = (
            self._max_unacked_bytes // 4 if IS_LINUX else min(self._max_unacked_bytes // 4, _MAX_UNDRAINED_BYTES)
        )
        self._ask_at = self._ask_every
        """We request an acknowledgement when ``_unacked_bytes`` reaches this value."""

    def __del__(self) -> None:
        # Close the socket only when no thread refers to this object any more. Until then, one may still be using the
        # descriptor.
        self.socket.close()

    def fileno(self) -> int:
        return self.socket.fileno()

    @property
    def is_open(self) -> bool:
        return self.state is not CLOSED

    def watch(self) -> None:
        """Record that this connection is now watched for incoming messages. From now on, senders must not read
        acknowledgements from it themselves: only the thread that reads all of the node's sockets may read.
        """
        self.state = self.state.to(WATCHED)

    def prepare_close(self) -> None:
        """Prepare to close the connection: write the unsent bytes, and discard received ones. If a socket is closed
        with unread bytes, the kernel resets the connection, and the peer may lose the last messages."""
        self.writer.flush()
        self.reader.discard_unread()

    def close(self) -> None:
        """End the connection. This also wakes a thread in ``push``."""
        self.state = self.state.to(CLOSED)
        try:
            self.socket.shutdown(socket.SHUT_WR if self.lingers else socket.SHUT_RDWR)
        except OSError:  # the peer has already closed the connection
            pass

    # -- sending ---------------------------------------------------------------------------------------------------

    @property
    def is_at_byte_limit(self) -> bool:
        """Whether the send window has reached its limit in bytes, but ``send`` hasn't refused a message yet. A sender
        can then wait briefly, because the next acknowledgement will probably open the window.
        """
        return self._unacked_bytes >= self._max_unacked_bytes and self.state is WATCHED and self.window is ACCEPTING

    @property
    def sent(self) -> int:
        """Number of messages that ``send`` has accepted."""
        return self.acked + len(self._unacked)

    @property
    def has_unacked(self) -> bool:
        return bool(self._unacked)

    @property
    def has_unsent(self) -> bool:
        """Whether closing the connection now could lose messages.

        If any byte, such as an acknowledgement, arrives at a closed TCP socket, the kernel resets the connection and
        drops whatever it hasn't sent yet.
        """
        if self.writer.unsent:
            return True
        if self._unacked_bytes <= _MAX_UNDRAINED_BYTES or is_unix(self.socket):
            return False
        if (unsent := unsent_in_kernel(self.socket)) is not None:
            return unsent > 0
        return self.state is WATCHED and self.reader.acked < self._asked_up_to

    def send(self, frames: Sequence[bytes]) -> bool:
        """Send a message. Returns False if the send window is full, in messages or in bytes."""
        self.ask_after -= 1
        if self.ask_after > 0 and len(frames) == 2:
            first, content = frames
            size = len(first) + len(content)
            total = self._unacked_bytes + size
            if total < self._ask_at and size < MIN_LARGE_MESSAGE_BYTES:  # true for most messages
                self._unacked.append(frames)
                self._unacked_bytes = total
                return self.writer.write(_pack(size, len(first), PLAIN) + first + content) or self._write_later()
        return self._send_slow_path(frames)

    def _send_slow_path(self, frames: Sequence[bytes]) -> bool:
        """The slow path of ``send``: check the window, request an acknowledgement if one is due, and encode a message
        of any shape.
        """
        unacked = self._unacked
        if (
            self._unacked_bytes - self._whole_bytes >= self._max_unacked_bytes
            or len(unacked) >= self._max_unacked_messages
        ) and (self.state is not UNWATCHED or not self._read_acks()):
            self.window = self.window.to(FULL)
            return False
        size = 0
        for frame in frames:
            size += len(frame)
        unacked.append(frames)
        self._unacked_bytes += size
        if frames[0].startswith(_WHOLE):
            self._whole_bytes += size
        ask = 0
        if self.ask_after <= 0 or self._unacked_bytes >= self._ask_at:
            ask, self.has_requested_ack = ASK, True
            self._asked_up_to = self.sent
            self.ask_after = min(self._max_unacked_messages // 4, self._max_unacked_messages - len(unacked))
            self._ask_at = min(self._unacked_bytes + self._ask_every, self._max_unacked_bytes)
        if (
            size >= MIN_LARGE_MESSAGE_BYTES
            and self.channel is not None
            and (references := self.channel.encode(frames, ask))
        ):
            data = references
        elif len(frames) == 2:
            first, content = frames
            data = _pack(size, len(first), 2 | ask) + first
            if size >= MIN_LARGE_MESSAGE_BYTES:
                return self.writer.write_large([data, content], size + _HEADER_SIZE) or self._write_later()
            data += content
        elif len(frames) == 3 and size < MIN_LARGE_MESSAGE_BYTES:  # messages of services have three frames
            first, mark, content = frames
            head = _pack(size + TWO_SIZES.size, len(first), 3 | ask)
            data = b"".join((head, first, TWO_SIZES.pack(len(mark), len(content)), mark, content))
            if self.writer.cork and mark.startswith(_CALL):
                return self.writer.hold(data) or self._write_later()
        elif size >= MIN_LARGE_MESSAGE_BYTES:
            pieces = [encode(frames, ask), *frames[1:]]
            return self.writer.write_large(pieces, sum(map(len, pieces))) or self._write_later()
        else:
            data = encode(frames, ask) + b"".join(frames[1:])
        return self.writer.write(data) or self._write_later()

    def write(self, notice: bytes) -> None:
        """Write a control notice. Unlike a message, it isn't counted, acknowledged or retransmitted."""
        if not self.writer.write(notice):
            self._on_unsent(self)

    def _write_later(self) -> bool:
        """Arrange for the unsent bytes to be written later. Returns True, so that ``send`` reports the message as
        accepted.
        """
        self._on_unsent(self)
        return True

    def push(self, lock: threading.Lock, deadline: float) -> bool:
        """Write the rest of a large message while the connection is open; see ``ByteWriter.push``."""
        return self.writer.push(lock, deadline, lambda: self.state is not CLOSED)

    # -- acknowledgements ------------------------------------------------------------------------------------------

    def _read_acks(self) -> bool:
        """Read pending acknowledgements in the sending thread, while no other thread reads this connection yet. Returns
        whether the send window has space now.

        We stop at the peer's first message. It must stay in the socket, or it could overtake earlier messages that the
        peer has sent over ZeroMQ.
        """
        try:
            while self.reader.take_ack():
                pass
        except OSError:
            # Either nothing more has arrived, or the connection has ended. A later ``read`` will notice the latter.
            pass
        self.process_acks()
        return (
            self._unacked_bytes - self._whole_bytes < self._max_unacked_bytes
            and len(self._unacked) < self._max_unacked_messages
        )

    def acknowledge(self) -> None:
        """Send a cumulative acknowledgement, which carries the total number of messages that we have received."""
        returns = b"" if self.channel is None else self.channel.encode_returns()
        self.writer.unsent.append(_pack(self.received, 0, ACKNOWLEDGEMENT) + returns)
        if not self.writer.flush():
            self._on_unsent(self)

    def process_acks(self) -> bool:
        """Discard acknowledged messages. Returns True if this reopens a full window, which happens when it is half
        empty.
        """
        self._forget_up_to(self.reader.acked)
        limited = self._unacked_bytes - self._whole_bytes
        if (
            self.window is FULL
            and len(self._unacked) <= self._max_unacked_messages // 2
            and limited <= self._max_unacked_bytes // 2
        ):
            self.window = self.window.to(ACCEPTING)
            return True
        return False

    def take_back(self, received: int) -> Sequence[Sequence[bytes]]:
        """Return the messages that the peer hasn't received, for retransmission over ZeroMQ. ``received`` is the
        total number of messages that did reach the peer.
        """
        self._forget_up_to(received)
        return tuple(self._unacked)

    def _forget_up_to(self, received: int) -> None:
        unacked = self._unacked
        messages = [unacked.popleft() for _ in range(min(received - self.acked, len(unacked)))]
        size = _size_of(messages)
        if self._whole_bytes:
            self._whole_bytes -= _size_of(frames for frames in messages if frames[0].startswith(_WHOLE))
        self._unacked_bytes -= size
        self._ask_at -= size
        self.acked += len(messages)


def _size_of(messages: Iterable[Sequence[bytes]]) -> int:
    return sum(map(len, chain.from_iterable(messages)))
