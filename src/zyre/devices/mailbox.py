"""The deliveries that wait for one device: messages, requests, changed keys, and reports of losses."""

from __future__ import annotations

import secrets
from collections import Counter, OrderedDict, deque
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Final, NamedTuple

from zyre.devices.floats import require_float32
from zyre.devices.hello import Slot
from zyre.devices.records import fit_record
from zyre.errors import UsageError
from zyre.support.event_json import Record
from zyre.support.plain_text import counted

__all__ = ["Backlog", "Delivery", "Mailbox", "first_number", "gap_delivery", "message_delivery"]

#: Maximum number of queued deliveries for a slow or sleeping device; above it, the oldest are dropped. A device needs
#: about 10 ms for each. The limit applies to each kind separately, so that the shouts of a busy group can't displace
#: whispers.
_MAX_DELIVERIES_PER_KIND: Final = 1000
#: Maximum total size of the queued deliveries of each kind. With a device's default record size, the limit on their
#: number is reached first.
_MAX_BYTES_PER_KIND: Final = 2 << 20
#: An unconfirmed delivery is retransmitted on at most this many new connections. Then it is dropped, because it may be
#: what breaks the connections.
_MAX_RETRANSMISSIONS: Final = 5
#: Sequence numbers wrap after this value. A 32-bit MicroPython would have to allocate larger integers on the heap.
_MAX_SEQUENCE_NUMBER: Final = (1 << 30) - 1


