"""The open streams of a node, in both directions. A stream is several replies to one request: the items of a generator.

    caller                      provider
    REQUEST, accepts a stream ─>  calls the function, and gets a generator
                           <─ STREAM     the request has its reply, so its timeout is over
    CREDIT ─>                     starts the generator, and runs it while there is credit
                           <─ ITEM ...
    CREDIT ─>                     when the program has read half of the window
                           <─ END or FAULT

ITEM, END and FAULT are reliable messages, which keep their order at any size. STREAM and CREDIT are best-effort, and a
side that waits repeats its one. If the other side does not know the stream any more, it says so. Thus no side waits
forever after a lost message, although a stream has no timeout.

Some peers take no reliable messages, such as those behind a bridge. They get whispers. The caller then sorts the items
by their numbers, and reports an error if one stays away.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from zyre.calls.incoming_streams import REPEAT_INTERVAL, IncomingStream, broken
from zyre.calls.wire import Credit, End, Fault, Item, encode_cancel, encode_fault
from zyre.core.effects import Intercepted
from zyre.core.messaging.outcome import Outcome
from zyre.core.messaging.reliable import EXTENSION as RELIABLE
from zyre.errors import PeerGone, ZyreError
from zyre.events import ReliableWhisper
from zyre.fates import Fate
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.calls.dispatcher import Calls
    from zyre.calls.outgoing_streams import OutgoingStream
    from zyre.config import Limits
    from zyre.core.driver import Sink

__all__ = ["Streams"]


class _IgnoredOutcome:
    def settle(self, fate: Fate) -> None: ...

    def store(self) -> None: ...


class Streams:
    """The streams of the node of ``calls``. The methods that begin with ``on_`` may be called with the node's lock
    held, so they send nothing themselves."""

    def __init__(self, calls: Calls, limits: Limits) -> None:
        self._calls = calls
        self._limits = limits
        self._lock = threading.Lock()
        self._incoming: WeakValueDictionary[tuple[PeerId, int], IncomingStream] = WeakValueDictionary()
        self._outgoing: dict[tuple[PeerId, int], OutgoingStream] = {}
        self._unreported: dict[PeerId, Intercepted] = {}
        """Guarded by the node's lock."""
        self._last_unwanted: object = None
        """The stream and the time of the last item that was answered with a CANCEL."""

    def open_incoming(self, peer: PeerId, id: int, service: str) -> IncomingStream:
        """Create the caller's end of a stream. It is forgotten when its last reference is dropped."""
        with self._lock:
            stream = self._incoming[peer, id] = IncomingStream(self._calls, self._limits, peer, id, service)
        return stream

    def is_best_effort(self, peer: PeerId) -> bool:
        """Whether the streams from and to a peer must do without reliable messages. May take the node's lock."""
        host = self._calls.host
        if (known := host.roster.get(peer)) is None:
            return False
        return known.via is not None or RELIABLE not in known.extensions or RELIABLE not in host.machine.extensions

    def add_outgoing(self, stream: OutgoingStream) -> None:
        with self._lock:
            self._outgoing[stream.peer, stream.id] = stream

    def remove_outgoing(self, stream: OutgoingStream) -> None:
        with self._lock:
            self._outgoing.pop((stream.peer, stream.id), None)

    def _all(self) -> tuple[list[IncomingStream], list[OutgoingStream]]:
        with self._lock:
            return list(self._incoming.values()), list(self._outgoing.values())

    # -- messages and events -------------------------------------------------------------------------------------

    def on_item(self, peer: PeerId, message: Item | End, content: tuple[bytes, ...]) -> None:
        stream = self._incoming.get((peer, message.id))
        if stream is not None and not stream.has_ended:
            stream.on_item(message, content)
        elif isinstance(message, Item) and (unwanted := (peer, message.id, self._interval())) != self._last_unwanted:
            self._last_unwanted = unwanted  # the CANCEL may be lost, but usually a window of items is still on its way
            self.cancel_soon(peer, message.id)

    def _interval(self) -> float:
        return self._calls.host.now() // REPEAT_INTERVAL

    def on_fault(self, peer: PeerId, fault: Fault) -> bool:
        """Returns False if the error belongs to no stream."""
        stream = self._incoming.get((peer, fault.id))
        if stream is not None:
            stream.on_fault(fault)
        return stream is not None

    def on_repeated_offer(self, peer: PeerId, id: int) -> None:
        """Handle a STREAM for which no request waits: the provider asks whether the stream is still needed."""
        stream = self._incoming.get((peer, id))
        if stream is None or stream.has_ended:
            self.cancel_soon(peer, id)
        else:
            stream.on_repeated_offer()

    def on_credit(self, peer: PeerId, credit: Credit) -> None:
        stream = self._outgoing.get((peer, credit.id))
        if stream is not None:
            stream.on_credit(credit)
        else:  # if the stream has ended properly, its last message arrives before this one
            fault = broken(credit.id, "the provider has ended the stream, because it had lost contact with the caller")
            self._calls.host.call_soon(partial(self._post_or_drop, peer, (encode_fault(fault),)))

    def on_reliable(self, event: ReliableWhisper) -> None:
        """Let the sender of a reliable message go on, even if the program's event queue is full."""
        if self._calls.host.machine.reliable.is_pressed:
            if not self._unreported:
                self._calls.host.call_soon(self._report_intercepted)
            peer, messages, octets = self._unreported.get(event.peer, (event.peer, 0, 0))
            self._unreported[peer] = Intercepted(peer, messages + 1, octets + sum(map(len, event.content)))

    def _report_intercepted(self) -> None:
        with suppress(ZyreError), self._calls.host.calling("call") as driver:  # the node may have stopped
            reports, self._unreported = self._unreported, {}
            for report in reports.values():
                driver.on_report(report)

    def on_gone(self, peer: PeerId) -> None:
        """End the streams from and to a peer. Unlike a request, a stream does not wait for a silent peer, because it
        has no timeout that would end the wait."""
        incoming, outgoing = self._all()
        for received in incoming:
            if received.peer == peer:
                received.end(partial(PeerGone, received.service, received.peer))
        for sent in outgoing:
            if sent.peer == peer:
                sent.abort("the provider has lost contact with the caller")

    def end_outgoing(self) -> None:
        """End the generators, because the node is about to stop."""
        for stream in self._all()[1]:
            stream.abort("the node of the provider is stopping")

    def on_stopped(self) -> None:
        for stream in self._all()[0]:
            stream.end(partial(self._calls.ending, "call"))

    def abandon(self) -> None:
        """End all streams in a forked process."""
        self._lock = threading.Lock()
        self._outgoing.clear()
        for stream in self._all()[0]:
            stream.abandon()
        self.on_stopped()

    # -- sending -------------------------------------------------------------------------------------------------

    def cancel_soon(self, peer: PeerId, id: int) -> None:
        """Tell a provider to stop. This takes no lock, so the garbage collector may call it."""
        if not self._calls.host.life.over:
            self._calls.host.call_soon(partial(self._calls.send_or_drop, peer, (encode_cancel(id),)))

    def post_nowait(self, peer: PeerId, content: tuple[bytes, ...], sink: Sink) -> Outcome:
        """Send a message that must keep its place among the items."""
        if peer == self._calls.identity or self.is_best_effort(peer):
            return self._calls.send_nowait(peer, content)
        return self._calls.host.sending.post_nowait(peer, "", content, sink)

    def post(self, peer: PeerId, content: tuple[bytes, ...], sink: Sink) -> None:
        """Like ``post_nowait``, but wait for room in the queue."""
        if self.is_best_effort(peer):
            self._calls.host.sending.whisper(peer, content)
        else:
            self._calls.host.sending.post(peer, "", content, sink)

    def _post_or_drop(self, peer: PeerId, content: tuple[bytes, ...]) -> None:
        with suppress(ZyreError):  # the node has stopped
            self.post_nowait(peer, content, _IgnoredOutcome())
