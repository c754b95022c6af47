"""Roll call: asks peers for the members of a group, so that a new node knows which members it has yet to discover.

A reply does not make this node connect to anything. That is left to discovery, which obeys the node's own limits on
interfaces and scope.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from zyre.core.membership.turned_away import may_meet
from zyre.core.own_addresses import is_loopback
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.identity import PeerId
from zyre.support.default_names import without_host
from zyre.wire.discovery.introductions import MAX_ROLL_MEMBERS, ROLL, ROLL_CALL, Member, Roll, RollCall
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["RollCalls"]

#: Number of peers to ask. One would not be enough, because it may be stalled.
_PEERS_TO_ASK: Final = 2
#: Maximum number of stored replies. This is enough for a program that waits for a hundred groups at once.
_MAX_REPLIES: Final = 256
#: Names and hosts in a reply are cut to this many characters. At up to four bytes each, they fit into a 255-byte
#: string.
_MAX_TEXT_CHARS: Final = 63


class RollCalls(Part):
    """Asks peers for the members of groups, and replies to their queries. The group "" stands for all peers."""

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        self.count = 0
        """Number of replies received so far. Callers use it to tell new replies from old ones."""
        self._replies: dict[tuple[PeerId, str], tuple[int, list[Member]]] = {}
        """The last reply for each pair of peer and group: the value of ``count`` on its arrival (0 if none has
        arrived), and the members."""

    def handlers(self) -> Mapping[int, Handler]:
        return {ROLL_CALL: self._on_call, ROLL: self._on_roll}

    def witnesses(self, group: str = "", only_admitted: bool = False) -> list[PeerId]:
        """Choose the peers to ask for the members of a group: those that have been running longest. They must be
        allowed to know its name and, with ``only_admitted``, be admitted to it.

        Members of a large cluster are not asked, because its membership table already has all members.
        """
        able = (one for one in self._directory.ready() if one.extensions and one.overlay is None)
        able = (one for one in able if not self._views.hides(one, group))
        able = (one for one in able if not only_admitted or self._directory.trust.admits(one, "group", group))
        return [one.peer for one in sorted(able, key=lambda one: one.incarnation)[:_PEERS_TO_ASK]]

    def ask(self, group: str, only_admitted: bool = False) -> None:
        """Ask the chosen peers for the members of a group. Their earlier replies stay valid until new ones arrive."""
        for peer in self.witnesses(group, only_admitted):
            self._replies[peer, group] = self._replies.pop((peer, group), (0, []))
            self._delivery.send(self._directory.by_id[peer], ROLL_CALL, encode_extension(RollCall(group)))
        while len(self._replies) > _MAX_REPLIES:
            del self._replies[next(iter(self._replies))]

    def undiscovered(self, witness: PeerId, group: str, since: int) -> list[Member] | None:
        """Return the members of a group that the peer ``witness`` has listed, and that this node can discover but is
        not connected to yet.

        To ignore old replies, pass an earlier value of the reply counter ``count`` as ``since``. Returns None if the
        peer has not replied since then, or if this node has not started.
        """
        count, members = self._replies.get((witness, group), (0, []))
        if count <= since or (locality := self._own_hello.locality) is None:
            return None
        absent = (one for one in members if self._directory.state_of(PeerId.parse(one.uuid)) is not READY)
        return [one for one in absent if locality.has_neighbour(one.host) and locality.admits(one.host)]

    def _on_roll(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        group, members = decode_extension(Roll, frames[1])
        if (record.peer, group) in self._replies:
            self.count += 1
            self._replies[record.peer, group] = self.count, members

    def _on_call(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        group = decode_extension(RollCall, frames[1]).group
        if not record.extensions:
            return
        peers = (one for one in self._directory.ready() if one is not record and may_meet(one, record))
        # A paired peer may hide its membership from strangers. So unless the group is known to be public, a stranger is
        # told all paired peers, and cannot use roll calls to test its guesses at names.
        is_exact = group in self._views.of(record).groups or self._directory.trust.admits(record, "group", group)
        others = (
            one
            for one in peers
            if not group or self._groups.reaches(one, group) or (not is_exact and (one.paired or one.paired_for))
        )
        shown = str if self._directory.trust.admits(record) else without_host
        members = [
            Member(one.peer.octets, shown(one.name)[:_MAX_TEXT_CHARS], host[:_MAX_TEXT_CHARS])
            for one in others
            if (host := self._host_of(one, record))
        ]
        self._delivery.send(record, ROLL, encode_extension(Roll(group, members[:MAX_ROLL_MEMBERS])))

    def _host_of(self, member: PeerRecord, asker: PeerRecord) -> str:
        """Return the address at which the peer ``asker`` can reach the peer ``member``.

        The result is empty if either of them is behind a circuit, or if they are in different networks of this
        computer.
        """
        if member.circuit is not None or asker.circuit is not None or not member.endpoint.is_tcp:
            return ""
        if is_loopback(asker.endpoint.host):
            return member.endpoint.host
        host = self._directory.portable_endpoint(member).host
        toward = self._own_hello.address_toward
        return host if not is_loopback(host) and toward(host) == toward(asker.endpoint.host) else ""
