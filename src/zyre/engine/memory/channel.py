"""Shared memory on one direct connection: negotiates its use, lends our slots to the peer, and returns the peer's.

A node sends OFFER when it first has a large frame. On receiving OFFER or READY, a node starts to accept file
descriptors, and replies with READY if it hasn't yet. Until both nodes have sent READY, frames go through the socket.
"""

from __future__ import annotations

from collections.abc import Sequence
from socket import socket
from typing import TYPE_CHECKING, Any, Final, Protocol

from zyre.engine.direct.byte_writer import ByteWriter
from zyre.engine.direct.message_reader import MessageReader
from zyre.engine.direct.states import WATCHED, ConnectionState
from zyre.engine.direct.streams import Buffer
from zyre.engine.memory.borrower import Borrower
from zyre.engine.memory.descriptor_stream import DescriptorStream
from zyre.engine.memory.pool import Segment, Slot, slot_of
from zyre.errors import DecodeError
from zyre.large_content import LARGE_FROM
from zyre.wire import direct_stream as wire
from zyre.wire import zre
from zyre.wire.bundle import BUNDLE
from zyre.wire.direct_stream import Reference, encode_notice
from zyre.wire.lossless import has_many

if TYPE_CHECKING:
    from zyre.engine.memory.shared_memory import SharedMemory

__all__ = ["Carrier", "Channel"]

_BUNDLE_PREFIX: Final = zre.pack_beginning(BUNDLE)


class Carrier(Protocol):
    """The part of a direct connection that a channel uses."""

    link: int
    state: ConnectionState
    socket: socket
    reader: MessageReader
    writer: ByteWriter
    channel: Channel | None

    def write(self, notice: bytes) -> None: ...


