"""Keeps this node's groups and headers up to date at its peers (protocol extension ``news``).

36/ZRE sends each JOIN or LEAVE once. If a connection breaks at that moment, the message is lost, and the peer keeps the
wrong groups permanently. So this module has each change acknowledged. A peer that has not acknowledged gets a CHECK
with a hash of all groups and headers. If the peer computes the same hash, it replies CONFIRM. Otherwise it requests the
complete data (ASK), and confirms the reply (TELL). A peer that notices a gap in the sequence numbers sends ASK at once.
Without changes there is no traffic.

Changed headers are sent as a difference (CHANGE), at most once in ``Timing.news`` seconds. Plain 36/ZRE nodes get
headers only with HELLO.

One header has the group patterns to which the node subscribes; see ``peers.followers``. A change of that header is sent
at once. If the header is large, only the added or removed pattern is sent (FOLLOW).

Each peer is told only the groups and headers of its view; see ``admission.views``.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from enum import Enum
from functools import cache, partial
from typing import Final

from zyre.core.admission.views import View
from zyre.core.membership.received_groups_and_headers import PeerUpdates
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.followers import PATTERNS_HEADER, Edit
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import PeerState, Violation
from zyre.events import Gap, Updated
from zyre.identity import PeerId
from zyre.support.frozen_dict import FrozenDict
from zyre.wire import state_sync, zre
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.roster import USES_HEADER

__all__ = ["StateSync"]

#: If a peer does not confirm a change, it gets a CHECK after 1, 2, 4, 8, 16, 24, ... times ``Timing.confirm``. The
#: backoff saves traffic to unreachable peers, and this is its longest step.
_MAX_CHECK_BACKOFF: Final = 8
#: A header of patterns with more characters than this is changed by FOLLOW. Sending all of it for each new subscription
#: would take quadratic time.
_MAX_RESENT_PATTERN_CHARS: Final = 512


class _Timer(Enum):
    TELL = "tell"
    """``Timing.news`` seconds have passed, so changed headers may be sent again."""
    CONFIRM = "confirm"
    """It is time to ask those peers that have not confirmed the last change of this node's groups or headers."""
    UPDATED = "updated"
    """It is time to tell the program about the patterns that peers have changed by FOLLOW."""


