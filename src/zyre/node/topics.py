"""The methods of Node and AsyncNode that publish values, and subscribe to them."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Never, TypeAlias, cast, overload

from zyre.support.hints import refuse_keywords

if TYPE_CHECKING:
    from zyre.services.runtime import ServiceNode
    from zyre.topics import AsyncSubscription, Subscription
    from zyre.topics.publishing import Publisher
    from zyre.waiting.receipts import Receipts

__all__ = ["AsyncTopics", "Topics"]


_Callback: TypeAlias = Callable[[Any], object]


class _Publishing:
    _publisher: Publisher | None = None

    def _load_publisher(self) -> Publisher:
        from zyre.core.host import Lifecycle, why_not
        from zyre.topics.publishing import Publisher

        node = cast("ServiceNode", self)
        host = node._node_runtime.host
        if host.lifecycle is not Lifecycle.RUNNING:
            raise why_not(host.lifecycle, "publish", host.sending.has_stop_call)
        self._publisher = Publisher(node)
        return self._publisher


class Topics(_Publishing):
    """The methods of Node that publish values, and subscribe to them."""

    def publish(
        self, topic: str, value: object, *, retain: bool = False, mode: str | None = None, **unknown: Never
    ) -> Receipts:
        """Send a value to all subscribers of a topic, including any on this node.

            node.publish("climate/kitchen", Reading(celsius=21.5))

        The value can be anything that JSON can encode, a dataclass, a pydantic model, bytes or an array. Returns the
        number of other nodes for which the message was accepted, as ``shout`` does.

        Each subscriber gets each value once and in order, even if its connection breaks for a while. The call waits for
        a subscriber that reads slowly, unless your program keeps its own pace and another subscriber keeps up.

        If the node has just started, the first call waits until it has discovered the subscribers that are present.
        This usually takes less than a second.

        Args:
            retain: with True, later subscribers get the value, too, until this node stops or retains another value for
                the topic.
            mode: ``"reliable"`` gives a receipt for each subscriber. ``"best_effort"`` sends the value once, and drops
                it rather than deliver it late.

        Raises InvalidPayload for a value that cannot be sent, InvalidName, NodeNotStarted, NodeStopped.
        """
        if unknown:
            refuse_keywords("send", self.publish, unknown)
        node: Any = self
        return (self._publisher or self._load_publisher()).publish(node.shout, topic, value, retain, mode)

    @overload
    def subscribe[T](
        self, pattern: str, type: type[T], callback: _Callback | None = None, *, newest: bool = False
    ) -> Subscription[T]: ...

    @overload
    def subscribe(
        self, pattern: str, type: Any = ..., callback: _Callback | None = None, *, newest: bool = False
    ) -> Subscription[Any]: ...

    def subscribe(
        self,
        pattern: str,
        type: Any = Any,
        callback: _Callback | None = None,
        *,
        newest: bool = False,
        **unknown: Never,
    ) -> Subscription[Any]:
        """Receive the values that are published to a topic, or to all topics that match a pattern.

            for message in node.subscribe("climate/*", Reading):
                print(message.topic, message.value.celsius)

        Each value is converted to ``type``, such as the dataclass ``Reading`` here. A value that does not fit the type
        is skipped with a warning. If you give no type, you get plain dicts, lists, strings and numbers.

        To get a callback for each value, use ``subscribe`` as a decorator. The annotation then gives the type:

            @node.subscribe("climate/*")
            def show(reading: Reading):
                print(reading.celsius)

        If the callback also needs the topic or the sender, annotate its argument as ``zyre.Message[Reading]``. Each
        callback runs in a thread of its own. If the program has nothing else to do, ``node.run()`` keeps it running.

        A subscription that has lost values raises MessagesLost at the place of the gap; for a callback, ``run`` raises
        it. With ``newest=True``, it skips to the latest value of each topic instead, and never slows a publisher.

        You may call this before ``start``. Raises InvalidName, UsageError, NodeStopped.
        """
        if unknown:
            refuse_keywords("subscribe", self.subscribe, unknown)
        from zyre.topics import Subscription

        return Subscription(cast("ServiceNode", self), pattern, type, callback, newest)


class AsyncTopics(_Publishing):
    """The methods of AsyncNode that publish values, and subscribe to them."""

    async def publish(
        self, topic: str, value: object, *, retain: bool = False, mode: str | None = None, **unknown: Never
    ) -> Receipts:
        """Send a value to all subscribers of a topic, including any on this node.

            await node.publish("climate/kitchen", 21.5)

        If the call has to wait, other tasks keep running. ``Node.publish`` explains the arguments.
        """
        if unknown:
            refuse_keywords("send", self.publish, unknown)
        node: Any = self
        return await (self._publisher or self._load_publisher()).publish_in_task(node.shout, topic, value, retain, mode)

    @overload
    def subscribe[T](
        self, pattern: str, type: type[T], callback: _Callback | None = None, *, newest: bool = False
    ) -> AsyncSubscription[T]: ...

    @overload
    def subscribe(
        self, pattern: str, type: Any = ..., callback: _Callback | None = None, *, newest: bool = False
    ) -> AsyncSubscription[Any]: ...

    def subscribe(
        self,
        pattern: str,
        type: Any = Any,
        callback: _Callback | None = None,
        *,
        newest: bool = False,
        **unknown: Never,
    ) -> AsyncSubscription[Any]:
        """Receive the values that are published to a topic, or to all topics that match a pattern.

            async for message in node.subscribe("climate/*", Reading):
                print(message.topic, message.value.celsius)

        Each callback has a task of its own, and may be a coroutine function. ``Node.subscribe`` explains the rest.
        """
        if unknown:
            refuse_keywords("subscribe", self.subscribe, unknown)
        from zyre.topics import AsyncSubscription

        return AsyncSubscription(cast("ServiceNode", self), pattern, type, callback, newest)
