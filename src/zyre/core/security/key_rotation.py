"""Key rotation (rekeying): replaces the encryption keys of a running node without losing messages.

New keys need new connections, and closing a connection discards the messages that are in flight on it. So the node
first drains the connection: it holds back new messages, and asks the peer whether all earlier ones have arrived
(PAUSE). After the reply (PAUSED) or a timeout, it opens a new connection, and sends HELLO and the held-back messages.
The HELLO shows that this node was not restarted, so the peer's application notices nothing.

If a node's server key changes, the node must reopen its listening socket, which closes all connections to it. So it
first asks its peers to stop sending (PARK), and reopens the socket when they have confirmed that (PARKED). Then it
sends HELLO with its new key. The peer's I/O layer checks the key (``HelloFrom.rekeyed``). If the key is valid, the peer
opens a new connection, and sends the messages that it has held back.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from zyre.core.admission.hello import ReceivedHello
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.discovery.announcer import Announcer
from zyre.core.effects import KeysChanged, KeysComing, Rebind
from zyre.core.membership.link_state import Links
from zyre.core.membership.membership import Membership
from zyre.core.part import Handler, Part, ReportHandler, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import PeerState
from zyre.endpoint import Endpoint
from zyre.identity import PeerId
from zyre.support.frozen_dict import FrozenDict
from zyre.wire import delivery_reports
from zyre.wire.extensions import decode_extension, encode_extension
from zyre.wire.security import key_rotation

__all__ = ["KeyRotation"]


#: Before a peer changes its key, it asks all its peers to stop sending (PARK), and waits for their replies. So this
#: node waits for the peer to finish for this multiple of the usual reply timeout.
_PAUSED_FACTOR: Final = 2


class SilenceDeadline(NamedTuple):
    """Timeout for peers that were asked to stop sending (PARK)."""

    number: int


class AnswerDeadline(NamedTuple):
    """Timeout for the answer of a peer that was asked whether all messages have arrived (PAUSE)."""

    peer: PeerId
    token: int


class KeyRotation(Part):
    """Replaces the connections to peers when a key of this node or of a peer has changed."""

    def __init__(self, shared: Shared, membership: Membership, announcer: Announcer, links: Links) -> None:
        super().__init__(shared)
        self._answer_timeout = shared.profile.config.timing.handshake
        self._membership = membership
        self._announcer = announcer
        self._links = links
        self._tokens = 0
        self._rotations = 0
        """Number of the latest key rotation, which its timer carries."""
        self._unanswered: dict[PeerId, int] = {}
        """Peers that have not replied to PAUSE yet, each with the token that the reply must echo."""
        self._paused_by: set[PeerId] = set()
        """Peers that have asked this node to stop sending. They get no messages until they send HELLO."""
        self._asked_to_pause: set[PeerId] = set()
        """Peers that were asked to stop sending and have not confirmed it."""
        self._moves: dict[PeerId, Endpoint] = {}
        """Peers for which the link is being moved to another address, each with its new endpoint."""
        self._key = ""
        """This node's new public key while its connections are being replaced, otherwise empty. Beacons announce the
        key only after all connections have been replaced."""

    def handlers(self) -> Mapping[int, Handler]:
        return {
            key_rotation.PAUSE: self._on_pause,
            key_rotation.PAUSED: self._on_paused,
            key_rotation.PARK: self._on_park,
            key_rotation.PARKED: self._on_parked,
        }

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {KeysComing: self._on_keys_coming, KeysChanged: self._on_keys}

    def timer_handlers(self) -> Mapping[type, ReportHandler]:
        return {AnswerDeadline: self._on_answer_timeout, SilenceDeadline: self._on_pause_timeout}

    def left(self, record: PeerRecord) -> None:
        """Stop waiting for the answers of a peer that has left."""
        self._moves.pop(record.peer, None)
        self._unanswered.pop(record.peer, None)
        self._paused_by.discard(record.peer)
        self._on_peer_paused(record.peer)
        self._announce_if_done()

    def before_stop(self, record: PeerRecord) -> None:
        """Send the messages that were held back for a peer, because this node is about to stop."""
        if record.on_hold or record.awaits_count:
            self._delivery.release(record)

    def _on_keys_coming(self, report: KeysComing, now: float) -> None:
        self._asked_to_pause = {record.peer for record in self._directory.ready() if record.extensions}
        for peer in sorted(self._asked_to_pause):
            record = self._directory.by_id[peer]
            self._delivery.send_past(record, key_rotation.PARK, b"")
            # Hold back further messages to this peer. Its reply to PARK confirms only the messages that were sent
            # before, so later ones could be lost when the connection is replaced.
            self._delivery.hold(record)
            self._unanswered.pop(peer, None)
        self._rotations += 1
        if self._asked_to_pause:
            self._timers.add(now + self._answer_timeout, SilenceDeadline(self._rotations))
        else:
            self._delivery.effects.append(Rebind())

    def _on_peer_paused(self, peer: PeerId) -> None:
        """Record that a peer has stopped sending, or has left. When no peer is sending any more, reopen the listening
        socket."""
        if peer in self._asked_to_pause:
            self._asked_to_pause.discard(peer)
            if not self._asked_to_pause:
                self._delivery.effects.append(Rebind())

    def _on_pause_timeout(self, timer: SilenceDeadline, now: float) -> None:
        # Ignore the timer of an earlier key rotation. If it ended the wait of the current one, the listening socket
        # would be reopened while peers are still sending, and their messages would be lost.
        if self._asked_to_pause and timer.number == self._rotations:
            self._asked_to_pause.clear()
            self._delivery.effects.append(Rebind())

    def _on_park(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        self._paused_by.add(record.peer)
        self._begin(record, now)

    def _on_parked(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        self._on_peer_paused(record.peer)

    def _on_keys(self, report: KeysChanged, now: float) -> None:
        if report.public_key:
            self._key = report.public_key
            self._membership.access_control.rekey(report.public_key)
            self._own_hello.rekey(report.public_key, report.certificate)
            self._membership.large.on_moved(now)
        for record in list(self._membership.everyone()):
            # If the handshake with this peer is still in progress, our HELLO had the old key or certificate. Send a new
            # one.
            if record.state is not PeerState.READY:
                self._membership.restart_handshake(record)
            elif record.on_hold and record.peer not in self._unanswered:
                self._resume(record, now)
            else:
                self._begin(record, now)
        self._announce_if_done()

    def adopt(self, hello: ReceivedHello, now: float) -> None:
        """Use the permissions in a connected peer's new certificate. If the peer has a new key, also replace the
        connection to it. The I/O layer has already checked the certificate."""
        record = self._directory.by_id.get(hello.peer)
        key = hello.hello_fields.endpoint.key
        if record is None or record.state is not PeerState.READY:
            return
        record.permitted = hello.permitted
        if record.endpoint.key == key:
            return
        directory = self._directory
        directory.remove(record)
        record.endpoint = record.endpoint.with_key(key)
        if PUBLIC_KEY_HEADER in record.headers:
            record.headers = FrozenDict({**record.headers, PUBLIC_KEY_HEADER: key})
        record.snapshot = None
        directory.add(record)
        directory.changed = True
        if record.peer in self._paused_by:
            self._resume(record, now)
        else:
            self._begin(record, now)

    def move(self, record: PeerRecord, endpoint: Endpoint, now: float, *, has_timeout: bool = True) -> None:
        """Move the link to a peer to another endpoint, after draining it in the same way as for a new key."""
        self._moves[record.peer] = endpoint
        if not record.on_hold:
            self._begin(record, now, has_timeout=has_timeout)

    def move_at_once(self, record: PeerRecord, endpoint: Endpoint, now: float) -> None:
        """Move the link to another endpoint without draining it.

        Messages in flight on the old connection may be lost.
        """
        self._moves[record.peer] = endpoint
        self._delivery.hold(record)
        self._resume(record, now)

    def cancel_move(self, record: PeerRecord, now: float) -> None:
        """Cancel an unfinished move and resume sending, because the connection has been replaced for another reason."""
        if self._moves.pop(record.peer, None) is not None and record.peer not in self._paused_by:
            self._resume(record, now)

    def retransmit_pause(self, record: PeerRecord) -> None:
        """If the link to a peer is being moved, ask the peer again whether all our messages have arrived (PAUSE). Its
        reply may have been lost with its old connection."""
        if record.peer in self._moves and (token := self._unanswered.get(record.peer)) is not None:
            self._delivery.send_past(record, key_rotation.PAUSE, encode_extension(key_rotation.Pause(token)))

    def finish_move(self, record: PeerRecord, now: float) -> bool:
        """Complete a pending move at once, because the old path has failed and no reply can arrive.

        Returns False if no move is pending.
        """
        token = self._unanswered.get(record.peer)
        if token is None or record.peer not in self._moves:
            return False
        self._finish(record, token, now, overdue=True)
        return True

    def _begin(self, record: PeerRecord, now: float, *, has_timeout: bool = True) -> None:
        if not record.extensions:
            self._replace(record)
            return
        self._tokens += 1
        self._unanswered[record.peer] = self._tokens
        timeout = _PAUSED_FACTOR * self._answer_timeout if record.peer in self._paused_by else self._answer_timeout
        if has_timeout:
            self._timers.add(now + timeout, AnswerDeadline(record.peer, self._tokens))
        self._delivery.send(record, delivery_reports.TALLY, record.counters.request(record.link))
        self._delivery.send(record, key_rotation.PAUSE, encode_extension(key_rotation.Pause(self._tokens)))
        self._delivery.hold(record)

    def _on_pause(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        """Reply to PAUSE, which confirms to the peer that all its earlier messages have arrived.

        The reply bypasses any held-back messages. Otherwise two nodes that replace their keys at the same time would
        each wait for the other's reply.
        """
        token = decode_extension(key_rotation.Pause, frames[1]).token
        self._delivery.send_past(record, key_rotation.PAUSED, encode_extension(key_rotation.Pause(token)))

    def _on_paused(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        self._finish(record, decode_extension(key_rotation.Pause, frames[1]).token, now)

    def _on_answer_timeout(self, timer: AnswerDeadline, now: float) -> None:
        record = self._directory.by_id.get(timer.peer)
        if record is not None:
            self._finish(record, timer.token, now, overdue=True)

    def _finish(self, record: PeerRecord, token: int, now: float, *, overdue: bool = False) -> None:
        if self._unanswered.get(record.peer) != token:
            return
        if record.peer in self._paused_by and not overdue:
            self._delivery.send_past(record, key_rotation.PARKED, b"")
            return  # the peer's HELLO, or the timeout, will resume sending
        self._resume(record, now)

    def _resume(self, record: PeerRecord, now: float) -> None:
        """Open a new connection to a peer, and send the messages that were held back."""
        self._unanswered.pop(record.peer, None)
        self._paused_by.discard(record.peer)
        self._replace(record)
        self._links.continue_sending(record, now)
        self._delivery.wake_waiting()
        self._announce_if_done()

    def _replace(self, record: PeerRecord) -> None:
        backlog = record.backlog
        endpoint = self._moves.pop(record.peer, record.endpoint)
        self._membership.reopen(record, replace(endpoint, key=record.endpoint.key), answer="")
        self._delivery.release(record, backlog)

    def _announce_if_done(self) -> None:
        if self._key and not self._unanswered:
            self._announcer.rekey(self._key)
            self._key = ""
