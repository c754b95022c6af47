"""The provider's end of a stream: runs a generator while the caller gives credit, and sends its items.

The generator runs in the thread or task of its request, from its start to its ``finally``. That thread does not count
against ``Limits.service_threads``, so that open streams do not block other calls.

If a generator is fast, its small items share messages. The generator may block at any time, so a second thread sends
what has been collected every millisecond.

A stream *in lockstep* counts against ``at_once`` only while its generator computes an item or closes. It also confirms
a cancellation, once the generator's ``finally`` has run.
"""

from __future__ import annotations

import operator
import threading
from collections.abc import AsyncGenerator, Callable, Generator
from contextlib import aclosing, closing, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from zyre.core.messaging.outcome import Outcome
from zyre.errors import UsageError, ZyreError
from zyre.fates import Fate
from zyre.requests.incoming_streams import RETRANSMIT_INTERVAL, broken
from zyre.requests.nested_requests import current_call
from zyre.requests.values import RunStep
from zyre.requests.wire import Credit, End, Item, encode_end, encode_fault, encode_item, encode_stream
from zyre.support.event_loop import checkpoint
from zyre.waiting.parkers import Interruption, NewParker, blocking, in_thread, run
from zyre.waiting.waits import TURN, new_async_parker

if TYPE_CHECKING:
    from zyre.requests.dispatcher import Calls
    from zyre.requests.incoming_requests import Job

__all__ = ["OutgoingStream", "send_items", "send_items_in_task"]

_Encode: TypeAlias = Callable[[Any], tuple[bytes, ...]]

#: Maximum seconds to wait before an item is retried when the caller's queue is full. A cancellation is noticed only
#: between retries, so this also limits its delay.
_RETRY_INTERVAL: Final = 0.1
#: An item is collected if it follows the previous one within this many seconds, and has at most this many bytes.
_MAX_GAP_SECONDS, _MAX_COLLECTED_BYTES = 0.0001, 4096
#: Collecting starts a thread, so it begins only after this many such items in a row.
_ITEMS_TO_COLLECT: Final = 8
_FLUSH_INTERVAL: Final = 0.001
#: Maximum number of items in one message.
_MAX_COLLECTED_ITEMS: Final = 128
_NO_MORE: Final = object()


def send_items(
    generator: Generator[Any, Any, Any], encode: _Encode, in_lockstep: bool = False, run_step: RunStep = operator.call
) -> None:
    """Reply to the request that this thread serves with the items of a generator, and close the generator. Exceptions
    of the generator propagate. Raises UsageError if the caller does not accept a stream."""
    try:
        calls, job = _current_request()
        stream = OutgoingStream(calls, job, in_thread(calls.host), in_lockstep)
        interruption = Interruption(lambda: not job.is_wanted())

        def cancel() -> None:
            stream.wake()
            interruption.wake()

        job.cancel = cancel
        run(_send_all(stream, partial(run_step, partial(interruption.advance, generator, _NO_MORE)), encode))
    finally:
        run_step(generator.close)


async def _send_all(stream: OutgoingStream, next_item: Callable[[], object], encode: _Encode) -> None:
    while stream.may_go_on or await stream.wait_for_credit():
        item = next_item()
        if item is _NO_MORE:
            stream.on_exhausted()
            return
        if not stream.collect(frames := encode(item)):
            await stream.send(frames)


async def send_items_in_task(
    generator: AsyncGenerator[Any, Any] | Generator[Any, Any, Any], encode: _Encode, in_lockstep: bool = False
) -> None:
    """Like ``send_items``, for a service that is a coroutine function."""
    items = generator if isinstance(generator, AsyncGenerator) else _as_async(generator)
    async with aclosing(items):
        calls, job = _current_request()
        runner, is_in_generator = calls.runner, False
        assert runner is not None
        stream = OutgoingStream(calls, job, new_async_parker, in_lockstep)

        def cancel() -> None:
            # Cancel the task only while it is inside the generator. If it is waiting for credit or sending, just wake
            # it: it then closes the generator normally, and the awaits in the generator's ``finally`` are not
            # interrupted.
            nonlocal is_in_generator
            if is_in_generator:
                is_in_generator = False  # a second cancellation must not interrupt the ``finally``
                runner.interrupt(job)
            else:
                stream.wake()

        runner.lift_time_limit(job)
        job.cancel = partial(runner.call_soon, cancel)
        while stream.may_go_on or await stream.wait_for_credit():
            is_in_generator = True
            try:
                item = await anext(items, _NO_MORE)
            finally:
                is_in_generator = False
            if item is _NO_MORE:
                stream.on_exhausted()
                return
            if not stream.collect(frames := encode(item)):
                await stream.send(frames)
            if stream.sent_items % TURN == 1:
                # Yield to the event loop now and then, because the generator may never await anything.
                await checkpoint()


