"""Handles the frames with which a page follows stores (shared states, event logs, lists of people and files), writes to
them, and reads the clock.

    page       open, write, show, time, barrier, took
    gateway    store, written, closed, refusal, shown, time, barrier

Unlike the frames of a ``Session``, these are neither numbered nor buffered for retransmission. On each new connection,
the page opens its stores again, and retries the writes that were not answered. So it makes no difference whether it
reconnects to the same node, to a restarted one, or to another one. docs/reference/protocol/page-protocol.md lists the
fields.
"""

from __future__ import annotations

import asyncio
import math
from collections import deque
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.errors import DecodeError, UsageError
from zyre.guests.fields import number_field, text_field
from zyre.node.base import BaseNode
from zyre.state.guest_writes import Outcome
from zyre.support.token_bucket import TokenBucket
from zyre.web.connection.tab_fields import TabFields
from zyre.web.frames import Record, json_text
from zyre.web.limits import STORE_BURST, STORE_RATE, WebLimits
from zyre.web.stores.registry import Stores
from zyre.web.stores.store import Follower, Writer
from zyre.web.stores.write_frames import read_batch, read_write

if TYPE_CHECKING:
    from zyre.web.connection.tabs import Connection, Visit

__all__ = ["PageStores", "is_store_frame"]

#: In the rate limit, a frame costs one token, and one more for each of this many bytes. A ``show`` frame costs one more
#: for each ``_MAX_CONTROL_FRAME_BYTES``.
_BYTES_PER_TOKEN: Final = 64 << 10
#: Maximum size of a frame other than a write, not counting the page's shown fields. Our replies echo parts of these
#: frames, so the limit also bounds the replies.
_MAX_CONTROL_FRAME_BYTES: Final = 4096
#: A ``show`` frame may be this many times as large as the limit for shown fields, because it also carries their
#: timestamps and the removed fields.
_SHOW_FRAME_SIZE_FACTOR: Final = 64
#: Flow control: maximum number of unacknowledged characters in flight to a page. Pages acknowledge after 32,768.
_WINDOW_CHARS: Final = 256 << 10
#: Maximum number of replies that are queued for a page that does not read. Beyond it, the oldest are dropped.
_MAX_QUEUED_REPLIES: Final = 256
#: In a large, idle crowd, clock queries are most of the server's work. So if more pages than the first number follow a
#: state in crowd mode, we ask them to leave the second number of seconds between their queries.
_LARGE_CROWD_PAGES: Final = 250
_CROWD_TIME_QUERY_INTERVAL: Final = 10


