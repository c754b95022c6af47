"""The deliveries that wait for one device: messages, requests, changed keys, and reports of losses."""

from __future__ import annotations

import secrets
from collections import OrderedDict, deque
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Final, NamedTuple

from zyre.devices.hello import SHORTEST, Slot
from zyre.devices.records import fit_record
from zyre.errors import UsageError
from zyre.support.event_json import Record
from zyre.support.plain_text import counted

__all__ = ["Delivery", "Mailbox", "first_number"]

#: Deliveries of each kind that wait for a slow or sleeping device, which needs about 10 ms for each. The oldest are
#: dropped. Each kind has a limit of its own, so a busy group displaces no whisper.
_MOST_WAITING: Final = 1000
#: Connections on which a delivery is repeated. Then it is dropped, because it may be the cause of their end.
_MOST_CUTS: Final = 5
#: Numbers stay below this one, so that a 32-bit MicroPython needs no heap for them.
_NUMBERS: Final = (1 << 30) - 1


def first_number() -> int:
    """Return a random start for numbers, so that a device does not confuse those of two hosts."""
    return secrets.randbelow(_NUMBERS // 2)


class Delivery(NamedTuple):
    """A record that the device confirms, still without its number."""

    head: Record
    content: Sequence[bytes] = ()


class Mailbox:
    """Hands out one delivery at a time, and keeps it until the device has confirmed it. Answers do not wait, because
    the device may send a request while it handles a delivery. ``on_loss`` gets the reason of each dropped message."""

    def __init__(self, on_loss: Callable[[str], None]) -> None:
        self.longest = SHORTEST
        self.answers: deque[bytes] = deque(maxlen=_MOST_WAITING)
        self._on_loss = on_loss
        self._waiting: OrderedDict[Hashable, Delivery | Slot] = OrderedDict()
        self._kinds: dict[str, deque[object]] = {}
        """The keys of the waiting deliveries, by their type."""
        self._sent: Delivery | None = None
        self._must_send = False
        self._cuts = 0
        self._number = first_number()
        self._missed, self._reason = 0, ""

    def __len__(self) -> int:
        return len(self._waiting) + (self._sent is not None) + bool(self._missed)

    @property
    def calls(self) -> int:
        """Number of answers that wait to be sent."""
        return len(self.answers)

    def put(self, delivery: Delivery) -> None:
        """Add a delivery. Raises UsageError if the device cannot take it."""
        fit_record({**delivery.head, "n": _NUMBERS}, delivery.content, self.longest)
        keys = self._kinds.setdefault(delivery.head["type"], deque())
        keys.append(object())
        self._waiting[keys[-1]] = delivery
        if len(keys) > _MOST_WAITING:
            del self._waiting[keys.popleft()]
            self.miss(f"more than {_MOST_WAITING:,} were waiting")

    def put_call(self, record: Record, content: Sequence[bytes] | None = None) -> None:
        """Add a request or an answer. Raises UsageError if the device cannot take it."""
        if record["type"] == "answer":
            self.answers.append(fit_record(record, content or (), self.longest))
        else:
            self.put(Delivery(record, content or ()))

    def put_slot(self, slot: Slot) -> None:
        """Note that a key has changed. The device gets the value that the key has when its turn comes."""
        self._waiting[slot] = slot

    def miss(self, reason: str, count: int = 1) -> None:
        """Count messages that the device will not get."""
        self._missed, self._reason = self._missed + count, reason
        self._on_loss(reason)

    def reconnect(self, longest: int, slots: Iterable[Slot], has_crashed: bool) -> None:
        """Begin a connection with the values of these keys. After a crash, the unconfirmed delivery is not repeated,
        because it may have been the cause."""
        self.longest, self._must_send = longest, True
        self.answers.clear()
        self._cuts += 1
        if self._sent is not None and "key" in self._sent.head:
            self._sent = None
        elif self._sent is not None and (has_crashed or self._cuts > _MOST_CUTS):
            self._sent = None
            self.miss("the device failed before its confirmation")
        for slot in slots:
            self.put_slot(slot)
            self._waiting.move_to_end(slot, last=False)

    def confirm(self, number: float) -> None:
        """Forget the last delivery, if it has this number."""
        if number == self._number:
            self._sent = None

    def next(self, prepare: Callable[[Delivery | Slot], Delivery | None]) -> bytes:
        """Return the record that is due, or nothing. ``prepare`` reads values, and drops outdated deliveries."""
        while len(self) and (self._sent is None or self._must_send):
            if self._sent is None:
                self._number, self._cuts = self._number % _NUMBERS + 1, 0
            self._sent, self._must_send = prepare(self._sent or self._pop()), False
            try:
                if self._sent is not None:
                    return fit_record({**self._sent.head, "n": self._number}, self._sent.content, self.longest)
            except UsageError as error:  # the device has returned with a smaller limit
                self._sent = None
                self.miss(str(error))
        return b""

    def _pop(self) -> Delivery | Slot:
        if self._missed and (self._number % 2 or not self._waiting):  # in a flood, reports alternate with the rest
            missed, self._missed = self._missed, 0
            why = f"{counted(missed, 'message')} lost: {self._reason}"
            return Delivery({"type": "gap", "missed": missed, "why": why})
        _, item = self._waiting.popitem(last=False)
        if isinstance(item, Delivery):
            self._kinds[item.head["type"]].popleft()
        return item

    def messages(self, with_unconfirmed: bool) -> list[Delivery]:
        """Return the whispers and shouts that wait."""
        items = [self._sent if with_unconfirmed else None, *self._waiting.values()]
        return [item for item in items if isinstance(item, Delivery) and item.head["type"] in ("whisper", "shout")]
