"""Detects the loss of the first messages from a sender in another site (a network behind a bridge).

If the first message that arrives has the sequence number 7, the receiver cannot tell whether six messages were lost, or
were sent before it joined the group. So it queries the sender. When the sender learned that the receiver had joined, it
took a snapshot of its sequence numbers, and so it can count the messages that were meant for the receiver.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from operator import eq
from typing import Final, NamedTuple

from zyre.core.guests.numbers import Numbers, Outgoing, Snapshot
from zyre.core.peers.followers import Subscription
from zyre.identity import PeerId
from zyre.wire.codec import Codec, Number4, Number8, ShortStr
from zyre.wire.services import FIRSTS, MARK

__all__ = ["Answer", "JoinSnapshots", "Question", "decode", "encode", "is_about_initial_loss"]

#: A sender takes a snapshot of its sequence numbers when a receiver joins. If the snapshot was taken before the
#: receiver came into contact with other sites, it belongs to an earlier process of the receiver. This is the tolerance
#: of that comparison, in seconds.
_AGE_TOLERANCE_SECONDS: Final = 3
#: Maximum number of disconnected peers for which snapshots are kept. It equals the number of peers that all other sites
#: together may have.
_MAX_CUT_OFF_PEERS: Final = 2048
_MARKER: Final = MARK + bytes([FIRSTS])
#: The key of the snapshot for a peer's patterns begins with this character, which no group's name has.
_PATTERNS: Final = "\0"


class Question(NamedTuple):
    """A receiver's query: how many messages to ``group`` before the message ``number`` were meant for it? ``seconds``
    is the time for which the receiver has known peers in other sites."""

    number: Number8
    seconds: Number4
    group: ShortStr


class Answer(NamedTuple):
    """The sender's reply: ``missed`` messages before the message ``number`` were meant for the node that has asked."""

    number: Number8
    missed: Number4
    group: ShortStr


_CODEC: Final[Codec[Question | Answer]] = Codec(Question, Answer)


def is_about_initial_loss(content: Sequence[bytes]) -> bool:
    return len(content) == 2 and content[0] == _MARKER


def encode(message: Question | Answer) -> tuple[bytes, ...]:
    return _MARKER, _CODEC.encode(message)


def decode(content: Sequence[bytes]) -> Question | Answer:
    """Raises DecodeError."""
    return _CODEC.decode(content[1])


class JoinSnapshots:
    """Remembers a sender's sequence numbers at the moment when a peer in another site joined a group. From them, the
    sender can tell that peer how many of the first messages it has missed."""

    def __init__(self, own: PeerId, numbers: Numbers) -> None:
        self._own, self._numbers = own, numbers
        self._snapshots: dict[PeerId, dict[str, tuple[int, Snapshot]]] = {}
        """For each peer and group: the second in which the peer joined, and the sequence numbers at that moment. The
        group "" stands for whispers."""
        self._cut_off: dict[PeerId, dict[str, tuple[int, Snapshot]]] = {}
        """The snapshots of peers that have lost their connection. A peer may not even notice the interruption, and then
        expects every message since it first joined to be delivered or reported as lost."""
        self._second = 0

    def age(self) -> None:
        """Called every second."""
        self._second += 1

    def on_groups(self, peer: PeerId, groups: frozenset[str] | None, patterns: str = "") -> None:
        """Record the current groups and patterns of a peer in another site, and take a snapshot for each new one.
        ``groups`` is None if the peer is not in another site any more."""
        before = self._snapshots.pop(peer, {})
        if groups is not None:
            selectors: dict[str, Callable[[str], bool]] = {
                group: partial(eq, group or peer) for group in ("", *sorted(groups))
            }
            if patterns:
                selectors[_PATTERNS + patterns] = Subscription(patterns, None).selects
            self._snapshots[peer] = {
                key: before.get(key) or (self._second, self._numbers.snapshot(selects))
                for key, selects in selectors.items()
            }
        for group in self._cut_off.get(peer, {}).keys() - self._snapshots.get(peer, {}).keys():
            del self._cut_off[peer][group]  # the peer has left this group

    def on_exit(self, peer: PeerId, *, may_return: bool) -> None:
        """Note that a peer is gone. ``may_return`` is true if only its connection was lost."""
        snapshots = self._snapshots.pop(peer, {})
        earlier = self._cut_off.pop(peer, {})
        if snapshots and may_return:
            self._cut_off[peer] = {group: earlier.get(group, snapshot) for group, snapshot in snapshots.items()}
            if len(self._cut_off) > _MAX_CUT_OFF_PEERS:
                del self._cut_off[next(iter(self._cut_off))]

    def was_cut_off(self, peer: PeerId) -> bool:
        return peer in self._cut_off

    def total_at_joining(self, peer: PeerId, group: str, stream: Outgoing, otherwise: int) -> int:
        """How many messages a stream had when a peer, which was cut off since, first subscribed to its group."""
        _, snapshot = _snapshot_for(self._cut_off.get(peer, {}), group)
        return otherwise if snapshot is None else snapshot.totals.get(stream, 0)

    def answer(self, sender: PeerId, receiver: PeerId, query: Question) -> Answer:
        """Count the messages that ``receiver`` has missed at the start of a stream. ``sender`` is this node or one of
        its guests."""
        number, seconds, group = query
        stream = group if group and sender == self._own else (sender, group or receiver)
        for snapshots in (self._cut_off, self._snapshots):
            second, snapshot = _snapshot_for(snapshots.get(receiver, {}), group)
            # Ignore a snapshot that was taken before the receiver first knew peers in other sites. It was taken for an
            # earlier process with the same identity, which may have received the messages.
            if snapshot is not None and self._second - second <= seconds + _AGE_TOLERANCE_SECONDS:
                return Answer(number, snapshot.missed_before(stream, number), group)
        return Answer(number, 0, group)


def _snapshot_for(snapshots: Mapping[str, tuple[int, Snapshot]], group: str) -> tuple[int, Snapshot | None]:
    if group in snapshots:
        return snapshots[group]
    for key, snapshot in snapshots.items():
        if key.startswith(_PATTERNS) and Subscription(key[1:], None).selects(group):
            return snapshot
    return 0, None
