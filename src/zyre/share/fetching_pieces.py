"""Fetches pieces of large files from the other nodes that share a folder.

It reuses the data connections and the request window of ``zyre.files``, so that the pieces do not delay the program's
messages.
"""

from __future__ import annotations

import threading
import time
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.core.peers.recent_peers import RecentPeers
from zyre.errors import DecodeError, RequestTimeout
from zyre.files.data_connection import DataConnections
from zyre.files.window import Window
from zyre.files.wire import CHANGED, ENDED, Message
from zyre.share.wire import PIECE, piece_digest

if TYPE_CHECKING:
    from zyre.files.own_node import OwnNode
    from zyre.identity import PeerId
    from zyre.share.own_node import Members
    from zyre.share.versions import Version

__all__ = ["PieceFetcher"]

#: A broken connection can lose requests without an error, so a request is sent up to this many times if it times out.
_MAX_REQUEST_ATTEMPTS: Final = 4


class PieceFetcher:
    """Fetches pieces of large files from peers. ``members`` gives access to the other nodes that share the folder, and
    ``files`` is the node interface of the file transfer service.
    """

    def __init__(self, members: Members, files: OwnNode) -> None:
        self._members, self._files = members, files
        self._connections = DataConnections(files, members.group)
        self._guard = threading.Lock()
        self._windows: RecentPeers[Window] = RecentPeers()

    def fetch(self, peer: PeerId, version: Version, number: int) -> tuple[bytes, bytes] | None:
        """Return the digest of a piece, and the piece. Returns None if the peer does not have the file. Raises
        CallError, NodeStopped."""
        offset = number * PIECE
        try:
            data = self.read(peer, version, offset, min(PIECE, version.size - offset))
        except LookupError, DecodeError:
            return None
        return piece_digest(data), data

    def read(self, peer: PeerId, version: Version, offset: int, length: int) -> bytes:
        """Return a part of a file. Raises CallError, NodeStopped, DecodeError, and the errors of ``_read``."""
        window, is_new = self._window(peer)
        fetch = partial(self._read, peer, window, version.digest)
        if is_new and not window.delay_control.is_short:
            fetch(0, 0)  # an empty request measures the round-trip time, before data fill the link's queues
        return window.read(fetch, offset, length)

    def is_fast(self, peer: PeerId) -> bool:
        """Whether the link to a peer is so fast that fetching a whole piece is quicker than a delta transfer."""
        return self._connections.decompressor.is_fast(peer)

    def _window(self, peer: PeerId) -> tuple[Window, bool]:
        """Return the window for a peer, and whether it is new."""
        with self._guard:
            if is_new := peer not in self._windows:
                can_split = not self._files.is_near(peer)
                self._windows[peer] = Window(time.monotonic(), self._files.has_messages, can_split=can_split)
            return self._windows[peer], is_new

    def _read(self, peer: PeerId, window: Window, digest: str, offset: int, length: int) -> tuple[bytes, ...]:
        """Request a part of a file, and return the reply. Raises LookupError if the peer does not have the file, or
        does not share the folder any more."""
        exchange = partial(
            self._connections.exchange,
            peer,
            Message("read", self._members.group, content=digest, offset=offset, length=length),
            delay_control=window.delay_control,
        )
        for attempt in range(_MAX_REQUEST_ATTEMPTS):
            try:
                reply = window.limit(exchange, attempt)
                break
            except RequestTimeout:
                if attempt + 1 == _MAX_REQUEST_ATTEMPTS:
                    raise
        if reply[0] in (CHANGED, ENDED):
            raise LookupError("the peer does not have this file")
        return reply

    def close(self) -> None:
        """Close all data connections. Requests that are in flight on them are retransmitted as ordinary messages."""
        self._connections.close()