class Channel:
    """The shared-memory state of one direct connection.

    ``take`` is called without the node's lock, by the thread that reads the sockets. All other methods need the lock.
    """

    def __init__(self, memory: SharedMemory, connection: Carrier, borrower: Borrower) -> None:
        self.connection = connection
        self.shares = False
        """Whether this node sends large frames in shared memory."""
        self._memory = memory
        self._borrower = borrower
        self._stream = DescriptorStream(connection.socket, memory.pause)
        self._has_offered = self._takes_descriptors = self._is_ready = self._is_peer_ready = False
        self._count = 0
        """Number of references sent so far. Both ends number the loans of slots by counting references, so this is also
        the number of the latest loan.
        """
        self._lent: dict[int, tuple[Segment, Buffer]] = {}
        """The frames that the peer may still be reading, by loan number. Holding them here keeps their slots from being
        reused.
        """
        self._returned: list[int] = []

    def update(self) -> bool:
        """Send READY if the peer has begun to negotiate shared memory and we can use it, too. Then update ``shares``,
        which says whether we send large frames through shared memory, and return whether it has changed.
        """
        if self._takes_descriptors and not self._is_ready and self._memory.is_usable():
            self._is_ready = True
            self.connection.writer.use(self._stream)
            self.connection.write(encode_notice(wire.READY))
        shared, self.shares = self.shares, self._is_ready and self._is_peer_ready and not self._memory.is_paused
        return shared != self.shares

    def close(self) -> None:
        """Stop using shared memory on this connection. Views that either program still holds remain valid."""
        self.shares = False
        self.connection.channel = self.connection.reader.take_shared = None
        self._memory.pool.retire_for(self)
        self._borrower.segments.clear()
        self._stream.unsent.clear()

    # -- sending ---------------------------------------------------------------------------------------------------

    def encode(self, frames: Sequence[bytes], ask: int) -> bytes | None:
        """Put the large frames of a message into shared memory, and return the encoded message with references to them.

        Returns None if the whole message has to go through the socket instead.
        """
        if not self.shares:
            self._offer(frames[0])
            return None
        placed = [self._place(frame) if len(frame) >= LARGE_FROM else frame for frame in frames[1:]]
        # Look up the slots only after all frames are in shared memory. If the pool is full, making space for a later
        # frame can evict the segment that holds an earlier one, which must then go through the socket.
        slots = list(map(self._slot_for_peer, placed))
        size = len(frames[0])
        for frame, slot in zip(placed, slots, strict=True):
            size += wire.REFERENCE_SIZE + (0 if slot else len(frame))
        if size > wire.MAX_SHARED_MESSAGE_BYTES:
            return None
        return wire.encode_shared(frames[0], list(map(self._lend, placed, slots)), ask)

    def _offer(self, first: bytes) -> None:
        """Offer shared memory to the peer, if we haven't yet, because we are sending a large message. ``first`` is its
        first frame. A message that is large only because it bundles many small ones causes no offer.
        """
        if self._has_offered or self.connection.state is not WATCHED:
            return
        if first.startswith(_BUNDLE_PREFIX) or has_many(first):
            return
        if self._memory.is_usable():
            self._has_offered = True
            self.connection.write(encode_notice(wire.OFFER))

    def _place(self, frame: Buffer) -> Buffer:
        if self._slot_for_peer(frame) is not None:
            return frame
        return self._memory.write((self,), (frame,), len(frame)) or frame

    def _slot_for_peer(self, frame: Buffer) -> Slot | None:
        """The slot of a frame, if it is in shared memory that the peer may read."""
        slot = slot_of(frame)
        return slot if slot and slot.segment.size_class and self in slot.segment.size_class.audience else None

    def _lend(self, frame: Buffer, slot: Slot | None) -> Buffer | Reference:
        if slot is None:
            return frame
        segment = slot.segment
        if self in segment.descriptors:
            self._stream.unsent.append(segment.descriptors.pop(self))
            self.connection.write(encode_notice(wire.SEGMENT, segment.number, segment.slot_size, segment.slots))
        self._count += 1
        self._lent[self._count] = segment, frame
        return segment.number, slot.number, len(frame)

    def forget(self, segment: Segment) -> None:
        self._lent = {loan: lent for loan, lent in self._lent.items() if lent[0] is not segment}
        if self.connection.channel is self:
            # Tell the peer to unmap the segment, and request an acknowledgement. We keep each sent message until it is
            # acknowledged, and messages that refer to the segment would keep it in memory.
            self.connection.write(encode_notice(wire.FORGET | wire.ASK, segment.number))

    def settle(self) -> None:
        """Free the slots that the peer has returned."""
        for loan in self._returned:
            lent = self._lent.pop(loan & ~wire.INHERITED, None)
            if lent is not None and loan & wire.INHERITED:
                self._memory.pool.retire(lent[0])
        self._returned.clear()

    # -- receiving -------------------------------------------------------------------------------------------------

    def take(self, kind: int, body: bytes, first: int) -> list[Any] | None:
        """Decode a message in shared memory and return its frames, or process a control notice and return None.

        Raises DecodeError or OSError, either of which ends the connection.
        """
        try:
            if kind == wire.SHARED_MESSAGE:
                return self._borrower.message(body, first)
            self._on_notice(kind, body)
        except DecodeError:
            raise
        except Exception as error:
            self._memory.pause(error)
            # Raise an error that ends the connection, instead of the original one. mmap can fail with EAGAIN if the
            # process locks its memory, and our caller would mistake EAGAIN for "no data yet".
            raise ConnectionAbortedError from error
        return None

    def _on_notice(self, kind: int, body: bytes) -> None:
        match kind, wire.decode_notice(body):
            case wire.RETURN, loans:
                self._returned += loans
            case ((wire.OFFER | wire.READY), ()):
                self.connection.reader.use(self._stream)
                self._takes_descriptors = True
                self._is_peer_ready |= kind == wire.READY
            case wire.SEGMENT, (number, slot_size, slots) if self._stream.received:
                self._borrower.add_segment(self._stream.received.popleft(), number, slot_size, slots)
            case wire.FORGET, (number,):
                self._borrower.segments.pop(number, None)
            case _:
                raise DecodeError("a notice about shared memory is malformed")

    def encode_returns(self) -> bytes:
        """Encode the notice that returns the slots that we have finished with. It is sent along with an
        acknowledgement.
        """
        returned = self._borrower.take_returned(wire.MAX_SHARED_MESSAGE_BYTES // 8)
        return encode_notice(wire.RETURN, *returned) if returned else b""
