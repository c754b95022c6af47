"""Keeps one rule: slow is not lost. Before a service repeats a request, it asks whether the answer can be on its way.

A connection keeps the order of messages. So one delivery report shows that the request has arrived, and a later one
that no answer was ahead of it. The wait lasts as long as the link needs for these two round trips.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from enum import Enum
from typing import TYPE_CHECKING, Final

from zyre.core.messaging.link_speed import SLOWEST_RATE
from zyre.core.states import READY
from zyre.errors import NodeStopped
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.core.driver import Driver
    from zyre.core.host import Host
    from zyre.core.peers.peer import PeerRecord

__all__ = ["RECHECK", "Overdue", "Transit", "Verdict", "Waits", "slowest_time"]

#: Seconds between two checks of an overdue answer. The peer's service has this time to answer a request that was late.
RECHECK: Final = 1.0
#: Longest wait in seconds. A program's own large messages can keep a link busy forever.
_LONGEST: Final = 300.0
#: Bytes of a burst between two requests for a delivery report. They take eight seconds on the slowest link.
_BETWEEN_REPORTS: Final = 128 * 1024
#: Size in bytes up to which a message is not counted for this.
_SMALL: Final = 4096
#: Seconds without a message after which the node itself doubts a link, with the default ``Timing``.
_DOUBTED: Final = 15.0


def slowest_time(size: int) -> float:
    """The longest time in seconds that a message of ``size`` bytes takes on a healthy link."""
    return min(size / SLOWEST_RATE, _DOUBTED)


class Verdict(Enum):
    """The reason why an answer is overdue."""

    SLOW = "the request or its answer may be on their way"
    SILENT = "the peer shows no sign of life"
    UNANSWERED = "nothing is on its way"


class Transit:
    """A service's view of the links of its node. Without a node, nothing is ever on its way."""

    def __init__(self) -> None:
        self.host: Host | None = None
        self.unordered: list[PeerId] = []
        """Peers to which messages may not arrive in order. The ``Runner`` adds an entry, and the machine removes it in
        ``order_restored``. That may happen later in another thread, so a peer can be there twice."""
        self._unasked: dict[PeerId, int] = {}
        self._busy_until: dict[PeerId, float] = {}

    def attach(self, host: Host) -> None:
        """Called by the ``Runner``."""
        self.host = host

    def on_sent(self, peers: Sequence[PeerId], size: int) -> None:
        """Ask for reports within a burst. A PING would wait behind all of it, and the link would seem broken."""
        if size <= _SMALL or self.host is None:
            return
        for peer in peers:
            self._unasked[peer] = self._unasked.get(peer, 0) + size
            if self._unasked[peer] >= _BETWEEN_REPORTS:
                del self._unasked[peer]
                with suppress(NodeStopped), self.host.calling("sync") as driver:
                    driver.ask_for_reports((peer,))

    def on_received(self, peer: PeerId, size: int, now: float) -> None:
        if size > _SMALL:
            self._busy_until[peer] = now + slowest_time(size)

    def is_in_burst(self, peer: PeerId, now: float) -> bool:
        """Whether the answers of a peer may be behind another message as large as its last one."""
        return now < self._busy_until.get(peer, now)

    def forget(self, peer: PeerId) -> None:
        self._busy_until.pop(peer, None)
        self._unasked.pop(peer, None)


class Overdue:
    """The further wait for one answer of a peer, after its timeout."""

    def __init__(self, transit: Transit, peer: PeerId, now: float) -> None:
        self._host, self._peer = transit.host, peer
        self._until = now + _LONGEST
        self._sent: tuple[int, int] | None = None
        """The link, and the number of its messages up to the request."""
        self._reports: int | None = None
        """The number of the peer's reports when the request was known to have arrived."""

    def judge(self, now: float, silence: float | None = None) -> Verdict:
        """Check the link. A peer is silent after ``silence`` seconds without a sign of life, or when it is evasive."""
        if self._host is None or now >= self._until:
            return Verdict.UNANSWERED
        try:
            with self._host.calling("sync") as driver:
                record = driver.machine.directory.by_id.get(self._peer)
                if record is None or record.state is not READY or "tally" not in record.extensions:
                    return Verdict.UNANSWERED
                if driver.is_silent(record, silence):
                    return Verdict.SILENT
                return Verdict.SLOW if self._is_busy(driver, record) else Verdict.UNANSWERED
        except NodeStopped:
            return Verdict.UNANSWERED

    def _is_busy(self, driver: Driver, record: PeerRecord) -> bool:
        account = record.account
        if self._sent is None:
            self._sent = record.link, account.offered + (record.queue.messages if record.queue else 0)
            driver.ask_for_reports((self._peer,))
        link, messages = self._sent
        if link != record.link or not messages:
            return False
        if account.tallied < messages or driver.machine.transfers.is_busy(self._peer):  # reports overtake pieces
            self._reports = None
            return True
        if self._reports is None:
            self._reports = account.reports
        if account.reports > self._reports:
            return False
        driver.probe_link(self._peer)
        return True


class Waits:
    """Several overdue answers, each with a key. A wait begins when it is first judged."""

    def __init__(self, transit: Transit) -> None:
        self._transit = transit
        self._open: dict[object, Overdue] = {}

    def judge(self, key: object, peer: PeerId, now: float, silence: float | None = None) -> Verdict:
        return self._open.setdefault(key, Overdue(self._transit, peer, now)).judge(now, silence)

    def end(self, key: object) -> None:
        self._open.pop(key, None)
