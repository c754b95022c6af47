"""Gives the subscriptions of one page or device their retained values: each one once, and none after a newer value.

The gateway does for its guest what ``zyre.topics.retained`` does for a node's subscriptions, with the same messages. A
reply may come late or twice, but never overtakes a shout. So the gateway remembers a hash of each subscription's last
value, drops an equal reply, and sends a ``Check`` for a different one.

Replies wait here until the guest has taken its other messages. So thousands of them cannot overflow the guest's queue.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final, NamedTuple

from zyre.conversion.arrays.plain import plain_frames
from zyre.events import Enter, Event, Gap, Shout, Updated, Whisper
from zyre.guests.publishers import Publishers
from zyre.identity import PeerId
from zyre.support.patterns import selects_group
from zyre.support.system.wide_hash import wide_hash
from zyre.wire.retained import HEADER, TIME_ERROR, Check, Latest, Value, decode, is_about_retained

__all__ = ["Due", "RetainedValues", "may_bring_values"]

#: Limits of the replies that wait for one guest. If more arrive, their publisher is asked again later.
_MAX_WAITING_REPLIES: Final = 20_000
_MAX_WAITING_BYTES: Final = 16 << 20
#: Number of last values that are remembered for one guest, with all its subscriptions.
_MAX_TOPICS: Final = 50_000
#: Number of senders that are remembered for one topic. Every page of a crowd may publish to it.
_MAX_SENDERS: Final = 8
#: Seconds between two rounds of queries that losses cause. An overloaded guest loses messages all the time.
_RETRY_INTERVAL: Final = 1.0


class Due(NamedTuple):
    """A retained value for some subscriptions of a guest."""

    shout: Shout
    patterns: tuple[str, ...]
    age: float
    """Seconds since the publication."""
    is_update: bool
    """True if the value replaces a stale one. False if it is for subscriptions that have nothing from its sender."""
    is_unsure: bool = False
    """Whether the guest may have a newer value. If the value is the newest, it comes again as an update."""


class _Reply(NamedTuple):
    shout: Shout
    time: float
    """For a ``Value``, the time of its publication. For a ``Latest``, the time of the ``Check``."""
    is_latest: bool


class _Last(NamedTuple):
    """The last value that a subscription has got on one topic from one sender."""

    digest: int | None
    """None if the guest may have another value."""
    time: float
    is_wanted: bool = False
    """Whether a further listener waits for the retained value."""


def may_bring_values(event: Event) -> bool:
    """Whether a guest may lack retained values of the event's peer, or of publishers behind that peer."""
    if isinstance(event, Enter):
        return event.via is None or HEADER in event.headers
    return isinstance(event, Gap) or (isinstance(event, Updated) and HEADER in event.changed)


