"""The state machine for all event logs of a node. There is one log for each group, and each event or message goes to
the log of its group."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.eventlog.agreed.replica import AgreedReplica
from zyre.eventlog.agreed.wire import OFFER, OFFER_FIELDS
from zyre.eventlog.history import History
from zyre.eventlog.replica import Replica
from zyre.eventlog.wire import Batch, StreamKey, decode_age, encode_closed, open_message
from zyre.identity import PeerId
from zyre.services.machine import Frames
from zyre.services.tree.machine import SharedMachine
from zyre.wire.fields import Cursor
from zyre.wire.services import EVENTLOG

__all__ = ["LogMachine"]


class LogMachine(SharedMachine[Replica | AgreedReplica]):
    """All event logs of one node. ``own`` has the node's identity and the writer id of its current run. ``clock``
    returns the cluster's time."""

    service = EVENTLOG
    kind = "log"

    def __init__(self, own: StreamKey, name: str, clock: Callable[[], float]) -> None:
        super().__init__()
        self.flushes: dict[str, Callable[[float], object]] = {}
        """Functions that send the waiting records of a log, by the group of the log. They are called at
        ``flush_at``."""
        self.flush_at = NEVER
        self.own = own
        """Identifies the records of this node in the logs that are opened from now on."""
        self._name = name
        self._clock = clock

    def open(
        self,
        group: str,
        now: float,
        *,
        keep: int,
        size: int,
        age: float,
        restore: Callable[[History], object] = lambda history: None,
        on_added: Callable[[Batch], object] | None = None,
    ) -> Replica:
        """Begin to replicate the log of a group. The callback ``restore`` is called once, to load the records of
        earlier runs into the history. The callback ``on_added`` then gets each new batch of records."""
        replica = Replica(
            group,
            self.own,
            self._name,
            send=partial(self.send_within, group),
            clock=self._clock,
            keep=keep,
            size=size,
            age=age,
            now=now,
            on_added=on_added,
            transit=self.transit,
        )
        restore(replica.history)
        for stream in replica.history.streams.values():
            replica.note_time(stream.time)
        replica.trim(now)
        self.add(group, replica, now)
        return replica

    def exchanges_with(self, name: str, peer: PeerId) -> bool:
        return self.admits(name, peer) and (
            self.circles.admits(name, peer) or isinstance(self.groups.get(name), AgreedReplica)
        )

    def circle_changed(self, name: str, peer: PeerId, group: str, now: float) -> None:
        if not isinstance(replica := self.groups.get(name), Replica):
            return
        if self._trees:
            super().circle_changed(name, peer, group, now)
        elif group in self.peers.get(peer, ()) and self.admits(name, peer):
            replica.leave(peer, now)
            replica.enter(peer, now)

    def flush(self, name: str, now: float) -> None:
        if (flush := self.flushes.pop(name, None)) is not None:
            flush(now)

    def close(self, group: str, now: float = 0.0) -> None:
        """Stop replicating the log of a group, and notify the other members."""
        self.flushes.pop(group, None)
        for peer in self.remove(group, now):
            self.send(peer, encode_closed(group))

    @property
    def next_timeout(self) -> float:
        """The earliest time at which one of the logs has something to do."""
        return min(self.flush_at, super().next_timeout)

    def handle_timeout(self, now: float) -> None:
        """Flush the batches that are due, and run the timers of all logs."""
        if self.flush_at <= now:
            self.flush_at = NEVER
            flushes, self.flushes = self.flushes, {}
            for flush in flushes.values():
                flush(now)
        super().handle_timeout(now)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Pass a message to the log of its group."""
        if self.receive_common(peer, frames, now):
            return
        message = bytes(frames[0])
        try:
            kind, group, start = open_message(message)
            replica = self.groups.get(group)
            if replica is None or not self.accepts(group, peer, now):
                return
            if not isinstance(replica, Replica):
                replica.receive(peer, kind, message, start, now, decode_age(frames))
            elif kind != OFFER:
                replica.receive(peer, kind, message, start, now, decode_age(frames), frames[2:])
            else:
                offer = Cursor(message, start).value(OFFER_FIELDS.form.take)
                # If the peer neither wants to vote nor has met a voter, there may be no agreed log at all.
                if offer.size or offer.choice.is_founded:
                    replica.note_agreed(peer)
        except DecodeError as error:
            self.refuse(peer, error)