class PageStores:
    """The stores that one connection follows."""

    def __init__(self, node: BaseNode, stores: Stores, visit: Visit, limits: WebLimits, connection: Connection) -> None:
        self._node, self._stores, self._visit, self._limits = node, stores, visit, limits
        self._connection, self._wake = connection, connection.flush
        self._invitation = visit.session.invitation
        self._followers: dict[str, Follower] = {}
        self._answers: deque[Record] = deque(maxlen=_MAX_QUEUED_REPLIES)
        self._bucket = TokenBucket(STORE_RATE, STORE_BURST)
        self._sizes: deque[int] = deque()
        """The sizes of the frames that the page has not confirmed."""
        self._unconfirmed = 0
        self._calls: set[tuple[str, asyncio.Task[Record]]] = set()
        self._fields = TabFields(visit, limits.shown)

    def close(self) -> None:
        """Stop following all stores. Writes that still wait are dropped, because the page repeats them."""
        for follower in self._followers.values():
            follower.close()
        self._followers.clear()

    def next_frame(self) -> str | None:
        """Return the next frame for the page, or None if there is none now."""
        if (news := self._fields.updates()) is not None:
            return json_text(news)
        if self._answers:
            answer = self._answers.popleft()
            return json_text({**answer, "left": self._node.clock.now()} if answer["type"] == "time" else answer)
        for follower in self._followers.values() if self._unconfirmed < _WINDOW_CHARS else ():
            frame = follower.next_frame()
            if frame is not None:
                if not follower.asks_to_confirm:
                    self._count(frame)
                return frame
        return None

    def _send(self, frame: str) -> bool:
        socket = self._connection.idle_socket
        if socket is None or self._unconfirmed >= _WINDOW_CHARS or not socket.is_writable:
            return False
        socket.write(frame)
        self._count(frame)
        return True

    def _count(self, frame: str) -> None:
        self._sizes.append(len(frame))
        self._unconfirmed += len(frame)

    def receive(self, record: Record, size: int, now: float) -> float:
        """Process a frame of ``size`` bytes, and return the seconds until the next may be read. Raises DecodeError."""
        longest = _MAX_CONTROL_FRAME_BYTES + self._limits.shown * (
            _SHOW_FRAME_SIZE_FACTOR if record["type"] == "show" else 1
        )
        if record["type"] != "write" and size > longest:
            raise DecodeError(f"a frame {record['type']!r} has {size:,} bytes")
        large = _MAX_CONTROL_FRAME_BYTES if record["type"] == "show" else _BYTES_PER_TOKEN
        self._bucket.take((record["type"] != "took") + size // large)
        _HANDLERS[record["type"]](self, record)
        return self._bucket.pause(now)

    def _on_took(self, record: Record) -> None:
        for _ in range(min(int(number_field(record, "count")), len(self._sizes))):
            self._unconfirmed -= self._sizes.popleft()

    def _on_open(self, record: Record) -> None:
        name, seen, latest = (
            text_field(record, "store"),
            number_field(record, "seen", 0),
            number_field(record, "latest", 0),
        )
        if (earlier := self._followers.pop(name, None)) is not None:
            earlier.close()
        visit = self._visit
        is_counted = visit.session.is_in_crowd and name.startswith("state ")
        try:
            if len(self._followers) >= self._limits.groups:
                raise UsageError(f"A page has at most {self._limits.groups} states and logs.")
            is_brief = record.get("brief") is True
            store = self._stores.open(name, self._invitation, visit.prefix, visit.grant, is_brief, is_counted)
        except UsageError as error:
            self._answers.append({"type": "refusal", "store": name, "error": str(error)})
            return
        known = int(seen) if record.get("life") == store.index.epoch else None
        guest, is_host = visit.visitor.uuid if is_counted else "", self._invitation.is_host
        self._followers[name] = Follower(store, self._wake, known, int(latest), self._send, is_brief, guest, is_host)

    def _on_write(self, record: Record) -> None:
        follower = self._followers.get(text_field(record, "store"))
        if follower is None or follower.is_closed:  # the store has ended, and the page will open it again
            return
        if follower.is_writing or not follower.store.is_ready:
            raise DecodeError("a page wrote before it had the store, or the answer to its last batch")
        kind, _, group = follower.store.name.partition(" ")
        rights, refusal = self._invitation.rights_in(group), ""
        if rights == "nothing":
            refusal = "This link is read-only."
        elif rights == "own" and kind == "state" and group in self._stores.guarded:
            is_plain = any(not read_write(write).section for write in read_batch(record)[2])
            refusal = "Only the host may change this." if is_plain else ""
        if refusal:
            _, number, writes = read_batch(record)
            follower.answer(number, [Outcome("rights", refusal)] * len(writes))
            return
        follower.is_writing = True
        guest = self._visit.session.guest
        follower.store.write(follower, Writer(guest.uuid, guest.name, rights), record)

    def _on_show(self, record: Record) -> None:
        self._visit.is_hidden = record.get("hidden") is True
        try:
            self._fields.receive(record)
        except UsageError as error:
            self._answers.append({"type": "refusal", "what": "show", "error": str(error)})
        self._visit.visitor.publish()
        if "seen" in record:
            seen = number_field(record, "seen")
            for follower in self._followers.values():
                follower.confirm(seen)

    def _on_time(self, record: Record) -> None:
        clock = self._node.clock
        answer: Record = {"type": "time", "arrived": clock.now(), "sent": number_field(record, "sent")}
        if any(one.guest and len(one.store.followers) > _LARGE_CROWD_PAGES for one in self._followers.values()):
            answer["pause"] = _CROWD_TIME_QUERY_INTERVAL
        self._answers.append({**answer, "error": error if math.isfinite(error := clock.error) else None})

    def _on_barrier(self, record: Record) -> None:
        call, group, name = (text_field(record, field) for field in ("id", "group", "name"))
        size, timeout = int(number_field(record, "size")), number_field(record, "timeout", 0)
        try:
            if self._invitation.read_only or group not in self._visit.session.guest.groups:
                raise UsageError(f"this link cannot wait at barriers of the group {group!r}")
            task = self._visit.visitor.barriers.wait(call, group, name, size, timeout if timeout > 0 else None)
            if len(self._calls) >= self._limits.requests:
                raise UsageError(f"{self._limits.requests} calls of this page wait at barriers already")
        except UsageError as error:
            self._answers.append({"type": "barrier", "id": call, "error": str(error)})
            return
        if (call, task) not in self._calls:
            self._calls.add((call, task))
            task.add_done_callback(partial(self._on_start, call))

    def _on_start(self, call: str, task: asyncio.Task[Record]) -> None:
        self._calls.discard((call, task))
        if not task.cancelled():
            self._answers.append({"type": "barrier", "id": call, **task.result()})
            self._wake()


_HANDLERS: Final[Mapping[str, Callable[[PageStores, Record], None]]] = {
    "open": PageStores._on_open,
    "write": PageStores._on_write,
    "took": PageStores._on_took,
    "show": PageStores._on_show,
    "time": PageStores._on_time,
    "barrier": PageStores._on_barrier,
}


def is_store_frame(record: Record) -> bool:
    """Whether a frame of a page is for ``PageStores``, and not for its ``Session``. Raises DecodeError."""
    return text_field(record, "type") in _HANDLERS
