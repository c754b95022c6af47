"""The publishers and subscribers of zyre and zenoh. The subscriber is the server, and builds each typed value."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from itertools import cycle, islice
from typing import Any, NamedTuple

import zyre
from bench.everyday.measuring import counter, ready, rest
from bench.everyday.rivals import zenoh_session
from bench.everyday.values import Sample, topics
from bench.everyday.with_zyre import async_client, client, server


class Flood(NamedTuple):
    """What is published, and how."""

    sample: Callable[[], Sample]
    topics: int = 1
    has_callback: bool = False
    retain: bool = False
    mode: str | None = None

    def zyre_subscribe(self) -> None:
        sample, node = self.sample(), server()
        subscription = node.subscribe(topics(self.topics)[0], sample.annotation)
        count = counter(sample.total, sample.value)
        if self.has_callback:
            subscription(count)
            ready()
            node.run()
        ready()
        for message in subscription:
            count(message.value)

    def zyre_publish(self) -> None:
        sample, node = self.sample(), client()
        value, retain, mode = sample.value, self.retain, self.mode
        for topic in islice(cycle(topics(self.topics)[1]), sample.total):
            node.publish(topic, value, retain=retain, mode=mode)

    async def zyre_subscribe_in_task(self) -> None:
        sample = self.sample()
        async with zyre.AsyncNode("server 0") as node:
            subscription = node.subscribe(topics(1)[0], sample.annotation)
            count = counter(sample.total, sample.value)
            ready()
            async for message in subscription:
                count(message.value)

    async def zyre_publish_in_task(self) -> None:
        sample, topic = self.sample(), topics(1)[0]
        async with async_client() as node:
            for _ in range(sample.total):
                await node.publish(topic, sample.value)

    def zenoh_subscribe(self) -> None:
        from zenoh import ext

        sample, session = self.sample(), zenoh_session("listen", has_times=self.retain)
        count, read = counter(sample.total, sample.value), sample.read
        declare: Any = session.declare_subscriber
        if self.retain:
            history = ext.HistoryConfig(detect_late_publishers=True)
            declare = partial(ext.declare_advanced_subscriber, session, history=history)
        elif self.mode:
            recovery = ext.RecoveryConfig(periodic_queries=None, heartbeat=True)
            declare = partial(ext.declare_advanced_subscriber, session, recovery=recovery)
        callback = (lambda one: count(read(one.payload.to_bytes()))) if self.has_callback else None
        subscriber = declare(topics(self.topics)[0], callback)
        ready()
        if callback:
            rest()
        for one in subscriber:
            count(read(one.payload.to_bytes()))

    def zenoh_publish(self) -> None:
        """With receipts, zenoh keeps 10,000 values to repeat them, but gets no confirmations."""
        import zenoh
        from zenoh import ext

        sample, session = self.sample(), zenoh_session("connect", has_times=self.retain)
        declare: Any = session.declare_publisher
        if self.retain:
            declare = partial(
                ext.declare_advanced_publisher, session, cache=ext.CacheConfig(1), publisher_detection=True
            )
        elif self.mode:
            declare = partial(
                ext.declare_advanced_publisher,
                session,
                cache=ext.CacheConfig(10_000),
                sample_miss_detection=ext.MissDetectionConfig(heartbeat=0.5, sporadic_heartbeat=None),
            )
        publishers = [declare(key, congestion_control=zenoh.CongestionControl.BLOCK) for key in topics(self.topics)[1]]
        time.sleep(0.3)  # the subscriber looks for the values of a new publisher
        value, write = sample.value, sample.write
        for publisher in islice(cycle(publishers), sample.total):
            publisher.put(write(value))
        rest()
