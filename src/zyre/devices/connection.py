"""One TCP connection of a device."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from zyre.devices.hello import MIN_RECORD_LIMIT_BYTES
from zyre.devices.records import encode_record, fit_record, read_record
from zyre.devices.session import Session
from zyre.errors import NodeStopped
from zyre.support.token_bucket import TokenBucket

__all__ = ["Connection"]

#: Rate limit for one device: records per second, and the size of a burst. Above the limit, we read more slowly, so the
#: records wait in the device.
_RECORDS_PER_SECOND: Final = 200.0
_BURST_RECORDS: Final = 400
#: An acknowledgement counts as this fraction of a record in the rate limit.
_ACK_COST: Final = 0.05
#: A device declares its size limit as ``longest``. We accept records from it that are this much larger, so that the
#: device needn't count the size of the JSON head.
_RECORD_SLACK_BYTES: Final = 2048
#: A write to a shared state can take a while, and a device gives up on a host that is silent for four seconds. So while
#: we process a record, we send a heartbeat at this interval, in seconds.
_HEARTBEAT_INTERVAL: Final = 1.0
#: Before aborting a connection, we sleep this many times, for ``_FLUSH_TURN_DELAY`` seconds each, so that the event
#: loop can send the last records. One turn isn't enough on Windows, where a write starts only when the previous one has
#: completed.
_FLUSH_TURNS: Final = 3
_FLUSH_TURN_DELAY: Final = 0.002


class Connection:
    """Moves the records between a socket and a session. It must be made in the task that serves the socket."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, address: str) -> None:
        self.reader, self._writer, self.address = reader, writer, address
        self._task = asyncio.current_task()
        self._farewell = ""
        self._reminder: asyncio.TimerHandle | None = None

    @property
    def is_encrypted(self) -> bool:
        """Whether the connection uses TLS."""
        return self._writer.get_extra_info("ssl_object") is not None

    async def exchange(self, session: Session, on_groups: Callable[[], None]) -> None:
        """Welcome the device, and serve it until it sleeps. Raises DecodeError, IncompleteReadError, OSError."""
        self._confirm(session, type="welcome", uuid=session.guest.uuid)
        delivering = asyncio.create_task(self._deliver(session))
        bucket = TokenBucket(_RECORDS_PER_SECOND, _BURST_RECORDS)
        try:
            while not session.is_asleep:
                await asyncio.sleep(bucket.pause(time.monotonic()))
                head, content = await read_record(self.reader, session.hello.longest + _RECORD_SLACK_BYTES)
                bucket.take(_ACK_COST if head.get("type") == "ack" else 1)
                self._remind_later(session)
                await session.receive(head, content, time.monotonic())
                self._stop_reminder()
                if head["type"] in ("join", "leave", "subscribe"):
                    on_groups()
                self._confirm(session, type="ack")
                session.has_output.set()
                await self._writer.drain()
        finally:
            self._stop_reminder()
            delivering.cancel()

    def _confirm(self, session: Session, **fields: str) -> None:
        self._write(encode_record({**fields, "got": session.got, "waiting": len(session.mailbox)}))

    def _remind_later(self, session: Session) -> None:
        def remind() -> None:
            self._confirm(session, type="ack")
            self._remind_later(session)

        self._reminder = asyncio.get_running_loop().call_later(_HEARTBEAT_INTERVAL, remind)

    def _stop_reminder(self) -> None:
        if self._reminder is not None:
            self._reminder.cancel()

    async def _deliver(self, session: Session) -> None:
        with suppress(NodeStopped):
            await session.loaded()  # deliver the state values before any request that may depend on them
            while not self._writer.is_closing():
                session.has_output.clear()
                self._write_pending(session)
                await session.has_output.wait()

    def _write_pending(self, session: Session) -> None:
        mailbox = session.mailbox
        while mailbox.answers:
            self._write(mailbox.answers.popleft())
        if len(mailbox):
            self._write(session.next_delivery())
            # The remaining deliveries were outdated and dropped. The device may be waiting for them, so report that
            # none are left.
            if not len(mailbox):
                self._confirm(session, type="ack")

    def _write(self, record: bytes) -> None:
        if record and not self._writer.is_closing():
            self._writer.write(record)

    def end(self, why: str = "") -> None:
        """Stop the task of this connection, which then closes it. ``why`` is a sentence for the device."""
        self._farewell = why
        if self._task is not None:
            self._task.cancel()

    async def close(self, why: str) -> None:
        """Send the device the reason for closing, if there is one, and close the connection without waiting for a
        reply."""
        if why := why or self._farewell:
            self._write(fit_record({"type": "bye", "why": why}, (), MIN_RECORD_LIMIT_BYTES))
        try:
            for _ in range(_FLUSH_TURNS):
                await asyncio.sleep(_FLUSH_TURN_DELAY)
        finally:
            self._writer.transport.abort()
