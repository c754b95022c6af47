"""Live groups: the sender conflates its shouts for every member, so each member gets only the newest one, such as the
latest frame of a camera.

If a shout would occupy the link for more than 50 ms beyond the latency, it is sent in small pieces, so that other
messages can go between them. The first shout is sent in the usual way, because the link has not been measured yet. So
are all shouts to readers that send no acknowledgements.

A reader that sends no acknowledgements, such as libzyre, gets at most one shout per round trip (see ``pings``). If the
last shout to such a reader is lost, it is not retransmitted. If a group has several bridges, or its shouts are relayed
in a large cluster, shouts are skipped only when a queue is full.

The live groups of one sender take turns on a link. Separate senders cannot coordinate like that, so if they overload a
link together, some shouts arrive later.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from zyre.core.admission.kept_values import may_get_kept
from zyre.core.newest.sender import NewestSender
from zyre.core.part import Component, Shared
from zyre.core.peers.groups import Departure
from zyre.core.peers.reach import Reach
from zyre.wire.bundle import Content

__all__ = ["LiveGroups"]


@dataclass(slots=True)
class LastShout:
    content: Content | None = None
    networks: set[str] = field(default_factory=set)


class LiveGroups(Component):
    """Tracks the members of this node's live groups. For groups with ``keep_last``, it stores the last shout and sends
    it to members that join later (a last-value cache, like a retained message in MQTT)."""

    def __init__(self, shared: Shared, reach: Reach, sender: NewestSender) -> None:
        super().__init__(shared)
        self._reach = reach
        self._sender = sender
        self._last: dict[str, LastShout] = {}

    def add(self, group: str, *, keep_last: bool) -> None:
        self._groups.live.add(group)
        if keep_last:
            self._last.setdefault(group, LastShout())

    def note_shout(self, group: str, content: Content) -> None:
        if group in self._last:
            # Store copies of the frames for members that join later. An original frame may be a view of shared memory,
            # which is meant only for the current members.
            self._last[group].content = tuple(map(bytes, content))
            self._last[group].networks = self._own_hello.networks

    def follow(self) -> None:
        """React to the membership changes in ``Groups.changes``: end the flows to members that have left, and send the
        last shout to new members."""
        for change in tuple(self._groups.changes):
            group, peer = change.group, change.peer
            if peer is None or group not in self._groups.live:
                continue
            if isinstance(change, Departure):
                self._sender.on_leave(peer, group)
            elif group in self._last and (content := self._last[group].content) is not None:
                record = self._reach.receiver(peer)
                if record is None or not self._groups.reaches(record, group):
                    continue
                if may_get_kept(record, self._last[group].networks, self._own_hello, self._directory.trust):
                    self._sender.send_last_shout(peer, group, content)
