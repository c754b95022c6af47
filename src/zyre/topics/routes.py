"""Finds the subscriptions that match a topic, in a time that hardly depends on how many there are."""

from __future__ import annotations

from typing import Final

from zyre.core.peers.pattern_index import PatternIndex
from zyre.support.patterns import has_wildcard, selects_group
from zyre.support.signals import ShieldedLock
from zyre.support.system.definitions import Definition
from zyre.topics.reader import Reader

__all__ = ["Routes"]

#: Maximum number of topics in the cache, and of closed subscriptions for which the pattern is remembered.
_MAX_CACHED_TOPICS: Final = 100_000
_MAX_CLOSED_PATTERNS: Final = 100


class Routes(dict[str, tuple[Reader, ...]]):
    """Maps each topic to its subscriptions. Any thread may use it, and a topic that is in the cache needs no lock."""

    def __init__(self) -> None:
        super().__init__()
        self.by_pattern: dict[str, tuple[Reader, ...]] = {}
        self._by_callback: dict[tuple[str, str], dict[object, dict[Reader, None]]] = {}
        """The subscriptions with callbacks, by the name and the origin of their ``Definition``."""
        self._wildcards = PatternIndex()
        self._closed: tuple[str, ...] = ()
        self._lock = ShieldedLock()

    def __missing__(self, topic: str) -> tuple[Reader, ...]:
        with self._lock:
            if len(self) >= _MAX_CACHED_TOPICS:
                self.clear()
            patterns = dict.fromkeys((topic, *self._wildcards.matching(topic)))
            found = self[topic] = tuple(reader for pattern in patterns for reader in self.by_pattern.get(pattern, ()))
            return found

    def readers(self) -> list[Reader]:
        return [reader for readers in list(self.by_pattern.values()) for reader in readers]

    def add(self, reader: Reader) -> None:
        with self._lock:
            self.by_pattern[reader.pattern] = (*self.by_pattern.get(reader.pattern, ()), reader)
            if has_wildcard(reader.pattern):
                self._wildcards.add(reader.pattern)
            self.clear()

    def add_callback(self, reader: Reader, definition: Definition) -> list[Reader]:
        """Note the callback of a subscription. Returns the subscriptions with callbacks that it may redefine."""
        with self._lock:
            by_origin = self._by_callback.setdefault(definition.name, {})
            by_origin.setdefault(definition.origin, {})[reader] = None
            return [other for origin, others in by_origin.items() if origin != definition.origin for other in others]

    def _remove_callback(self, reader: Reader, definition: Definition) -> None:
        by_origin = self._by_callback.get(definition.name, {})
        readers = by_origin.get(definition.origin, {})
        readers.pop(reader, None)
        if not readers:
            by_origin.pop(definition.origin, None)

    def remove(self, reader: Reader) -> None:
        pattern = reader.pattern
        with self._lock:
            if reader.callback is not None:
                self._remove_callback(reader, reader.callback.definition)
            if others := tuple(other for other in self.by_pattern.get(pattern, ()) if other is not reader):
                self.by_pattern[pattern] = others
            else:
                self.by_pattern.pop(pattern, None)
                self._wildcards.discard(pattern)
            self._closed = (*(other for other in self._closed if other != pattern), pattern)[-_MAX_CLOSED_PATTERNS:]
            self.clear()

    def was_subscribed(self, topic: str) -> bool:
        """Whether a topic matches a subscription that was closed recently. Its shouts may still be in flight, and must
        not show up as events."""
        return any(selects_group(pattern, topic) for pattern in self._closed)
