"""Repeats messages to peers in another network if the bridge to that network has died, so that no message is lost.
Receivers drop duplicates.

Each message to such a peer has a number. The sending node keeps the message for some seconds. If another bridge
represents the receiver by then, the node sends the message again. The receiving nodes drop messages with a number that
they have received before.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable, Sequence
from typing import Final, TypeAlias

from zyre.core.guests.table import GuestRecord
from zyre.identity import PeerId
from zyre.wire.guests import ROUTE_HEADER, RelayedShout, RelayedWhisper

__all__ = ["RecentMessages", "SentMessage", "ShoutNumbers"]

#: Maximum size in bytes of all kept messages together. The oldest messages are forgotten first.
_MOST_BYTES: Final = 4 << 20
#: Number of seconds for which messages are kept. A node on a busy computer may need some seconds to notice that a
#: bridge is dead.
_SECONDS: Final = 5
#: Bytes that a message needs in memory in addition to its content, so that many empty messages are limited, too.
_OVERHEAD: Final = 64

#: A route to guests in another network: the node that represents them here, and the bridges between it and them.
_Way: TypeAlias = tuple[PeerId, str]


class SentMessage:
    """A message for a peer in another network, and the bridge that it was sent to."""

    __slots__ = ("content", "gateway", "message", "repeated")

    def __init__(self, gateway: PeerId, message: RelayedWhisper | RelayedShout, content: Sequence[bytes]) -> None:
        self.gateway = gateway
        self.message = message
        self.content = content
        self.repeated: frozenset[_Way] = frozenset()
        """For a shout: the routes on which it was sent again. All guests on one route share one copy."""


class RecentMessages:
    """The messages that were sent through bridges in the last few seconds. They are sent again if a bridge dies."""

    def __init__(self) -> None:
        self._recent: deque[tuple[int, SentMessage]] = deque()
        """Each message with the second in which it was sent, in the order of sending."""
        self._size = 0
        self._second = 0

    def keep(self, sent: SentMessage) -> None:
        self._recent.append((self._second, sent))
        self._size += _size_of(sent)
        while self._size > _MOST_BYTES:
            self._forget_first()

    def _forget_first(self) -> None:
        self._size -= _size_of(self._recent.popleft()[1])

    def age(self) -> None:
        """Forget messages that are older than ``_SECONDS``. Called every second."""
        self._second += 1
        while self._recent and self._recent[0][0] < self._second - _SECONDS:
            self._forget_first()

    def missed_by(self, taken: Sequence[tuple[GuestRecord, PeerId]]) -> list[tuple[PeerId, SentMessage]]:
        """Return the messages to send again, in the order of sending, each with its new receiver. ``taken`` has the
        guests that another node has just taken over, each with the node that represented it before."""
        whispers = {(former, guest.peer.octets): guest.peer.via for guest, former in taken}
        shouts: dict[tuple[PeerId, str], set[_Way]] = {}
        for guest, former in taken:
            for group in () if guest.is_at_broker else guest.groups:  # devices cannot recognise duplicates
                shouts.setdefault((former, group), set()).add((guest.peer.via, guest.headers.get(ROUTE_HEADER, "")))
        found = []
        for _, sent in self._recent:
            if isinstance(sent.message, RelayedWhisper):
                if gateway := whispers.get((sent.gateway, sent.message.receiver)):
                    found.append((gateway, sent))
            elif ways := shouts.get((sent.gateway, sent.message.group), set()) - sent.repeated:
                sent.repeated |= ways
                found += [(gateway, sent) for gateway in dict.fromkeys(gateway for gateway, _ in ways)]
        return found


def _size_of(sent: SentMessage) -> int:
    return sum(map(len, sent.content))


class _Numbered:
    """The content of one or more shouts to a group, and the numbers of these shouts in the order of sending."""

    __slots__ = ("content", "numbers", "sent")

    def __init__(self, content: Sequence[bytes]) -> None:
        self.content = content  # keeps the object alive, so that no other object gets its id()
        self.numbers: list[int] = []
        self.sent: dict[PeerId, int] = {}
        """For each receiving node: how many of these shouts were sent to it."""


class ShoutNumbers:
    """Numbers the shouts to other networks. All copies of a shout get the same number, so that a node which receives it
    through several bridges recognises the duplicates.

    One bridge may get many shouts before the next bridge gets the first of them. So a shout is recognised by its
    content object. Equal bytes are not enough, because several shouts may have equal contents.
    """

    def __init__(self, new_number: Callable[[str, Sequence[bytes]], int]) -> None:
        self._new_number = new_number
        self._known: OrderedDict[tuple[str, int], _Numbered] = OrderedDict()
        self._blocked: set[PeerId] = set()
        self._size = 0

    def number_of(self, group: str, content: Sequence[bytes], gateway: PeerId) -> int:
        """The number for the next message with this ``content`` object to a group, when it is sent to the node
        ``gateway``."""
        key = group, id(content)
        known = self._known.get(key)
        if known is None:
            known = self._known[key] = _Numbered(content)
            self._size += sum(map(len, content)) + _OVERHEAD
            while self._size > _MOST_BYTES and len(self._known) > 1:
                _, oldest = self._known.popitem(last=False)
                self._size -= sum(map(len, oldest.content)) + _OVERHEAD
        place = known.sent.get(gateway, 0)
        if place == len(known.numbers):
            known.numbers.append(self._new_number(group, content))
        known.sent[gateway] = place + 1
        self._blocked.discard(gateway)
        return known.numbers[place]

    def take_back(self, group: str, content: Sequence[bytes], gateway: PeerId) -> None:
        """Keep the latest number for the next attempt, because the queue to ``gateway`` is full."""
        self._known[group, id(content)].sent[gateway] -= 1
        self._blocked.add(gateway)

    def age(self) -> None:
        """Forget all shouts. Called every second, because all copies of a shout are sent at almost the same time."""
        if not self._blocked:
            self._known.clear()
            self._size = 0
