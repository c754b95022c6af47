"""Detects write conflicts with a causal context for each key, as in dotted version vectors (Preguiça et al., "Dotted
Version Vectors: Logical Clocks for Optimistic Replication", arXiv:1011.5808). Unlike there, concurrent values are not
kept as siblings: the latest one wins, and the context serves only to notify the losing writer. Contexts are also
limited in size, so the answer can be "unknown".

A key gets a causal context once it has had several writers. For each writer, the context holds the time of its last
value that another writer has seen and overwritten. Contexts travel with the writes, so it does not matter which member
delivers a write, or in which order writes arrive.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from zyre.state.wire import Changes, ContextFrame, Item, Slot, decode_context, encode_context

__all__ = ["CausalContexts"]

#: Maximum number of writers in the causal context of one key. Each takes 16 bytes.
_MAX_WRITERS: Final = 16
#: Maximum number of writers in a causal context within a message, where their count has to fit into one byte.
_MAX_SENT_WRITERS: Final = 255
#: If a message would carry more causal contexts than this, it is sent without any of them. Otherwise the first transfer
#: to a new member could be several times as large as the content.
_MAX_CONTEXTS_PER_MESSAGE: Final = 10_000
#: A causal context may omit old writes. To say so, it has an entry with this reserved writer id, whose time is the
#: *horizon*: for writes before that time, the context cannot tell whether they have lost a conflict.
_HORIZON_ID: Final = 0


class CausalContexts:
    """The causal contexts of the keys in one replica."""

    def __init__(self, untraced: int = 0) -> None:
        self.untraced = untraced
        """Items up to this time may have arrived without a causal context, because they came from a store, or in a very
        large message."""
        self.unsent: dict[Slot, bytes] = {}
        """The causal contexts for this node's next message: those of the keys in which it has overwritten another
        writer's value since its last message."""
        self._forgotten = 0
        """Time of the latest item for which we have discarded the causal context."""
        self._contexts: dict[Slot, bytes] = {}

    def is_lost(self, slot: Slot, loser: Item, winner: Item, received: bytes) -> bool | None:
        """Whether the write ``loser`` has lost a conflict: it was overwritten, and no other writer had seen it.

        Returns None if the key's causal context does not reach back far enough to tell. ``received`` is the key's
        context in the message that is being merged. We check it besides our own, because it may list more writers than
        we store.
        """
        context = decode_context(self._contexts.get(slot, b""))
        if (
            context.get(loser.writer_id, 0) >= loser.time
            or decode_context(received).get(loser.writer_id, 0) >= loser.time
        ):
            return False
        is_traced = winner.time > self.untraced and loser.time >= max(context.get(_HORIZON_ID, 0), self._forgotten)
        return True if is_traced else None

    def note_replaced(self, slot: Slot, item: Item) -> None:
        """Record in the key's causal context that this node is overwriting ``item``, which another writer has
        written."""
        self._extend(slot, {item.writer_id: item.time, _HORIZON_ID: item.time if item.time <= self.untraced else 0})
        self.unsent[slot] = self._contexts[slot]

    def begin_at(self, slot: Slot, item: Item) -> None:
        """Record that the key's causal context may be incomplete for writes that are older than ``item``."""
        self._extend(slot, {_HORIZON_ID: item.time})

    def forget(self, slot: Slot, time: int) -> None:
        """Discard the causal context of a key for which the replica has neither a value nor a tombstone any more.
        ``time`` is the time of the key's last item."""
        if self._contexts.pop(slot, None) or time <= self.untraced:
            self._forgotten = max(self._forgotten, time)

    def add(self, contexts: ContextFrame) -> None:
        self.untraced = max(self.untraced, contexts.untraced)
        self._forgotten = max(self._forgotten, contexts.forgotten)
        for slot, context in contexts.of_keys.items():
            if self._contexts.setdefault(slot, context) != context:
                self._extend(slot, decode_context(context))

    def for_message(self, changes: Changes, superseded: Iterable[tuple[Slot, Item]] = ()) -> ContextFrame:
        """Return the causal contexts to send with ``changes``, in a reply or when forwarding writes.

        ``superseded`` lists items that another writer has seen and then overwritten. They are added even if that
        exceeds the usual size limits, because the receiver would otherwise report them as conflicts.
        """
        contexts = (
            {slot: self._contexts[slot] for slot in changes.slots() if slot in self._contexts} if self._contexts else {}
        )
        times = (item.time for _, items in changes.sections for item in items.values())
        if len(contexts) > _MAX_CONTEXTS_PER_MESSAGE:
            untraced, contexts = max(times), {}
        else:
            untraced = self.untraced and max((time for time in times if time <= self.untraced), default=0)
        for slot, item in superseded:
            context = decode_context(contexts.get(slot, b""))
            if context.get(item.writer_id, 0) < item.time and len(context) < _MAX_SENT_WRITERS:
                contexts[slot] = encode_context(context | {item.writer_id: item.time})
        return ContextFrame(untraced, self._forgotten, contexts)

    def _extend(self, slot: Slot, times: Mapping[int, int]) -> None:
        context = decode_context(self._contexts.get(slot, b""))
        for writer_id, time in times.items():
            if time > context.get(writer_id, 0):
                context[writer_id] = time
        if len(context) > _MAX_WRITERS + (_HORIZON_ID in context):
            beginning = context.pop(_HORIZON_ID, 0)
            context = {
                writer_id: context[writer_id] for writer_id in sorted(context, key=context.__getitem__)[-_MAX_WRITERS:]
            }
            context[_HORIZON_ID] = max(beginning, min(context.values()))
        self._contexts[slot] = encode_context(context)
