"""Maintains open connections to members: releases held messages, retransmits lost HELLOs, and closes idle links.

To close a link, one node sends REST, and the other replies RESTED. These are the last messages in their directions, and
a node agrees only if all its earlier messages have been acknowledged. New messages are held back until the reply has
arrived. So closing loses nothing, and programs get no event for it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from zyre.core.membership.link_state import Links
from zyre.core.membership.membership import Membership
from zyre.core.overlay.entry import Entry, entries_of
from zyre.core.overlay.members import Members
from zyre.core.part import Component, Handler, Shared
from zyre.core.peers.overlay_link import Link
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire import roster
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["Upkeep"]

#: A connection is closed when no program or service has used it for this many seconds. Reopening it takes about a
#: millisecond, so a program that sends less often loses little.
_IDLE_TIMEOUT: Final = 60.0
#: Even a connection that no program uses stays open for this fraction of ``Timing.ask``. A new node needs that time to
#: get the entries of the members over its first connection.
_UNUSED_TIMEOUT: Final = 0.8
#: A HELLO is retransmitted after this multiple of ``Timing.handshake``. Retransmitting earlier would add to an
#: overload.
_HELLO_TIMEOUT: Final = 2.0
#: An overloaded node waits this many times longer for replies, because the request or the reply is probably just
#: unread.
_OVERLOAD_TIMEOUT_FACTOR: Final = 4.0


class Upkeep(Component):
    """Keeps the connections that one of the two nodes needs, and closes the others."""

    def __init__(self, shared: Shared, membership: Membership, members: Members, links: Links) -> None:
        super().__init__(shared)
        self._membership, self._link_reports = membership, links
        self._table, self._connections = members.table, members.connections
        self._exchange, self._opening = members.exchange, members.opening
        self._own, self._timing = shared.profile.identity, shared.profile.config.timing
        self._overload = members.overload
        self._tokens = 0

    def handlers(self) -> Mapping[int, Handler]:
        return {roster.REST: self._on_rest, roster.RESTED: self._on_rested}

    def release(self, link: Link, now: float) -> None:
        """Send the messages that were held back, unless there is still a reason to wait."""
        record = link.record
        if link.holds and not (record.awaits_hello or link.after or link.token):
            link.holds = record.on_hold = False
            if not record.awaits_count:
                self._delivery.on_writable(record)
                self._link_reports.continue_sending(record, now)

    # -- closing -------------------------------------------------------------------------------------------------

    def review(self, needed: Iterable[PeerId], keeps_all: bool, now: float) -> None:
        """Work out which connections this node needs, and ask to close those that neither end needs.

        ``needed`` has the peers for which messages are stored. With ``keeps_all``, no connection is closed.
        """
        for peer in needed:
            record = (
                self._directory.by_id.get(peer) if peer in self._connections.links else self._opening.open(peer, now)
            )
            if record is not None and record.overlay is not None:
                record.overlay.used_at = now
        unused = now - _UNUSED_TIMEOUT * self._timing.ask
        for link in list(self._connections.links.values()):
            if link.is_chosen:
                self._is_used(link, now)  # called for its side effect: it updates ``used_at``
            link.is_wanted = link.is_chosen or keeps_all or self._is_used(link, now)
            self._opening.follow_entry(link, now)
            if link.token:
                # This node has asked to close the link (REST). If no reply comes in time, it is unknown whether the
                # peer has closed its end, so open a new connection.
                if now >= link.asked_at + self._reply_timeout:
                    self._opening.reopen(link, now)
            elif link.record.awaits_hello and self._is_hello_lost(link, now):
                self._opening.reopen(link, now)
            elif link.is_wanted or link.flags & roster.KEEP or link.record.peer < self._own:
                # Keep the link if either node needs it. Otherwise the node with the lower identity asks to close it,
                # which here is the peer.
                continue
            elif max(link.opened_at, link.asked_at) <= unused and self._is_idle(link.record):
                self._ask_to_rest(link, now)

    @property
    def _reply_timeout(self) -> float:
        return self._timing.handshake * (_OVERLOAD_TIMEOUT_FACTOR if self._overload.was_overloaded() else 1.0)

    def _is_hello_lost(self, link: Link, now: float) -> bool:
        """Whether a member is evidently running, but has not replied to HELLO in time.

        The HELLO must then be retransmitted. A running member never times out, so the messages that wait for its reply
        would otherwise be held back indefinitely.
        """
        runs = link.record.phase is ALIVE or link.record.answered_at > link.opened_at
        return runs and now >= link.opened_at + _HELLO_TIMEOUT * self._reply_timeout

    def _is_used(self, link: Link, now: float) -> bool:
        record, counters = link.record, link.record.counters_if_any
        traffic = record.transmitted + (0 if counters is None else counters.offered + counters.all_received)
        if traffic != link.traffic:
            link.traffic, link.used_at = traffic, now
        return now < link.used_at + _IDLE_TIMEOUT

    def _is_idle(self, record: PeerRecord) -> bool:
        is_sending = (
            record.blocked or record.queue or (record.counters_if_any is not None and record.counters_if_any.unsettled)
        )
        return not is_sending and record.phase is ALIVE

    def _ask_to_rest(self, link: Link, now: float) -> None:
        self._tokens += 1
        link.token, link.asked_at = self._tokens, now
        self._connections.send(
            link, roster.REST, encode_extension(roster.Resting(link.token, self._exchange.own_entry().octets))
        )
        self._connections.hold(link)

    def _take_entry(self, record: PeerRecord, encoded: bytes, now: float) -> bool:
        """Store the entry that will describe a peer after its link is closed.

        Returns whether the table now has an entry for the peer's current process. Raises DecodeError.
        """
        (entry,) = entries_of((encoded,), self._table.extensions)
        if entry.peer != record.peer:
            raise DecodeError("a peer wants to be listed with the entry of another one")
        self._exchange.spread(self._table.merge([entry]), now)
        return self.can_list(record)

    def can_list(self, record: PeerRecord) -> bool:
        entry = self._table.entries.get(record.peer)
        return entry is not None and entry.incarnation == record.incarnation and entry.peer not in self._table.unpaired

    def _on_rest(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        token, encoded = decode_extension(roster.Resting, frames[1])
        if (link := record.overlay) is None:
            if record.extensions:  # it still counts this computer as paired, and holds its messages until the refusal
                self._delivery.send(record, roster.RESTED, encode_extension(roster.Resting(token, b"")))
            return
        is_free = not link.is_wanted and not self._is_used(link, now) and self._is_idle(record)
        agrees = is_free and self._take_entry(record, encoded, now)
        self._connections.send(
            link, roster.RESTED, encode_extension(roster.Resting(token, self._exchange.own_entry().octets * agrees))
        )
        if agrees:
            self.close(record, self._table.entries[record.peer], flush=True)

    def _on_rested(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        token, encoded = decode_extension(roster.Resting, frames[1])
        if (link := record.overlay) is None or not token or token != link.token:
            return
        if not encoded:
            link.token = 0
            self.release(link, now)
        elif self._take_entry(record, encoded, now) and not (
            record.queue or link.is_chosen or self._is_used(link, now)
        ):
            self.close(record, self._table.entries[record.peer], flush=False)
        else:
            self._opening.reopen(link, now)

    def close(self, record: PeerRecord, entry: Entry, *, flush: bool) -> None:
        """Close the connection to a peer that stays present. ``entry`` describes the peer from now on."""
        assert entry.public is not None
        self._membership.peer_updates.take_headers(record, entry.public.headers)
        self._membership.peer_updates.take_groups(record, sorted(entry.public.groups), record.status)
        if record.phase is not ALIVE:
            self._table.quiet.add(record.peer)
        self._connections.forget(record)
        self._membership.disconnect(record, flush=flush)
        self._directory.listed[record.peer] = entry
        self._directory.on_listed()
