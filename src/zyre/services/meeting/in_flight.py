"""Avoids spurious retransmissions on slow links: before a service retries a request that has timed out, it checks
whether the request or its reply may still be in flight.

A connection delivers messages in order. So one delivery report (an acknowledgement from the peer's node) shows that the
request has arrived, and a second one that no reply was queued ahead of that report. The wait lasts as long as the link
needs for these two round trips.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from enum import Enum
from typing import TYPE_CHECKING, Final

from zyre.core.messaging.link_speed import MIN_BYTES_PER_SECOND
from zyre.core.states import READY
from zyre.errors import NodeStopped
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.core.driver import Driver
    from zyre.core.host import Host
    from zyre.core.peers.peer import PeerRecord

__all__ = ["RECHECK_INTERVAL", "Overdue", "InFlight", "Verdict", "Waits", "slowest_time"]

#: Interval in seconds between two checks of an overdue reply. It also gives the peer's service time to reply to a
#: request that arrived late.
RECHECK_INTERVAL: Final = 1.0
#: Maximum wait in seconds for an overdue reply. We need a limit because the program's own large messages can keep a
#: link busy forever.
_MAX_OVERDUE_WAIT: Final = 300.0
#: During a burst, we request a delivery report after every this many bytes. They take eight seconds on the slowest
#: supported link.
_BYTES_PER_REPORT: Final = 128 * 1024
#: Messages up to this size do not count as part of a burst.
_MAX_SMALL_BYTES: Final = 4096
#: With the default ``Timing``, the node itself suspects a link after this many seconds without a message.
_LINK_TIMEOUT: Final = 15.0


def slowest_time(size: int) -> float:
    """The longest time in seconds that a message of ``size`` bytes takes on a healthy link."""
    return min(size / MIN_BYTES_PER_SECOND, _LINK_TIMEOUT)


class Verdict(Enum):
    """The reason why an answer is overdue."""

    SLOW = "the request or its answer may be on their way"
    SILENT = "the peer shows no sign of life"
    UNANSWERED = "nothing is on its way"


class InFlight:
    """Tracks which messages of a service may still be in flight. If it is not attached to a node, as in tests, nothing
    ever counts as in flight."""

    def __init__(self) -> None:
        self.host: Host | None = None
        self.unordered: list[PeerId] = []
        """The peers for which a large message is still being sent, so that later messages may overtake it. The
        ``Runner`` adds a peer, and the machine removes it in ``order_restored``. Another thread may do that later, so a
        peer can be listed twice."""
        self._unreported_bytes: dict[PeerId, int] = {}
        self._busy_until: dict[PeerId, float] = {}

    def attach(self, host: Host) -> None:
        """Called by the ``Runner``."""
        self.host = host

    def on_sent(self, peers: Sequence[PeerId], size: int) -> None:
        """Request delivery reports at intervals within a burst, so that the peer keeps responding. Otherwise the node's
        PING would be queued behind the whole burst, and the link would seem broken."""
        if size <= _MAX_SMALL_BYTES or self.host is None:
            return
        for peer in peers:
            self._unreported_bytes[peer] = self._unreported_bytes.get(peer, 0) + size
            if self._unreported_bytes[peer] >= _BYTES_PER_REPORT:
                del self._unreported_bytes[peer]
                with suppress(NodeStopped), self.host.calling("sync") as driver:
                    driver.ask_for_reports((peer,))

    def on_received(self, peer: PeerId, size: int, now: float) -> None:
        if size > _MAX_SMALL_BYTES:
            self._busy_until[peer] = now + slowest_time(size)

    def is_in_burst(self, peer: PeerId, now: float) -> bool:
        """Whether a peer has recently sent us a large message. It may be sending another one, which would delay its
        replies, so a late reply is no sign of trouble."""
        return now < self._busy_until.get(peer, now)

    def forget(self, peer: PeerId) -> None:
        self._busy_until.pop(peer, None)
        self._unreported_bytes.pop(peer, None)


class Overdue:
    """Tracks one reply after its timeout has expired, to find out whether it is lost or only slow."""

    def __init__(self, in_flight: InFlight, peer: PeerId, now: float) -> None:
        self._host, self._peer = in_flight.host, peer
        self._until = now + _MAX_OVERDUE_WAIT
        self._sent: tuple[int, int] | None = None
        """The number of the link that carries the request, and how many messages had been sent on it up to the
        request."""
        self._reports: int | None = None
        """How many delivery reports we had from the peer when we learned that the request had arrived."""

    def judge(self, now: float, silence: float | None = None) -> Verdict:
        """Check the link, and return why the reply is overdue. The peer counts as silent if nothing has arrived from it
        for ``silence`` seconds, or if the node regards it as evasive."""
        if self._host is None or now >= self._until:
            return Verdict.UNANSWERED
        try:
            with self._host.calling("sync") as driver:
                record = driver.machine.directory.by_id.get(self._peer)
                if record is None or record.state is not READY:
                    return Verdict.UNANSWERED
                if driver.is_silent(record, silence):
                    return Verdict.SILENT
                return Verdict.SLOW if self._is_busy(driver, record) else Verdict.UNANSWERED
        except NodeStopped:
            return Verdict.UNANSWERED

    def _is_busy(self, driver: Driver, record: PeerRecord) -> bool:
        account = record.counters
        if self._sent is None:
            self._sent = record.link, account.offered + (record.queue.messages if record.queue else 0)
            driver.ask_for_reports((self._peer,))
        link, messages = self._sent
        if link != record.link or not messages:
            return False
        # A delivery report can overtake the pieces of a large message, so also wait for any such transfer to finish.
        if account.tallied < messages or driver.machine.transfers.is_busy(self._peer):
            self._reports = None
            return True
        if self._reports is None:
            self._reports = account.reports
        if account.reports > self._reports:
            return False
        driver.probe_link(self._peer)
        return True


class Waits:
    """Tracks several overdue replies, each under a key. The first call of ``judge`` with a key begins its wait."""

    def __init__(self, in_flight: InFlight) -> None:
        self._in_flight = in_flight
        self._open: dict[object, Overdue] = {}

    def judge(self, key: object, peer: PeerId, now: float, silence: float | None = None) -> Verdict:
        return self._open.setdefault(key, Overdue(self._in_flight, peer, now)).judge(now, silence)

    def end(self, key: object) -> None:
        self._open.pop(key, None)
