"""The node's side of one subscription: it queues shouts, and turns them into values in the thread that reads."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from functools import partial
from itertools import repeat
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from zyre.conversion import WrongValue, check_annotation, from_frames, parse_all
from zyre.conversion.arrays.layout import MARK
from zyre.errors import ForkedNodeError, MessagesLost, NodeStopped
from zyre.events import Shout
from zyre.identity import GuestId, PeerId
from zyre.large_content import frames_of
from zyre.services.callbacks import Callback
from zyre.services.feed import Feed
from zyre.services.runtime import Runtime
from zyre.support.signals import ShieldedLock
from zyre.support.system.wide_hash import wide_hash
from zyre.topics.backlog import Backlog, Batch, Loss
from zyre.topics.message import Message
from zyre.wire.retained import TIME_ERROR

__all__ = ["Reader"]

#: Rate limit for warnings. Within one period of this many seconds, a subscription logs no warning twice, and at most
#: ``_MAX_WARNINGS`` about invalid values.
_WARNING_PERIOD: Final = 60.0
_MAX_WARNINGS: Final = 10
#: Number of topics for which a subscription remembers its last message.
_MAX_TOPICS: Final = 100_000
#: To detect a duplicate value cheaply, only its size and this many of its first bytes are hashed.
_SAMPLE_BYTES: Final = 4096

_log = logging.getLogger("zyre")


class SubscriptionClosed(NodeStopped):
    """The program has closed a subscription, and reads it again."""

    def __str__(self) -> str:
        return "this subscription is closed; node.subscribe() returns a new one"


class _Last(Struct, gc=False):
    """The sender, time and hash of the last message that a subscription has received on one topic."""

    peer: PeerId
    time: float
    digest: int | None
    """None if the hash cannot show that a value is the same."""
    is_sampled: bool
    key: object = None
    """The key of the message in the backlog."""


def _last_of(shout: Shout, time: float, key: object = None) -> _Last:
    if type(shout.peer) is GuestId:  # not every loss behind a bridge is reported, so a sample would not do
        return _Last(shout.peer, time, wide_hash(shout.content), False, key)
    frame = frames[-1] if (frames := frames_of(shout)) else b""
    digest = wide_hash((len(frame), bytes(frame[:_SAMPLE_BYTES])))
    return _Last(shout.peer, time, digest, len(frame) > _SAMPLE_BYTES or len(frames) > 1, key)


class Reader(Feed[Any]):
    """A feed of the messages to the topics that match ``pattern``. It has no reference to the node."""

    def __init__(self, runtime: Runtime, pattern: str, annotation: object, *, newest: bool = False) -> None:
        super().__init__(runtime.host, self._decode_next)
        self.pattern = pattern
        self.expect(annotation)
        self.was_read = False
        self.yields_values = False
        """Whether the items are bare values, and not ``Message`` objects."""
        self.callback: Callback[Any] | None = None
        self.backlog = Backlog(runtime.limits, newest=newest)
        self.began = self._host.now()
        self.dropped = self.rejected = 0
        self.last: dict[str, _Last] = {}
        self._replaced: dict[tuple[str, PeerId], _Last] = {}
        """The last messages that another sender's retained value has followed, by topic and sender."""
        self.senders: set[PeerId] = set()
        """The peers from which this subscription has received messages. Changed with the node's lock held."""
        self.ask_again: Callable[[PeerId], object] = lambda peer: None
        """Asks a peer for its retained values, because the queue has dropped the latest one of a topic."""
        self._stale: set[PeerId] = set()
        self._stall = runtime.config.timing.stall
        self._batches_read = 0
        self._position, self._moved_at = (0, 0), self.began
        """How far the program had read at the last check, and since when."""
        self._guard = ShieldedLock()
        """Protects ``backlog`` and ``last``. A thread with the node's lock may take it."""
        self._warned: set[object] = set()
        self._warned_since = self.began

    def expect(self, annotation: object) -> None:
        """Set the type of the values. Raises InvalidType."""
        if annotation is not Any:
            check_annotation(annotation, f"the type of {self.pattern!r}")
        self.annotation = annotation

    def __len__(self) -> int:
        return len(self._items) + (self.backlog.messages or len(self.backlog))

    def _is_stalled(self, now: float) -> bool:
        """Whether messages have waited for ``Timing.stall`` seconds, in which the program has neither taken one, nor
        waited for a receiver of its own."""
        position = self._batches_read, len(self._items)
        if position != self._position or not (self._items or self.backlog.messages):
            self._position, self._moved_at = position, now
        return now >= self._moved_at + self._stall and not self._host.is_held_up(now - self._moved_at)

    def is_slow(self) -> bool:
        """Whether publishers should wait for this subscription."""
        return self.backlog.is_filling and not self._is_stalled(self._host.now())

    def is_waiting(self) -> bool:
        """Whether a slow subscription would count as stalled if the program did not wait for a receiver."""
        return self._host.now() >= self._moved_at + self._stall

    def is_full(self) -> bool:
        """Whether the node's own publishers should wait. They do so later than others, because the publishing thread
        may be the one that reads."""
        return self.backlog.exceeds(1) and self.is_slow()

    # -- the node's side ---------------------------------------------------------------------------------------------

    def add(self, batch: Batch) -> None:
        """Queue shouts that have just been published."""
        now = self._host.now()
        with self._guard:
            if self.backlog.is_newest:
                for shout in batch.latest:
                    self._add(Batch([shout], batch.size_bytes // len(batch.shouts)), now, now)
            else:
                self._add(batch, now, now)
        self._announce()

    def add_loss(self, loss: Loss) -> None:
        """Make the subscription raise MessagesLost after the messages that it has now."""
        with self._guard:
            if self._over or self.backlog.is_newest:
                return
            self.backlog.add_loss(loss)
            self.dropped += loss.count or 0
        self._announce()

    def doubt(self, peer: PeerId, topic: str | None) -> None:
        """Note that messages of a peer to a topic, or to any topic, were lost. The next retained value may then differ
        from the last received one in bytes that the hash does not cover."""
        with self._guard:
            for name in self.last if topic is None else self.last.keys() & {topic}:
                if (last := self.last[name]).peer == peer and last.is_sampled:
                    self.last[name] = replace(last, digest=None)

    def add_retained(self, batch: Batch, published_at: float) -> bool:
        """Queue a retained value, unless this subscription has a newer one, or any from the same sender.

        Returns True if the sender's last message was different. Only the sender knows which of the two is newer,
        because the times include the delays of the network.
        """
        new, topic = _last_of(batch.shouts[0], published_at), batch.shouts[0].group
        with self._guard:
            last = self.last.get(topic)
            if last is not None and (last.peer == new.peer or published_at < last.time):
                return last.peer == new.peer and last.digest != new.digest
            if last is not None:
                # If two senders have published at nearly the same time, a repeated reply can look like the newer one.
                had = self._replaced.get((topic, new.peer))
                if had is not None and had.digest == new.digest and published_at < had.time + TIME_ERROR:
                    return False
                if len(self._replaced) >= _MAX_TOPICS:
                    self._replaced.clear()
                self._replaced[topic, last.peer] = last
            self._add(batch, new.time, self._host.now())
        self._announce()
        return False

    def add_latest(self, batch: Batch, asked_at: float) -> None:
        """Queue the reply to a ``Check``: a value that was still the sender's latest after the time ``asked_at``.

        The value is queued only if the subscription's last message on the topic is a different value from the same
        sender, and arrived before ``asked_at``. That message must then have been stale.
        """
        new = _last_of(batch.shouts[0], asked_at)
        with self._guard:
            last = self.last.get(batch.shouts[0].group)
            if last is None or last.peer != new.peer or last.digest == new.digest or last.time > asked_at:
                return
            self._add(batch, new.time, self._host.now())
        self._announce()

    def _add(self, batch: Batch, time: float, now: float) -> None:
        if self._over:
            return
        key, dropped = self.backlog.add(batch, is_stalled=self._is_stalled(now))
        for shout in batch.latest:
            self.last[shout.group] = _last_of(shout, time, key)
        if len(self.last) > _MAX_TOPICS:
            self.last = dict(list(self.last.items())[_MAX_TOPICS // 2 :])
        for key, gone in dropped:
            self.dropped += len(gone.shouts)
            for shout in gone.latest:
                if (last := self.last.get(shout.group)) is not None and last.key == key:
                    self.last[shout.group] = replace(last, digest=None)
                    self._stale.add(last.peer)

    def _announce(self) -> None:
        if self.callback is not None:
            self.callback.warn_if_stuck()
        self.put()

    def warn_soon(self, *warning: object) -> None:
        """Log a rate-limited warning, but later. The caller may hold locks, and a log handler that sends over the
        network would need the same locks."""
        if self._may_warn(warning):
            self._host.call_soon(partial(_log.warning, *warning))

    def _may_warn(self, key: object) -> bool:
        if (now := self._host.now()) > self._warned_since + _WARNING_PERIOD:
            self._warned, self._warned_since = set(), now
        # Only the warnings about invalid values, which have strings as keys, count towards the limit. A flood of them
        # thus cannot suppress other warnings.
        is_limited = isinstance(key, str) and sum(isinstance(one, str) for one in tuple(self._warned)) >= _MAX_WARNINGS
        if is_limited or key in self._warned:
            return False
        self._warned.add(key)
        return True

    def cancel(self) -> None:
        """End the feed at once, without the messages that wait."""
        if self.callback is not None:
            self.callback.close()
        with self._guard:
            self._over = True
            self.backlog.clear()
        self._items.clear()
        self.close(partial(SubscriptionClosed, "get"))

    def abandon(self) -> None:
        """End the feed in a forked child process. The locks and waiters are replaced first, because they may belong to
        threads of the parent, which do not exist in the child."""
        self._guard, self._mutex, self._refilling, self._wakers = ShieldedLock(), ShieldedLock(), ShieldedLock(), []
        self.cancel()
        self.close(partial(ForkedNodeError, "subscribe"))  # type: ignore[arg-type]

    # -- the program's side ------------------------------------------------------------------------------------------

    def get_nowait(self) -> Any:
        """Like ``Feed.get_nowait``, but raises MessagesLost at the place of a gap. ``get`` may return that exception
        instead, so its caller must check."""
        if type(item := super().get_nowait()) is MessagesLost:
            raise item
        return item

    def _decode_next(self) -> list[Any]:
        """Return the items of the first batch that has a valid value, after an exception for each loss before it."""
        for _ in range(len(self.backlog)):  # bounded, so that a flood of bad values cannot delay a timeout
            with self._guard:
                losses, batch = self.backlog.take()
                self._batches_read += 1
            while self._stale:
                self.ask_again(self._stale.pop())
            items = [] if batch is None else self._decode(batch)
            if losses:
                return [MessagesLost(self.pattern, loss.name, loss.peer, loss.count) for loss in losses] + items
            if items:
                return items
        return []

    def _decode(self, batch: Batch) -> list[Any]:
        name, peer, is_retained = batch.shouts[0].name, batch.shouts[0].peer, batch.is_retained
        annotation, yields_values, shouts = self.annotation, self.yields_values, batch.shouts
        items: list[Any] = []
        if annotation is not bytes and (columns := batch.columns()) is not None:
            items = parse_all(columns[1], annotation)
            if not yields_values:
                items = list(map(Message, columns[0], items, repeat(name), repeat(peer), repeat(is_retained)))
        for shout in shouts[len(items) :]:
            try:
                value = _bytes_of(shout.content) if annotation is bytes else from_frames(shout.content, annotation)
            except Exception as error:  # the program's own class may raise anything
                self._reject(shout.group, name, error)
            else:
                items.append(value if yields_values else Message(shout.group, value, name, peer, is_retained))
        return items

    def _reject(self, topic: str, sender: str, error: Exception) -> None:
        self.rejected += 1
        why = str(error) if isinstance(error, WrongValue) else repr(error)
        if self._may_warn(text := f"a message of {sender!r} to the topic {topic!r} is skipped: {why}"):
            _log.warning("%s", text)


def _bytes_of(frames: Sequence[bytes]) -> object:
    """A subscriber of the type ``bytes`` also takes the frame of a plain shout, as it is."""
    return bytes(frames[0]) if len(frames) == 1 and frames[0][: len(MARK)] != MARK else from_frames(frames, bytes)