async def _as_async(generator: Generator[Any, Any, Any]) -> AsyncGenerator[Any]:
    with closing(generator):
        for item in generator:
            yield item


def _current_request() -> tuple[Calls, Job]:
    current = current_call.get()
    assert current is not None, "only a service can send a stream"
    if not current[1].accepts_stream:
        raise UsageError(
            "the function is a generator, but this caller can receive only a single reply. Call it with node.call() "
            "from a Python program, or let the function return a list"
        )
    return current


class OutgoingStream:
    """Sends the reply to a running request as a stream of items. Only one thread or task may send; it waits with the
    parkers from ``new_parker``. The code that runs the request must call ``end``."""

    def __init__(self, calls: Calls, job: Job, new_parker: NewParker, in_lockstep: bool = False) -> None:
        self.peer = job.request.peer
        self.id = job.id
        self.sent_items = 0
        self._is_complete = False
        self._sent_bytes = 0
        self._calls = calls
        self._job = job
        self._new_parker = new_parker
        self._lock = threading.Lock()
        self._credit = Credit(job.id, 0, 0)
        self._waker: Callable[[], object] | None = None
        self._why_aborted = ""
        self._in_lockstep = in_lockstep
        self._is_resting = False
        self._collects = not (in_lockstep or self.peer == calls.identity or calls.streams.is_best_effort(self.peer))
        self._item_at = float("-inf")
        self._unsent: list[bytes] = []
        """The last items, which are counted in ``sent_items`` already."""
        self._first_unsent = 0
        self._posting = threading.Lock()
        self._has_flusher = False
        self._quick_items = 0
        job.stream = self
        job.request._deadline = float("inf")
        calls.count_wait(job, +1)
        calls.streams.add_outgoing(self)
        self._offer()

    def _offer(self) -> None:
        self._calls.send_or_drop(self.peer, (encode_stream(self.id),))

    # -- called by any thread, perhaps with the node's lock held ---------------------------------------------------

    def on_credit(self, credit: Credit) -> None:
        with self._lock:
            # If several threads share the caller's iterator, their credits can arrive out of order. So never lower the
            # credit.
            self._credit = max(self._credit, credit)
        self.wake()

    def wake(self) -> None:
        with self._lock:
            waker, self._waker = self._waker, None
        if waker is not None:
            waker()

    def abort(self, why: str) -> None:
        """Stop the generator. The caller gets an error with the reason ``why``."""
        if self._job.is_wanted():
            self._why_aborted = why
            self._job.request.cancelled = True
            if (cancel := self._job.cancel) is not None:
                cancel()

    def settle(self, fate: Fate) -> None:
        """Handle the delivery result of an item, and abort the stream unless the item was delivered. This implements
        ``Sink`` for reliable messages."""
        if fate is Fate.REFUSED:
            self.abort("an item is too large: yield smaller items, or raise Limits.unfinished_bytes of the caller")
        elif fate is not Fate.DELIVERED:
            self.abort("an item was lost, because the provider had lost contact with the caller")

    def store(self) -> None: ...

    # -- called by the thread or task of the request ---------------------------------------------------------------

    @property
    def may_go_on(self) -> bool:
        """Whether ``wait_for_credit`` would return True at once."""
        credit = self._credit
        has_credit = self.sent_items < credit.items and self._sent_bytes < credit.size_bytes
        return has_credit and self._collects and self._job.is_wanted()

    def _must_wait(self) -> bool:
        has_credit = self.sent_items < self._credit.items and self._sent_bytes < self._credit.size_bytes
        return not has_credit and self._job.is_wanted()

    async def wait_for_credit(self) -> bool:
        """Wait until the caller has granted credit for another item. Returns False if the stream is cancelled."""
        self._rest()
        if self._must_wait():
            await self._flush(self._new_parker)
        while self._must_wait():
            parker = self._new_parker()
            with self._lock:
                if not self._must_wait():
                    break
                self._waker = parker.wake
            self._calls.host.attend()
            if not await parker.park(RETRANSMIT_INTERVAL):
                self._offer()
        if self._is_resting:
            parker = self._new_parker()
            self._calls.resume(self._job, parker.wake)
            await parker.park(None)
            self._is_resting = False
        return self._job.is_wanted()

    def _rest(self) -> None:
        if self._in_lockstep and not self._is_resting:
            self._is_resting = True
            self._calls.rest(self._job)

    def collect(self, frames: tuple[bytes, ...]) -> bool:
        """Accept an item for a later message, if the generator is fast. Otherwise return False."""
        before, self._item_at = self._item_at, self._calls.host.now()
        if self._item_at <= before + _MAX_GAP_SECONDS:
            self._quick_items += 1
        else:  # a long run goes on after one gap, such as a wait for credit
            self._quick_items = _ITEMS_TO_COLLECT - 1 if self._quick_items > 2 * _ITEMS_TO_COLLECT else 0
        if not self._collects or self._quick_items < _ITEMS_TO_COLLECT:
            return False
        if len(frames[0]) > _MAX_COLLECTED_BYTES or len(self._unsent) >= _MAX_COLLECTED_ITEMS - 1:
            return False
        self._add(frames[0])
        if not self._has_flusher:
            self._has_flusher = True
            if not self._calls.host.spawn(self._flush_regularly):  # the interpreter is ending
                self._collects = False
        return True

    def _add(self, frame: bytes) -> None:
        self._unsent.append(frame)
        self.sent_items += 1
        self._sent_bytes += len(frame)

    async def send(self, frames: tuple[bytes, ...]) -> None:
        """Send an item after the collected ones, and wait while the queue to the caller is full. Credit limits each
        stream, but many streams together can still fill that queue."""
        self._rest()
        if len(frames[0]) > _MAX_COLLECTED_BYTES:  # the caller may refuse it, and must get the earlier items even then
            await self._flush(self._new_parker)
        self._add(frames[0])
        await self._flush(self._new_parker)
        self._item_at = self._calls.host.now()

    async def _flush(self, new_parker: NewParker) -> None:
        parker = None
        while self._job.is_wanted() and not self._post_unsent():
            if parker is None:
                # Register for a wake-up, and then retry before waiting. The queue may have drained just before the
                # registration, and no wake-up would come for that.
                parker = new_parker()
                self._calls.host.sending.on_capacity(parker.wake)
            else:
                await parker.park(_RETRY_INTERVAL)
                parker = None

    def _flush_regularly(self) -> None:
        new_parker, first = blocking(self._calls.host), -1
        while first < self.sent_items and self._job.is_wanted():
            first = self._first_unsent
            run(new_parker().park(_FLUSH_INTERVAL))
            if self._first_unsent == first:  # otherwise the generator has just sent a full message itself
                run(self._flush(new_parker))
        self._has_flusher = False  # before the last flush, so that a later item starts a new thread
        run(self._flush(new_parker))

    def _post_unsent(self) -> bool:
        """Returns False if the queue to the caller is full. Any thread may call this."""
        with self._posting:
            frames = self._unsent[:]
            if frames and self._is_blocked((encode_item(Item(self.id, self._first_unsent)), *frames)):
                return False
            del self._unsent[: len(frames)]
            self._first_unsent += len(frames)
        return True

    def _is_blocked(self, content: tuple[bytes, ...]) -> bool:
        try:
            outcome = self._calls.streams.post_nowait(self.peer, content, self)
        except ZyreError:  # the node has stopped
            outcome = Outcome.ABSENT
        if outcome is not Outcome.SENT and outcome is not Outcome.BLOCKED:
            self.abort("an item could not be sent, because the caller was out of reach or too slow")
        return outcome is Outcome.BLOCKED

    def on_exhausted(self) -> None:
        """Record that the generator has returned. If the request was cancelled, the generator may have returned early,
        so the stream does not count as complete."""
        self._is_complete = self._job.is_wanted()

    def end(self, failure: tuple[bytes, ...] | None) -> None:
        """Send the stream's last message, END or FAULT. If the queue is full, another thread sends it later.
        ``failure`` is the encoded FAULT if the generator has raised an exception."""
        content = failure or self._last_message()
        is_needed = self._job.is_wanted() or self._why_aborted or self._in_lockstep
        is_blocked = is_needed and (not self._post_unsent() or self._is_blocked(content))
        if not (is_blocked and self._calls.host.spawn(partial(self._end_later, content))):
            self._forget()

    def _last_message(self) -> tuple[bytes, ...]:
        if self._is_complete:
            return (encode_end(End(self.id, self.sent_items)),)
        return (encode_fault(broken(self.id, self._why_aborted or "the task of the generator was cancelled")),)

    def _end_later(self, content: tuple[bytes, ...]) -> None:
        with self._posting:
            frames, self._unsent = self._unsent, []
        with suppress(ZyreError):  # the node has stopped
            if frames:
                self._calls.streams.post(self.peer, (encode_item(Item(self.id, self._first_unsent)), *frames), self)
            self._calls.streams.post(self.peer, content, self)
        self._forget()

    def _forget(self) -> None:
        self._calls.streams.remove_outgoing(self)
        self._job.stream = self._job.cancel = None
