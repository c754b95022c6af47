"""Sends a receiver's requests to the sender, and retransmits them with backoff while the sender is unreachable."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from typing import Final

from zyre.errors import CallError, NoSuchService, PeerGone, RequestTimeout, ServiceBusy, ServiceError
from zyre.files.data_connection import DataConnections
from zyre.files.own_node import OwnNode
from zyre.files.pieces import PIECE
from zyre.files.receiving.status import Status
from zyre.files.values import Ended, Offer
from zyre.files.window import Window
from zyre.files.wire import CHANGED, ENDED, PAGE, Entry, Message, decode_entries
from zyre.services.trust import pairing_advice

__all__ = ["Changed", "Sender", "Skipped"]

#: Timeout in seconds for a request, after which it is retransmitted. It grows on slow links.
_REQUEST_TIMEOUT: Final = 30.0
#: If the sender cannot be reached for this time in seconds, the transfer fails.
_SENDER_TIMEOUT: Final = 3600.0
#: Seconds between two attempts to write while the disk is full, or while another program writes the same file.
_DISK_RETRY_DELAY: Final = 2.0


class Skipped(Exception):
    """Raised if a file cannot arrive, for example because the disk of the sender is damaged. The other files are still
    fetched."""


class Changed(Skipped):
    """Raised if a file has changed at the sender since the list of files was made."""


class Sender:
    """The receiver's client for the node that has offered the files. All methods raise Ended if the transfer
    is over.
    """

    def __init__(self, own_node: OwnNode, offer: Offer, status: Status, connections: DataConnections) -> None:
        self._own_node, self._offer, self._status, self._connections = own_node, offer, status, connections
        self._last_seen = time.monotonic()
        """Time of the last reply of the sender, or of the first attempt to reach it since then."""
        self._was_admitted = own_node.admits_to_files(offer.peer, offer.group)
        """False if the sender is a stranger whose offer an open inbox has accepted."""
        can_split = not offer.is_shared and not own_node.is_near(offer.peer)
        self._window = Window(time.monotonic(), own_node.has_messages, can_split=can_split)
        self._window.delay_control.pieces = offer.size // PIECE

    def entries(self) -> Iterator[Entry]:
        """Yield the sender's list of files, which is requested page by page."""
        first = 0
        while True:
            page = decode_entries(self.ask(Message("list", self._offer.transfer, first=first))[0])
            yield from page
            first += len(page)
            if len(page) < PAGE:
                return

    def checksums(self, do: str, first: int, length: int, offset: int = 0) -> bytes:
        """Return the sender's checksums for a part of a file (``do`` is "read") or for a pack (``do`` is "pack").

        The result is empty if the sender cannot read the data. It is also empty if the sender is gone in a transfer to
        a group, where other receivers may still have the content.
        """
        try:
            instead = None if self._status.is_alone else str
            reply = self.ask(
                Message(do, self._offer.transfer, first=first, offset=offset, length=length, proof=1), instead
            )
        except Changed:
            raise
        except Skipped:
            # The sender cannot read the file. Don't report that here: the caller requests the content next, and that
            # request raises the same error.
            return b""
        return reply[0] if reply else b""

    def read(self, number: int, offset: int, length: int) -> bytes:
        """Fetch a part of the file with this number in the sender's list, and compare its checksum."""

        def fetch(offset: int, length: int) -> tuple[bytes, ...]:
            return self.ask(Message("read", self._offer.transfer, first=number, offset=offset, length=length))

        return self._window.read(fetch, offset, length)

    def pause_and_report(self, why: str) -> None:
        """Tell the sender why the transfer waits, and wait for two seconds."""
        message = Message(
            "paused", self._offer.transfer, why=why, have=self._status.have, look=self._status.list_number
        )
        try:
            reply = self._own_node.request(self._offer.peer, message, _REQUEST_TIMEOUT)
        except CallError as error:
            # The report is lost, which is harmless: the caller calls this method again for as long as it is paused.
            reply = ()
            if time.monotonic() - self._last_seen > _SENDER_TIMEOUT:
                raise Ended("gone", str(error)) from None
        else:
            self._last_seen = time.monotonic()
        if reply and reply[0] == ENDED:
            raise Ended("gone", f"{self._offer.name} no longer sends these files: {_text(reply[1:])}")
        self._status.pause(why, _DISK_RETRY_DELAY)

    def ask(self, request: Message, instead: Callable[[], str] | None = None, whole: int = 0) -> tuple[bytes, ...]:
        """Send a request to the sender and return its reply. While the sender is unreachable, the request is
        retransmitted with backoff. If the request is for a pack, ``whole`` is the pack's size in bytes.

        ``instead`` is a fallback that is called after each failed attempt, and may get the data from another receiver.
        If it returns an empty string, this method gives up and returns an empty reply. Any other string is shown to the
        user as the reason for the pause.
        """
        message = replace(request, have=self._status.have, look=self._status.list_number)
        began, delay, attempt = time.monotonic(), 0.1, 0
        self._last_seen = began
        while True:
            self._status.raise_if_cancelled()
            self._require_pairing()
            try:
                reply = self._exchange(message, attempt, whole)
            except (PeerGone, RequestTimeout, ServiceBusy) as error:
                attempt = min(attempt + 1, 4) if isinstance(error, RequestTimeout) else 0
                why = f"{self._offer.name} cannot be reached" if instead is None else instead()
                if not why:
                    return ()
                if time.monotonic() - began > _SENDER_TIMEOUT:
                    raise Ended("gone", str(error) if instead is None else why) from None
                self._status.pause(why, delay)
                delay = min(2 * delay, 2.0)
            except NoSuchService:
                raise Ended("gone", f"{self._offer.name} no longer sends these files: it was restarted") from None
            except ServiceError as error:
                raise Skipped(f"{self._offer.name} cannot read the files: {error.text}") from None
            else:
                if reply[0] == ENDED:
                    raise Ended("gone", f"{self._offer.name} no longer sends these files: {_text(reply[1:])}")
                if reply[0] == CHANGED:
                    raise Changed
                self._status.resume()
                return reply

    def _require_pairing(self) -> None:
        """End the transfer if the sender's computer was removed from the pairings."""
        sender = self._own_node.peers.get(self._offer.peer)
        if self._was_admitted and sender is not None and not self._own_node.admits_to_files(sender, self._offer.group):
            raise Ended("gone", pairing_advice([sender]))

    def _exchange(self, message: Message, attempt: int, whole: int) -> tuple[bytes, ...]:
        """Send a request to the sender. If too many requests already wait for their replies, wait first. ``attempt`` is
        the number of failed attempts."""
        exchange = partial(self._connections.exchange, self._offer.peer, message)
        # When receivers exchange pieces (a swarm), bypass the request window, because the sender itself limits the
        # pieces in flight.
        if not self._status.is_alone:
            return exchange(self._connections.adaptive_timeout.timeout(_REQUEST_TIMEOUT * 2**attempt))
        return self._window.limit(partial(exchange, delay_control=self._window.delay_control), attempt, whole)


def _text(frames: Iterable[bytes]) -> str:
    return b"".join(frames).decode(errors="replace")
