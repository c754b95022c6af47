"""The replication protocol for all shared states of a node, as a state machine without I/O, threads or a clock of its
own."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from hashlib import blake2b

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.machine import Frames
from zyre.services.tree.machine import SharedMachine
from zyre.state.group_sync import GroupSync
from zyre.state.replica import Replica, timestamp
from zyre.state.wire import Changes, decode
from zyre.state.wrong_clocks import MAX_FUTURE_MICROSECONDS, SECOND, clocks_differ, has_future_writes, is_consistent
from zyre.wire.services import STATE

__all__ = ["StateMachine"]


class StateMachine(SharedMachine[GroupSync]):
    """All shared states of the node ``own``. ``clock`` returns the cluster's time in seconds. ``writer_id`` identifies
    the writes of this run of the node."""

    service = STATE
    kind = "state"
    sends_bursts = True

    def __init__(self, own: PeerId, name: str, writer_id: int, clock: Callable[[], float]) -> None:
        super().__init__()
        self.wrong_clocks: dict[PeerId, float] = {}
        """Peers with wrong clocks, and the seconds by which each clock is ahead of this node's clock. Messages of these
        peers are ignored."""
        self._own, self._name = own, name
        self._writer_id = writer_id
        self._clock = clock

    # -- the program's side ------------------------------------------------------------------------------------------

    def open(self, group: str, now: float) -> GroupSync:
        """Return the state of a group, which this node has joined."""
        sync = self.groups.get(group)
        if sync is None:
            send = partial(self.send_within, group)
            sync = GroupSync(
                group, self._own, Replica(self._writer_id, self._name), send, self._time, now, self.transit
            )
            self.add(group, sync, now)
        return sync

    def close(self, group: str, now: float) -> None:
        """Stop replicating a group's state, and switch to a new writer id, as after a restart.

        Members never send a node the writes that carry its current writer id. If we kept the id and opened the state
        again, we would not get our own earlier writes back.
        """
        self.groups[group].close(now)
        self.remove(group, now)
        self._writer_id = _next_writer_id(self._writer_id, "closed")

    def flush(self, name: str, now: float) -> None:
        self.groups[name].flush(now)

    def _time(self) -> int:
        """Return the cluster's time in microseconds."""
        return timestamp(round(self._clock() * SECOND))

    def _correct_future_writes(self, sync: GroupSync, time: int) -> None:
        """Reset timestamps that lie in the future to the current time. They come from writes that were made while the
        clock was ahead, and they would win against all new writes of other members."""
        replica = sync.replica
        if replica.latest > time + MAX_FUTURE_MICROSECONDS:
            replica.reset_future_writes(_next_writer_id(replica.writer_id, time), time, MAX_FUTURE_MICROSECONDS)
            # ``sync.stored`` lists the writes that we loaded from the store, by their writer ids. The corrected items
            # have a new writer id, so that list no longer applies.
            sync.stored.clear()

    # -- the node's side ---------------------------------------------------------------------------------------------

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Forget a peer that has left."""
        super().peer_exited(peer, now)
        self.wrong_clocks.pop(peer, None)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a message of another member."""
        if self.receive_common(peer, frames, now):
            return
        try:
            head, body = decode(frames)
        except DecodeError as error:
            self.refuse(peer, error)
            return
        sync = self.groups.get(head.group)
        if sync is None or head.group not in self.peers.get(peer, ()) or not self.accepts(head.group, peer, now):
            return
        time = self._time()
        is_wrong = clocks_differ(head.time, time)
        # Timestamps that we wrote with a wrong clock can be corrected only once our clock is right. So correct them
        # only if the peer's clock agrees with ours.
        if not is_wrong:
            self._correct_future_writes(sync, time)
            sync.correct_past_writes(time, now)
        if is_wrong or has_future_writes(body, time):
            self.wrong_clocks[peer] = (head.time - time) / SECOND
            sync.refuse(peer, now)
            return
        self.wrong_clocks.pop(peer, None)
        if isinstance(body, Changes) and not is_consistent(body):
            self.refuse(peer, "a write is later than all writes of its writer")
            return
        sync.receive(peer, body, head, now, frames[2:])


def _next_writer_id(writer_id: int, reason: object) -> int:
    """Derive a new writer id from the current one; see ``Replica.writer_id``."""
    return int.from_bytes(blake2b(f"{writer_id} {reason}".encode(), digest_size=8).digest())
