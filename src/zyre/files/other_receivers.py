"""Fetches pieces from the other receivers of a transfer to a group.

Normally the sender says which receiver to ask for a piece. If the sender disappears, this node asks all other receivers
which pieces they have. To be able to verify those pieces, it regularly asks the sender for the digests of all pieces
that any receiver has got.
"""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from zyre.errors import CallError, DecodeError
from zyre.files.checksums import is_intact
from zyre.files.data_connection import DataConnections
from zyre.files.own_node import OwnNode
from zyre.files.pieces import Digests
from zyre.files.swarm import Share
from zyre.files.values import Offer
from zyre.files.wire import Message, decode_news, decode_ranges
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.files.packs import InPieces

__all__ = ["Neighbors"]

#: Shortest timeout in seconds for a piece from another receiver.
_MIN_PIECE_TIMEOUT: Final = 10.0
#: Seconds between two ``news`` requests, which ask the sender for new digests and for the list of receivers. If the
#: sender disappears, this node lacks the digests of the pieces that were sent after the last such request.
_DIGEST_POLL_INTERVAL: Final = 0.5


class Neighbors:
    """The other receivers of one transfer. Its methods may be called from any thread."""

    def __init__(self, own_node: OwnNode, offer: Offer, connections: DataConnections) -> None:
        self._own_node = own_node
        self._connections = connections
        self._transfer, self._group = offer.transfer, offer.group
        self._guard = threading.Lock()
        self._others: tuple[PeerId, ...] = ()
        self._avoided: set[PeerId] = set()
        """Receivers that did not send a requested piece, or sent wrong data."""
        self._digests: dict[tuple[int, int], Digests] = {}
        """For each file, the digests of its pieces that the sender has reported. The key has the number of the sender's
        list of files, and the number of the file in this list."""
        self._reported_counts: dict[tuple[int, int], int] = {}
        """For each file, the number of digests that the sender has sent in its replies to ``news``."""
        self._next_poll_at = 0.0
        self._fetching: set[tuple[int, int, int]] = set()

    @property
    def _timeout(self) -> float:
        return self._connections.adaptive_timeout.timeout(_MIN_PIECE_TIMEOUT)

    def _may_ask(self, peer: PeerId) -> bool:
        """Whether to fetch pieces from another receiver. The sender may admit computers that this node does not."""
        return peer not in self._avoided and self._own_node.admits_to_files(peer, self._group)

    def digests(self, list_number: int, number: int, file: InPieces) -> Digests:
        """Return the known digests of the pieces of a file. ``list_number`` identifies the version of the sender's file
        list, and ``number`` is the file's position in that list.
        """
        with self._guard:
            return self._digests.setdefault((list_number, number), Digests(file.pieces.count))

    # -- while the sender is there ----------------------------------------------------------------------------------

    def news_request(self, list_number: int, number: int) -> int | None:
        """If it is time to ask the sender for new digests, return how many digests of this file we already have from
        it, so that the request can skip them.

        Otherwise return None.
        """
        now = time.monotonic()
        with self._guard:
            if now < self._next_poll_at:
                return None
            self._next_poll_at = now + _DIGEST_POLL_INTERVAL
            return self._reported_counts.get((list_number, number), 0)

    def take_news(self, list_number: int, number: int, known: int, file: InPieces, reply: tuple[bytes, ...]) -> None:
        """Store the other receivers and the digests from the sender's reply. The reply is empty if the sender is
        gone, and is then ignored."""
        try:
            others, pieces, digests = decode_news(reply)
        except DecodeError:
            return
        table = self.digests(list_number, number, file)
        for at, piece in enumerate(pieces):
            table.add(piece, digests[32 * at : 32 * at + 32])
        with self._guard:
            self._others = tuple(others)
            self._reported_counts[list_number, number] = max(
                self._reported_counts.get((list_number, number), 0), known + len(pieces)
            )

    def fetch(self, list_number: int, number: int, share: Share, digest: bytes) -> bytes | None:
        """Fetch a piece from the receiver that the sender has named in ``share``. Returns None if that receiver does
        not send the piece, or sends wrong data."""
        if share.source is None or not self._may_ask(share.source):
            return None
        message = Message("relay", self._transfer, first=number, offset=share.piece, look=list_number)
        try:
            (data,) = self._connections.exchange(share.source, message, self._timeout)
        except CallError, ValueError:
            data = b""
        if is_intact(data, digest):
            return data
        self._avoided.add(share.source)
        return None

    # -- when the sender is gone ------------------------------------------------------------------------------------

    def add_receiver(self, peer: PeerId) -> None:
        """Remember another receiver that has asked this node for pieces. The sender may have disappeared before it
        could tell this node about that receiver.
        """
        with self._guard:
            if peer not in self._others:
                self._others += (peer,)

    def find(self, list_number: int, number: int, file: InPieces, keep: Callable[[int, bytes], object]) -> bool:
        """Fetch any missing piece of a file from another receiver, and pass it to ``keep``. Returns False if no
        receiver has one."""
        here = list(filter(self._may_ask, self._others))
        for peer in random.sample(here, len(here)):
            message = Message("have", self._transfer, first=number, look=list_number)
            try:
                ranges = decode_ranges(self._own_node.request(peer, message, self._timeout)[0])
            except CallError, DecodeError, IndexError:
                continue
            piece = self._reserve(list_number, number, file, ranges)
            if piece is None:
                continue
            try:
                data = self._fetch_unnamed(peer, list_number, number, piece, file)
                if data is not None:
                    keep(piece, data)
                    return True
            finally:
                self._fetching.discard((list_number, number, piece))
        return False

    def _reserve(self, list_number: int, number: int, file: InPieces, ranges: list[tuple[int, int]]) -> int | None:
        """Choose a missing piece within ``ranges`` that no other thread is fetching. Other threads do not choose it
        until it is removed from ``_fetching``."""
        random.shuffle(ranges)
        with self._guard:
            for begin, end in ranges:
                for piece in file.pieces.missing(begin):
                    if piece >= end:
                        break
                    if (list_number, number, piece) not in self._fetching:
                        self._fetching.add((list_number, number, piece))
                        return piece
        return None

    def _fetch_unnamed(self, peer: PeerId, list_number: int, number: int, piece: int, file: InPieces) -> bytes | None:
        """Fetch a piece from the receiver ``peer`` while the sender is gone. Returns None if that fails.

        The piece is verified with the digest that the sender has reported. If this node never got that digest, it uses
        the one that ``peer`` sends with the piece.
        """
        message = Message("relay", self._transfer, first=number, offset=piece, look=list_number, proof=1)
        try:
            data, proof = self._connections.exchange(peer, message, self._timeout)
        except CallError, ValueError:
            return None
        if is_intact(data, self.digests(list_number, number, file).get(piece) or proof):
            return data
        self._avoided.add(peer)
        return None
