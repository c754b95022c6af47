"""Relayed shouts in a cluster with a certificate authority, where certificates may restrict a member's groups.

The I/O layer has already verified the signature of each copy. A neighbour that may not join the shout's group gets a
*blank* copy, which has the shout's number but not its content. That neighbour cannot forward the content, so the tree
alone would not reach everyone. The members that may join the group therefore also form two rings of their own, and
forward the group's shouts to their neighbours in these rings, the *carriers*.

While such a group has shouts, each permitted member needs about four extra connections. Groups with the same permitted
members share them. If only a few members are excluded, most carriers are ordinary neighbours anyway.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from zyre.core.messaging.gaps import Gaps
from zyre.core.messaging.outgoing import ShoutToConnected
from zyre.core.overlay.copies import decode_copy
from zyre.core.overlay.entry import entries_of
from zyre.core.overlay.members import Members
from zyre.core.overlay.multicast import Relay
from zyre.core.overlay.rings import Rings
from zyre.core.overlay.signed_table import SignedTable
from zyre.core.overlay.stream import Stream, stream_of
from zyre.core.overlay.upkeep import Upkeep
from zyre.core.part import Shared
from zyre.core.peers.groups import permits
from zyre.core.peers.overlay_link import Link
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.bundle import Content
from zyre.wire.relay import Relayed
from zyre.wire.security.signed_roster import SALT_SIZE, SignedCopy, digest_of

__all__ = ["SignedRelay"]

#: Number of rings of carriers. With a single ring, a shout would need N/2 hops to reach all N members.
_CARRIER_RINGS: Final = 2
#: Number of groups for which the carriers are cached.
_MAX_CACHED_GROUPS: Final = 256
#: Maximum number of copies that are queued while a connection to a carrier opens. The carrier has to fetch any others.
_MAX_WAITING_COPIES: Final = 256


@lru_cache(maxsize=1024)
def _may_read(permitted: tuple[str, ...] | None, group: str) -> bool:
    """Whether a member with the ``permitted`` group patterns may read a copy.

    A copy without a group contains no shout, only message counts (totals), so every member may read it.
    """
    return permitted is None or not group or permits(permitted, group)


class SignedRelay(Relay):
    _table: SignedTable

    def __init__(self, shared: Shared, members: Members, upkeep: Upkeep, gaps: Gaps) -> None:
        super().__init__(shared, members, upkeep, gaps)
        self._own = shared.profile.identity
        self._carriers: dict[str, tuple[PeerId, ...]] = {}
        self._carriers_for = 0, 0
        """The table's digest and the number of avoided members when ``_carriers`` was filled. If either changes, the
        carriers are chosen again."""
        self._waiting: dict[PeerId, list[tuple[Stream, int]]] = {}
        """For each carrier that has not completed its handshake: the copies to send afterwards, by stream and
        number."""

    def _is_reader(self, group: str) -> bool:
        owner = self._exchange.own_entry().owner
        return owner is not None and _may_read(owner.groups, group)

    # -- this node's shouts --------------------------------------------------------------------------------------

    def shout(self, group: str, contents: Sequence[Content], serve: ShoutToConnected) -> tuple[int, list[PeerId]]:
        if (self._directory.listed or self._connections.links) and not self._is_reader(group):
            # This node may not shout to the group, so don't relay. The connected members will report the refusal.
            return serve(group, contents)
        return super().shout(group, contents, serve)

    def _encode(self, copy: Relayed) -> bytes:
        # Always attach this node's entry, because receivers need the certificate in it to verify the signature.
        copy = copy._replace(entry=self._exchange.own_entry().octets)
        salt = bytes(SALT_SIZE) if self._table.signer is None else self._table.signer.new_salt()
        unsigned = SignedCopy(copy, salt, digest_of(copy, salt))
        return unsigned._replace(signature=self._table.sign(unsigned.signed)).encode()

    # -- copies --------------------------------------------------------------------------------------------------

    def _take(self, stream: Stream, fields: bytes, now: float) -> bool:
        signed = SignedCopy.decode(fields)
        copy = signed.copy
        (entry,) = entries_of((copy.entry,), self._table.extensions)
        signer, owners = entry.owner, self._directory.owners
        if signer is None or copy.stream != stream_of(entry.peer, entry.incarnation):
            raise DecodeError("a relayed shout lacks the entry of its sender")
        if not _may_read(signer.groups, copy.group):
            raise DecodeError("a relayed shout is for a group that its sender may not join")
        if entry.peer not in owners:
            self._exchange.spread(self._table.merge([entry]), now)
        if entry.peer not in owners or owners[entry.peer].name != signer.name:
            return False
        self._prove(stream, signed)
        if signed.salt or not self._is_reader(copy.group):
            return True
        if not stream.next <= stream.withheld[0] <= copy.number or not stream.withheld[1]:
            stream.withheld = copy.number, copy.group
        # This copy came without its content, through a node that may not read the shout. This node may read it, and
        # gets the content from other permitted members (the carriers). Connect to them now, so that all members open
        # these connections in parallel, and not one after the other as the content travels.
        self._reach_carriers(copy.group)
        return False

    @staticmethod
    def _prove(stream: Stream, signed: SignedCopy) -> None:
        if signed.copy.number >= stream.proven:
            stream.proven, stream.proof = signed.copy.number, signed.blank.encode()

    def _spread(self, stream: Stream, fields: bytes, links: Sequence[Link], source: Link | None) -> None:
        copy, links = decode_copy(fields), list(links)
        if source is None:
            self._prove(stream, SignedCopy.decode(fields))
        for link in self._reach_carriers(copy.group) if self._is_reader(copy.group) else ():
            if link.record.awaits_hello or link.token:
                if len(waiting := self._waiting.setdefault(link.record.peer, [])) < _MAX_WAITING_COPIES:
                    waiting.append((stream, copy.number))
            elif link not in links:
                links.append(link)
        self._forward(fields, links, source)

    def _forward(self, fields: bytes, links: Sequence[Link], source: Link | None) -> None:
        """Send a copy, but only a blank one to the peers that may not read it.

        All copies are sent through this method, including the replies to FETCH, so no path bypasses the check.
        """
        group = decode_copy(fields).group
        excluded = [link for link in links if not _may_read(link.record.permitted, group)]
        super()._forward(fields, [link for link in links if link not in excluded], source)
        if excluded:
            super()._forward(SignedCopy.decode(fields).blank.encode(), excluded, source)

    # -- carriers ------------------------------------------------------------------------------------------------

    def _reach_carriers(self, group: str) -> list[Link]:
        """Connect to the carriers for a group, and keep the connections for a while."""
        state = self._table.digest, len(self._table.avoided)
        if state != self._carriers_for or len(self._carriers) >= _MAX_CACHED_GROUPS:
            self._carriers, self._carriers_for = {}, state
        if group not in self._carriers:
            self._carriers[group] = self._choose_carriers(group)
        records = map(self._opening.receiver, self._carriers[group])
        links = [record.overlay for record in records if record is not None and record.overlay is not None]
        for link in links:
            link.used_at = self._connections.now
        return links

    def _choose_carriers(self, group: str) -> tuple[PeerId, ...]:
        members = list(self._table.living())
        readers = [entry for entry in members if entry.owner is not None and _may_read(entry.owner.groups, group)]
        if len(readers) == len(members):
            return ()
        rings = Rings(self._own)
        rings.add(readers)
        rings.update(())
        return tuple(dict.fromkeys(rings.neighbours(_CARRIER_RINGS)))

    def hold_until_reached(self, link: Link, now: float) -> None:
        self._send_waiting(link)
        super().hold_until_reached(link, now)

    def _send_waiting(self, link: Link) -> None:
        for stream, number in self._waiting.pop(link.record.peer, ()):
            if number in stream.copies:
                self._forward(stream.copies[number][1], (link,), None)

    def poll(self, now: float) -> None:
        for peer in list(self._waiting):
            if (link := self._connections.links.get(peer)) is None:
                del self._waiting[peer]
            elif not (link.record.awaits_hello or link.token):
                self._send_waiting(link)
        super().poll(now)

    # -- missing copies ------------------------------------------------------------------------------------------

    def _supplier(self, stream: Stream, attempts: int) -> Link | None:
        number, group = stream.withheld
        if not group or number < stream.next:
            return super()._supplier(stream, attempts)
        links = dict.fromkeys((*self._reach_carriers(group), *self._connections.active))
        able = [one for one in links if _may_read(one.record.permitted, group) and not one.record.awaits_hello]
        return able[attempts % len(able)] if able else None

    def _highest(self, stream: Stream) -> int:
        """The highest shout number that the sender itself has confirmed. Higher numbers are not believed, because a
        neighbour could invent one to make this node skip future shouts."""
        return stream.proven