def first_number() -> int:
    """Return a random initial sequence number, so that a device that changes hosts doesn't mistake a new delivery for a
    duplicate."""
    return secrets.randbelow(_MAX_SEQUENCE_NUMBER // 2)


class Delivery(NamedTuple):
    """A record that the device must acknowledge. It gets its sequence number when it is sent."""

    head: Record
    content: Sequence[bytes] = ()


def message_delivery(peer: str, name: str, group: str, content: Sequence[bytes]) -> Delivery:
    """Return the delivery of a shout, or of a whisper if ``group`` is empty."""
    head = {"type": "whisper", "peer": peer, "name": name}
    return Delivery(head | {"type": "shout", "group": group} if group else head, content)


def gap_delivery(missed: int, reason: str, about: Record) -> Delivery:
    """Return the report of lost messages. It takes their sender from the head ``about``, if that names one."""
    sender: Record = {name: about[name] for name in ("peer", "name") if name in about}
    origin = f"from {sender['name']}, " if sender else ""
    what = counted(missed, "message") if missed else "messages"
    return Delivery({"type": "gap", "missed": missed, **sender, "why": f"{what} lost: {origin}{reason}"})


class Backlog(NamedTuple):
    """What a mailbox hands over to another host: its whispers and shouts, and the number of lost messages that haven't
    been reported to the device yet."""

    messages: list[Delivery]
    unconfirmed: int
    """If the first message was sent but not acknowledged, its sequence number; otherwise 0. The next host retransmits
    it with this number, so that the device can detect a duplicate."""
    missed: int


class Mailbox:
    """The send queue for one device. It uses stop-and-wait: the next delivery is sent only when the device has
    acknowledged the previous one.

    Answers to the device's own requests bypass the queue. A device may send a request while it handles a delivery, and
    would otherwise never get the answer. ``on_loss`` is called with the reason for each dropped message.
    """

    def __init__(self, longest: int, on_loss: Callable[[str], None]) -> None:
        self.longest = longest
        self.has_float32 = False
        self.answers: deque[bytes] = deque(maxlen=_MAX_DELIVERIES_PER_KIND)
        self._on_loss = on_loss
        self._waiting: OrderedDict[Hashable, Delivery | Slot] = OrderedDict()
        self._kinds: dict[str, deque[tuple[object, int]]] = {}
        """The keys and sizes of the waiting deliveries, by their type."""
        self._bytes: Counter[str] = Counter()
        self._sent: Delivery | None = None
        self._must_send = False
        self._cuts = 0
        self._number = first_number()
        self._missed, self._reason = 0, ""
        """The dropped messages that were older than all waiting ones."""
        self._sender: Record = {}
        """The head of one of these, if they all have the same sender."""
        self._after_gap: Delivery | Slot | None = None
        """The item that follows the last report of such messages. It cannot be dropped any more."""

    def __len__(self) -> int:
        return len(self._waiting) + (self._sent is not None) + bool(self._missed) + (self._after_gap is not None)

    @property
    def calls(self) -> int:
        """Number of answers that wait to be sent."""
        return len(self.answers)

    def put(self, delivery: Delivery, *, first: bool = False) -> None:
        """Queue a delivery at the end, or at the front if ``first``. Raises UsageError if it is too large for the
        device."""
        size = len(self._record({**delivery.head, "n": _MAX_SEQUENCE_NUMBER}, delivery.content))
        key, kind = object(), delivery.head["type"]
        keys = self._kinds.setdefault(kind, deque())
        keys.insert(0 if first else len(keys), (key, size))
        self._bytes[kind] += size
        self._waiting[key] = delivery
        self._waiting.move_to_end(key, last=not first)
        while len(keys) > _MAX_DELIVERIES_PER_KIND or self._bytes[kind] > _MAX_BYTES_PER_KIND:
            oldest = self._waiting.pop(self._release_oldest(kind))
            assert isinstance(oldest, Delivery)
            reason = f"more than {_MAX_DELIVERIES_PER_KIND:,} messages or {_MAX_BYTES_PER_KIND:,} bytes were waiting"
            self.miss(reason, oldest.head.get("missed", 1), oldest.head)

    def _record(self, head: Record, content: Sequence[bytes]) -> bytes:
        """Raises UsageError if the device cannot take the record, or would misread it."""
        record = fit_record(head, content, self.longest)
        if self.has_float32 and not head.get("bytes"):
            require_float32(content)
        return record

    def _release_oldest(self, kind: str) -> object:
        key, size = self._kinds[kind].popleft()
        self._bytes[kind] -= size
        return key

    def put_message(self, delivery: Delivery, *, first: bool = False) -> None:
        """Add a whisper or shout, or count it as lost if the device cannot take it."""
        try:
            self.put(delivery, first=first)
        except UsageError as error:
            self.put_gap(str(error), 1, delivery.head, first=first)

    def put_gap(self, reason: str, count: int, about: Record, *, first: bool = False) -> None:
        """Report messages that are missing after the waiting ones, or before them if ``first``."""
        self.put(delivery := gap_delivery(count, reason, about), first=first)
        self._on_loss(delivery.head["why"].partition(": ")[2])

    def put_call(self, record: Record, content: Sequence[bytes] | None = None) -> None:
        """Add a request or an answer. Raises UsageError if the device cannot take it."""
        if record["type"] == "answer":
            self.answers.append(self._record(record, content or ()))
        else:
            self.put(Delivery(record, content or ()))

    def put_slot(self, slot: Slot) -> None:
        """Queue an update for a key of a shared state. The value is read only when the update is sent, so several
        changes become one delivery."""
        self._waiting[slot] = slot

    def miss(self, reason: str, count: int = 1, about: Record | None = None) -> None:
        """Count messages that the device will not get, and that were older than the waiting ones."""
        is_same = about is not None and (not self._missed or about.get("peer") == self._sender.get("peer"))
        self._sender = about if about is not None and is_same else {}
        self._missed, self._reason = self._missed + count, reason
        self._on_loss(reason)

    def reconnect(self, longest: int, slots: Iterable[Slot], has_crashed: bool) -> None:
        """Prepare for a new connection, and queue the current values of ``slots`` first. The unconfirmed delivery is
        normally retransmitted. If the device ``has_crashed``, it is dropped instead, because it may have caused the
        crash."""
        self.longest, self._must_send = longest, True
        self.answers.clear()
        self._cuts += 1
        if isinstance(self._after_gap, Slot):
            self._after_gap = None
        if self._sent is not None and self._sent.head["type"] in ("value", "loaded"):
            self._sent = None
        elif self._sent is not None and (has_crashed or self._cuts > _MAX_RETRANSMISSIONS):
            self.miss("the device failed before its confirmation", self._sent.head.get("missed", 1), self._sent.head)
            self._sent = None
        for former in [key for key in self._waiting if isinstance(key, Slot)]:
            del self._waiting[former]
        for slot in slots:
            self.put_slot(slot)
            self._waiting.move_to_end(slot, last=False)

    def confirm(self, number: float) -> None:
        """Process an acknowledgement: the delivery in flight is done if it has this sequence number."""
        if number == self._number:
            self._sent = None

    def next(self, prepare: Callable[[Delivery | Slot], Delivery | None]) -> bytes:
        """Return the next record to send, or empty bytes if there is none. ``prepare`` is called on each item just
        before it is sent. It turns a ``Slot`` into its current value, and returns None for an outdated item."""
        while len(self) and (self._sent is None or self._must_send):
            if self._sent is None:
                self._number, self._cuts = self._number % _MAX_SEQUENCE_NUMBER + 1, 0
            self._sent, self._must_send = prepare(self._sent or self._pop()), False
            try:
                if self._sent is not None:
                    return self._record({**self._sent.head, "n": self._number}, self._sent.content)
            except UsageError as error:  # the device has reconnected with a smaller size limit
                self._sent = None
                self.miss(str(error))
        return b""

    def _pop(self) -> Delivery | Slot:
        if self._after_gap is not None:
            item, self._after_gap = self._after_gap, None
            return item
        if not self._missed:
            return self._take_first()
        # Under overload, losses never stop. So take the next item together with the report, or none would get through.
        missed, self._missed = self._missed, 0
        self._after_gap = self._take_first() if self._waiting else None
        return gap_delivery(missed, self._reason, self._sender)

    def _take_first(self) -> Delivery | Slot:
        _, item = self._waiting.popitem(last=False)
        if isinstance(item, Delivery):
            self._release_oldest(item.head["type"])
        return item

    def backlog(self) -> Backlog:
        """Return the queued messages and unreported losses, for the handover to another host."""
        items = [self._sent, self._after_gap, *self._waiting.values()]
        messages = [item for item in items if isinstance(item, Delivery) and item.head["type"] in ("whisper", "shout")]
        unconfirmed = self._number if messages and messages[0] is self._sent else 0
        return Backlog(
            messages,
            unconfirmed,
            self._missed + sum(item.head.get("missed", 0) for item in items if isinstance(item, Delivery)),
        )

    def inherit(self, backlog: Backlog, is_late: bool) -> None:
        """Put the backlog of the device's former host at the front of the queue.

        If the backlog ``is_late``, we may have sent other deliveries already, so the device could no longer detect a
        duplicate of the unconfirmed message. That message is then counted as lost instead of retransmitted.
        """
        messages, unconfirmed, missed = backlog
        if messages and unconfirmed:
            sent, *messages = messages
            if is_late:
                missed += 1
            else:
                self._sent, self._number = sent, unconfirmed
        for message in reversed(messages):
            self.put_message(message, first=True)
        if missed:
            self.miss("at the former host", missed)
