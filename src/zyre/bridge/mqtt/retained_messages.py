"""A copy of the broker's retained messages, for peers that subscribe or join after the bridge has forwarded them.

The broker sends such a message only once for each subscription of the bridge. So the broker's guest answers queries for
them, as a node does for its own retained values.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from zyre.bridge.wire import Whisper
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.patterns import selects_group
from zyre.wire.guests import is_far
from zyre.wire.retained import Ask, Check, Latest, Value, decode, encode

__all__ = ["RetainedMessages"]

#: Limits for the copy, because any client of the broker can add topics. Beyond them, the oldest messages are forgotten.
_MAX_MESSAGES: Final = 10_000
_MAX_BYTES: Final = 16 << 20


class _Kept(NamedTuple):
    frames: tuple[bytes, ...]
    arrived_at: float
    is_latest: bool = True
    """False if a message without the retain flag has followed."""


class RetainedMessages:
    """The messages by their group and ``source``. The source is the MQTT topic of a message that ``subscribe=`` has
    mapped to the group, or "" for the group's own topic."""

    def __init__(self) -> None:
        self._kept: dict[tuple[str, str], _Kept] = {}
        self._bytes = 0
        self._members: set[tuple[PeerId, str]] = set()

    def __bool__(self) -> bool:
        return bool(self._kept)

    def note(self, group: str, source: str, frames: tuple[bytes, ...], now: float, *, is_retained: bool) -> None:
        """Take a message of the broker. As in MQTT, a retained one without a payload deletes the earlier one."""
        key = group, source
        if not is_retained:
            if key in self._kept:
                self._kept[key] = self._kept[key]._replace(is_latest=False)
            return
        self._forget(key)
        if frames[-1]:
            self._kept[key] = _Kept(frames, now)
            self._bytes += sum(map(len, frames))
        while len(self._kept) > _MAX_MESSAGES or self._bytes > _MAX_BYTES:
            self._forget(next(iter(self._kept)))

    def _forget(self, key: tuple[str, str]) -> None:
        if (kept := self._kept.pop(key, None)) is not None:
            self._bytes -= sum(map(len, kept.frames))

    def answers(self, query: Whisper, now: float) -> Iterator[Whisper]:
        """Yield the answers to a subscriber's query."""
        match decode(query.content[1:]):
            case Ask(pattern):
                for (group, source), kept in self._kept.items():
                    if not source and selects_group(pattern, group):
                        value = Value(int((now - kept.arrived_at) * 1e6), group, kept.frames)
                        yield Whisper(query.receiver, query.sender, encode(value))
            case Check(token, group) if (last := self._kept.get((group, ""))) and last.is_latest:
                yield Whisper(query.receiver, query.sender, encode(Latest(token, group, last.frames)))

    def for_new_members(self, broker: PeerId, peers: Iterable[Peer]) -> list[Whisper]:
        """Return the messages of mapped topics for the peers that have joined their groups since the last call. They
        are whispers: a subscription cannot read their two frames, and a shout would repeat them for all members."""
        before = self._members
        self._members = {(peer.uuid, group) for peer in peers if not is_far(peer.headers) for group in peer.groups}
        if not (new := self._members - before):
            return []
        groups = {group for group, source in self._kept if source}
        return [
            Whisper(broker, peer, kept.frames)
            for peer, joined in new
            if joined in groups
            for (group, source), kept in self._kept.items()
            if source and group == joined
        ]
