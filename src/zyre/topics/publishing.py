"""Publishes a value: shouts it, keeps it if asked to, and gives it to the node's own subscriptions."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Final

from zyre.conversion import to_frames
from zyre.core.host import Lifecycle, why_not
from zyre.core.messaging.outcome import LOSSLESS
from zyre.errors import InvalidType, UsageError
from zyre.services.runtime import ServiceNode
from zyre.topics.router import router_of
from zyre.valid_names import check_text
from zyre.waiting.receipts import Receipts, taken_by
from zyre.waiting.waits import TURN, checkpoint, new_async_parker

__all__ = ["Publisher"]

type _Shout = Callable[..., Receipts]
type _AsyncShout = Callable[..., Awaitable[Receipts]]

#: Cached for speed: looking up a member of an Enum would take measurable time for every message.
_RUNNING: Final = Lifecycle.RUNNING
#: Maximum number of topics in the cache of validated names.
_MAX_CHECKED_TOPICS: Final = 10_000
#: Seconds between two checks whether a full subscription of this node has space again.
_POLL_INTERVAL: Final = 0.002
_DURABLE: Final = (
    "publish() has no mode 'durable', because a subscription confirms nothing. Use an event log "
    "for values that must outlive a restart"
)

_log = logging.getLogger("zyre")


class Publisher:
    """Implements ``publish``. The node's ``shout`` method is passed to each call instead of being stored, because a
    stored method would prevent garbage collection of the node.

    Threads and tasks each have their own method. A shared coroutine would slow down every value that a thread
    publishes.
    """

    def __init__(self, node: ServiceNode) -> None:
        self._router = router_of(node)
        self._host, config = self._router.runtime.host, self._router.runtime.config
        self._default_mode, self._group_modes = config.mode, dict(config.group_modes)
        self._modes: dict[str, str] = {}
        """The default mode of each topic that has been checked."""
        self._router.runtime.last_messages.topics = self._modes
        self._lossless: set[str] = set()
        """Those of them with the mode "lossless"."""
        self._routes, self._retained = self._router.routes, self._router.retained
        self._latest, self._batches = self._retained.latest, self._host.sending.group_batches
        self._router.runtime.last_messages.retained_topics = self._latest
        self._has_warned = False
        self._turns = 0
        self._is_early = True
        """Whether the node may still hold back values until it has discovered its peers."""

    def publish(self, shout: _Shout, topic: str, value: object, retain: bool, mode: str | None) -> Receipts:
        if mode is not None or type(retain) is not bool or type(topic) is not str or topic not in self._lossless:
            self._check(topic, retain, mode)
        frames, router = to_frames(value), self._router
        if mode is None and (sent := self._append(topic, frames, retain)) is not None:
            return sent
        self._before_shout()
        while router.routes.by_pattern and router.has_full_reader(topic):
            self._host.new_parker().park(_POLL_INTERVAL)
        if not retain:
            if topic in self._latest:
                self._latest.discard(topic)
            receipts = shout(topic, *frames, mode=mode)
            if router.routes.by_pattern:
                router.deliver_own(topic, frames)
            return receipts
        sent = None
        router.retained.begin(topic)
        try:
            sent = shout(topic, *frames, mode=mode)
            return sent
        finally:
            router.end_retaining(topic, frames, was_sent=sent is not None)

    async def publish_in_task(
        self, shout: _AsyncShout, topic: str, value: object, retain: bool, mode: str | None
    ) -> Receipts:
        if mode is not None or type(retain) is not bool or type(topic) is not str or topic not in self._lossless:
            self._check(topic, retain, mode)
        frames, router = to_frames(value), self._router
        self._turns += 1
        if self._turns % TURN == 0:
            await checkpoint()
        if mode is None and (sent := self._append(topic, frames, retain)) is not None:
            return sent
        self._before_shout()
        while router.routes.by_pattern and router.has_full_reader(topic):
            await new_async_parker().park(_POLL_INTERVAL)
        if not retain:
            if topic in self._latest:
                self._latest.discard(topic)
            receipts = await shout(topic, *frames, mode=mode)
            if router.routes.by_pattern:
                router.deliver_own(topic, frames)
            return receipts
        sent = None
        router.retained.begin(topic)
        try:
            sent = await shout(topic, *frames, mode=mode)
            return sent
        finally:
            router.end_retaining(topic, frames, was_sent=sent is not None)

    def _append(self, topic: str, frames: tuple[bytes, ...], retain: bool) -> Receipts | None:
        """In a flood, add a value to the open batch, as ``shout`` would. Returns None if it needs more than that."""
        batch = self._batches.get(topic) or self._batches.get("")
        if batch is None or batch.care is not LOSSLESS or self._is_early or topic not in self._lossless:
            return None
        if self._routes.by_pattern and self._routes[topic]:
            return None
        if (topic in self._latest) is not retain:
            return None
        if not retain:
            return None if (members := batch.take_for(topic, frames)) is None else taken_by(members)
        # This never waits, so one lock can cover it, and no reply to a subscriber comes between the two steps.
        with self._retained.lock:
            if self._routes[topic] or (members := batch.take_for(topic, frames)) is None:
                return None
            self._retained.keep(topic, frames)
        return taken_by(members)

    def _before_shout(self) -> None:
        self._require_running()
        if self._is_early:
            self._is_early = self._router.runtime.last_messages.first_messages() is not None

    def _require_running(self) -> None:
        if self._host.lifecycle is not _RUNNING:
            raise why_not(self._host.lifecycle, "publish", self._host.sending.has_stop_call)

    def _check(self, topic: str, retain: bool, mode: str | None) -> None:
        """Raise an error if the node cannot publish with these arguments."""
        self._require_running()
        if retain is not False and retain is not True:
            raise InvalidType(f"retain is {retain!r}; it must be True or False")
        default = (self._modes.get(topic) if type(topic) is str else None) or self._check_topic(topic)
        if (mode or default) == "durable":
            raise UsageError(_DURABLE)

    def _check_topic(self, topic: str) -> str:
        """Return the default mode of a new topic. Raises InvalidName."""
        check_text("topic", topic)
        if "*" in topic and not self._has_warned:
            self._has_warned = True
            _log.warning("publish() takes %r as the name of one topic. Only subscribe() knows patterns", topic)
        if len(self._modes) >= _MAX_CHECKED_TOPICS:
            self._modes.clear()
            self._lossless.clear()
        mode = self._modes[topic] = self._group_modes.get(topic, self._default_mode)
        if mode == "lossless":
            self._lossless.add(topic)
        return mode
