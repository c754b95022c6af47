"""Publishes a value: shouts it, keeps it if asked to, and gives it to the node's own subscriptions."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import Final, TypeAlias

from zyre.conversion import to_frames
from zyre.core.host import Lifecycle, why_not
from zyre.errors import InvalidType, UsageError
from zyre.services.runtime import ServiceNode
from zyre.topics.router import router_of
from zyre.valid_names import check_text
from zyre.waiting.receipts import Receipts
from zyre.waiting.waits import new_async_parker

__all__ = ["Publisher"]

_Shout: TypeAlias = Callable[..., Receipts]
_AsyncShout: TypeAlias = Callable[..., Awaitable[Receipts]]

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
        self._latest = self._router.retained.latest
        self._has_warned = False

    def publish(self, shout: _Shout, topic: str, value: object, retain: bool, mode: str | None) -> Receipts:
        self._check(topic, retain, mode)
        frames, router = to_frames(value), self._router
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
        self._check(topic, retain, mode)
        frames, router = to_frames(value), self._router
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

    def _check(self, topic: str, retain: bool, mode: str | None) -> None:
        """Raise an error if the node cannot publish with these arguments."""
        if self._host.lifecycle is not _RUNNING:
            raise why_not(self._host.lifecycle, "publish", self._host.sending.has_stop_call)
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
        mode = self._modes[topic] = self._group_modes.get(topic, self._default_mode)
        return mode
