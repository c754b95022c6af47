"""The counters of a node, which ``Node.statistics()`` returns, including the outcome of each sent message.

All keys of the counters are fixed in advance, so a peer cannot make these tables grow without limit.

A whisper counts as one message, and a shout as one message for each member of the group. Each message gets one outcome:

    delivered   the peer has confirmed the message
    refused     the message was never sent: the peer is not connected, or its queue was full until the timeout
    expired     the message's time to live ended before it was delivered
    lost        the peer has reported that the message has not arrived
    unknown     there is no confirmation: the peer is a plain 36/ZRE node or has disappeared, or the shout was relayed

Until then the message is in flight. ``offered`` is always the sum of all outcomes and of the messages in flight.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from zyre.core.peers.peer import PeerRecord
from zyre.core.states import Violation
from zyre.fates import Fate, Fates
from zyre.statistics import Statistics

__all__ = ["Counters", "Ledger"]


class Counters:
    """The present values of all counters. ``Statistics`` is an immutable copy of them."""

    __slots__ = (
        "beacons_received",
        "dropped",
        "exits",
        "failures",
        "ledger",
        "missed",
        "received",
        "sent",
        "violations",
    )

    def __init__(self) -> None:
        self.sent = 0
        self.received = 0
        self.missed = 0
        self.beacons_received = 0
        self.violations: Counter[Violation] = Counter()
        self.dropped: Counter[str] = Counter()
        self.failures: Counter[str] = Counter()
        self.exits: Counter[str] = Counter()
        self.ledger = Ledger()

    def to_statistics(
        self,
        *,
        peers: Sequence[PeerRecord],
        listed: int,
        pending: int,
        unread: int,
        mailbox_dropped: int,
        beacons_sent: int,
        beacons_failed: int,
    ) -> Statistics:
        """Create a Statistics object. The arguments are counters of the I/O layer."""
        dropped, failures = dict(self.dropped), dict(self.failures)
        if mailbox_dropped:
            dropped["mailbox_full"] = mailbox_dropped
        if beacons_failed:
            failures["beacon"] = beacons_failed
        return Statistics(
            peers=len(peers) + listed,
            pending=pending,
            messages_sent=self.sent,
            messages_received=self.received,
            messages_missed=self.missed,
            beacons_sent=beacons_sent,
            beacons_received=self.beacons_received,
            unread=unread,
            dropped=dropped,
            violations={str(kind): count for kind, count in self.violations.items()},
            failures=failures,
            fates=self.ledger.fates(peers),
            exits=dict(self.exits),
        )


class Ledger:
    """Counts the outcomes of all messages that a node has sent.

    While a peer is connected, its best-effort messages are counted in its ``DeliveryCounters``, and ``fates`` includes
    them in its result. When the connection ends, ``retire`` moves those counts here.
    """

    __slots__ = (
        "adopted",
        "delivered",
        "delivered_without_receipt",
        "dropped",
        "ends",
        "pending",
        "lost",
        "offered",
        "posted",
        "refused",
        "relayed",
        "unknown",
    )

    def __init__(self) -> None:
        self.offered = 0
        self.delivered = 0
        self.refused = 0
        self.lost = 0
        self.unknown = 0
        self.dropped = 0
        """Number of messages that have arrived, but were dropped by the receiver's full event queue."""
        self.relayed = 0
        self.delivered_without_receipt = 0
        """How many of the acknowledged numbered messages had no receipt."""
        self.adopted = 0
        """Number of shouts that were kept for absent peers. They are counted only when their receiver returns."""
        self.posted = 0
        """Number of numbered, durable and large messages that this node has accepted so far. It stores such messages
        until their outcome is known."""
        self.pending = 0
        """Number of stored (numbered, durable or large) messages that have no outcome yet."""
        self.ends: Counter[Fate] = Counter()
        """For each outcome: the number of stored (numbered, durable or large) messages that had it."""

    def keep(self, messages: int = 1) -> None:
        """Count a numbered, durable or large message, which is stored until its outcome is known."""
        self.offered += messages
        self.posted += messages
        self.pending += messages

    def settle(self, messages: int, fate: Fate) -> None:
        """Count the outcome of numbered, durable or large messages, which were stored until now."""
        self.pending -= messages
        if fate is Fate.REFUSED:  # the messages were never sent
            self.posted -= messages
            self.refused += messages
        else:
            self.ends[fate] += messages

    def refuse(self, messages: int = 1) -> None:
        """Count messages that were never sent: the peer is not connected, or its queue was full until the timeout."""
        self.offered += messages
        self.refused += messages

    def relay(self, messages: int) -> None:
        """Count shouts that other nodes forward. Their outcome is unknown, because the receivers do not confirm
        them."""
        self.offered += messages
        self.relayed += messages
        self.unknown += messages

    def retire(self, record: PeerRecord) -> None:
        """Add the counts of a peer when its connection ends. The outcome of messages in flight is then unknown."""
        counters = record.counters_if_any
        if counters is None:
            return
        self.offered += counters.unnumbered
        self.delivered += counters.delivered
        self.lost += counters.lost
        self.unknown += counters.unnumbered - counters.delivered - counters.lost
        counters.clear()

    def fates(self, records: Iterable[PeerRecord]) -> Fates:
        """The outcomes of all messages that this node has sent so far, including those to the connected peers
        ``records``."""
        offered, delivered, lost, unknown, in_flight = (
            self.offered,
            self.delivered,
            self.lost,
            self.unknown,
            self.pending,
        )
        for record in records:
            if record.queue:
                offered += record.queue.unnumbered
                in_flight += record.queue.unnumbered
            counters = record.counters_if_any
            if counters is not None and counters.offered:
                offered += counters.unnumbered
                delivered += counters.delivered
                lost += counters.lost
                unknown += counters.unknown
                still = counters.unnumbered - counters.delivered - counters.lost - counters.unknown
                if record.extensions:
                    in_flight += still
                else:
                    unknown += still
        ends = self.ends
        delivered += ends[Fate.DELIVERED]
        # A message that the receiver's full event queue has dropped moves from "delivered" to "lost". The drop can be
        # reported before the delivery, so limit the correction, or "delivered" could become negative.
        dropped = min(self.dropped, delivered)
        return Fates(
            offered,
            delivered - dropped,
            ends[Fate.EXPIRED],
            self.refused,
            lost + ends[Fate.LOST] + dropped,
            unknown + ends[Fate.UNKNOWN],
            in_flight,
        )
