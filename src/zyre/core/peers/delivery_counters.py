"""Delivery counters: count the messages from and to one peer, to find out which ones have arrived.

The sender requests a delivery report. The peer replies with the number of messages that it has counted, and with the
number of messages that had been sent before it began to count (``base``). A connection keeps messages in order, so any
message that was sent before the request and is missing from the count has been lost.

Numbered messages (``core.lossless``) count towards the limits of a connection like all others. But they are left out of
the outcomes, because their stream knows better what became of them.
"""

from __future__ import annotations

from collections import deque

from zyre.wire.delivery_reports import FINAL, Tallied, encode_tally

__all__ = ["DeliveryCounters"]


class DeliveryCounters:
    """Message counts for one peer: messages from this node to the peer, and messages from the peer."""

    __slots__ = (
        "_open_requests",
        "_settled_bytes",
        "asked_at",
        "base",
        "delivered",
        "got",
        "received",
        "received_base",
        "peer_link",
        "lost",
        "numbered",
        "received_numbered",
        "tallied_numbered",
        "offered",
        "opened",
        "offered_at_request",
        "reports",
        "tallied",
        "unhurried",
        "unknown",
        "sent_bytes",
    )

    def __init__(self) -> None:
        self.received = self.received_numbered = 0
        """How many messages without a number were received from the peer, and how many with one."""
        self.peer_link = -1
        """The peer's own number for its connection, as given in its last report request; -1 before the first
        request."""
        self.received_base = (0, 0)
        """The starting point for this node's reports: how many messages the peer had sent, and how many had arrived,
        when the peer first requested a report for this connection."""
        self.clear()

    def clear(self) -> None:
        """Reset the counts of sent messages. They begin again at 0 on each new connection."""
        self.offered = self.delivered = self.lost = self.unknown = 0
        self.numbered = self.tallied_numbered = 0
        """How many of the messages in ``offered`` and in ``tallied`` are numbered."""
        self.opened = False
        """Whether the peer was asked for a delivery report. It counts messages only after the first request."""
        self.tallied = 0
        """Number of sent messages that the peer's reports cover."""
        self.reports = 0
        """Number of delivery reports that the peer has sent for this connection."""
        self.asked_at: float | None = None
        """Time of the last periodic request for a delivery report."""
        self.unhurried = 0
        """The value of ``offered`` at the last periodic report request, plus the messages of services since then. If it
        equals ``offered``, only services have sent messages, and the next request may be deferred."""
        self.base = self.got = 0
        self.offered_at_request = 0
        """Value of ``offered`` when the peer was last asked for a delivery report. The next request follows a fixed
        number of messages later."""
        self.sent_bytes = self._settled_bytes = 0
        """Size in bytes of the sent messages. Small messages are not counted (see ``outqueue.MAX_SMALL_BYTES``)."""
        self._open_requests: deque[tuple[int, int]] = deque()
        """``(offered, sent_bytes)`` at each request for a delivery report that the peer has not answered."""

    @property
    def unnumbered(self) -> int:
        return self.offered - self.numbered

    @property
    def all_received(self) -> int:
        return self.received + self.received_numbered

    @property
    def unsettled(self) -> int:
        """Number of sent messages that no report covers yet."""
        return self.offered - self.tallied

    @property
    def unsettled_bytes(self) -> int:
        """Size in bytes of the large messages that no report covers yet."""
        return self.sent_bytes - self._settled_bytes

    @property
    def bytes_since_request(self) -> int:
        """Size in bytes of the large messages sent since the last request for a delivery report."""
        return self.sent_bytes - (self._open_requests[-1][1] if self._open_requests else self._settled_bytes)

    def request(self, link: int) -> bytes:
        """The fields of a request for a delivery report."""
        return encode_tally(link, self.offered, self.numbered)

    def on_request_sent(self) -> None:
        """Record that the peer is asked for a delivery report."""
        self.opened = True
        self.offered_at_request = self.offered
        self._open_requests.append((self.offered, self.sent_bytes))

    def take_back(self, messages: int, size_bytes: int) -> None:
        """Undo the counting of the last messages, because the connection did not accept them. Report requests that
        followed those messages are forgotten, too."""
        self.offered -= messages
        self.sent_bytes -= size_bytes
        self.offered_at_request = self.tallied
        while self._open_requests and self._open_requests[-1][0] > self.offered:
            self._open_requests.pop()

    # -- the sender's side ---------------------------------------------------------------------------------------

    def settle(self, report: Tallied) -> bool:
        """Apply a delivery report of the peer. Returns False if it contradicts earlier reports."""
        sent, numbered = (self.offered, self.numbered) if report.sent == FINAL else (report.sent, report.numbered)
        same, covered, end = report.base == self.base, self.tallied - self.tallied_numbered, sent - numbered
        begin = covered if same else report.base
        got = report.got - self.got if same else report.got
        if not covered <= begin <= end <= self.unnumbered or not 0 <= got <= end - begin:
            return False
        if not self.tallied_numbered <= numbered <= self.numbered:
            return False
        self.unknown += begin - covered
        self.reports += 1
        self.delivered += got
        self.lost += end - begin - got
        self.tallied, self.tallied_numbered, self.base, self.got = sent, numbered, report.base, report.got
        while self._open_requests and self._open_requests[0][0] <= sent:
            self._settled_bytes = self._open_requests.popleft()[1]
        if sent == self.offered:
            self._settled_bytes = self.sent_bytes
        return True

    # -- the receiver's side -------------------------------------------------------------------------------------

    def on_request_received(self, link: int, sent: int) -> None:
        """Record that the peer requests a delivery report, and has sent ``sent`` messages without a number.
        With the first request on a connection, this node begins to count the messages that arrive."""
        if link != self.peer_link:
            self.peer_link = link
            self.received_base = (sent, self.received)

    def make_report(self, sent: int, numbered: int = 0) -> Tallied:
        """The delivery report for the peer's last request, which had the counts ``sent`` and ``numbered``."""
        base, received = self.received_base
        return Tallied(self.peer_link, sent, base, self.received - received, numbered)
