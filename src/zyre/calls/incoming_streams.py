"""The caller's end of a stream: the items that have arrived, and the credit that limits them."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.calls.pending import error_of
from zyre.calls.wire import Credit, End, Fault, Item, Reason
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.calls.dispatcher import Calls
    from zyre.config import Limits

__all__ = ["REPEAT_INTERVAL", "IncomingStream", "broken"]

#: Seconds after which a side that waits repeats its STREAM or CREDIT.
REPEAT_INTERVAL: Final = 1.0
#: Most items by which a generator runs ahead of its reader. More would not make a stream faster.
_MAX_WINDOW_ITEMS: Final = 1024


def broken(id: int, why: str) -> Fault:
    """The error for a stream that ends early, although its generator has raised nothing."""
    return Fault(id, Reason.RAISED, "StreamBroken", why)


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
        """Creates the exception that follows the last item. A stored exception would keep the frames of the reader
        alive, and with them its node."""
        self._lock = threading.Lock()
        self._items: deque[tuple[bytes, ...]] = deque()
        self._wakers: list[Callable[[], object]] = []
        self._window_items = min(limits.window_messages, _MAX_WINDOW_ITEMS)
        self._window_bytes = limits.window_bytes
        self._received_items = self._received_bytes = 0
        self._read_items = self._read_bytes = 0
        self.credit = Credit(id, self._window_items, self._window_bytes)
        """The latest credit for the provider."""

    def on_fault(self, fault: Fault) -> None:
        self.end(partial(error_of, self.peer, self.service, fault))

    def on_item(self, message: Item | End, content: tuple[bytes, ...]) -> None:
        if message.number != self._received_items:
            self._fail(
                f"the item at index {self._received_items} did not arrive. If it is huge, yield smaller items, or "
                "raise Limits.unfinished_bytes of the caller"
            )
        elif isinstance(message, End):
            self.end(None)
        elif self._received_items >= self.credit.items or self._received_bytes >= self.credit.octets:
            self._fail("it has sent more items than the caller has allowed")
        else:
            self._add(content)

    def _add(self, content: tuple[bytes, ...]) -> None:
        with self._lock:
            if not self.has_ended:
                self._received_items += 1
                self._received_bytes += sum(map(len, content))
                self._items.append(content)
                self._wake()

    def _fail(self, why: str) -> None:
        self.on_fault(broken(self.id, why))
        self.calls.streams.cancel_soon(self.peer, self.id)

    def end(self, new_error: Callable[[], BaseException] | None) -> None:
        """Accept no more items. Those that have arrived can still be read."""
        with self._lock:
            if not self.has_ended:
                self.new_error, self.has_ended = new_error, True
                self._wake()

    def discard(self, new_error: Callable[[], BaseException] | None) -> bool:
        """End the stream, and drop its unread items. Returns whether the provider must be told to stop."""
        with self._lock:
            was_open = not self.has_ended
            self.new_error, self.has_ended = new_error, True
            self._items.clear()
            self._wake()
        return was_open

    def abandon(self) -> None:
        """Replace the lock in a forked process, and forget the threads of the parent process."""
        self._lock, self._wakers = threading.Lock(), []

    def take(self) -> tuple[tuple[bytes, ...] | None, bool]:
        """Remove the next item. Returns it, or None if there is none, and whether a new ``credit`` must be sent."""
        with self._lock:
            if not self._items:
                return None, False
            content = self._items.popleft()
            self._read_items += 1
            self._read_bytes += sum(map(len, content))
            is_credit_due = not self.has_ended and (
                self.credit.items - self._read_items <= self._window_items // 2
                or self.credit.octets - self._read_bytes <= self._window_bytes // 2
            )
            if is_credit_due:
                self.credit = Credit(
                    self.id, self._read_items + self._window_items, self._read_bytes + self._window_bytes
                )
            return content, is_credit_due

    def park(self, waker: Callable[[], object]) -> bool:
        """Call ``waker`` once when an item arrives or the stream ends. Returns False if there is no need to wait."""
        with self._lock:
            if self._items or self.has_ended:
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
