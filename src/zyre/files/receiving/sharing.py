"""Exchanges pieces with the other receivers of the same files, also after the sender has left."""

from __future__ import annotations

import threading
from functools import partial
from typing import Final

from zyre.errors import DecodeError
from zyre.files.checksums import digest, is_intact, with_zeros
from zyre.files.data_connection import DataConnections
from zyre.files.other_receivers import Neighbors
from zyre.files.own_node import OwnNode
from zyre.files.packs import InPieces
from zyre.files.pieces import PIECE
from zyre.files.receiving.sender import Sender
from zyre.files.receiving.status import Status
from zyre.files.receiving.target import Target
from zyre.files.values import Offer
from zyre.files.wire import Message, decode_share
from zyre.identity import PeerId

__all__ = ["Sharing"]

#: Seconds that a receiver waits before it asks again, if the sender has no piece for it now. That happens when the
#: missing pieces are still in flight to other receivers, which can forward them afterwards.
_PIECE_POLL_INTERVAL: Final = 0.05


class Sharing:
    """One receiver's role in a swarm (see swarm.py). In all methods, ``number`` is a file's position in the sender's
    list.
    """

    def __init__(
        self,
        own_node: OwnNode,
        offer: Offer,
        status: Status,
        sender: Sender,
        target: Target,
        connections: DataConnections,
    ) -> None:
        self._offer, self._status, self._sender, self._target = offer, status, sender, target
        self._guard = threading.Lock()
        self._files: dict[tuple[int, int], InPieces] = {}
        """The files from which other receivers can request pieces. The key is the number of the sender's file list,
        which increases when a file has changed, and the file's position in that list.
        """
        self._unreported: dict[int, list[int]] = {}
        """For each file, by its number, the ranges of pieces that have arrived but were not reported to the sender
        yet."""
        self._neighbors = Neighbors(own_node, offer, connections)
        self._waits = threading.Lock()
        """While the sender has no piece for this receiver, all fetching threads poll it. They sleep under this lock,
        one after the other, so that together they poll no faster than a single thread.
        """

    def add(self, number: int, file: InPieces) -> None:
        """Let other receivers request the pieces of a file."""
        self._files[self._status.list_number, number] = file
        self._unreported[number] = [end for ends in file.pieces.ranges() for end in ends]

    def note(self, number: int, piece: int) -> None:
        """Remember a newly received piece, so that the next request reports it to the sender."""
        with self._guard:
            self._unreported[number] += [piece, piece + 1]

    def digest_of(self, number: int, file: InPieces, piece: int) -> bytes | None:
        """The sender's digest of a piece, if it is known."""
        return self._neighbors.digests(self._status.list_number, number, file).get(piece)

    def fetch_any(self, number: int, file: InPieces) -> None:
        """Fetch any missing piece of a file. The sender chooses which one, and whether it comes from the sender itself
        or from another receiver. If the sender is gone, fetch any piece that another receiver has."""
        while True:
            self._poll_digests(number, file)
            reply = self.report(number, file)
            if not reply:  # the sender has left
                return
            share = decode_share(reply[0])
            if not share.is_wait and share.piece not in file.pieces:
                break
            if share.is_wait:
                with self._waits:
                    self._status.cancelled.wait(_PIECE_POLL_INTERVAL)
            self._status.raise_if_cancelled()
        if share.piece < 0:
            return
        checksum = reply[1]
        self._neighbors.digests(self._status.list_number, number, file).add(share.piece, checksum)
        data = None if len(reply) > 2 else self._neighbors.fetch(self._status.list_number, number, share, checksum)
        if data is None:
            data = self._take_from_sender(number, file, share.piece, reply)
            if not data:
                return
        self._keep_shared(number, file, share.piece, data)
        # We normally report received pieces to the sender with the next request, but a complete file needs no more
        # requests. So report its last pieces now, to let other receivers fetch them from this node.
        if file.is_whole:
            self.report(number, file)

    def _take_from_sender(self, number: int, file: InPieces, piece: int, reply: tuple[bytes, ...]) -> bytes:
        """Return a piece from the sender, after verifying its checksum.

        Usually ``reply`` contains the piece. If the reply named another receiver, which then failed to deliver, the
        piece is requested from the sender now. If the sender is gone by then, some piece is fetched from another
        receiver and written to the disk, and the result is empty.
        """
        length = file.pieces.length(piece)
        _, checksum, *data = reply
        if not data:
            rescue = partial(self._fetch_from_others, number, file)
            reply = self._sender.ask(
                Message("read", self._offer.transfer, first=number, offset=piece * PIECE, length=length), rescue
            )
            if not reply:
                return b""
            checksum, *data = reply
        whole = with_zeros(data[0], length)
        if not is_intact(whole, checksum):
            raise DecodeError(f"{file.entry.name} arrived damaged")
        return whole

    def _keep_shared(self, number: int, file: InPieces, piece: int, data: bytes) -> None:
        self._target.keep(file, piece, data)
        self.note(number, piece)

    def report(self, number: int, file: InPieces) -> tuple[bytes, ...]:
        """Report the received pieces to the sender, and return its reply, which says what to fetch next.

        If the sender is gone, fetch a piece from another receiver instead, and return an empty result.
        """
        with self._guard:
            unreported, self._unreported[number] = self._unreported[number], []
        reply: tuple[bytes, ...] = ()
        try:
            rescue = partial(self._fetch_from_others, number, file)
            reply = self._sender.ask(
                Message("piece", self._offer.transfer, first=number, got=tuple(unreported)), rescue
            )
        finally:
            if not reply:
                with self._guard:
                    self._unreported[number] += unreported
        return reply

    def _poll_digests(self, number: int, file: InPieces) -> None:
        """Twice a second, ask the sender for the list of receivers and for new digests of pieces. With these, the
        transfer can continue if the sender disappears.
        """
        known = self._neighbors.news_request(self._status.list_number, number)
        if known is not None:
            reply = self._sender.ask(Message("news", self._offer.transfer, first=number, offset=known), str)
            self._neighbors.take_news(self._status.list_number, number, known, file, reply)

    def _fetch_from_others(self, number: int, file: InPieces) -> str:
        """Fetch a piece from another receiver, because the sender is gone. Returns the reason if that is impossible,
        otherwise an empty string."""
        if file.is_whole:
            return ""
        if self._neighbors.find(self._status.list_number, number, file, partial(self._keep_shared, number, file)):
            return ""
        return (
            f"{self._offer.name} cannot be reached, and no other receiver has the last {file.pieces.left} of "
            f"{file.pieces.count} pieces of {file.entry.name}"
        )

    def pieces_for(self, peer: PeerId, message: Message) -> list[tuple[int, int]]:
        """Return which pieces of a file this node has, as ranges, for the receiver ``peer`` that wants to fetch
        some."""
        self._neighbors.add_receiver(peer)
        file = self._files.get((message.look, message.first))
        return [] if file is None else file.pieces.ranges()

    def relay(self, message: Message) -> tuple[bytes, ...]:
        """Return a piece that another receiver has requested, and its digest if the request asks for it. Raises
        LookupError if this node does not have the piece."""
        file = self._files.get((message.look, message.first))
        if file is None:
            raise LookupError("this file has not begun to arrive")
        data = file.read(message.offset)
        if not message.proof:
            return (data,)
        known = self._neighbors.digests(message.look, message.first, file).get(message.offset)
        # Compute the digest if the sender has never told us one, as for a piece that is left from an earlier transfer.
        return data, known or digest(data)
