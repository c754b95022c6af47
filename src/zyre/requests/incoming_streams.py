"""The caller's end of a stream of replies: the buffer of received items, and credit-based flow control.

Across a bridge, items are best-effort messages. If an item is lost there, the stream ends with ``StreamBroken`` after a
minute. An exception of the generator can also overtake earlier items that are larger than 1 MiB.

A stream *in lockstep* gives credit for one item, and only when a reader waits for it. If it is closed early, it remains
*closing* until the provider has confirmed that the generator has ended.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.errors import CallError, ServiceError
from zyre.identity import PeerId
from zyre.requests.pending import error_of
from zyre.requests.wire import Credit, End, Fault, Item, Reason, encode_cancel, encode_credit

if TYPE_CHECKING:
    from zyre.config import Limits
    from zyre.requests.dispatcher import Calls
    from zyre.waiting.parkers import NewParker

__all__ = ["RETRANSMIT_INTERVAL", "IncomingStream", "broken"]

#: STREAM and CREDIT messages can be lost. So a side that is waiting retransmits its message after this many seconds.
RETRANSMIT_INTERVAL: Final = 1.0
#: Maximum size of the receive window in items, which is how far a generator may run ahead of its reader. A larger
#: window would not make a stream faster.
_MAX_WINDOW_ITEMS: Final = 1024
#: Without reliable messages, an item can be lost. But a missing item may also just be a large one that smaller items
#: have overtaken. So we declare it lost only after this many periods of ``RETRANSMIT_INTERVAL``, which is long enough
#: for 7 MB to cross a bridge with 1 Mbit/s.
_MAX_MISSES: Final = 60
_BROKEN: Final = "StreamBroken"
_TOO_MANY: Final = "it has sent more items than the caller has allowed"


def broken(id: int, why: str) -> Fault:
    """Return the error for a stream that ends early for a reason other than an exception of its generator."""
    return Fault(id, Reason.RAISED, _BROKEN, why)


class IncomingStream:
    """The stream that ``peer`` sends for the request ``id``. Any thread may call its methods."""

    def __init__(self, calls: Calls, limits: Limits, peer: PeerId, id: int, service: str) -> None:
        self.calls = calls
        self.peer = peer
        self.id = id
        self.service = service
        self.has_ended = False
        """Whether no more items will arrive."""
        self.new_error: Callable[[], BaseException] | None = None
        """Creates the exception to raise after the last item. The exception itself is not stored, because its traceback
        would keep the reader's stack frames alive, and with them the node."""
        self.convert_error: Callable[[CallError], CallError] = lambda error: error
        """Lets the reader replace the provider's error with a more specific one."""
        self._lock = threading.Lock()
        self._items: deque[tuple[bytes, ...]] = deque()
        self._wakers: list[Callable[[], object]] = []
        self._window_items = min(limits.window_messages, _MAX_WINDOW_ITEMS)
        self._window_bytes = limits.window_bytes
        self._received_items = self._received_bytes = 0
        self._read_items = self._read_bytes = 0
        self.credit = Credit(id, self._window_items, self._window_bytes)
        """The latest credit that was granted to the provider: the total number of items and bytes that it may send."""
        self.is_best_effort = False
        """Whether items may be lost or overtaken. The reader sets this before it gives the first credit."""
        self.closing_timeout: float | None = None
        """Seconds for which ``close`` waits for the provider. None unless the stream is in lockstep."""
        self.is_closing = False
        self._new_closing_error: Callable[[], BaseException] | None = None
        self._early: dict[int, tuple[Item | End, tuple[bytes, ...]]] = {}
        """The reorder buffer: best-effort messages that arrived before an earlier item, by their numbers."""
        self._early_bytes = 0
        self._is_end_early = False
        self._is_provider_waiting = False
        self._misses = 0

    def run_in_lockstep(self, closing_timeout: float) -> None:
        """Call this before the first credit is sent."""
        self.closing_timeout, self.credit = closing_timeout, Credit(self.id, 0, 0)

    def ask_for_item(self) -> bool:
        """In lockstep, allow the item for which a reader waits. Returns True if the caller must send ``credit``."""
        if self.closing_timeout is None:
            return False
        with self._lock:
            is_due = not (self._items or self.has_ended) and self.credit.items <= self._received_items
            if is_due:
                self.credit = Credit(self.id, self._received_items + 1, self._received_bytes + 1)
            return is_due

    def on_fault(self, fault: Fault) -> None:
        # If the stream's END message has overtaken some items, the provider has already forgotten the stream, and
        # answers our further CREDIT messages with an error. Ignore that error, because the missing items may still
        # arrive.
        if not self._is_end_early:
            self._end_with(fault)

    def _end_with(self, fault: Fault) -> None:
        self.end(partial(error_of, self.peer, self.service, fault))

    def on_repeated_offer(self) -> None:
        self._is_provider_waiting = True

    def on_silence(self) -> None:
        """Called when the reader has waited for ``RETRANSMIT_INTERVAL`` without getting an item. Ends the stream if an
        item has been missing for too long.

        Silence alone may mean a slow generator. An item is known to be missing only if a later one has arrived, or if
        the provider reports that it has used up its credit.
        """
        if self.is_best_effort and (self._early or self._is_provider_waiting):
            self._is_provider_waiting = False
            self._misses += 1
            if self._misses >= _MAX_MISSES:
                self._fail(
                    f"the item at index {self._received_items} did not arrive. Lost items are not sent again across a "
                    "bridge, or without the extension 'reliable'. Yield fewer or smaller items, or call again"
                )

    def on_item(self, message: Item | End, content: tuple[bytes, ...]) -> None:
        if self.is_best_effort and message.number > self._received_items:
            self._keep_early(message, content)
            return
        self._misses = 0
        self._accept(message, content)
        while not self.has_ended and self._received_items in self._early:
            message, content = self._early.pop(self._received_items)
            self._early_bytes -= sum(map(len, content))
            self._accept(message, content)

    def _keep_early(self, message: Item | End, content: tuple[bytes, ...]) -> None:
        if isinstance(message, End):
            self._early[message.number], self._is_end_early = (message, ()), True
        elif message.number >= self.credit.items or self._received_bytes + self._early_bytes >= self.credit.size_bytes:
            self._fail(_TOO_MANY)
        else:
            self._early[message.number] = message, content
            self._early_bytes += sum(map(len, content))

    def _accept(self, message: Item | End, content: tuple[bytes, ...]) -> None:
        if message.number != self._received_items:
            self._fail(
                f"the item at index {self._received_items} did not arrive. If it is huge, yield smaller items, or "
                "raise Limits.unfinished_bytes of the caller"
            )
        elif isinstance(message, End):
            self.end(None)
        elif not self._has_credit_for(content):
            self._fail(_TOO_MANY)
        else:
            self._add(content)

    def _has_credit_for(self, content: tuple[bytes, ...]) -> bool:
        """Whether the provider was below its credit before the last of these items."""
        earlier = content[:-1]
        size_bytes = self._received_bytes + sum(map(len, earlier))
        return self._received_items + len(earlier) < self.credit.items and size_bytes < self.credit.size_bytes

    def _add(self, content: tuple[bytes, ...]) -> None:
        with self._lock:
            if not self.has_ended:
                self._received_items += len(content) or 1
                self._received_bytes += sum(map(len, content))
                self._items.extend(zip(content) if content else [()])
                self._wake()

    def _fail(self, why: str) -> None:
        self._end_with(broken(self.id, why))
        self.calls.streams.cancel_soon(self.peer, self.id)

    def end(self, new_error: Callable[[], BaseException] | None) -> None:
        """Accept no more items. Those that have arrived can still be read."""
        with self._lock:
            if not self.has_ended:
                self.new_error, self.has_ended = new_error, True
            elif self.is_closing:
                self._new_closing_error, self.is_closing = new_error, False
            self._wake()

    def discard(self, new_error: Callable[[], BaseException] | None) -> bool:
        """End the stream, and drop its unread items. Returns whether the stream was still open, in which case the
        provider must be sent CANCEL."""
        with self._lock:
            was_open = not self.has_ended
            self.is_closing |= was_open and self.closing_timeout is not None
            self.new_error, self.has_ended = new_error, True
            self._items.clear()
            self._wake()
        return was_open

    def drop(self) -> None:
        """End an open stream that has lost its last reader. This takes no lock, so it is safe in ``__del__``."""
        self.is_closing, self.has_ended = self.closing_timeout is not None, True

    async def wait_until_closed(self, deadline: float, new_parker: NewParker) -> bool:
        """Wait while the stream is closing. Returns False at the deadline."""
        host = self.calls.host
        while self.is_closing and (left := deadline - host.now()) > 0:
            parker = new_parker()
            if self.park(wake := parker.wake):
                try:
                    host.attend()
                    if not await parker.park(min(left, RETRANSMIT_INTERVAL)):
                        # The provider replies to the credit if it has forgotten the stream.
                        for message in (encode_cancel(self.id), encode_credit(self.credit)):
                            self.calls.send_or_drop(self.peer, (message,))
                finally:
                    self.unpark(wake)
        return not self.is_closing

    def take_closing_error(self) -> BaseException | None:
        """Return, once, why the generator has not closed properly: its ``finally`` has raised, or its node is gone."""
        new_error, self._new_closing_error = self._new_closing_error, None
        error = None if new_error is None else new_error()
        # A provider sends StreamBroken only when its generator has ended.
        return None if isinstance(error, ServiceError) and error.kind == _BROKEN else error

    def abandon(self) -> None:
        """Replace the lock in a forked process, and forget the threads of the parent process."""
        self._lock, self._wakers = threading.Lock(), []

    def take(self) -> tuple[tuple[bytes, ...] | None, bool]:
        """Remove the next item from the buffer, and return ``(item, is_credit_due)``.

        The item is None if the buffer is empty. If ``is_credit_due`` is true, the caller must send ``credit`` to the
        provider, to let it send more items.
        """
        with self._lock:
            if not self._items:
                return None, False
            content = self._items.popleft()
            self._read_items += 1
            self._read_bytes += sum(map(len, content))
            is_credit_due = (
                not self.has_ended
                and self.closing_timeout is None
                and (
                    self.credit.items - self._read_items <= self._window_items // 2
                    or self.credit.size_bytes - self._read_bytes <= self._window_bytes // 2
                )
            )
            if is_credit_due:
                self.credit = Credit(
                    self.id, self._read_items + self._window_items, self._read_bytes + self._window_bytes
                )
            return content, is_credit_due

    def park(self, waker: Callable[[], object]) -> bool:
        """Call ``waker`` once when an item arrives or the stream ends. Returns False if there is no need to wait."""
        with self._lock:
            if (self._items or self.has_ended) and not self.is_closing:
                return False
            self._wakers.append(waker)
            return True

    def unpark(self, waker: Callable[[], object]) -> None:
        """Undo ``park``."""
        with self._lock:
            if waker in self._wakers:
                self._wakers.remove(waker)

    def _wake(self) -> None:
        while self._wakers:
            self._wakers.pop()()
