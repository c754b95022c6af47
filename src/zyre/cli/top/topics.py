"""The table of ``zyre topics``: the senders, subscribers and rates of each topic."""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from zyre.cli.top.entries import short
from zyre.cli.top.lines import Column
from zyre.events import Shout
from zyre.identity import PeerId
from zyre.large_content import frames_of
from zyre.roster import Peer
from zyre.support.patterns import has_wildcard, selects_group

__all__ = ["COLUMNS", "Topic", "TopicMeter"]

#: Rates are averaged over this many refreshes of the table, which is refreshed once a second.
_RATE_WINDOW: Final = 5
#: Seconds for which a sender that has left stays in the table, so that programs that end at once can be seen.
_KEEP_SENDERS: Final = 60.0
#: Maximum number of topics that are measured. Peers can use any number of names, which must not fill our memory.
_MAX_TOPICS: Final = 10_000


class Topic(NamedTuple):
    """A row of the table. ``senders`` and ``subscribers`` have one name for each node."""

    name: str
    senders: list[str]
    subscribers: list[str]
    messages: int
    messages_per_second: float
    bytes_per_second: float


@dataclass(slots=True)
class _Traffic:
    messages: int = 0
    size: int = 0
    senders: dict[PeerId, tuple[str, float]] = field(default_factory=dict)
    """The name of each sender, and the time of its last message."""


class TopicMeter:
    """Counts the shouts that a node receives, for the topics that match ``patterns``. The time is a parameter."""

    def __init__(self, patterns: Sequence[str], now: float) -> None:
        self._patterns = patterns
        self._traffic: dict[str, _Traffic] = {}
        self._past_totals: deque[tuple[float, dict[str, tuple[int, int]]]] = deque([(now, {})], maxlen=_RATE_WINDOW)
        """A snapshot from each of the last refreshes: its time, and each topic's total messages and bytes
        at that time.
        """
        self.uncounted = 0
        """Number of messages that were ignored, because there are too many topics."""

    def count(self, shout: Shout, now: float) -> None:
        traffic = self._traffic.get(shout.group)
        if traffic is None:
            if len(self._traffic) >= _MAX_TOPICS:
                self.uncounted += 1
                return
            traffic = self._traffic[shout.group] = _Traffic()
        traffic.messages += 1
        traffic.size += sum(map(len, frames_of(shout)))
        traffic.senders[shout.peer] = shout.name, now

    def table(self, peers: Mapping[Peer, Sequence[str]], now: float) -> list[Topic]:
        """The topics by name. ``peers`` has each present peer with its patterns."""
        self._forget_senders({peer.uuid for peer in peers}, now)
        subscribers = self._subscribers(peers)
        began, before = self._past_totals[0]
        seconds = max(now - began, 1e-3)
        topics = []
        for name in sorted(subscribers):
            traffic = self._traffic.get(name) or _Traffic()
            messages_before, size_before = before.get(name, (0, 0))
            topic = Topic(
                name,
                senders=sorted(sender for sender, _ in traffic.senders.values()),
                subscribers=sorted(peer.name for peer in subscribers[name]),
                messages=traffic.messages,
                messages_per_second=(traffic.messages - messages_before) / seconds,
                bytes_per_second=(traffic.size - size_before) / seconds,
            )
            topics.append(topic)
        self._past_totals.append((now, {name: (one.messages, one.size) for name, one in self._traffic.items()}))
        return topics

    def _subscribers(self, peers: Mapping[Peer, Sequence[str]]) -> dict[str, set[Peer]]:
        """Return the subscribers of each topic in the table. A pattern that matches no topic gets a row of its own, so
        that the user can spot a misspelling.
        """
        rows: dict[str, set[Peer]] = {name: set() for name in self._traffic}
        followers: dict[str, set[Peer]] = {}
        for peer, patterns in peers.items():
            for pattern in patterns:
                followers.setdefault(pattern, set()).add(peer)
            for group in peer.groups:
                # zyre's commands subscribe to a pattern such as "cam*", and also join a group of that literal name, in
                # case one exists. Don't list that group as a topic.
                if not (has_wildcard(group) and any(selects_group(pattern, group) for pattern in patterns)):
                    rows.setdefault(group, set()).add(peer)
        names = list(rows)
        for pattern, following in followers.items():
            for name in [name for name in names if selects_group(pattern, name)] or [pattern]:
                rows.setdefault(name, set()).update(following)
        return {name: row for name, row in rows.items() if self._is_shown(name)}

    def _is_shown(self, name: str) -> bool:
        return any(selects_group(pattern, name) for pattern in self._patterns)

    def _forget_senders(self, present: set[PeerId], now: float) -> None:
        """Forget the senders that left long ago, and the topics that have no other sender."""
        for name, traffic in list(self._traffic.items()):
            for peer, (_, sent_at) in list(traffic.senders.items()):
                if peer not in present and now - sent_at > _KEEP_SENDERS:
                    del traffic.senders[peer]
            if not traffic.senders:
                del self._traffic[name]
                for _, totals in self._past_totals:
                    totals.pop(name, None)


def _names(names: list[str]) -> str:
    """Format a list of names for a cell. Several names are preceded by their count, because the column may truncate
    them.
    """
    if len(names) > 1:
        return f"{len(names)}: {', '.join(dict.fromkeys(names))}"
    return names[0] if names else "-"


COLUMNS: Final[tuple[Column[Topic], ...]] = (
    Column("TOPIC", 22, lambda topic: topic.name, is_text=True, style=lambda _: "bold"),
    Column("SENDERS", 12, lambda topic: _names(topic.senders), 2, is_text=True),
    Column("SUBSCRIBERS", 12, lambda topic: _names(topic.subscribers), 2, is_text=True),
    Column("MSG/S", 5, lambda topic: short(topic.messages_per_second), 1),
    Column("BYTES/S", 7, lambda topic: short(topic.bytes_per_second), 3),
    Column("TOTAL", 5, lambda topic: short(topic.messages), 4),
)
