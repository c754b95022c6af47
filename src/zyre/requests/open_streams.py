"""The open streams of a node, in both directions. A stream is several replies to one request: the items of a generator.

    caller                      provider
    REQUEST, accepts a stream ─>  calls the function, and gets a generator
                           <─ STREAM     the request has its reply, so its timeout is over
    CREDIT ─>                     starts the generator, and runs it while there is credit
                           <─ ITEM ...
    CREDIT ─>                     when the program has read half of the window
                           <─ END or FAULT

ITEM, END and FAULT are reliable messages, which keep their order at any size. STREAM and CREDIT are best-effort, so a
waiting provider retransmits STREAM, and a waiting caller retransmits CREDIT. If the other side no longer knows the
stream, it replies with CANCEL or FAULT. So a lost message never makes a side wait forever, although a stream has no
timeout.

Some peers cannot receive reliable messages, such as those behind a bridge. They get ordinary whispers instead. The
caller then sorts the items by their numbers, and reports an error if one never arrives.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from zyre.core.messaging.outcome import Outcome
from zyre.errors import PeerGone, ZyreError
from zyre.fates import Fate
from zyre.identity import PeerId
from zyre.requests.incoming_streams import RETRANSMIT_INTERVAL, IncomingStream, broken
from zyre.requests.wire import Credit, End, Fault, Item, encode_cancel, encode_fault

if TYPE_CHECKING:
    from zyre.config import Limits
    from zyre.core.driver import Sink
    from zyre.requests.dispatcher import Calls
    from zyre.requests.outgoing_streams import OutgoingStream
    from zyre.waiting.parkers import NewParker

__all__ = ["Streams"]


class _IgnoredOutcome:
    def settle(self, fate: Fate) -> None: ...

    def store(self) -> None: ...


class Streams:
    """The open streams of one node. The methods that begin with ``on_`` may be called with the node's lock held, so
    they never send directly."""

    def __init__(self, calls: Calls, limits: Limits) -> None:
        self._calls = calls
        self._limits = limits
        self._lock = threading.Lock()
        self._incoming: WeakValueDictionary[tuple[PeerId, int], IncomingStream] = WeakValueDictionary()
        self._outgoing: dict[tuple[PeerId, int], OutgoingStream] = {}
        self._closing: dict[IncomingStream, None] = {}
        """The streams in lockstep that were closed early, and may not be confirmed yet. It is used without the lock."""
        self._last_unwanted: object = None
        """The peer, the stream id and the time interval of the last unwanted item. This limits how often CANCEL is sent
        in reply."""

    def open_incoming(self, peer: PeerId, id: int, service: str) -> IncomingStream:
        """Create the caller's end of a stream. It is forgotten when its last reference is dropped."""
        with self._lock:
            stream = self._incoming[peer, id] = IncomingStream(self._calls, self._limits, peer, id, service)
        return stream

    def keep_closing(self, stream: IncomingStream) -> None:
        """Keep a stream while it is closing. This takes no lock, so it is safe to call from ``__del__``."""
        for earlier in self._closing.copy():
            if not earlier.is_closing:
                self._closing.pop(earlier, None)
        if stream.is_closing:
            self._closing[stream] = None

    async def wait_for_closing(self, peer: PeerId, service: str, deadline: float, new_parker: NewParker) -> None:
        """Wait until a service has ended the generators that this node has left. A program that leaves a loop expects
        its next call to run after the generator's ``finally``."""
        for stream in self._closing.copy():
            if stream.peer == peer and stream.service == service:
                await stream.wait_until_closed(deadline, new_parker)
                self._closing.pop(stream, None)

    def is_best_effort(self, peer: PeerId) -> bool:
        """Whether streams from and to a peer must use best-effort messages, because reliable ones are not available.
        May take the node's lock."""
        host = self._calls.host
        if (known := host.roster.get(peer)) is None:
            return False
        return known.via is not None or not known.extensions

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
        elif stream is not None and isinstance(message, End):
            stream.end(None)  # the generator has returned before our CANCEL arrived
        elif isinstance(message, Item) and (unwanted := (peer, message.id, self._interval())) != self._last_unwanted:
            # An item has arrived for a stream that we have closed. Usually it was already in flight, but our CANCEL may
            # also have been lost. So repeat the CANCEL, but only once per ``RETRANSMIT_INTERVAL``, not for each item.
            self._last_unwanted = unwanted
            self.cancel_soon(peer, message.id)

    def _interval(self) -> float:
        return self._calls.host.now() // RETRANSMIT_INTERVAL

    def on_fault(self, peer: PeerId, fault: Fault) -> bool:
        """Pass an error to its incoming stream. Returns False if the error belongs to no stream."""
        stream = self._incoming.get((peer, fault.id))
        if stream is not None:
            stream.on_fault(fault)
            self._calls.host.note_handled((self._calls.identity, fault.id))
        return stream is not None

    def on_repeated_offer(self, peer: PeerId, id: int) -> None:
        """Handle a retransmitted STREAM, with which a provider that has no credit asks whether the stream is still
        needed."""
        stream = self._incoming.get((peer, id))
        if stream is None or stream.has_ended:
            self.cancel_soon(peer, id)
        else:
            stream.on_repeated_offer()

    def on_credit(self, peer: PeerId, credit: Credit) -> None:
        stream = self._outgoing.get((peer, credit.id))
        if stream is not None:
            stream.on_credit(credit)
        else:
            # We have no such stream any more, so tell the caller that it is broken. This is harmless if the stream has
            # ended normally: the caller then gets our END first, and ignores the error.
            why, caller = "it had lost contact with the caller", self._calls.find_caller(peer)
            if caller is not None and not self._calls.host.machine.trust.admits_to_any(caller):
                why = "a pairing has changed: the caller's computer is no longer paired with it"
            fault = broken(credit.id, f"the provider has ended the stream, because {why}")
            self._calls.host.call_soon(partial(self._post_or_drop, peer, (encode_fault(fault),)))

    def on_gone(self, peer: PeerId, reason: str) -> None:
        """End the streams from and to a peer. Unlike a request, a stream does not wait for a silent peer, because it
        has no timeout that would end the wait."""
        incoming, outgoing = self._all()
        for received in incoming:
            if received.peer == peer:
                received.end(partial(PeerGone, received.service, received.peer, reason))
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
        """Schedule a CANCEL to the provider of a stream. This takes no lock, so it is safe to call from ``__del__``."""
        if not self._calls.host.lifecycle.over:
            self._calls.host.call_soon(partial(self._calls.send_or_drop, peer, (encode_cancel(id),)))

    def post_nowait(self, peer: PeerId, content: tuple[bytes, ...], sink: Sink) -> Outcome:
        """Send a message of a stream without blocking. It is sent as a reliable message if possible, so that it stays
        in order with the stream's items."""
        if peer == self._calls.identity or self.is_best_effort(peer):
            return self._calls.send_nowait(peer, content)
        return self._calls.host.sending.post_nowait(peer, "", content, sink)

    def post(self, peer: PeerId, content: tuple[bytes, ...], sink: Sink) -> None:
        """Like ``post_nowait``, but block while the peer's queue is full."""
        if self.is_best_effort(peer):
            self._calls.host.sending.whisper(peer, content)
        else:
            self._calls.host.sending.post(peer, "", content, sink)

    def _post_or_drop(self, peer: PeerId, content: tuple[bytes, ...]) -> None:
        with suppress(ZyreError):  # the node has stopped
            self.post_nowait(peer, content, _IgnoredOutcome())
