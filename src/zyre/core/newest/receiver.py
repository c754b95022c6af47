"""The reader's side of conflation: tells senders in which groups this node wants only the newest message, and
acknowledges these messages."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from zyre.core.effects import SkipUnread
from zyre.core.newest.subscription import NewestSubscription, covered, format_subscriptions
from zyre.core.newest.wire import GOT, NOTICE, WANT, Got, Notice, Stamp, Want
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.timers import NEVER
from zyre.identity import PeerId
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["Arrivals", "NewestReceiver"]

#: Number of recent clock offsets that are stored for each sender. The lowest is used: among this many, one was probably
#: measured without queueing delay, and the clocks drift little in that time.
_MAX_CLOCK_OFFSETS: Final = 32


@dataclass(slots=True)
class Arrivals:
    """The content of a sender's last ``Stamp`` and ``Notice`` in one group."""

    number: int = 0
    outdated_at: float = NEVER
    followed: int = 0
    is_quick: bool = False
    period: float = 0.0
    late: int = 1
    """Number of consecutive messages that were already outdated when they arrived. It starts at 1, because nothing is
    known about the link yet."""
    offsets: tuple[float, ...] = ()
    """This node's clock minus the sender's clock, measured at each of the last NOTICE messages. The values include the
    one-way latency, so that this unavoidable delay does not count towards the age of a message."""
    is_live: bool = False
    """Whether the sender has made the group live. Its shouts are then conflated without a subscription by this node."""

    def is_outdated(self, now: float) -> bool:
        return now > self.outdated_at + min(self.offsets, default=NEVER)

    @property
    def is_followed(self) -> bool:
        return self.number <= self.followed


class NewestReceiver(Part):
    """The reader's side of the extension ``newest``."""

    def __init__(self, shared: Shared, await_entries: Callable[[Part], None]) -> None:
        super().__init__(shared)
        self._await_entries = await_entries
        self._max_header_chars = shared.profile.config.limits.header_value if shared.profile.extensions else 0
        """Number of characters that the subscriptions may take up in a HELLO header."""
        self._subscriptions: tuple[NewestSubscription, ...] = ()
        self._arrivals: dict[PeerId, dict[str, Arrivals]] = {}
        """For each peer: the state of each group that this node named in its last WANT, or that the peer has made
        live."""
        self._received: dict[PeerId, int] = {}
        """For each peer: the sequence number of its last message when this node last sent it a WANT."""
        self.skipped: Counter[str] = Counter()
        """Messages that senders have skipped, by group."""

    def handlers(self) -> Mapping[int, Handler]:
        return {NOTICE: self._on_notice}

    def is_member(self, group: str) -> bool:
        return not group or group in self._groups.own

    def _arrivals_of(self, peer: PeerId, group: str) -> Arrivals | None:
        return self._arrivals.get(peer, {}).get(group)

    def arrivals(self, peer: PeerId, group: str) -> Arrivals:
        """The state of a sender's messages in one group; a blank object if there is none. Can be called without the
        node's lock."""
        return self._arrivals_of(peer, group) or Arrivals()

    def is_live(self, peer: PeerId, group: str) -> bool:
        return (arrivals := self._arrivals_of(peer, group)) is not None and arrivals.is_live

    # -- subscriptions -------------------------------------------------------------------------------------------

    def set_subscriptions(self, subscriptions: Iterable[NewestSubscription]) -> None:
        self._subscriptions = tuple(subscriptions)
        self._own_hello.set_subscriptions(format_subscriptions(self._subscriptions, self._max_header_chars))
        self._await_entries(self)
        for record in self._directory.ready():
            self._send_want(record)

    def entered(self, record: PeerRecord, now: float) -> None:
        # Tell the peer in which groups this node wants only the newest message. Send WANT even if there are none,
        # because this node's HELLO may have named a subscription that has ended since.
        self._send_want(record, even_nothing=True)

    def retransmit_wants(self, now: float) -> bool:
        """Periodic check: send WANT again to each peer that has sent messages since the last WANT. That WANT may have
        been lost, or the peer may have removed this node and forgotten it."""
        for record in self._directory.ready() if self._subscriptions else ():
            if record.counters_if_any is not None and record.received != self._received.get(record.peer):
                self._send_want(record)
        return False

    def _send_want(self, record: PeerRecord, *, even_nothing: bool = False) -> None:
        if not record.extensions:
            return
        peer, known = record.peer, self._arrivals.get(record.peer, {})
        named = *self._groups.own, *(subscription.group for subscription in self._subscriptions)
        groups = covered(
            self._subscriptions,
            peer,
            record.name,
            (group for group in named if not self._views.hides(record, group)),
        )
        if groups or known or even_nothing:
            live = (group for group in known if known[group].is_live and group in self._groups.own)
            self._arrivals[peer] = {group: known.get(group) or Arrivals() for group in (*groups, *live)}
            self._received[peer] = record.received
            self._delivery.send(record, WANT, encode_extension(Want(tuple(groups))))

    def left(self, record: PeerRecord) -> None:
        self._arrivals.pop(record.peer, None)
        self._received.pop(record.peer, None)

    # -- messages ------------------------------------------------------------------------------------------------

    def on_live(self, record: PeerRecord, group: str) -> None:
        """Handle the news that a peer sends to a group as a live group. From now on, only the newest unread shout of
        the peer to that group is kept for the program."""
        if not self.is_live(record.peer, group) and group in self._groups.own:
            self._arrivals.setdefault(record.peer, {}).setdefault(group, Arrivals()).is_live = True
            self._delivery.effects.append(SkipUnread())

    def accepts(self, record: PeerRecord, stamp: Stamp, now: float) -> bool:
        """Acknowledge a conflated message. Returns False if it must be dropped, because the same message or a newer one
        has already arrived."""
        self._delivery.send(record, GOT, encode_extension(Got(stamp.group, stamp.number, None)))
        arrivals = self._arrivals_of(record.peer, stamp.group)
        if arrivals is None:  # The sender still conflates this group, so it has missed our last WANT.
            self._send_want(record, even_nothing=True)
            arrivals = Arrivals()
        is_newest = stamp.number > arrivals.number
        if stamp.number != arrivals.number and self.is_member(stamp.group):
            self.skipped[stamp.group] += stamp.skipped + (not is_newest)
        if is_newest:
            arrivals.number, arrivals.outdated_at = stamp.number, stamp.outdated_at
            arrivals.late = arrivals.late + 1 if arrivals.is_outdated(now) else 0
        return is_newest

    def _on_notice(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        notice = decode_extension(Notice, frames[1])
        arrivals = self.arrivals(record.peer, notice.group)
        arrivals.followed, arrivals.is_quick, arrivals.period = notice.followed, notice.is_quick, notice.period
        arrivals.offsets = (*arrivals.offsets, now - notice.asked_at)[-_MAX_CLOCK_OFFSETS:]
        self._delivery.send(record, GOT, encode_extension(Got(notice.group, arrivals.number, notice.asked_at)))
