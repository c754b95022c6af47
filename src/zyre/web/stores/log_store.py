"""Connects pages with ``node.eventlog``.

A record from a page has two JSON frames: the value, and an object with the guest's ``name`` and ``uuid`` and a unique
``id``. A page retransmits a record until it is acknowledged, and the ``id`` lets us detect the duplicates.

If a page fails over to another gateway and retransmits there, the log can get the record twice. Pages see it once, but
Python programs see both.
"""

from __future__ import annotations

import asyncio
import heapq
import json
from base64 import b64encode
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from zyre.conversion import from_frames, to_frames
from zyre.conversion.arrays.layout import MARK
from zyre.conversion.arrays.plain import plain_frames
from zyre.errors import MessagesLost, NodeStopped, PayloadError, StoreError, UsageError
from zyre.eventlog.agreed.log import AgreedReceipt, NoMajority
from zyre.eventlog.log import EventLog
from zyre.eventlog.other_order import OtherOrder
from zyre.eventlog.reading import Reading
from zyre.eventlog.receipt import Receipt
from zyre.eventlog.records import Record as LogRecord
from zyre.eventlog.values import BYTES, TEXT, TUPLE, VALUE, Encoded
from zyre.node.base import BaseNode
from zyre.payload import codec_of
from zyre.state.guest_values import encode_guest_value
from zyre.state.guest_writes import DONE, Outcome
from zyre.support.disk.free_space import disk_space
from zyre.web.edition import Edition
from zyre.web.frames import Record, json_text
from zyre.web.limits import WebLimits
from zyre.web.stores.gateway_machine import note_names, note_opening
from zyre.web.stores.record_ids import AgedRecords, record_id
from zyre.web.stores.store import Follower, Store, Writer
from zyre.web.stores.write_frames import read_batch

__all__ = ["LogStore"]

#: Longest time in seconds to wait for the earlier records of other members.
_CATCH_UP_TIMEOUT: Final = 10.0
#: Seconds between two checks whether there still is another member that can confirm a record.
_MEMBER_POLL_INTERVAL: Final = 0.5
#: The clock can jump back, for example when a computer without a clock battery restarts. New records must still sort
#: after the earlier ones, so they get a higher *rank* than their time. We do this for jumps of up to this many seconds.
#: A record that lies further in the future is assumed to have a wrong date itself.
_MAX_CLOCK_SETBACK: Final = 2 * 86400.0
_RANK_STEP: Final = 1e-5
#: Pages leave this many bytes of the disk free, or a twentieth of a small disk. That is half of what uploads leave at
#: least, so that a chat goes on when photos have filled the disk.
_KEEP_FREE_BYTES: Final = 50 << 20


class _LogFull(Exception):
    """Pages have appended as much as ``WebLimits.log`` allows."""