class StateSync(Part):
    """Sends changes of this node's groups and headers to its peers, and applies the changes of peers."""

    def __init__(
        self,
        shared: Shared,
        *,
        everyone: Callable[[], Iterator[PeerRecord]],
        peer_updates: PeerUpdates,
        publish: Callable[[float], None],
        await_entries: Callable[[Part], None],
    ) -> None:
        super().__init__(shared)
        profile = shared.profile
        self._has_extensions = bool(profile.extensions)
        self._timing = profile.config.timing
        self._everyone = everyone
        self._peer_updates = peer_updates
        self._changed: dict[str, None] = {}
        """The names of the changed or removed headers that must still be sent to peers."""
        self._changes_timed = False
        self._confirm_timed = False
        self._publish = publish
        """Announces a change of this node's groups or headers to the members of a large cluster."""
        self._await_entries = await_entries
        self._identity = profile.identity
        self._patterns_version = 0
        """The version of this node's groups and headers in which its patterns have last changed."""
        self._edited: dict[PeerId, str] = {}
        """The peers that have sent FOLLOW, each with the patterns that the program knows. An Updated event holds
        the whole header, so a series of changes gets only one."""

    def handlers(self) -> Mapping[int, Handler]:
        if not self._has_extensions:
            return {}
        return {
            state_sync.CHANGE: self._on_change,
            state_sync.CHECK: self._on_check,
            state_sync.CONFIRM: self._on_confirm,
            state_sync.ASK: self._on_ask,
            state_sync.TELL: self._on_tell,
            state_sync.FOLLOW: self._on_follow,
        }

    @property
    def has_delayed_events(self) -> bool:
        """Whether a peer's patterns have changed, and the Updated event is still to come."""
        return bool(self._edited)

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {_Timer: self._on_due}

    # -- changes of this node's groups and headers ---------------------------------------------------------------

    def announce(self, group: str, now: float) -> None:
        """Send JOIN or LEAVE to the peers for which a group has appeared or disappeared."""
        views = self._views.update(group)
        if not views:
            return
        self._own_hello.changed()
        fields = {view: zre.encode_group_change(group, view.status) for view in views}
        for record in self._everyone():
            if (view := self._views.of(record)) in fields:
                is_join = group in view.groups
                # A peer that has not completed the handshake has not been sent a WANT message, which lists the groups
                # of which we want only the newest shouts. So append that list to the JOIN.
                is_early = is_join and record.state is not PeerState.READY
                subscriptions = self._own_hello.subscriptions_for(view).encode() if is_early else b""
                self._delivery.keep_order(record)
                self._delivery.send(record, zre.JOIN if is_join else zre.LEAVE, fields[view] + subscriptions)
        self.on_change(now)

    def on_opened(self, kind: str, now: float) -> None:
        """Announce the groups and headers that strangers may see, now that an item of this kind is open."""
        for group in self._groups.own:
            self.announce(group, now)
        for name in self._views.headers_about(kind):
            self._repeat_header(name, now)

    def restrict_header(self, name: str, kind: str, item: str | None, now: float) -> None:
        self._views.restrict_header(name, kind, item)
        self._repeat_header(name, now)

    def restrict_name(self) -> None:
        self._own_hello.restrict_name()

    def _repeat_header(self, name: str, now: float) -> None:
        if (value := self._own_hello.public_headers.get(name)) is not None:
            self._own_hello.changed()
            self._change(name, value, now)

    def set_header(self, name: str, value: str, now: float) -> None:
        """Set a header and send it to all peers that support changed headers. Others get it with the next HELLO."""
        if (former := self._own_hello.headers.get(name)) != value:
            self._own_hello.set_header(name, value)
            # ``USES_HEADER`` lists the shared data that this node has open. Peers read it only from this node's entry
            # in a large cluster, so publish a new entry instead of sending CHANGE to each peer.
            if name == USES_HEADER:
                self._publish(now)
            else:
                self._change(name, value, now, former or "")

    def remove_header(self, name: str, now: float) -> None:
        if name in self._own_hello.headers:
            self._own_hello.remove_header(name)
            self._change(name, None, now)

    def _change(self, name: str, value: str | None, now: float, former: str = "") -> None:
        # Like a JOIN, a new pattern decides which shouts this node gets, so it bypasses the rate limit for headers.
        is_urgent = name == PATTERNS_HEADER and self._groups.own_patterns.is_enabled
        if is_urgent:
            self._groups.own_patterns.put(self._identity, value or "", None)
            self._patterns_version = self._own_hello.version
            self._await_entries(self)
        if not self._has_extensions or self._own_hello.locality is None:
            return  # the node has not started, and its first HELLO will contain the header
        if is_urgent and len(former) > _MAX_RESENT_PATTERN_CHARS and (edit := Edit.between(former, value or "")):
            fields = encode_extension(state_sync.Follow(*edit))
            for record in self._supporting_peers():
                self._delivery.send(record, state_sync.FOLLOW, fields)
        else:
            self._changed[name] = None
            if is_urgent or not self._changes_timed:
                self._send_changes()
            if not self._changes_timed:
                self._time_next_changes(now)
        self.on_change(now)

    def entered(self, record: PeerRecord, now: float) -> None:
        """Make sure that a new peer knows the patterns by which this node subscribes to groups. If they have changed
        since the HELLO that the peer got, send it the current groups and headers."""
        if record.extensions and record.confirmed < self._patterns_version:
            self._send_state(record)

    def before_stop(self, record: PeerRecord) -> None:
        # This node stops before the timer for the changed headers would fire, so send them to all peers now.
        if self._changed:
            self._send_changes()

    def _send_changes(self) -> None:
        changed, self._changed = self._changed, {}
        fields_for = cache(partial(self._change_fields, changed))
        for record in self._supporting_peers():
            if fields := fields_for(self._views.of(record)):
                self._delivery.send(record, state_sync.CHANGE, fields)

    def _change_fields(self, changed: Collection[str], view: View) -> bytes:
        """Encode a CHANGE. The result is empty if all changed headers are hidden."""
        headers = self._own_hello.headers_for(view)
        gone = tuple(name for name in changed if name not in headers and self._views.may_know_header(view, name))
        values = {name: headers[name] for name in changed if name in headers}
        if not values and not gone:
            return b""
        digest = state_sync.digest_of((), headers)
        return encode_extension(state_sync.Change(self._own_hello.version, digest, values, gone))

    def _time_next_changes(self, now: float) -> None:
        self._changes_timed = True
        self._timers.add(now + self._timing.news, _Timer.TELL)

    def on_change(self, now: float) -> None:
        """Ask all peers to confirm a change of this node's groups or headers."""
        for record in self._directory:
            record.unconfirmed = 0
        self._publish(now)
        self._time_check(now)

    def _time_check(self, now: float) -> None:
        if self._has_extensions and not self._confirm_timed:
            self._confirm_timed = True
            self._timers.add(now + self._timing.confirm, _Timer.CONFIRM)

    def _supporting_peers(self) -> Iterator[PeerRecord]:
        return (record for record in self._directory.ready() if record.extensions)

    # -- timers --------------------------------------------------------------------------------------------------

    def _on_due(self, timer: _Timer, now: float) -> None:
        if timer is _Timer.CONFIRM:
            self._check(now)
        elif timer is _Timer.UPDATED:
            self._report_edits()
        else:
            self._changes_timed = False
            if self._changed:
                self._send_changes()
                self._time_next_changes(now)

    def _report_edits(self) -> None:
        for peer in list(self._edited):
            self._report_edit(peer)

    def _report_edit(self, peer: PeerId) -> None:
        """Create the delayed Updated event of a peer, if one is due. It must precede any other change of headers."""
        former, record = self._edited.pop(peer, None), self._directory.by_id.get(peer)
        if former is None or record is None or record.state is not PeerState.READY:
            return
        if (text := record.headers.get(PATTERNS_HEADER, former)) != former:
            self._events.append(Updated(peer, record.name, FrozenDict({PATTERNS_HEADER: text}), frozenset()))

    def _check(self, now: float) -> None:
        version = self._own_hello.version
        waiting = [record for record in self._everyone() if self._may_not_know(record, version)]
        self._confirm_timed = bool(waiting)
        if not waiting:
            return
        self._timers.add(now + self._timing.confirm, _Timer.CONFIRM)
        fields_for = cache(self._check_fields)
        for record in waiting:
            if record.state is not PeerState.READY:
                continue  # the peer has not sent HELLO, so it is unknown whether it supports CHECK
            record.unconfirmed += 1
            if record.unconfirmed in (1, 2, 4) or record.unconfirmed % _MAX_CHECK_BACKOFF == 0:
                self._delivery.send(record, state_sync.CHECK, fields_for(self._views.of(record)))

    def _check_fields(self, view: View) -> bytes:
        digest = state_sync.digest_of(view.groups, self._own_hello.headers_for(view))
        return encode_extension(state_sync.Check(self._own_hello.version, digest))

    @staticmethod
    def _may_not_know(record: PeerRecord, version: int) -> bool:
        possible = bool(record.extensions) or record.state is PeerState.PENDING
        return possible and record.confirmed < version

    # -- messages of peers ---------------------------------------------------------------------------------------

    def on_missed(self, record: PeerRecord, missed: int, now: float) -> None:
        """Handle a gap in a peer's sequence numbers. The missing messages may have changed its groups or headers.
        ``missed`` is -1 if the numbers went back."""
        self._groups.accept_any_status(record)
        self._request_state(record, now)
        self._delivery.report_loss(record)
        # Numbered messages will come again. If the peer sends any, only its next total can tell what is really lost.
        reported = 0 if missed < 0 or self._delivery.losses.is_retransmitting(record.peer) else missed
        self._delivery.losses.on_interruption(record, reported)
        if missed < 0:
            self._counters.violations[Violation.SEQUENCE_BACKWARDS] += 1
        elif reported:
            self._counters.missed += missed
            self._events.append(Gap(record.peer, record.name, missed))

    def ask(self, record: PeerRecord) -> None:
        """Tell a peer that this node has missed some of its messages; see ``_on_ask``."""
        if record.extensions:
            self._delivery.send(record, state_sync.ASK)

    def _request_state(self, record: PeerRecord, now: float) -> None:
        if record.extensions and not now < record.ask_again_at:
            record.ask_again_at = now + self._timing.confirm
            self._delivery.send(record, state_sync.ASK)

    def _on_change(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        change = decode_extension(state_sync.Change, frames[1])
        headers = {name: value for name, value in record.headers.items() if name not in change.removed}
        headers.update(change.changed)
        self._report_edit(record.peer)
        self._peer_updates.take_headers(record, headers)
        if state_sync.digest_of((), record.headers) != change.digest:
            self._request_state(record, now)

    def _on_follow(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        edit = Edit(*decode_extension(state_sync.Follow, frames[1]))
        if PATTERNS_HEADER not in record.headers:  # this node has missed the message with the header
            self._request_state(record, now)
            return
        former = record.headers[PATTERNS_HEADER]
        self._peer_updates.edit_patterns(record, edit)
        if not self._edited:
            self._timers.add(now + self._timing.news, _Timer.UPDATED)
        self._edited.setdefault(record.peer, former)

    def _on_check(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        check = decode_extension(state_sync.Check, frames[1])
        if state_sync.digest_of(record.groups, record.headers) == check.digest:
            self._confirm(record, check.version)
        else:
            self._delivery.send(record, state_sync.ASK)

    def _confirm(self, record: PeerRecord, version: int) -> None:
        self._delivery.send(record, state_sync.CONFIRM, encode_extension(state_sync.Confirm(version)))

    def _on_confirm(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        version = decode_extension(state_sync.Confirm, frames[1]).version
        if version <= self._own_hello.version:
            record.confirmed = max(record.confirmed, version)

    def _on_ask(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        """Send all groups and headers to a peer that has requested them.

        The request means that the peer has missed messages, perhaps also those of an election. So elections treat the
        peer as a new member.
        """
        self._send_state(record)
        self._delivery.on_missed_by(record)
        self._groups.repeat_arrivals(record, record.groups)

    def _send_state(self, record: PeerRecord) -> None:
        own_hello, view = self._own_hello, self._views.of(record)
        tell = state_sync.Tell(own_hello.version, view.status, tuple(view.groups), own_hello.headers_for(view))
        self._delivery.send(record, state_sync.TELL, encode_extension(tell))

    def _on_tell(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        """Apply the complete groups and headers of a peer.

        Those that exceed a limit are ignored, but still confirmed. Otherwise the peer would keep retransmitting them.
        """
        tell = decode_extension(state_sync.Tell, frames[1])
        self._peer_updates.take_groups(record, tuple(dict.fromkeys(tell.groups)), tell.status)
        self._report_edit(record.peer)
        self._peer_updates.take_headers(record, tell.headers)
        self._confirm(record, tell.version)
