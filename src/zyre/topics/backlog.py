"""The bounded queue of one subscription. It holds shouts as they have arrived, before their values are decoded."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import count, repeat
from typing import Any, Final, NamedTuple

from zyre.config import Limits
from zyre.core.lossless.entry import MESSAGE_OVERHEAD_BYTES
from zyre.core.messaging.bundles import ReceivedBundle
from zyre.events import Shout, new_shout
from zyre.identity import PeerId

__all__ = ["Backlog", "Batch", "BundledShouts", "Loss"]

#: Publishers are asked to wait while the queue is above this fraction of its limits.
_HIGH_WATER_MARK: Final = 0.5


class BundledShouts(Sequence[Shout]):
    """The shouts of a bundle, which have one frame each. Most of them are decoded without ever becoming an event."""

    __slots__ = ("_name", "_peer", "frames", "topic")

    def __init__(self, received: ReceivedBundle) -> None:
        self._peer, self._name, self.topic = received.peer, received.name, received.bundle.group
        self.frames = [frame for (frame,) in received.bundle.contents()]

    def __len__(self) -> int:
        return len(self.frames)

    def __getitem__(self, index: Any) -> Any:
        return list(map(self._event, self.frames[index])) if type(index) is slice else self._event(self.frames[index])

    def _event(self, frame: bytes) -> Shout:
        return new_shout(self._peer, self._name, self.topic, (frame,))


class Batch(NamedTuple):
    """Shouts of one sender that have arrived together."""

    shouts: Sequence[Shout]
    size_bytes: int
    sender_waits: bool = False
    """Whether the sender can be asked to wait."""
    is_retained: bool = False
    is_mixed: bool = False
    """Whether the shouts may have different topics."""

    @property
    def latest(self) -> Iterable[Shout]:
        """The last shout to each topic."""
        return {shout.group: shout for shout in self.shouts}.values() if self.is_mixed else self.shouts[-1:]

    def columns(self) -> tuple[Iterable[str], list[bytes]] | None:
        """Return the topics and the frames, if there are several shouts with one frame each."""
        shouts = self.shouts
        if isinstance(shouts, BundledShouts):
            return repeat(shouts.topic), shouts.frames
        if len(shouts) > 1 and set(map(len, contents := [shout.content for shout in shouts])) == {1}:
            return [shout.group for shout in shouts], [frame for (frame,) in contents]
        return None


@dataclass(slots=True)
class Loss:
    """Messages of one sender that are missing at this place. ``count`` is None if their number is unknown."""

    peer: PeerId
    name: str
    count: int | None

    def add(self, count: int | None) -> None:
        self.count = None if count is None or self.count is None else self.count + count


class Backlog:
    """A queue with the limits of a node's event queue. It is not thread-safe.

    A sender that is asked to wait may have sent much more already, and one that returns after a cut sends its whole
    buffer. So while the reader makes progress, the queue may grow by ``Limits.buffer_bytes`` for each such sender.

    With ``newest``, the queue has only the latest shout of each topic.
    """

    def __init__(self, limits: Limits, *, newest: bool = False) -> None:
        self.is_newest = newest
        self.messages = self.size_bytes = 0
        self._limits = limits
        self._items: OrderedDict[object, Batch | Loss] = OrderedDict()
        self._keys = count()
        self._dropped: dict[PeerId, Loss] = {}
        """What was dropped from the front of the queue, by sender."""
        self._waiting_senders: set[PeerId] = set()

    def __len__(self) -> int:
        return len(self._items) + len(self._dropped)

    def _count(self, item: Batch | Loss, sign: int) -> None:
        if isinstance(item, Loss):
            self.size_bytes += sign * MESSAGE_OVERHEAD_BYTES
        else:
            self.messages += sign * len(item.shouts)
            self.size_bytes += sign * item.size_bytes

    def exceeds(self, share: float, extra_bytes: int = 0) -> bool:
        """Whether the queue has more than a fraction of its limits, plus ``extra_bytes``."""
        limits = self._limits
        return (
            self.messages > share * limits.mailbox_messages + extra_bytes // MESSAGE_OVERHEAD_BYTES
            or self.size_bytes > share * limits.mailbox_bytes + extra_bytes
        )

    @property
    def is_filling(self) -> bool:
        return not self.is_newest and self.exceeds(_HIGH_WATER_MARK)

    def add(self, batch: Batch, *, is_stalled: bool) -> tuple[object, list[tuple[object, Batch]]]:
        """Add a batch, which for ``newest`` has only one shout. Returns its key, and the oldest batches with their keys
        if they had to be dropped."""
        key: object = next(self._keys)
        if self.is_newest:
            key = batch.shouts[0].group
            if key in self._items:
                self._count(self._items[key], -1)
        elif batch.sender_waits:
            self._waiting_senders.add(batch.shouts[0].peer)
        before = self.messages, self.size_bytes
        self._items[key] = batch
        self._count(batch, 1)
        if not self.exceeds(1):
            return key, []
        extra_bytes = 0 if is_stalled else len(self._waiting_senders) * self._limits.buffer_bytes
        dropped = []
        # What the queue had before stays in it: a reader that has only paused need not lose more than the new messages.
        while len(self._items) > 1 and self.exceeds(1, extra_bytes) and self._has_more_than(*before):
            oldest_key, oldest = self._items.popitem(last=False)
            self._drop(oldest)
            if isinstance(oldest, Batch):
                dropped.append((oldest_key, oldest))
        return key, dropped

    def _has_more_than(self, messages: int, size_bytes: int) -> bool:
        limits = self._limits
        return self.messages > max(messages, limits.mailbox_messages) or self.size_bytes > max(
            size_bytes, limits.mailbox_bytes
        )

    def _drop(self, item: Batch | Loss) -> None:
        self._count(item, -1)
        loss = item if isinstance(item, Loss) else Loss(item.shouts[0].peer, item.shouts[0].name, len(item.shouts))
        if (earlier := self._dropped.setdefault(loss.peer, loss)) is not loss:
            earlier.add(loss.count)

    def add_loss(self, loss: Loss) -> None:
        """Mark the place at which messages are missing."""
        last = self._items[next(reversed(self._items))] if self._items else None
        if isinstance(last, Loss) and last.peer == loss.peer:
            last.add(loss.count)
        else:
            self._items[next(self._keys)] = loss
            self._count(loss, 1)
            if self.exceeds(1, (1 + len(self._waiting_senders)) * self._limits.buffer_bytes):
                self._drop(self._items.popitem(last=False)[1])

    def take(self) -> tuple[list[Loss], Batch | None]:
        """Remove the oldest batch, and return it with the losses before it.

        They are taken together. Otherwise a reader that is too slow for a flood would find a new loss each time, and
        never get a value.
        """
        while self._items and isinstance(self._items[next(iter(self._items))], Loss):
            self._drop(self._items.popitem(last=False)[1])
        losses = list(self._dropped.values())
        self._dropped.clear()
        batch = self._items.popitem(last=False)[1] if self._items else None
        if batch is not None:
            self._count(batch, -1)
        if not self._items:
            self._waiting_senders.clear()
        assert not isinstance(batch, Loss)
        return losses, batch

    def clear(self) -> None:
        self._items.clear()
        self._dropped.clear()
        self.messages = self.size_bytes = 0
