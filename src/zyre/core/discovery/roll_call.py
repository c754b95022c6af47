"""Asks peers for the members of a group, so that a new node knows which of them it has not met yet.

An answer opens no connection. Discovery does that, within the node's own limits on interfaces and scope.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from zyre.core.own_addresses import is_loopback
from zyre.core.part import Handler, Part, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.identity import PeerId
from zyre.wire.discovery.introductions import MOST_MEMBERS, ROLL, ROLL_CALL, Member, Roll, RollCall
from zyre.wire.extensions import decode_extension, encode_extension

__all__ = ["RollCalls"]

_EXTENSION: Final = "roll"
#: Number of peers that are asked, because one may be held up.
_ASKED: Final = 2
#: Number of answers that are kept: enough for a program that waits for a hundred groups at once.
_MOST_ANSWERS: Final = 256
#: Characters of a name or host in an answer, so that it fits into a short string with any characters.
_LONGEST_TEXT: Final = 63


class RollCalls(Part):
    """Asks for the members of groups, and answers such questions. The group "" stands for all peers."""

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        self.count = 0
        """Number of answers that have arrived."""
        self._answers: dict[tuple[PeerId, str], tuple[int, list[Member]]] = {}
        """For each asked peer and group: the ``count`` after its last answer, or 0, and the members."""

    def handlers(self) -> Mapping[int, Handler]:
        return {ROLL_CALL: self._on_call, ROLL: self._on_roll}

    def witnesses(self) -> list[PeerId]:
        """The peers to ask: those that have run longest. In a large cluster, the roster has all members anyway."""
        able = (one for one in self._directory.ready() if _EXTENSION in one.extensions and one.overlay is None)
        return [one.peer for one in sorted(able, key=lambda one: one.incarnation)[:_ASKED]]

    def ask(self, group: str) -> None:
        """Ask the witnesses. Their earlier answers count until the new ones arrive."""
        for peer in self.witnesses():
            self._answers[peer, group] = self._answers.pop((peer, group), (0, []))
            self._delivery.send(self._directory.by_id[peer], ROLL_CALL, encode_extension(RollCall(group)))
        while len(self._answers) > _MOST_ANSWERS:
            del self._answers[next(iter(self._answers))]

    def unmet(self, witness: PeerId, group: str, since: int) -> list[Member] | None:
        """The members that a peer has named, and that this node should meet, but has not. Returns None without an
        answer since ``count`` was ``since``."""
        count, members = self._answers.get((witness, group), (0, []))
        if count <= since or (locality := self._own_hello.locality) is None:
            return None
        absent = (one for one in members if self._directory.state_of(PeerId.parse(one.uuid)) is not READY)
        return [one for one in absent if locality.has_neighbour(one.host) and locality.admits(one.host)]

    def _on_roll(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        group, members = decode_extension(Roll, frames[1])
        if (record.peer, group) in self._answers:
            self.count += 1
            self._answers[record.peer, group] = self.count, members

    def _on_call(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> None:
        group = decode_extension(RollCall, frames[1]).group
        if _EXTENSION not in record.extensions:
            return
        peers = (one for one in self._directory.ready() if one is not record)
        others = (one for one in peers if not group or self._groups.reaches(one, group))
        members = [
            Member(one.peer.octets, one.name[:_LONGEST_TEXT], host[:_LONGEST_TEXT])
            for one in others
            if (host := self._host_of(one, record))
        ]
        self._delivery.send(record, ROLL, encode_extension(Roll(group, members[:MOST_MEMBERS])))

    def _host_of(self, member: PeerRecord, asker: PeerRecord) -> str:
        """The address of a member for the asker. It is empty if the member is in another network of this computer."""
        if member.circuit is not None or asker.circuit is not None or not member.endpoint.is_tcp:
            return ""
        if is_loopback(asker.endpoint.host):
            return member.endpoint.host
        host = self._directory.portable_endpoint(member).host
        toward = self._own_hello.address_toward
        return host if not is_loopback(host) and toward(host) == toward(asker.endpoint.host) else ""
