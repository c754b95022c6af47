"""Turns the events of a node into the records of a recording."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from zyre.engine import clock
from zyre.errors import InvalidConfig
from zyre.events import Enter, Event, Join, Shout, Whisper
from zyre.large_content import frames_of
from zyre.recording.records import header, iso_time
from zyre.services.interests import follow
from zyre.services.runtime import runtime_of
from zyre.support.event_json import Record, content_record, event_record, presence_record
from zyre.support.patterns import FOLDER_PREFIX, is_own_group, matches

if TYPE_CHECKING:
    from zyre.node.base import BaseNode

__all__ = ["Capture"]

#: Messages above this size in bytes are recorded without their content, because ``Reader`` skips very long lines.
_MAX_CONTENT_BYTES: Final = 128 << 20


class Capture:
    """Records which peers come and go, the whispers to ``node``, and the shouts to all groups that match ``patterns``.
    Create it before starting the node, so that no message is missed.

    The time of day is read once, at the beginning. After that, times follow a monotonic clock, so the intervals between
    messages are right even if the computer's time is corrected during the recording.

    The recorder also joins each matching group that has a member.
    """

    def __init__(self, node: BaseNode, patterns: Iterable[str]) -> None:
        self._node = node
        self._patterns = tuple(patterns)
        self._offset = time.time() - clock.now()
        self._dropped = 0
        self.messages = 0
        self.events = 0
        self.lost = 0
        """Number of messages that were lost, because this program or its disk was too slow, or a connection broke."""
        for pattern in self._patterns:
            follow(node, pattern, as_member=True)  # only members learn of a group's leaders, and get its requests

    def now(self) -> str:
        return iso_time(self._offset + clock.now())

    def begin(self) -> Iterator[Record]:
        """The first records of a file: the recorder, and the peers that are present."""
        now = self.now()
        yield header(now, self._node.uuid, self._node.name, groups=sorted(self._node.groups))
        for peer in self._node.peers:
            yield presence_record(peer, now)

    def records(self, events: Iterable[Event]) -> Iterator[Record]:
        """The records of events that have just arrived."""
        now = self.now()
        for event in events:
            if isinstance(event, (Join, Enter)):
                self._join_own_groups((event.group,) if isinstance(event, Join) else event.groups)
            is_message = isinstance(event, (Whisper, Shout))
            self.messages += is_message
            self.events += not is_message
            self.lost += getattr(event, "missed", 0)
            if is_message:
                yield _message_record(event, now)  # type: ignore[arg-type]
            else:
                yield event_record(event) | {"time": now}
        dropped = runtime_of(self._node).host.event_queue.dropped  # type: ignore[attr-defined]  # only real nodes record
        if dropped > self._dropped:
            yield {"type": "missing", "time": now, "messages": dropped - self._dropped, "reason": "recorder too slow"}
            self.lost += dropped - self._dropped
            self._dropped = dropped

    def _join_own_groups(self, groups: Iterable[str]) -> None:
        """Join those of ``groups`` that begin with ``zyre.`` and match our patterns. The wildcards of a subscription
        skip these internal groups, but a recording should include them.

        The group of a shared folder has no shouts to record, and its members would take us for a copy of the folder.
        """
        for group in filter(is_own_group, groups):
            if matches(group, self._patterns) and not group.startswith(FOLDER_PREFIX):
                with suppress(InvalidConfig):  # the node has too many groups; ``follow`` already warns of that
                    runtime = runtime_of(self._node)
                    runtime.host.join_seen(runtime.joinable(group), "recording")


def _message_record(event: Whisper | Shout, now: str) -> Record:
    """Return the record of a message. This is a fast path that takes half the time of ``event_record``, because some
    recordings have 50,000 messages a second.
    """
    record: Record = {"type": type(event).__name__.lower(), "time": now, "peer": event.peer, "name": event.name}
    if isinstance(event, Shout):
        record["group"] = event.group
    frames = frames_of(event)
    if (size := sum(map(len, frames))) > _MAX_CONTENT_BYTES:
        record["size"] = size
    else:
        record |= content_record(event.content)
    return record
