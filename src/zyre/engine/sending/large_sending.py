"""Prepares large messages for direct connections, in the sending thread, which holds the node's lock."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from zyre.core.node import NodeMachine
from zyre.core.peers.peer import PeerRecord
from zyre.engine.direct.connection import PUSH_TIMEOUT, Connection
from zyre.engine.direct.links import DirectLinks
from zyre.engine.direct.states import FULL
from zyre.engine.direct.streams import Buffer
from zyre.engine.sending.waiting_senders import FullLinks
from zyre.identity import NOBODY, PeerId
from zyre.large_content import LARGE_FROM
from zyre.wire.bundle import Content

if TYPE_CHECKING:
    from zyre.engine.memory.channel import Channel

__all__ = ["LargeSending"]

#: Number of batches for which the limits must have room, so that sender and receiver work at the same time.
_BATCHES: Final = 4


def _must_wait(connection: Connection, is_flood: bool) -> bool:
    """Whether the next acknowledgements probably let a message leave at once. A flood through shared memory also lets
    its queue run empty, unless the reader stands still: a full queue would cost it a second copy of each batch."""
    if connection.is_crowded:
        return True
    shares = connection.channel is not None and connection.channel.shares
    return is_flood and shares and connection.window is FULL and connection.confirmed != connection.stalled_at


class LargeSending:
    """The receivers of a message are the members of ``group``, or ``peer`` if that is empty. ``read`` is
    ``InboxReader.read_for_sender``."""

    def __init__(
        self,
        lock: threading.Lock,
        machine: NodeMachine,
        links: DirectLinks,
        full_links: FullLinks,
        read: Callable[[float], bool],
    ) -> None:
        self.links = links
        self._lock = lock
        self._machine = machine
        self._full_links = full_links
        self._read = read

    def _receivers(self, peer: PeerId, group: str) -> Sequence[PeerRecord]:
        if group:
            return tuple(self._machine.outgoing.members(group))
        record = self._machine.directory.by_id.get(peer)
        return () if record is None else (record,)

    # -- shared memory ---------------------------------------------------------------------------------------------

    def _audience(self, receivers: Sequence[PeerRecord]) -> tuple[Channel, ...]:
        channels = []
        for record in receivers:
            connection = self.links.connections.get(record.link)
            if connection is not None and connection.channel is not None and connection.channel.shares:
                channels.append(connection.channel)
        return tuple(channels)

    def takes_batch(self, peer: PeerId, group: str, size: int, largest: int) -> bool:
        """Whether a batch of about ``size`` bytes, with messages of up to ``largest``, would reach all receivers
        through shared memory, within the limits."""
        receivers, limits = self._unpaced(peer, group), self.links.limits
        if min(limits.link_bytes, limits.shared_bytes) < _BATCHES * size or limits.chunk_window < largest:
            return False
        if group and self._machine.overlay.is_running:  # a large cluster might relay the batch
            return False
        return 0 < len(receivers) == len(self._audience(receivers))

    def join(self, peer: PeerId, group: str, parts: Sequence[Buffer], room: int = 0) -> Buffer:
        """Make a frame that never changes: in shared memory if it is large and a receiver can read it there. Its slot
        has at least ``room`` bytes, so that half-filled batches need no memory of their own."""
        memory, size = self.links.memory, sum(map(len, parts))
        if memory is None or size < LARGE_FROM or not (audience := self._audience(self._receivers(peer, group))):
            return b"".join(parts)
        return memory.write(audience, parts, max(size, room)) or b"".join(parts)

    def share(self, group: str, content: Content) -> Content:
        """Write the large frames of a shout into shared memory, if several connections would each do that."""
        members = self._receivers(NOBODY, group)
        if len(members) < 2 or len(self._audience(members)) < 2:
            return content
        frames: list[Any] = [self.join(NOBODY, group, (frame,)) if type(frame) is bytes else frame for frame in content]
        return tuple(frames)

    # -- waiting ---------------------------------------------------------------------------------------------------

    def _unpaced(self, peer: PeerId, group: str) -> Sequence[PeerRecord]:
        """The receivers, without those that want only the newest message. A sender never waits for these."""
        if group in self._machine.outgoing.live:
            return ()
        receivers, paced = self._receivers(peer, group), self._machine.outgoing.paced.get(group)
        return [record for record in receivers if record.peer not in paced] if paced else receivers

    def await_room(self, peer: PeerId, group: str, *, is_flood: bool) -> list[Connection]:
        """Take the receivers' acknowledgements, wait up to ``PUSH_TIMEOUT`` seconds until their connections accept a
        message, and return these connections. The lock is released during the wait.

        Without the wait, the message would go into a queue from which the background thread sends, and the two threads
        would compete for Python's interpreter lock. Outside of a flood, that thread has time for acknowledgements."""
        connections, deadline = [], 0.0
        for record in self._unpaced(peer, group):
            connection = self.links.connections.get(record.link)
            if connection is None:
                continue
            connections.append(connection)
            if record.shedding or record.shedding_large:
                continue
            if _must_wait(connection, is_flood):
                deadline = deadline or time.monotonic() + PUSH_TIMEOUT
                self._wait(connection, is_flood, deadline)
            elif is_flood and connection.has_asked and not deadline:
                deadline = time.monotonic() + PUSH_TIMEOUT
                self.read(0.0)
            connection.has_asked = False
        return connections

    def _wait(self, connection: Connection, is_flood: bool, deadline: float) -> None:
        while _must_wait(connection, is_flood):
            if (left := deadline - time.monotonic()) <= 0:
                connection.stalled_at = connection.confirmed
                return
            connection.is_awaited = True
            if not self.read(left) and _must_wait(connection, is_flood):
                self._full_links.wait(left)

    def read_from(self, peer: PeerId, seconds: float) -> bool:
        """Like ``read``, if the peer has a direct connection. Room in ZeroMQ would not end the wait."""
        record = self._machine.directory.by_id.get(peer)
        return record is not None and record.direct is not None and record.direct.sends and self.read(seconds)

    def read(self, seconds: float) -> bool:
        """Read the node's sockets once, without the lock. Returns False at once if another thread must do that."""
        self._lock.release()
        try:
            return self._read(seconds)
        finally:
            self._lock.acquire()