class LogStore(Store):
    """The latest records in the event log of a group. ``keep`` is the time in seconds for which the node keeps them,
    or None for its default."""

    def __init__(
        self, name: str, node: BaseNode, group: str, limits: WebLimits, keep: float | None, edition: Edition
    ) -> None:
        super().__init__(name)
        self._edition = edition
        self._node, self._group, self._limits, self._keep = node, group, limits, keep
        self._log: EventLog | None = None
        self._receipt: Receipt | None = None
        """The receipt of the latest record from any page. A retransmitted batch appends nothing, and waits for this
        receipt instead."""
        self._jobs: set[asyncio.Task[None]] = set()
        self._unread: set[str] = set()
        """The ids of records that were appended, but are not in the index yet."""
        self._aged = AgedRecords()
        self._guest_bytes = 0
        """Size of all records of pages that this node has seen. The log's own limits may have removed some."""
        self._last_rank = 0.0
        self._has_gap = False
        """Whether this node has missed records since the last one in the index."""

    async def serve(self) -> None:
        """Pass the records of the log to the pages."""
        await asyncio.to_thread(note_opening, self._node, self._group)
        log = await self._open()
        reading = log.read()
        try:
            for record in await asyncio.to_thread(self._latest_records, reading):
                self._note(record)
            self._log = log
            self.publish()
            while True:
                try:
                    self._note(await reading.get_async())
                    for record in reading.at_hand():
                        self._note(record)
                except MessagesLost:
                    self._has_gap = True
                self.publish()
        finally:
            reading.close()
            for job in self._jobs:
                job.cancel()

    async def _open(self) -> EventLog:
        """Open the log, and wait for its records. If the other members have an agreed log, join that one."""
        node, group = self._node, self._group
        log = await asyncio.to_thread(lambda: node.eventlog(group, keep_seconds=self._keep))
        log._is_for_guests = True
        try:
            await log.wait_complete_async(_CATCH_UP_TIMEOUT)
        except OtherOrder:
            await asyncio.to_thread(log.close)
            log = await asyncio.to_thread(lambda: node.eventlog(group, order="agreed", keep_seconds=self._keep))
            await log.wait_complete_async(_CATCH_UP_TIMEOUT)
        return log

    def _latest_records(self, reading: Reading) -> list[LogRecord]:
        """Read the old records, and return those that pages get, in their order. The log may be larger than the memory,
        so only the ids of the others are kept."""
        latest: list[tuple[float, int, LogRecord]] = []
        for place, record in enumerate(_kept_records(reading)):
            heapq.heappush(latest, (_rank_of(record), place, record))
            if len(latest) > self._limits.records:
                oldest = heapq.heappop(latest)[2]
                guest = _guest_of(oldest)
                self._aged.add(guest.get("id", ""))
                self._guest_bytes += sum(map(len, oldest.content)) if guest else 0
        return [record for _, _, record in sorted(latest)]

    def _note(self, record: LogRecord) -> None:
        item = {"id": f"{record.writer} {record.life} {record.number}", "name": record.name, "uuid": record.writer}
        item |= (guest := _guest_of(record))
        if guest and item["id"] not in self._unread:  # ``_append`` has counted the others
            self._guest_bytes += sum(map(len, record.content))
        self._unread.discard(item["id"])
        if item["id"] in self.index:  # a duplicate: its gateway died, and the page retried at another one
            return
        if not len(self.index):
            note_names(self._node, self._group, has_data=True)
        self._edition.check_age(self._group, record.time, self._node)
        rank = _rank_of(record)
        if rank < self._node.clock.now() + _MAX_CLOCK_SETBACK:
            self._last_rank = max(self._last_rank, rank)
        times = {"time": record.time} if rank == record.time else {"time": record.time, "rank": rank}
        gap = {"gap": True} if self._has_gap else {}
        self._has_gap = False
        self.index.put(item["id"], _encode({**item, **times, **gap}, record))
        while len(self.index) > self._limits.records or self.index.size > self._limits.state:
            self._aged.add(str(self.index.forget_oldest()))

    def write(self, follower: Follower, writer: Writer, record: Record) -> None:
        """Begin to append the records of a page. Raises DecodeError."""
        page, number, writes = read_batch(record)
        ids = [record_id(writer.uuid, page, number, index, write) for index, write in enumerate(writes)]
        job = asyncio.create_task(self._append_all(follower, writer, ids, number, writes))
        self._jobs.add(job)
        job.add_done_callback(self._jobs.discard)

    async def _append_all(
        self, follower: Follower, writer: Writer, ids: list[str], number: int, writes: list[Record]
    ) -> None:
        log = self._log
        assert log is not None
        outcomes = []
        with suppress(NodeStopped):  # ``serve`` ends, too, and the page repeats its batch
            for id, write in zip(ids, writes, strict=True):
                try:
                    await self._append(log, writer, id, write.get("value"))
                    outcomes.append(DONE)
                except (StoreError, NoMajority) as error:
                    outcomes.append(Outcome("disk", f"Not saved: {error}."))
                except _LogFull as error:
                    outcomes.append(Outcome("size", str(error)))
                except UsageError as error:
                    outcomes.append(Outcome("value", str(error)))
            try:
                if self._receipt is not None:
                    await _wait_until_safe(log, self._receipt)
            except StoreError:
                message = "The disk of the host cannot be written: this record is lost if the host stops now."
                outcomes = [one if one.why else Outcome("disk", message) for one in outcomes]
            while not (follower.is_closed or self._unread.isdisjoint(ids)):
                await asyncio.sleep(0.002)
            follower.answer(number, outcomes)

    async def _append(self, log: EventLog, writer: Writer, id: str, value: object) -> None:
        if id in self.index or id in self._unread or id in self._aged:
            return
        _require_room(log)
        about: Record = {"name": writer.name, "uuid": writer.uuid, "id": id}
        if self._last_rank > self._node.clock.now() + 1:  # the event log itself compensates for smaller jumps
            about["rank"] = self._last_rank = self._last_rank + _RANK_STEP
        frames = (encode_guest_value("record", value), json.dumps(about).encode())
        size, limit = sum(map(len, frames)), self._limits.log
        if min(self._guest_bytes, log._replica.history.size) + size > limit:
            raise _LogFull(f"Not saved: the log is full. Its limit is {limit:,} bytes, which the host can raise.")
        self._unread.add(id)
        self._guest_bytes += size
        try:
            receipt = await log.append_async(Encoded(VALUE, frames))
        except BaseException:
            self._unread.discard(id)
            self._guest_bytes -= size
            raise
        self._receipt = max(receipt, self._receipt or receipt, key=lambda one: one.number)


