"""Builds the optional frames of a CHANGES message, which let the receiver detect write conflicts.

With them, the receiver can distinguish a value that lost against a concurrent write from one that was seen and then
overwritten. They hold the causal contexts (see ``CausalContexts``), a conflict report (see ``Conflicts``) and, in the
reply to a sync request, the rest of the sender's version vector.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from zyre.errors import DecodeError
from zyre.state.conflicts import Losers
from zyre.state.forwarding import combine
from zyre.state.replica import COUNTER, Replica
from zyre.state.wire import (
    Changes,
    ContextFrame,
    Flag,
    Item,
    Slot,
    decode_version_vector,
    encode_body,
    encode_contexts,
    encode_version_vector,
)

__all__ = ["PendingUpdates", "reply_frames", "sender_vector", "forwarded_frames", "own_frames"]


class PendingUpdates(NamedTuple):
    """The writes of one received message, while they wait to be forwarded to a tree neighbour.

    ``reported`` has the writes that lost a conflict, according to that message. ``superseded`` has the values that
    merging the message has replaced without a conflict.
    """

    changes: Changes
    reported: Losers
    superseded: Sequence[tuple[Slot, Item]]


def own_frames(replica: Replica, changes: Changes) -> tuple[bytes, ...]:
    """Encode new writes of this node."""
    return _frames(changes, ContextFrame(0, 0, replica.contexts.unsent))


def forwarded_frames(replica: Replica, waiting: Sequence[PendingUpdates]) -> tuple[bytes, ...]:
    """Combine several received messages into one for a tree neighbour. The neighbour gets only the last value of each
    key, so the conflict report lists the omitted writes that have lost a conflict."""
    changes = combine((updates.changes for updates in waiting), replica.digest)
    succeeded = dict.fromkeys(one for updates in waiting for one in updates.superseded)
    losers = Losers()
    for updates in waiting:
        losers.update(updates.reported)
    last = dict(changes.sections)
    for name, items in (section for updates in waiting for section in updates.changes.sections):
        for key, item in items.items():
            if (
                item.writer_id != last[name][key].writer_id
                and item.value is not None
                and ((name, key), item) not in succeeded
            ):
                losers.add((name, key), {item.writer_id: item.time})
    report = replica.conflicts.compact_report(losers)
    return _frames(changes, replica.contexts.for_message(changes, succeeded), report)


def reply_frames(replica: Replica, peer_vector: Mapping[int, int], flags: Flag) -> tuple[bytes, ...]:
    """Encode the reply to a sync request: the writes that a member with the version vector ``peer_vector`` lacks."""
    answer = replica.changes_since(peer_vector, flags)
    sent = dict(answer.sections)
    report = replica.conflicts.report(
        loser
        for loser in replica.conflicts
        if loser.writer_id in replica.version_vector
        and (loser.time > peer_vector.get(loser.writer_id, 0) or loser.slot[1] in sent.get(loser.slot[0], ()))
    )
    contexts = replica.contexts.for_message(answer)
    # The receiver uses our version vector only to detect conflicts. Omit it if the reply has only counters, which
    # cannot conflict because each of their items has a single writer.
    if all(name.startswith(COUNTER) for name in sent):
        return _frames(answer, contexts, report)
    # The reply already has the version vector entries of the writers that it names. Add all other entries: the receiver
    # may have got more writes since its request, so we cannot tell which ones it needs to detect conflicts.
    named = {writer.writer_id for writer in answer.writers}
    others = {writer_id: upto for writer_id, upto in replica.version_vector.items() if writer_id not in named}
    return _frames(answer, contexts, report, encode_version_vector(others))


def sender_vector(changes: Changes, frame: bytes) -> Mapping[int, int] | None:
    """Return the version vector of the peer that sent ``changes``, as an argument for ``Replica.merge``.

    Only the reply to a sync request carries the vector. For other messages the result is empty, because they don't need
    one: their causal contexts show which overwritten values the writer had seen. It is None if a reply has no valid
    vector.
    """
    if Flag.ANSWER not in changes.flags:
        return {}
    try:
        return decode_version_vector(frame) | {writer.writer_id: writer.upto for writer in changes.writers}
    except DecodeError:
        # The sender omits this frame if its reply contains only counters.
        return None


def _frames(changes: Changes, contexts: ContextFrame, *further: bytes) -> tuple[bytes, ...]:
    frames = [encode_body(changes), encode_contexts(contexts, changes), *further]
    while not frames[-1]:
        frames.pop()
    return tuple(frames)
