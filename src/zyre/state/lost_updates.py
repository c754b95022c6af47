"""Detects lost updates. An *update* is a write that rests on a read of the same key, as in ``state["count"] += 1``.

If the key has changed between the read and the write, the write is refused. If a concurrent write of another node
arrives later and wins, the thread that has made the update is told at its next use of the state, or else at
the state's end.
"""

from __future__ import annotations

import threading
from collections import OrderedDict
from typing import Final

from zyre.state.wire import Item, Slot

__all__ = ["OwnUpdates", "is_choice", "is_rewrite", "is_same_assignment"]

#: A replica remembers its latest update of this many keys, and this many losses. Each takes about 200 bytes.
_MAX_UPDATES: Final = 10_000
#: Size in bytes, with the quotes, up to which a text counts as a name or label, such as that of a scene.
_MAX_LABEL_BYTES: Final = 42


class OwnUpdates:
    """The updates that this node has made to one replica. Callers must hold the lock of the state machine."""

    def __init__(self) -> None:
        self.lost: dict[tuple[Slot, threading.Thread], None] = {}
        """The keys of the updates that have lost a conflict, each with the thread that has yet to be told."""
        self.pops = 0
        """The number of updates that have deleted their key."""
        self._made: OrderedDict[Slot, tuple[Item, threading.Thread]] = OrderedDict()

    def add(self, slot: Slot, item: Item) -> None:
        """Remember an update of the calling thread."""
        self._made[slot] = item, threading.current_thread()
        self._made.move_to_end(slot)
        self.pops += item.value is None
        if len(self._made) > _MAX_UPDATES:
            self._made.popitem(last=False)

    def has(self, slot: Slot, item: Item) -> bool:
        """Whether an item is this node's latest update of its key."""
        return (made := self._made.get(slot)) is not None and made[0] == item

    def note_loss(self, slot: Slot, loser: Item, winner: bytes | None) -> None:
        """Note that a write has lost against a concurrent one with the value ``winner``. It may be any node's write."""
        if self.has(slot, loser):
            _, thread = self._made.pop(slot)
            if not is_same_assignment(loser.value, winner) and len(self.lost) < _MAX_UPDATES:
                self.lost[slot, thread] = None

    def take_loss(self, *, of_ended_threads: bool) -> Slot | None:
        """Return the key of a lost update of the calling thread, or of a thread that has ended. Each is returned
        once."""
        caller = threading.current_thread()
        for slot, thread in self.lost:
            if thread is caller or (of_ended_threads and not thread.is_alive()):
                del self.lost[slot, thread]
                return slot
        return None

    def take_losses(self) -> list[Slot]:
        """Return the keys of all threads' lost updates, and forget them."""
        slots = list(dict.fromkeys(slot for slot, _ in self.lost))
        self.lost.clear()
        return slots


def is_choice(value: bytes) -> bool:
    """Whether an encoded value is a text, a flag or None."""
    return value.startswith(b'"') or value in (b"true", b"false", b"null")


def is_rewrite(base: bytes | None, value: bytes) -> bool:
    """Whether an encoded value may have been computed from ``base``, although the read was some time ago.

    A flag or a short label is usually chosen or typed. But a label counts as a rewrite if it contains the old text, or
    is part of it.
    """
    if not is_choice(value):
        return True
    if base is None or not (base.startswith(b'"') and value.startswith(b'"')) or value == b'""':
        return False
    old, new = base[1:-1].lower(), value[1:-1].lower()
    return max(len(base), len(value)) > _MAX_LABEL_BYTES or old in new or new in old


def is_same_assignment(one: bytes | None, other: bytes | None) -> bool:
    """Whether two encoded values are the same text, flag or None. Equal numbers or lists don't count: two increments of
    one number give equal results, too."""
    return one is not None and one == other and is_choice(one)