def _kept_records(reading: Reading) -> Iterator[LogRecord]:
    """Yield the records that have arrived. Gaps are skipped, because a page shows only the latest records."""
    while True:
        with suppress(MessagesLost):
            yield from reading.at_hand()
            return


def _require_room(log: EventLog) -> None:
    """Raise StoreError if the latest records could not be written to the disk, or if the disk is nearly full."""
    if log._disk is None:
        return
    if log._disk.failure:
        raise StoreError(f"the disk of the host cannot be written ({log._disk.failure})")
    try:
        space = disk_space(log._disk.folder)
    except OSError:  # the write reports a missing folder
        return
    if space is not None and space.free < min(_KEEP_FREE_BYTES, space.total // 20):
        raise StoreError("the disk of the host is nearly full")


async def _wait_until_safe(log: EventLog, receipt: Receipt) -> None:
    """Wait until a record is safe: written to this node's disk if the node has a store, and replicated to another
    member if there is one. In an agreed log, a record is safe when it is agreed. Raises StoreError."""
    if isinstance(receipt, AgreedReceipt):
        await receipt.wait_agreed_async()
        return
    if log._disk is not None:
        await receipt.wait_stored_async()
    while log.members and not await receipt.wait_async(2, _MEMBER_POLL_INTERVAL):
        pass


def _rank_of(record: LogRecord) -> float:
    """Return the number by which pages sort a record: its time, unless the clock had gone back before it."""
    with suppress(PayloadError):
        match record.json(1) if len(record.content) == 2 and b'"rank"' in bytes(record.content[1]) else None:
            case {"id": str(), "rank": float(rank)} if record.time < rank < record.time + 2 * _MAX_CLOCK_SETBACK:
                return rank
    return record.time


def _guest_of(record: LogRecord) -> dict[str, str]:
    """Return ``id``, ``name`` and ``uuid`` for a record of a page, and nothing for other records."""
    with suppress(PayloadError):
        match record.json(1) if len(record.content) == 2 else None:
            case {"id": str(id), "name": str(name), "uuid": str(uuid)}:
                return {"id": id, "name": name, "uuid": uuid}
    return {}


def _encode(item: dict[str, Any], record: LogRecord) -> str:
    """Return the item for a record. Its value is the first frame: as JSON, as text, or in Base64. If the record's form
    does not say which, it is the first of these that can hold the frame."""
    first = bytes(record.content[0])
    if record.form in (VALUE, TUPLE) and first.startswith(MARK):
        with suppress(ValueError):  # a dict with dates or with numbers as keys can become JSON
            (plain,) = to_frames(from_frames((first,)))
            first = first if plain.startswith(MARK) else plain
    if record.form not in (TEXT, BYTES):
        with suppress(ValueError, RecursionError):
            return json_text({**item, "value": codec_of("json").decode(plain_frames((first,))[0])})
    if record.form != BYTES:
        with suppress(UnicodeDecodeError):
            return json_text({**item, "value": first.decode()})
    return json_text({**item, "base64": b64encode(first).decode()})
