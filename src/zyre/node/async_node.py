"""``AsyncNode``: a node of the network for programs that use asyncio or trio.

While a task waits for events, the event loop itself watches the node's socket. If events arrive in another thread, that
thread wakes the loop once for each batch of events. Nothing polls, and nothing blocks the loop. Methods that never wait
(join, leave, contest, connect) are plain functions.
"""

from __future__ import annotations

from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any, Never, Self, overload

# Import these now. They take time, and would block the event loop if the first node imported them.
import zyre.engine.discovery.join_addresses
import zyre.engine.factory  # noqa: F401
from zyre.config import NodeConfig, require_ttl
from zyre.core.host import Host, require_started
from zyre.core.messaging.outcome import Outcome
from zyre.errors import NodeStopped, RecvTimeout, WouldBlock
from zyre.events import Event
from zyre.identity import NOBODY, PeerId
from zyre.node.async_bulk import AsyncBulk
from zyre.node.base import BaseNode
from zyre.node.calling import AsyncCaller
from zyre.node.functions import AsyncFunctions
from zyre.node.running import Run, exit_from_loop
from zyre.node.services import AsyncReplicating
from zyre.node.topics import AsyncTopics
from zyre.payload import Codec, Frame
from zyre.requests.async_services import new_runner
from zyre.support.deadline import deadline_of, grace_after_pause, seconds_until
from zyre.support.hints import refuse_keywords
from zyre.support.system.callers import current_task
from zyre.valid_names import check_group
from zyre.waiting.handlers import await_handlers, call_handlers
from zyre.waiting.receipts import REFUSED, TAKEN, Receipt, Receipts, taken_by
from zyre.waiting.waits import (
    TURN,
    AsyncParker,
    call_in_thread,
    checkpoint,
    identify_in_task,
    new_async_parker,
    send_when_free,
)

if TYPE_CHECKING:
    from zyre.diagnosis import Diagnosis
    from zyre.engine.security.curve_protection import Protection
    from zyre.groups import AsyncGroup
    from zyre.roster import Peer
    from zyre.streams import AsyncStream

__all__ = ["AsyncNode"]


