"""Finds out which peer has lost its connection to the node.

When a connection is closed, libzmq reports only its file descriptor. But each received message also tells the
descriptor of its connection. So this module remembers the descriptor of each peer. One monitor socket gets libzmq's
reports for all peers.
"""

from __future__ import annotations

import itertools
import struct
from typing import Final

import zmq

from zyre.core.effects import LinkLost
from zyre.engine.context import close_bare, new_bare
from zyre.engine.transport.tcp_options import end_connection, inode_of

__all__ = ["Connections"]

_EVENT = struct.Struct("=hi")
#: Largest number of libzmq's reports that may wait in the queue of the monitor socket. A full queue would block
#: libzmq's I/O thread, and so all nodes of the process.
_MAX_PENDING_REPORTS = 100_000

_UNKNOWN: Final[tuple[bytes, int]] = b"", 0
_SRCFD: Final = int(zmq.SRCFD)

_numbers = itertools.count(1)


class Connections:
    """The connections by which peers send messages to one node.

    The thread that reads the node's socket calls ``note``. The engine's background thread calls the other methods.
    """

    def __init__(self, inbox: zmq.Socket[bytes], *, count_strangers: bool = False) -> None:
        self._inbox = inbox
        self._unidentified: set[int] | None = set() if count_strangers else None
        """File descriptors of connections on which the peer has not identified itself yet."""
        self._identified_early: set[int] = set()
        """File descriptors of new connections on which the peer identified itself before libzmq's report of the
        connection was read.
        """
        self._by_identity: dict[bytes, int] = {}
        self._by_descriptor: dict[int, tuple[bytes, int]] = {}
        """For each file descriptor, the peer's identity and the inode of the socket (0 if it is uncertain). Descriptors
        are reused, so the inode identifies the connection. Reading it takes 22 us, against 97 us for the addresses.
        """
        self._replaced: dict[int, int] = {}
        """Old connections, by file descriptor, with their inodes. Their peers now use newer connections."""
        self._overtaken: list[LinkLost] = []
        """Peers that have lost their connection, which we noticed because a message of another peer arrived on the same
        file descriptor. libzmq's own report of the closed connection hasn't been read yet.
        """
        endpoint = f"inproc://zyre-connections-{next(_numbers)}"
        events = zmq.EVENT_DISCONNECTED | (zmq.EVENT_ACCEPTED if count_strangers else 0)
        inbox.monitor(endpoint, events)
        self._events = new_bare(zmq.PAIR)
        self._events.set(zmq.LINGER, 0)
        self._events.set(zmq.RCVHWM, _MAX_PENDING_REPORTS)
        self._events.connect(endpoint)

    def fileno(self) -> int:
        """Return the file descriptor through which libzmq signals new reports. It is edge-triggered: libzmq doesn't
        signal again for reports that stay unread.
        """
        return int(self._events.get(zmq.FD))

    def note(self, identity: bytes, frame: zmq.Frame) -> None:
        """Remember by which connection a peer's message came. Connections within the process (inproc) are ignored,
        because they have no file descriptor.

        A descriptor may have been reused: peer A's message waits in the queue, for example while this process is
        suspended, A's connection is closed, and peer B's new connection gets the same descriptor. If messages of two
        peers name one descriptor, we can't be sure which peer has it now, so we don't store its inode, which keeps
        ``close_replaced`` from ever closing that connection.
        """
        try:
            descriptor = int(frame.get(_SRCFD))
        except zmq.ZMQError, TypeError, ValueError:
            return
        before = self._by_identity.get(identity)
        if descriptor < 0 or before == descriptor:
            return
        if before is not None:
            _, inode = self._by_descriptor.pop(before, _UNKNOWN)
            if inode:
                self._replaced[before] = inode
        former, _ = self._by_descriptor.get(descriptor, _UNKNOWN)
        if former:
            self._by_identity.pop(former, None)
            self._overtaken.append(LinkLost(former))
        self._by_identity[identity] = descriptor
        self._by_descriptor[descriptor] = identity, 0 if former else inode_of(descriptor)

    def close_replaced(self) -> None:
        """Close the old connections of peers that now use newer ones. Call this when no messages are waiting, because a
        waiting message may show that an old descriptor now belongs to another peer.
        """
        while self._replaced:
            descriptor, inode = self._replaced.popitem()
            if descriptor not in self._by_descriptor:
                end_connection(descriptor, inode)

    def take_lost(self, limit: int) -> tuple[list[LinkLost], bool]:
        """Return the peers that have lost their connection, and whether there may be more reports.

        If another peer got the file descriptor before the report was read, the result may name this new peer. This does
        no harm, because the node then only checks whether this peer still runs. Peers that have only replaced their
        connection by a newer one are left out.
        """
        lost, self._overtaken = self._overtaken, []
        for _ in range(limit):
            try:
                event = self._events.recv(zmq.NOBLOCK)
                self._events.recv(zmq.NOBLOCK)  # skip the second frame of the report, which has the address
            except zmq.Again:
                return lost, False
            kind, descriptor = _EVENT.unpack_from(event)
            if self._unidentified is not None and self._update_unidentified(self._unidentified, kind, descriptor):
                continue
            identity, _ = self._by_descriptor.pop(descriptor, _UNKNOWN)
            if identity:
                self._by_identity.pop(identity, None)
                lost.append(LinkLost(identity))
        return lost, True

    @property
    def strangers(self) -> int:
        """Number of connections on which the peer has not identified itself, including connections that are still being
        opened.
        """
        return len(self._unidentified or ())

    def mark_identified(self, frame: zmq.Frame) -> None:
        """Remember that the sender of this message has identified itself."""
        try:
            descriptor = int(frame.get(_SRCFD))
        except zmq.ZMQError, TypeError, ValueError:
            return
        if self._unidentified is not None and descriptor not in self._unidentified:
            self._identified_early.add(descriptor)
        elif self._unidentified is not None:
            self._unidentified.discard(descriptor)

    def _update_unidentified(self, strangers: set[int], kind: int, descriptor: int) -> bool:
        """Update ``strangers``, the set of connections on which the peer hasn't identified itself, for one event of the
        socket monitor. Returns True if the event reports an accepted connection. Otherwise it reports a closed one,
        which the caller still has to handle.
        """
        if kind != zmq.EVENT_ACCEPTED:
            strangers.discard(descriptor)
            self._identified_early.discard(descriptor)
            return False
        if descriptor in self._identified_early:
            self._identified_early.discard(descriptor)
        else:
            strangers.add(descriptor)
        return True

    def close(self) -> None:
        """Stop the monitor. Call this before the node's socket is closed."""
        if not self._inbox.closed:
            self._inbox.disable_monitor()
        close_bare(self._events, 0)
