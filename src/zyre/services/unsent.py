"""Tells the end of a node which messages have not arrived yet. No other part of the end looks into the core."""

from __future__ import annotations

import logging
from math import inf
from typing import Final, NamedTuple

from zyre.core.host import Host
from zyre.core.newest.wire import is_skippable
from zyre.core.node import NodeMachine
from zyre.fates import Fate
from zyre.identity import PeerId
from zyre.services.ending import PEER_TIMEOUT, End, Rest, Steps
from zyre.wire import zre
from zyre.wire.lossless import READING

__all__ = ["refused_whispers", "unsent_messages"]

#: Seconds for which an end waits for a peer that takes none of its best-effort messages.
_BEST_EFFORT_TIMEOUT: Final = 2.0
#: Seconds for which an end waits for a subscriber that is paused or cut off. A usual dropout of Wi-Fi is shorter.
_SUBSCRIBER_TIMEOUT: Final = 20.0
#: A subscriber counts as paused or cut off if nothing has come from it for this many seconds.
_SILENCE: Final = 2.0
#: The head of a large whisper.
_WHISPER: Final = bytes([zre.WHISPER])

_log = logging.getLogger("zyre")


class _Unsent(NamedTuple):
    """What the core has not delivered at one moment."""

    peers: list[PeerId]
    """The peers for which messages wait."""
    chosen: dict[PeerId, str]
    """Those of them that lack a whisper of the program, with their names."""
    owed: list[PeerId]
    """The chosen peers that lack a reliable whisper. The program fails even if these have ended."""
    silent: dict[PeerId, str]
    """The paused or unreachable peers that lack a shout, with their names."""
    amount: int
    """Falls when a message or a piece of one arrives."""
    accepted: int
    """Grows when the program sends a message that must be acknowledged."""
    lost: int
    """Grows when the core gives up such a message."""
    patience: float
    """Seconds for which to wait for subscribers and members that take nothing. What they miss is their loss."""
    is_read: bool
    """Whether a peer takes nothing for now, but says that its program is working through its queue."""


def unsent_messages(host: Host, end: End) -> Steps:
    """Wait until the peers have this node's messages. Only missing whispers make the program fail."""
    if not (host.sending.has_unsent() or host.ask(_has_absent_receivers)):
        return
    now = first = before = _look(host)
    least, moves, gone = inf, 0, dict[PeerId, str]()
    is_moving = host.new_overtime()
    try:
        while True:
            now = _look(host)
            # The core forgets the name of a peer that is gone.
            now.chosen.update({peer: name for peer, name in before.chosen.items() if peer in now.chosen})
            if now.lost > before.lost:
                gone |= {peer: before.chosen[peer] for peer in before.owed if peer not in now.chosen}
            # Count only a new minimum as progress, or a thread that keeps sending would keep the node from ending. But
            # a peer that returns adds all that was kept for it.
            if now.amount < least or before.silent.keys() - now.silent.keys():
                least, moves, is_moving = now.amount, moves + 1, host.new_overtime()
            elif now.accepted <= first.accepted and (now.is_read or is_moving(now.peers, ())):  # such as on a slow link
                moves += 1
            before = now
            patience = PEER_TIMEOUT if now.chosen else now.patience if host.sending.has_unsent() else 0.0
            if now.silent and end.is_orderly:
                patience = _SUBSCRIBER_TIMEOUT
            if not (patience or gone):
                return
            names = ", ".join(sorted((gone | now.chosen).values()))
            yield Rest(names and f"the whispers to {names}", moves, patience)
    finally:
        if now.silent and end.is_orderly:  # these peers cannot learn what they have lost
            names = ", ".join(map(repr, sorted(set(now.silent.values()))))
            _log.warning("%r has ended without reaching %s with its last values", host.machine.name, names)


def refused_whispers(host: Host, end: End) -> Steps:
    """Make the program fail if a peer has refused one of its whispers."""
    while True:
        names = ", ".join(host.ask(lambda machine: sorted(machine.lossless.refusers.values())))
        yield Rest(names and f"the whispers that are too large for the limits of {names}", None, 0.0)


def _look(host: Host) -> _Unsent:
    with host.calling("stop") as driver:
        driver.ask_for_last_reports()
        machine = driver.machine
        ledger, names = machine.counters.ledger, set(machine.receivers())
        records = [*machine.directory.by_id.values()]
        large = [queue for queue in machine.transfers._queues.values() if queue.queue]
        return _Unsent(
            [record.peer for record in records if record.queue or record.name in names],
            _chosen_receivers(machine),
            machine.lossless.lacking_whispers(only_reliable=True),
            {
                peer: name
                for peer, name in machine.lossless.lacking_shouts().items()
                if (record := machine.directory.by_id.get(peer)) is None or driver.is_silent(record, _SILENCE)
            },
            ledger.fates(records).in_flight + sum(queue.size_bytes - queue.queue[0].acked for queue in large),
            ledger.posted,
            ledger.ends[Fate.LOST] + ledger.ends[Fate.UNKNOWN],
            machine.timing.stall if machine.lossless.receivers() else _BEST_EFFORT_TIMEOUT,
            any(stream.hold.flags & READING for stream in machine.lossless.streams.values() if stream and stream.hold),
        )


def _has_absent_receivers(machine: NodeMachine) -> bool:
    return bool(_chosen_receivers(machine) or machine.lossless.lacking_shouts())


def _chosen_receivers(machine: NodeMachine) -> dict[PeerId, str]:
    """The peers, present or not, that have not acknowledged a whisper of the program, with their names."""
    peers = machine.lossless.lacking_whispers()
    peers += [
        peer
        for peer in machine.transfers.waiting()
        if any(one.head == _WHISPER and is_skippable(one.frames) for one in machine.transfers._queues[peer].queue)
    ]
    known = machine.directory.by_id
    return {peer: known[peer].name if peer in known else peer.short for peer in peers}
