"""The state that a bridge keeps about another site, and the protocol with the bridge there. It is a state machine
without sockets, threads and clocks."""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterable
from typing import Final

from zyre.bridge import retained
from zyre.bridge.dropped import Dropped, renamed
from zyre.bridge.outbox import Outbox, Urgency
from zyre.bridge.route import Crossing, Selection, offered, with_patterns
from zyre.bridge.wire import (
    COMPLETE,
    MAX_MESSAGE_BYTES,
    NO_SESSION,
    Bye,
    Complete,
    FarPeer,
    Gone,
    Hello,
    Message,
    Part,
    Received,
    Shout,
    Whisper,
    check_hello,
    decode,
    encode,
    is_counted,
)
from zyre.core.guests.loss_notice import is_notice
from zyre.core.guests.numbers import KnownNumbers
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.version import PROTOCOL

__all__ = ["MAX_PEERS", "Site"]

#: Largest number of peers of one other site that this node represents. It is also the limit for all sites together.
MAX_PEERS: Final = 1000
#: Confirmations are delayed, so that one covers several messages, but we send one at once after this many messages. A
#: part of a long message is always confirmed at once, because the sender uses these confirmations to measure the
#: round-trip time.
_MAX_UNCONFIRMED_MESSAGES: Final = 64


class Site:
    """The network on the other side of a connection between two bridges. The object stays when the connection
    breaks."""

    def __init__(
        self,
        own: PeerId,
        own_name: str,
        groups: Selection,
        new_session: Callable[[], bytes],
        prefix: str = "",
        vanished: Container[PeerId] = (),
    ) -> None:
        """``vanished`` has the peers of this site that have exited without a goodbye."""
        self._vanished = vanished
        self.outbox = Outbox()
        self.name = ""
        """Name of the other bridge's node."""
        self.bridge = own
        """Identity of the other bridge's node; this node's own until the first HELLO."""
        self.peers: dict[PeerId, FarPeer] = {}
        """The peers in the other site."""
        self.lost: set[PeerId] = set()
        """The peers that have just vanished in the other site, and may return. ``Relay`` clears the set."""
        self.has_changed = False
        """Whether peers in the other site have changed. ``Relay`` resets this after it has processed the change."""
        self.crossing = Crossing(Selection(), Selection())
        self.patterns: tuple[str, ...] = ()
        """Patterns of the groups that the other bridge allows to cross between the sites."""
        self.sent = 0
        """Number of whispers and shouts to the other site."""
        self.delivered = 0
        """Number of whispers and shouts from the other site."""
        self._new_session = new_session
        self.session = new_session()
        """Random id of the current session. Both bridges count our messages within a session, so that we can resume
        after a broken connection; see zyre.bridge.wire."""
        self._own = own
        self._own_name = own_name
        self._selection = groups
        self._prefix = prefix
        self._far_session = NO_SESSION
        self._received = 0
        self._confirmed = 0
        self._parts: list[bytes] = []
        self._parts_size = 0
        self._has_new_part = False
        """Whether a part of a long message has arrived that is not confirmed yet."""
        self._offered: dict[PeerId, FarPeer] = {}
        self._talkers: set[PeerId] = set()
        self._sent_numbers = KnownNumbers()
        self._dropped = Dropped()
        self._stale: set[PeerId] = set()
        self._edition = 0
        self._is_new = True
        """Whether the other bridge may know peers that have left since the last session. If so, the message COMPLETE
        must follow the descriptions."""

    # -- the connection ------------------------------------------------------------------------------------------

    def hello(self) -> bytes:
        """Return the first message for a new connection."""
        both, incoming, outgoing = self._selection
        counts = self._far_session, self._received
        return encode(Hello(PROTOCOL, self._own, self.session, self._own_name, both, *counts, incoming, outgoing))

    def begin(self, encoded: bytes) -> None:
        """Process the first message of the other bridge on a new connection. Raises DecodeError."""
        hello = check_hello(decode(encoded))
        if hello.bridge == self._own:
            raise DecodeError("this bridge has connected to itself")
        self.name, self.bridge = hello.name, hello.bridge
        theirs = Selection(hello.groups, hello.incoming, hello.outgoing)
        self.crossing = Crossing(self._selection, theirs, self._prefix)
        self.patterns = hello.groups + hello.incoming + hello.outgoing
        if hello.knows == self.session:
            self.outbox.resume(hello.received)
        else:
            for message in map(decode, self.outbox.restart()):
                if isinstance(message, Whisper | Shout) and message.number:  # receivers know whether these have arrived
                    self._dropped.add(message)
            for peer in self._offered.values():  # include peers that have left, because their messages may still wait
                self._announce(peer)
            self._is_new = True
        if hello.session != self._far_session:
            self._far_session, self._received, self._confirmed = hello.session, 0, 0
            self._stale = set(self.peers)
            self._parts, self._parts_size = [], 0

    @property
    def has_unconfirmed(self) -> bool:
        """Whether there are received messages that were not confirmed to the other bridge yet."""
        return self._received > self._confirmed

    def confirmation(self) -> bytes | None:
        """Return a confirmation of the received messages, if it must be sent at once."""
        is_due = self._has_new_part or self._received - self._confirmed >= _MAX_UNCONFIRMED_MESSAGES
        return self.heartbeat() if is_due else None

    def heartbeat(self) -> bytes:
        self._confirmed, self._has_new_part = self._received, False
        return encode(Received(self._received))

    def receive(self, encoded: bytes) -> Whisper | Shout | Bye | None:
        """Process a message of the other bridge. Returns the message if the caller must handle it: a whisper or shout
        for peers in this site, or the goodbye of the other bridge. Raises DecodeError."""
        if is_counted(encoded):
            self._received += 1
        message = decode(encoded)
        if isinstance(message, Part):
            self._has_new_part = True
            self._parts.append(message.data)
            self._parts_size += len(message.data)
            if self._parts_size > MAX_MESSAGE_BYTES:
                self._parts, self._parts_size = [], 0
                raise DecodeError("the other bridge sends a message without an end")
            if not message.is_last:
                return None
            encoded, self._parts, self._parts_size = b"".join(self._parts), [], 0
            message = decode(encoded)
        if isinstance(message, Shout):
            return self._on_shout(message)
        if isinstance(message, Whisper) and is_notice(message.content):
            return renamed(message, self._name_here)
        if isinstance(message, Whisper):
            self.delivered += 1
            return retained.incoming(message, self.crossing)
        if isinstance(message, Bye):
            return message
        self._on_update(message)
        return None

    def _on_shout(self, shout: Shout) -> Shout | None:
        group = self.crossing.here(shout.group)
        if group is None or not self.crossing.directions(shout.group)[1]:
            return None
        self.delivered += not is_notice(shout.content)
        return shout if group == shout.group else shout._replace(group=group)

    def _name_here(self, group: str) -> str | None:
        return self.crossing.here(group) if self.crossing.directions(group)[1] else None

    def _on_update(self, message: Message | None) -> None:
        """Process a message about the peers in the other site, or a confirmation."""
        self.has_changed = self.has_changed or isinstance(message, (FarPeer, Gone, Complete))
        if isinstance(message, Received):
            self.outbox.confirm(message.total)
            if self._dropped and not self.outbox.is_half_full:
                self._report_dropped()
        elif isinstance(message, FarPeer):
            self._on_peer(message)
        elif isinstance(message, Gone):
            known = self.peers.get(message.peer)
            if known is not None and known.edition < message.edition:
                del self.peers[message.peer]
                if message.is_lost:
                    self.lost.add(message.peer)
        elif isinstance(message, Complete):
            for peer in self._stale:
                self.peers.pop(peer, None)
            self._stale.clear()

    def _on_peer(self, far: FarPeer) -> None:
        if far.peer not in self.peers and len(self.peers) >= MAX_PEERS:
            return
        groups = tuple(filter(None, map(self.crossing.here, far.groups)))
        self.peers[far.peer] = far._replace(
            groups=groups, headers=with_patterns(far.headers, self.crossing.pattern_here)
        )
        self._stale.discard(far.peer)

    # -- messages to the other side ------------------------------------------------------------------------------

    def describe(self, peers: Iterable[Peer], *, unreached: Collection[PeerId] = (), are_all: bool = False) -> None:
        """Tell the other bridge which peers are in this site. Only changes since the last call are sent. ``unreached``
        are peers behind a broken connection. ``are_all`` means that no further peers are expected, so the other bridge
        may forget all peers that were not described again."""
        wanted = offered(
            peers,
            self.crossing.there,
            talkers=self._talkers,
            far=self.bridge,
            described=self.peers,
            unreached=unreached,
            pattern_there=self.crossing.pattern_there,
        )
        for peer in self._offered.keys() - wanted.keys():
            self._edition += 1
            self._report_dropped()
            self.outbox.put(
                encode(Gone(self._edition, peer, peer in unreached or peer in self._vanished)), Urgency.MESSAGE
            )
            self._talkers.discard(peer)
            del self._offered[peer]
        for peer, far in wanted.items():
            if self._offered.get(peer) != far:
                self._offered[peer] = far
                self._announce(far)
        if self._is_new and are_all:
            self._is_new = False
            self.outbox.put(encode(COMPLETE), Urgency.MEMBERSHIP)

    def _announce(self, peer: FarPeer) -> None:
        self._edition += 1
        self.outbox.put(encode(peer._replace(edition=self._edition)), Urgency.MEMBERSHIP)

    def has_described(self, peer: PeerId) -> bool:
        """Whether the other site knows a peer of this site."""
        return peer in self._offered

    def introduce(self, sender: PeerId, former: Site) -> None:
        """Describe a message's sender to the other bridge, when the message is rerouted from the connection ``former``
        to this one. We reuse the description from ``former``, because the sender may have left since."""
        if sender not in self._offered and (known := former._offered.get(sender)) is not None:
            self._offered[sender] = known
            self._announce(known)

    def send(self, message: Whisper | Shout, here: Callable[[PeerId], Iterable[Peer]]) -> bool:
        """Send a message of a peer in this site to the other site. ``here`` returns all peers in this site, and the
        given sender even if it has just left. The result is False if the message is dropped."""
        if isinstance(message, Shout):
            group = self.crossing.sent_as(message.group)
            if group is None:
                return False
            message = message if group == message.group else message._replace(group=group)
        elif (whisper := self._translated(message)) is None:
            return False
        else:
            message = whisper
        if message.sender not in self._offered:  # the receiver must know the sender, even without a common group
            self._talkers.add(message.sender)
            self.describe(here(message.sender))
        if not self.outbox.is_collecting and self._is_sent(message):
            return True
        encoded = encode(message)
        if self._dropped and self.outbox.has_space_for(len(encoded)):
            self._report_dropped(message)
        is_sent = self.outbox.put(encoded, Urgency.MESSAGE)
        self.sent += is_sent and not is_notice(message.content)
        if not is_sent:
            self._dropped.add(message)
        if self.outbox.is_collecting and self.outbox.is_half_full:
            self.send_collected()
        return is_sent

    def _translated(self, whisper: Whisper) -> Whisper | None:
        """A whisper for the other site. None if it is about a group that does not cross."""
        if is_notice(whisper.content):
            return renamed(whisper, self.crossing.sent_as)
        return retained.outgoing(whisper, self.crossing)

    def _report_dropped(self, before: Whisper | Shout | None = None) -> None:
        """Queue notices in place of the dropped messages; see ``Dropped.take``."""
        for notice in self._dropped.take(before):
            self.outbox.put(encode(notice), Urgency.MESSAGE, is_forced=True)

    def _is_sent(self, message: Message | None) -> bool:
        """Record the number of a shout, and return whether we have sent the shout before. That happens when its sender
        retransmits it for another site."""
        return isinstance(message, Shout) and not self._sent_numbers.is_new(*message[:2], message.number)

    def forget_sent(self) -> None:
        """Forget which shouts were sent, so that they aren't dropped as duplicates. After a change of route, the other
        site needs them again to forward them to further sites."""
        self._sent_numbers = KnownNumbers()

    def send_collected(self) -> None:
        """Send the messages that the outbox has collected, in the order of their numbers."""
        self.sent -= self.outbox.sort(lambda encoded: not self._is_sent(decode(encoded)))

    def unconfirmed_messages(self) -> list[Whisper | Shout]:
        """Return the whispers and shouts that the other bridge has not confirmed."""
        return self._decoded(self.outbox.messages())

    def waiting_messages(self) -> list[Whisper | Shout]:
        """Remove and return the whispers and shouts that the other bridge has not confirmed. Unconfirmed descriptions
        of peers are dropped, so the next connection begins a new session, in which all peers are described again."""
        if self.outbox.is_collecting:
            self.send_collected()
        self.session = self._new_session()
        self._sent_numbers = KnownNumbers()  # the returned messages must not count as sent
        found = self._decoded(self.outbox.take_messages())
        self.sent -= len(found)
        return found

    def _decoded(self, encoded: Iterable[bytes]) -> list[Whisper | Shout]:
        """Decode messages of the outbox. The groups get the names that they have in this site."""
        found = [message for message in map(decode, encoded) if isinstance(message, (Whisper, Shout))]
        renamed = (
            message._replace(group=self._prefix + message.group)
            if isinstance(message, Shout)
            else retained.taken_back(message, self.crossing)
            for message in found
        )
        return list(filter(None, renamed))
