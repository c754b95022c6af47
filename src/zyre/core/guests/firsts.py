"""Finds out whether the first messages of a sender in another site were lost.

A receiver cannot tell that from the first number that arrives, because earlier messages may be older than its
membership. So it asks the sender, which has noted the place of each stream when it learned of this receiver.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from zyre.core.guests.numbers import Mark, Numbers
from zyre.identity import PeerId
from zyre.support.light.tuples import NamedTuple
from zyre.wire.codec import Codec, Number4, Number8, ShortStr
from zyre.wire.services import FIRSTS, MARK

__all__ = ["Answer", "Firsts", "Question", "decode", "encode", "is_about_firsts"]

#: Seconds by which a sender may know a receiver for longer than that receiver knows any other site.
_SLACK: Final = 3
#: Maximum number of peers with a lost connection for which marks are kept: as many as all other sites may have.
_MAX_CUT_OFF: Final = 2048
_MARK: Final = MARK + bytes([FIRSTS])


class Question(NamedTuple):
    """How many messages before ``number`` were meant for me? I have known other sites for so many ``seconds``."""

    number: Number8
    seconds: Number4
    group: ShortStr


class Answer(NamedTuple):
    """The number of messages before ``number`` that were meant for the node that has asked."""

    number: Number8
    missed: Number4
    group: ShortStr


_CODEC: Final[Codec[Question | Answer]] = Codec(Question, Answer)


def is_about_firsts(content: Sequence[bytes]) -> bool:
    return len(content) == 2 and content[0] == _MARK


def encode(message: Question | Answer) -> tuple[bytes, ...]:
    return _MARK, _CODEC.encode(message)


def decode(content: Sequence[bytes]) -> Question | Answer:
    """Raises DecodeError."""
    return _CODEC.decode(content[1])


class Firsts:
    """The sender's side: for each peer in another site, where its part of the streams begins."""

    def __init__(self, own: PeerId, numbers: Numbers) -> None:
        self._own, self._numbers = own, numbers
        self._marks: dict[PeerId, dict[str, tuple[int, Mark]]] = {}
        """For each peer and group, the second in which the peer has joined. The group "" stands for whispers."""
        self._cut_off: dict[PeerId, dict[str, tuple[int, Mark]]] = {}
        """The marks that peers had before their connection was lost. Such a peer may not even notice the interruption,
        and expects to be told of all messages since it has joined."""
        self._second = 0

    def age(self) -> None:
        """Called every second."""
        self._second += 1

    def on_groups(self, peer: PeerId, groups: frozenset[str] | None) -> None:
        """Note the present groups of a peer in another site. None means that there is no such peer any more."""
        before = self._marks.pop(peer, {})
        if groups is not None:
            self._marks[peer] = {
                group: before.get(group) or (self._second, self._numbers.mark(group or peer))
                for group in ("", *sorted(groups))
            }
        for group in self._cut_off.get(peer, {}).keys() - self._marks.get(peer, {}).keys():
            del self._cut_off[peer][group]  # the peer has left this group

    def on_exit(self, peer: PeerId, *, may_return: bool) -> None:
        """Note that a peer is gone. ``may_return`` is true if only its connection was lost."""
        marks = self._marks.pop(peer, {})
        earlier = self._cut_off.pop(peer, {})
        if marks and may_return:
            self._cut_off[peer] = {group: earlier.get(group, mark) for group, mark in marks.items()}
            if len(self._cut_off) > _MAX_CUT_OFF:
                del self._cut_off[next(iter(self._cut_off))]

    def answer(self, sender: PeerId, receiver: PeerId, question: Question) -> Answer:
        """Answer for this node, or for one of its guests."""
        number, seconds, group = question
        stream = group if group and sender == self._own else (sender, group or receiver)
        for marks in (self._cut_off, self._marks):
            second, mark = marks.get(receiver, {}).get(group, (0, None))
            # An older mark is that of an earlier process with the receiver's identity, which may have got the messages.
            if mark is not None and self._second - second <= seconds + _SLACK:
                return Answer(number, mark.missed_before(stream, number), group)
        return Answer(number, 0, group)