class RetainedValues:
    """The retained values of one tab or device. Its subscriptions are identified by their patterns."""

    def __init__(self, publishers: Publishers) -> None:
        self._publishers = publishers
        self._patterns: frozenset[str] = frozenset()
        self._unsure: set[str] = set()
        """The patterns for which the guest may have got values in an earlier session."""
        self._last: OrderedDict[tuple[str, str], dict[PeerId, _Last]] = OrderedDict()
        """By pattern and topic, and then by sender."""
        self._replies: OrderedDict[tuple[PeerId, str, bool], _Reply] = OrderedDict()
        self._reply_bytes = 0
        self._new_patterns: set[str] = set()
        self._peers_to_ask: dict[PeerId | None, None] = {}
        """The peers to ask for all patterns. None stands for all peers."""
        self._retry_at = 0.0
        self._doubts_all = False

    # -- what the guest has ------------------------------------------------------------------------------------------

    @property
    def is_unused(self) -> bool:
        """Whether nothing is known of the guest's subscriptions."""
        return not self._patterns

    def subscribe(self, patterns: Iterable[str], again: Iterable[str] = ()) -> None:
        """Replace the patterns. For those in ``again``, the guest wants the values although it may have had them."""
        before, self._patterns = self._patterns, frozenset(patterns)
        again = self._patterns.intersection(again)
        self._unsure = (self._unsure & self._patterns) | (again - before)
        self._new_patterns = ((self._new_patterns & self._patterns) | (self._patterns - before)) | again
        for key in list(self._last) if again or before - self._patterns else ():
            if key[0] not in self._patterns:
                del self._last[key]
            elif key[0] in again:
                self._last[key] = {peer: last._replace(is_wanted=True) for peer, last in self._last[key].items()}

    def note(self, peer: PeerId, topic: str, content: Sequence[bytes], patterns: Iterable[str]) -> None:
        """Note that these subscriptions get a live value."""
        last = _Last(wide_hash(tuple(plain_frames(content))), self._publishers.now())
        for pattern in patterns:
            self._store((pattern, topic), peer, last)

    def doubt(self, topic: str | None = None) -> None:
        """Note that the last value of a topic, or of any topic, may not have reached the guest."""
        if topic is None:
            self._doubts_all = bool(self._patterns)
        else:
            self._forget_digests(self._last.get((pattern, topic), {}) for pattern in self._patterns)
        self.ask_again()

    def ask_again(self, peer: PeerId | None = None) -> None:
        """Note that values of a peer, or of any peer, may have been lost before ``note`` was called for them."""
        if self._patterns:
            self._peers_to_ask[peer] = None

    def prefetch(self) -> None:
        """Ask for all values now, so that they are ready when a sleeping guest starts afresh."""
        self.drop_replies()
        self._new_patterns = set(self._patterns)
        self._send_queries()

    def drop_replies(self) -> None:
        self._replies.clear()
        self._reply_bytes = 0

    def _store(self, key: tuple[str, str], peer: PeerId, last: _Last) -> None:
        if (senders := self._last.get(key)) is None:
            senders = self._last[key] = {}
            if len(self._last) > _MAX_TOPICS:
                self._last.popitem(last=False)
        senders.pop(peer, None)
        senders[peer] = last
        if len(senders) > _MAX_SENDERS:
            del senders[next(iter(senders))]

    @staticmethod
    def _forget_digests(topics: Iterable[dict[PeerId, _Last]]) -> None:
        for senders in topics:
            senders.update({peer: last._replace(digest=None) for peer, last in senders.items()})

    # -- what the publishers have ------------------------------------------------------------------------------------

    def take(self, event: Event) -> bool:
        """Process an event of the guest. Returns True if it was a reply, which the guest must not see."""
        if not isinstance(event, Whisper):
            if self._patterns and may_bring_values(event):
                self.ask_again(event.peer)
            return False
        if not is_about_retained(content := event.content):
            return False
        message, now = decode(content[1:]), self._publishers.now()
        if isinstance(message, Value | Latest):
            time = now - message.age / 1e6 if isinstance(message, Value) else min(message.token / 1e6, now)
            shout = Shout(event.peer, event.name, message.topic, tuple(plain_frames(message.content)))
            self._queue(_Reply(shout, time, isinstance(message, Latest)))
        return True

    def _queue(self, reply: _Reply) -> None:
        key = reply.shout.peer, reply.shout.group, reply.is_latest
        if (former := self._replies.pop(key, None)) is not None:
            self._reply_bytes -= _size_of(former)
        while self._is_full and self._is_duplicate(next(iter(self._replies.values()))):
            self._pop_reply()
        if not self._is_full:
            self._replies[key] = reply
            self._reply_bytes += _size_of(reply)
        elif len(self._last) < _MAX_TOPICS:  # otherwise the guest would get the same values again and again
            self.ask_again(reply.shout.peer)

    @property
    def _is_full(self) -> bool:
        return len(self._replies) >= _MAX_WAITING_REPLIES or self._reply_bytes >= _MAX_WAITING_BYTES

    def _is_duplicate(self, reply: _Reply) -> bool:
        shout, digest = reply.shout, wide_hash(reply.shout.content)
        keys = ((pattern, shout.group) for pattern in self._patterns if selects_group(pattern, shout.group))
        lasts = (self._last.get(key, {}).get(shout.peer) for key in keys)
        return all(last and last.digest == digest and not last.is_wanted for last in lasts)

    def _pop_reply(self) -> _Reply:
        _, reply = self._replies.popitem(last=False)
        self._reply_bytes -= _size_of(reply)
        return reply

    def next(self, matching: Callable[[PeerId, str], Collection[str]]) -> Due | None:
        """Return the next value for the guest, and send the queries that are due. Call this when the guest's queue is
        empty, and every few seconds. ``matching`` returns the patterns that get a peer's shouts to a topic."""
        while self._replies:
            reply = self._pop_reply()
            judge = self._judge_latest if reply.is_latest else self._judge_value
            if (due := judge(reply, matching(reply.shout.peer, reply.shout.group))).patterns:
                return due
        self._send_queries()
        return None

    def _send_queries(self) -> None:
        if self._patterns and self._publishers.has_new_drops():
            self.ask_again()
        if self._new_patterns:
            patterns, self._new_patterns = self._new_patterns, set()
            if not self._publishers.ask(None, patterns):
                self.ask_again()
        if self._peers_to_ask and (now := self._publishers.now()) >= self._retry_at:
            self._retry_at = now + _RETRY_INTERVAL
            if self._doubts_all:
                self._forget_digests(self._last.values())
            peers = [None] if None in self._peers_to_ask else list(self._peers_to_ask)
            self._peers_to_ask = {peer: None for peer in peers if not self._publishers.ask(peer, self._patterns)}
            self._doubts_all = False

    def _judge_value(self, reply: _Reply, patterns: Collection[str]) -> Due:
        shout, now = reply.shout, self._publishers.now()
        digest, first, needs_check = wide_hash(shout.content), [], False
        for pattern in patterns:
            senders = self._last.get((pattern, shout.group), {})
            last, rival_time = senders.get(shout.peer), _newest_of_others(senders, shout.peer)
            if reply.time < rival_time:
                continue
            if last is None:
                is_sure = pattern not in self._unsure
                new = _Last(digest if is_sure else None, reply.time)
            else:
                # An equal value is news if its sender has published it again, after another sender's.
                is_replaced = last.time < rival_time
                if is_replaced and last.digest == digest and reply.time < last.time + TIME_ERROR:
                    continue
                is_sure = last.digest == digest and not is_replaced
                kept = None if is_replaced or last.is_wanted else last.digest
                new = _Last(digest, last.time) if is_sure else _Last(kept, max(last.time, reply.time))
            self._store((pattern, shout.group), shout.peer, new)
            needs_check |= not is_sure
            if last is None or last.is_wanted:
                first.append(pattern)
        if needs_check and not self._publishers.check(shout.peer, Check(math.ceil(now * 1e6), shout.group)):
            self.ask_again(shout.peer)
        return Due(shout, tuple(first), now - reply.time, False, not self._unsure.isdisjoint(first))

    def _judge_latest(self, reply: _Reply, patterns: Collection[str]) -> Due:
        """The value was still its sender's latest after the ``Check``. So a different one from before is stale."""
        shout, digest, stale, time = reply.shout, wide_hash(reply.shout.content), [], reply.time
        for pattern in patterns:
            senders = self._last.get((pattern, shout.group), {})
            last = senders.get(shout.peer)
            if last and last.digest != digest and _newest_of_others(senders, shout.peer) <= last.time <= reply.time:
                senders[shout.peer], time = last._replace(digest=digest), last.time
                stale.append(pattern)
        return Due(shout, tuple(stale), self._publishers.now() - time, True)


def _newest_of_others(senders: dict[PeerId, _Last], peer: PeerId) -> float:
    return max((last.time for other, last in senders.items() if other != peer), default=-math.inf)


def _size_of(reply: _Reply) -> int:
    return sum(map(len, reply.shout.content))