class AsyncNode(BaseNode, AsyncBulk, AsyncCaller, AsyncTopics, AsyncFunctions, AsyncReplicating):
    """A ``Node`` for programs that use asyncio or trio. Its methods that wait are coroutines.

        async with zyre.AsyncNode() as node:
            messages = node.subscribe("climate/*")
            await node.publish("climate/kitchen", 21.5)
            async for message in messages:
                print(message.topic, message.value)

    The arguments are those of ``zyre.Node``. Several tasks may read events; each event goes to one of them.

    No event is lost if a task is cancelled in ``recv`` or ``async for``: the next read returns the event. This also
    holds if the task is cancelled while it awaits a handler that was registered with ``on``. That handler is not called
    again for the event.
    """

    _turns = 0

    def _attach(self, host: Host, config: NodeConfig, protection: Protection | None = None) -> None:
        super()._attach(host, config, protection)
        self._interrupted: deque[tuple[Event, list[Callable[..., object]]]] = deque()
        """Events for which the reading task was cancelled in a handler, each with the handlers that were not called
        yet."""
        self._parked: dict[AsyncParker, None] = {}
        host.call_in_own_loop(lambda: self._serve_in(new_runner()))

    # -- lifecycle -------------------------------------------------------------------------------------------------

    async def start(self) -> None:
        """Join the network. Raises NoInterface, AddressInUse, NodeStopped."""
        runner = new_runner()
        await checkpoint()  # before the start, so that a task that is cancelled here leaves no running node
        self._start()
        self._serve_in(runner)

    async def stop(self, timeout: float | None = None) -> None:
        """Finish the node's work, say goodbye and leave the network; see ``Node.stop``. Raises Unfinished.

        If this task is cancelled, the node stops quickly in the background.
        """
        end, wait = self._begin_stop(timeout)
        end.caller = current_task()
        try:
            await call_in_thread(wait)
        finally:
            end.hurry()

    async def diagnose(  # type: ignore[override]
        self, seconds: float | str | PeerId = 2.0, *, peer: object = None
    ) -> Diagnosis:
        """Examine the network for ``seconds``, and report what prevents nodes from finding each other. With a peer,
        both ends take part; see ``Node.diagnose``.

        Only this task waits; the node goes on. Raises NodeNotStarted, NodeStopped.
        """
        return await call_in_thread(lambda: super(AsyncNode, self).diagnose(seconds, peer=peer))

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._is_block_ending, self._block_error = True, error
        await self.stop()

    # -- messages --------------------------------------------------------------------------------------------------

    @overload
    async def whisper(
        self,
        peer: object,
        *frames: Frame,
        codec: None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipt: ...

    @overload
    async def whisper(
        self,
        peer: object,
        *frames: Any,
        codec: str | Codec,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipt: ...

    async def whisper(
        self,
        peer: object,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
        **unknown: Never,
    ) -> Receipt:
        """Send a message to one peer. Messages from one task to one peer arrive once and in order.

        Frames are bytes, str, arrays or dicts. The peer gets arrays and dicts from ``event.unpack()``; you may change
        yours once the call returns. With a ``codec`` ("json", "msgpack", or your own), frames can be any objects that
        it can encode. While the peer's queue is full, only this task waits.

        Returns a receipt. It is false if the message was refused: the peer is not present. This is not an error,
        because peers come and go.

        Args:
            mode: ``"lossless"``, ``"best_effort"``, ``"reliable"`` or ``"durable"``; see ``Node.whisper``.
            ttl: seconds until a durable message expires; by default ``Timing.ttl``.
            at: a time of ``node.clock`` at which the peer's program shall get the message.

        The receipt can be awaited: ``fate = await (await node.whisper(peer, "hello", mode="reliable"))``. Raises the
        exceptions of ``Node.whisper``.
        """
        if unknown:
            refuse_keywords("send", self.whisper, unknown)
        self._turns += 1
        if self._turns % TURN == 0:
            await checkpoint()
        if self._is_early and (early := self._early(peer)) is not None:
            await early.wait_in_task(peer)
        if type(peer) is PeerId:
            target = peer
        else:
            target = self._host.driver.recognise(peer) or await identify_in_task(self._host, peer)
        is_ready = codec is None and len(frames) == 1 and type(frames[0]) is bytes  # true for most messages
        content = frames if is_ready else self._encode(frames, codec, target, "", mode)
        if at is not None:
            return TAKEN if self._send_at((target,), "", content, at, (mode, ttl)) else REFUSED
        care = self._default_care if mode is None else self._care(mode)
        if ttl is not None or care is None:
            return await self._send_assured(target, "", content, self._mode(mode), ttl)
        send_batch = self._peer_batches.get(target)
        if send_batch is not None and send_batch.care is care and send_batch.take(content):
            return TAKEN
        outcome = self._sending.whisper_nowait(target, content, care)
        if outcome is Outcome.BLOCKED:
            send = partial(self._sending.whisper_nowait, target, content, care)
            outcome = await send_when_free(self._host, target, send, "", care)
        return TAKEN if outcome is Outcome.SENT else REFUSED

    async def _send_assured(
        self, target: PeerId, group: str, content: tuple[bytes, ...], mode: str, ttl: float | None
    ) -> Receipt:
        require_ttl(mode, ttl)
        if mode == "durable":
            return self._kept(target, group, content, ttl)
        parker: AsyncParker | None = None
        while True:
            try:
                return self._posted(self._sending.post_nowait, target, group, content)
            except WouldBlock:
                if parker is not None:
                    await parker.park(None)
            parker = new_async_parker()
            # The queue may have drained between the failed attempt and this registration, and then nothing would wake
            # this task. So the loop tries once more before it waits.
            self._sending.on_capacity(parker.wake)

    @overload
    async def shout(
        self,
        group: str,
        *frames: Frame,
        codec: None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipts: ...

    @overload
    async def shout(
        self,
        group: str,
        *frames: Any,
        codec: str | Codec,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
    ) -> Receipts: ...

    async def shout(
        self,
        group: str,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
        at: float | None = None,
        **unknown: Never,
    ) -> Receipts:
        """Send a message to all members of a group except this node, which need not be a member.

        The arguments are those of ``whisper``. While the queue of a member is full, only this task waits. The first
        shout of a new node also waits, until the node has discovered the members that are present.

        Returns the number of peers for which the message was accepted. If the message was reliable or durable, the
        result also has their ``receipts``. Members that do not support the ``mode`` count as refused; PlainPeer is
        raised only if no member supports it.
        """
        if unknown:
            refuse_keywords("send", self.shout, unknown)
        self._turns += 1
        if self._turns % TURN == 0:
            await checkpoint()
        # A group gets a batch only after its name was validated, so the check can be skipped if there is one.
        send_batch = self._sending.group_batches.get(group) if type(group) is str else None
        name = check_group(group) if send_batch is None else group
        if self._is_early and (early := self._early(NOBODY)) is not None:
            if early.is_live(name, mode):
                return early.keep_shout(early.prepare(NOBODY, name, frames, codec, mode, ttl, at))
            await early.wait_in_task(NOBODY, name, mode)
        is_ready = codec is None and len(frames) == 1 and type(frames[0]) is bytes  # true for most messages
        content = frames if is_ready else self._encode(frames, codec, NOBODY, name, mode)
        if at is not None:
            return self._shout_now(name, content, mode, ttl, at)  # never waits with ``at``
        care = self._default_care if mode is None and not self._group_modes else self._care(mode, name)
        if ttl is not None or care is None:
            return await self._send_assured_to_all(name, content, self._mode(mode, name), ttl)
        if send_batch is not None and send_batch.care is care and send_batch.take(content):
            return taken_by(send_batch.members)
        if care and (mixed := self._sending.group_batches.get("")) and (members := mixed.take_for(name, content)):
            return taken_by(members)
        sent, blocked = self._sending.shout_nowait(name, content, care)
        for peer in blocked:
            send = partial(self._sending.shout_to_nowait, peer, name, content, care)
            sent += await send_when_free(self._host, peer, send, name, care) is Outcome.SENT
        self._node_runtime.last_messages.count_receivers(name, sent)
        return taken_by(sent)

    async def _send_assured_to_all(
        self, group: str, content: tuple[bytes, ...], mode: str, ttl: float | None
    ) -> Receipts:
        sent = {}
        for peer in self._able_members(group, mode, content, ttl):
            sent[peer] = await self._send_assured(peer, group, content, mode, ttl)
        return Receipts.of(sent)

    def group(
        self, name: str, *, include_self: bool = False, live: bool = False, keep_last: bool = False, open: bool = False
    ) -> AsyncGroup:
        """Return a group as an object. It shows the members and their changes, and can wait for them. The node need not
        be a member.

        With ``include_self``, this node counts as a member if it has joined. Raises InvalidName.
        ``Node.group`` explains ``live``, ``keep_last`` and ``open``.
        """
        from zyre.groups import AsyncGroup

        self._make_live(name, live=live, keep_last=keep_last)
        return AsyncGroup(self, name, include_self=include_self, open=open)

    async def wait_for(self, peer: object, timeout: float | None = None) -> Peer:
        """Wait until a peer is present, and return it. ``Node.wait_for`` explains the arguments."""
        from zyre.node.peer_watch import wait_in_task

        self._node_runtime.last_messages.on_wait()
        return await wait_in_task(self._host, peer, timeout)

    # -- events ----------------------------------------------------------------------------------------------------

    async def recv(self, timeout: float | None = None) -> Event:
        """Wait for the next event, and return it.

        Raises RecvTimeout after ``timeout`` seconds; by default, there is no limit. Raises NodeStopped after the last
        event of a stopped node.
        """
        self._turns += 1
        if self._turns % TURN == 0:
            await checkpoint()
        deadline = deadline_of(self._host.now, timeout)
        has_had_grace = False
        while True:
            if self._interrupted:
                return await self._dispatch(*self._resume())
            event = self._next("recv", reads=True)
            if event is not None:
                return (
                    await self._dispatch(event, self._handlers.matching(event)) if self._handlers.registered else event
                )
            left = None if deadline is None else deadline - self._host.now()
            if left is not None and not has_had_grace and (grace := grace_after_pause(-left, timeout)):
                deadline, left, has_had_grace = self._host.now() + grace, grace, True
            if left is not None and left <= 0:
                # ``_wait`` also calls this, but a program that always passes a timeout of 0 never reaches ``_wait``.
                self._follow_loop()
                raise RecvTimeout(timeout or 0.0)
            await self._wait(left)

    def recv_nowait(self) -> Event:
        """Return the next event without waiting.

        Raises WouldBlock if no event is waiting, and NodeStopped after the last event of a stopped node.
        """
        if not self._interrupted:
            return super().recv_nowait()
        event, handlers = self._resume()
        call_handlers(handlers, event)
        return event

    def _take(self, *, reads: bool = False) -> tuple[Event, list[Callable[..., object]]] | None:
        return self._resume() if self._interrupted else super()._take(reads=reads)

    def _resume(self) -> tuple[Event, list[Callable[..., object]]]:
        """Take over the event of a cancelled reader, with the functions that it has not called."""
        event, handlers = self._interrupted.popleft()
        self._host.event_queue.confirmations.adopt(event)
        return event, handlers

    async def _dispatch(self, event: Event, handlers: list[Callable[..., object]]) -> Event:
        """Call the registered functions in order, until one returns HANDLED. Await those that are coroutine functions.

        If this task is cancelled, the next reader calls the remaining functions, and gets the event.
        """
        await await_handlers(handlers, event, self._leave_to_next_reader)
        return event

    def _leave_to_next_reader(self, event: Event, handlers: list[Callable[..., object]]) -> None:
        self._interrupted.append((event, handlers))
        for parker in self._parked:
            parker.wake()

    async def _wait(self, timeout: float | None, parker: AsyncParker | None = None) -> None:
        """Wait until there is an event, until the node stops, or for ``timeout`` seconds."""
        self._follow_loop()
        event_queue, parker = self._host.event_queue, parker or new_async_parker()
        self._parked[parker] = None
        woken = True
        try:
            if not await self._host.wait_in_task(parker, timeout) and event_queue.park(parker.wake):
                woken = False
                woken = await parker.park(event_queue.poll_timeout(timeout))
        finally:
            self._parked.pop(parker, None)
            if not woken:
                event_queue.unpark(parker.wake)

    async def _following(self) -> Event:
        """Return the next event for ``async for``. If the node has already read a batch of events, the event is taken
        directly from that batch, which is faster than ``recv``."""
        if not self._handlers.registered and not self._interrupted:
            self._turns += 1
            if self._turns % TURN == 0:
                await checkpoint()
            for event in self._host.event_queue.at_hand():
                return event
        try:
            return await self.recv()
        except NodeStopped:
            if not self._host.lifecycle.over:  # the exception came from a handler that used another, stopped node
                raise
            raise StopAsyncIteration from None

    def __aiter__(self) -> AsyncIterator[Event]:
        """Iterate over events until the node is stopped."""
        return _Events(self)

    def stream(self) -> AsyncStream[Event]:
        """Return the events as a stream, with methods to filter and combine them; see ``zyre.streams``."""
        from zyre.streams import AsyncStream

        return AsyncStream.over(self)

    async def run(self, timeout: float | None = None) -> None:
        """Keep the program running, so that its functions and callbacks can be called.

        Returns when the node is stopped, or after ``timeout`` seconds. Until then, the call reads the node's events,
        and passes them to the handlers that were registered with ``on``. Handlers that are coroutine functions are
        awaited in order before the next event is read. If something fails in the background, the call raises that
        error. After SIGTERM, it raises SystemExit; see ``Node.run``.
        """
        deadline, run = deadline_of(require_started(self._host, "run").now, timeout), Run(self._node_runtime)
        with run.catching_sigterm(is_real=self._is_real):
            await self._dispatch_until(deadline, run)
        if run.is_terminated:
            # SystemExit from another task would cancel the task with the node's block, and the tasks of the callbacks.
            if not self._is_starter():
                await self.stop()
                await exit_from_loop()
            raise SystemExit
        run.check()

    async def _dispatch_until(self, deadline: float | None, run: Run) -> None:
        while not run.is_terminated and (deadline is None or self._host.now() < deadline):
            run.check()
            self._turns += 1
            if self._turns % TURN == 0:
                await checkpoint()
            try:
                taken = self._take(reads=True)
                if taken is not None:
                    await self._dispatch(*taken)
                else:
                    parker = new_async_parker()
                    with run.waking(parker.wake) as may_wait:
                        if may_wait:
                            await self._wait(seconds_until(self._host.now, deadline), parker)
            except NodeStopped:
                if not self._host.lifecycle.over:  # the exception came from a handler that used another, stopped node
                    raise
                return


class _Events:
    """The iterator for ``async for event in node``. It is a class instead of an async generator, because Python warns
    if a generator is left unclosed after ``break``."""

    def __init__(self, node: AsyncNode) -> None:
        self._node = node

    def __aiter__(self) -> AsyncIterator[Event]:
        return self

    def __anext__(self) -> Coroutine[Any, Any, Event]:
        return self._node._following()
