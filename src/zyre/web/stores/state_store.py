"""Connects pages with ``node.state``."""

from __future__ import annotations

import asyncio
import time
from base64 import b64encode
from collections import OrderedDict
from pathlib import Path
from typing import Final, NamedTuple

from zyre.errors import DecodeError, InvalidConfig
from zyre.node.base import BaseNode
from zyre.services.runtime import runtime_of
from zyre.state import State
from zyre.state.guest_access import Entry, GuestAccess, WritePosition
from zyre.state.guest_writes import DELETED, GuestBatch, Outcome, Quota
from zyre.web.edition import Edition
from zyre.web.frames import Record, json_text
from zyre.web.limits import WebLimits
from zyre.web.stores.gateway_machine import note_names, note_opening, runner_of
from zyre.web.stores.store import Follower, Store, Writer
from zyre.web.stores.write_frames import read_batch, read_refused, read_write

__all__ = ["StateStore"]

#: Bit flags of an item. The first says that the writer had not seen the value that it replaced, and the second that the
#: value is bytes, encoded in Base64.
_UNSEEN: Final = 1
_BYTES: Final = 2
#: Seconds to wait for writes of other nodes that are in flight.
_CATCH_UP_TIMEOUT: Final = 5.0
#: Seconds between two polls: the first while we wait for other nodes, and the second otherwise.
_BUSY_POLL_INTERVAL: Final = 0.02
_IDLE_POLL_INTERVAL: Final = 1.0
#: If no write has been acknowledged for this many seconds, we ask the other members for an acknowledgement.
_ACK_REQUEST_DELAY: Final = 0.25
#: Maximum number of remembered guests that have written to the state. New guests do not get their names.
_MAX_AUTHORS: Final = 10_000


class _Job(NamedTuple):
    """A batch that was not written yet."""

    follower: Follower
    batch: GuestBatch


class _Written(NamedTuple):
    """A batch that was not confirmed yet. ``time`` is the time of its items."""

    job: _Job
    outcomes: list[Outcome]
    time: int


class StateStore(Store):
    """The shared state of a group. With ``path``, it is kept in that file.

    A write is acknowledged to its page once it is in the node's store (if the node has one) and has reached another
    member (if there is one). Conditional writes wait for this gateway's turn; see ``Turns``.
    """

    def __init__(
        self, name: str, node: BaseNode, group: str, limits: WebLimits, path: Path | None, edition: Edition
    ) -> None:
        super().__init__(name)
        self.authors: OrderedDict[str, str] = OrderedDict()
        """The names of the guests that have written values, by uuid."""
        self._edition = edition
        self._node, self._group, self._path = node, group, path
        self._room = Quota(limits.keys, limits.state)
        self._runner = runner_of(node)
        self._plain: list[_Job] = []
        self._conditional: list[_Job] = []
        self._written: list[_Written] = []
        self._remind_at = 0.0
        self._blocked_since: float | None = None

    def write(self, follower: Follower, writer: Writer, record: Record) -> None:
        """Begin to process a batch of a page. Raises DecodeError."""
        page, number, records = read_batch(record)
        writes = [read_write(one) for one in records]
        is_repeated, refused = record.get("repeated") is True, read_refused(record)
        batch = GuestBatch(
            writer.uuid,
            writer.name,
            page,
            number,
            writes,
            writer.rights != "all",
            is_repeated,
            refused,
            rounds_integers=record.get("exact") is not True,
        )
        if batch.has_condition and len(writes) > 1:
            raise DecodeError("a write with a condition is not alone in its batch")
        (self._conditional if batch.has_condition else self._plain).append(_Job(follower, batch))
        self.wake()

    async def serve(self) -> None:
        """Exchange changes between the state and the pages."""
        access = GuestAccess(await asyncio.to_thread(self._open), self._room, self.wake)
        try:
            await self._fetch(access)
            while True:
                self._write_all(access, self._plain)
                if self._conditional:
                    self._decide(access)
                for entry in access.take():
                    self._note(entry)
                self.publish()
                self._confirm(access)
                await self.wait(_BUSY_POLL_INTERVAL if self._conditional or self._written else _IDLE_POLL_INTERVAL)
        finally:
            access.close()
            with self._runner.use() as machine:
                machine.turns.end(self._group)

    def _open(self) -> State:
        note_opening(self._node, self._group)
        try:
            return self._node.state(self._group, store=self._path)
        except InvalidConfig:  # the program keeps the state in a file of its own
            return self._node.state(self._group)

    async def _fetch(self, access: GuestAccess) -> None:
        """Wait until this node has discovered the other members and fetched their values. Otherwise a page would see an
        empty state, and might, for example, take a seat that is already taken."""
        await self._node.clock.wait_async()
        await access.wait_until_known()

    def _write_all(self, access: GuestAccess, jobs: list[_Job]) -> None:
        if not self._written:
            self._remind_at = time.monotonic() + _ACK_REQUEST_DELAY
        self._written += [_Written(job, *access.write(job.batch)) for job in jobs if not job.follower.is_closed]
        jobs.clear()

    def _decide(self, access: GuestAccess) -> None:
        """Apply the conditional writes, once it is this node's turn and the writes from earlier turns have arrived."""
        now = time.monotonic()
        with self._runner.use() as machine:
            marks = machine.turns.begin(self._group, runtime_of(self._node).host.unadjusted_time(), self.wake)
            if marks is None:
                return
            if not all(access.has(WritePosition(*mark)) for mark in marks):
                self._blocked_since = self._blocked_since or now
                if (
                    now < self._blocked_since + _CATCH_UP_TIMEOUT
                ):  # after that, the other node probably has a wrong clock
                    return
            self._blocked_since = None
            self._write_all(access, self._conditional)
            machine.turns.end(self._group, access.position)

    def _confirm(self, access: GuestAccess) -> None:
        copied, now = access.replicated_upto, time.monotonic()
        written, self._written = self._written, []
        for one in written:
            if one.time <= copied:
                one.job.follower.answer(one.job.batch.number, one.outcomes, one.time)
                self._remind_at = now + _ACK_REQUEST_DELAY if one.time else self._remind_at
            elif not one.job.follower.is_closed:
                self._written.append(one)
        if self._written and now >= self._remind_at:
            self._remind_at = now + _ACK_REQUEST_DELAY
            access.remind()

    def _note(self, entry: Entry) -> None:
        if not len(self.index):
            note_names(self._node, self._group, has_data=True)
        section, key, value = entry[:3]
        flags = _UNSEEN * entry.was_unseen
        if isinstance(value, bytes):
            value, flags = b64encode(value).decode(), flags | _BYTES
        item = [section, key, entry.time, flags, entry.name, entry.guest]
        if value is DELETED:
            self._put(section, key, value, json_text(item))
            return
        try:
            text = json_text([*item, value])
        except ValueError, RecursionError:  # a defective peer has written a number such as 1e999
            value, text = None, json_text([*item, None])
        self._edition.check_age(self._group, entry.time / 1e6, self._node)
        self._put(section, key, None if flags & _BYTES else value, text)
        if entry.guest:
            self.authors[entry.guest] = entry.name
            if len(self.authors) > _MAX_AUTHORS:
                self.authors.popitem(last=False)

    def _put(self, section: str, key: str, value: object, text: str) -> None:
        """Put the item ``text`` into the index. ``value`` is None if it is not JSON."""
        (self.index.delete if value is DELETED else self.index.put)((section, key), text)
