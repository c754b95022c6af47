"""The rights of guests to retained values, and the search for the publishers of such values.

A retained value travels to a guest as a whisper, but stands for a shout. So every node on its way applies the rules for
shouts to the value's topic.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zyre.core.guests.table import GuestRecord, GuestTable
from zyre.core.peers.directory import Directory
from zyre.core.peers.followers import permits
from zyre.core.peers.groups import Groups
from zyre.core.peers.peer import PeerRecord
from zyre.identity import PeerId
from zyre.wire.guests import OTHER_PROTOCOL_HEADER
from zyre.wire.retained import HEADER, topic_of_value

__all__ = ["far_publishers", "may_pass"]


def may_pass(
    content: Sequence[bytes],
    sender: PeerRecord | GuestRecord,
    receiver: PeerId,
    table: GuestTable,
    groups: Groups,
    directory: Directory,
) -> bool:
    """Whether this node may accept or forward a whisper. False only for a retained value that it would refuse as a
    shout."""
    if (topic := topic_of_value(content)) is None:
        return True
    if groups.excludes(sender, topic) or (isinstance(sender, GuestRecord) and not _is_far_publisher(sender)):
        return False
    target = table.by_id.get(receiver) or directory.by_id.get(receiver)  # None for this node
    if target is not None and table.withholds(target, sender.peer, topic):
        return False
    ends = (end for end in (sender, target) if end is not None)
    nodes = (directory.by_id.get(end.peer.via) if isinstance(end, GuestRecord) else end for end in ends)
    return all(node is None or node.permitted is None or permits(node.permitted, topic) for node in nodes)


def far_publishers(table: GuestTable, peer: PeerId | None) -> list[PeerId]:
    """The nodes of other sites that have retained values. With a ``peer``, only that peer and those behind it."""
    guests: Iterable[GuestRecord]
    if peer is None:
        guests = table.by_id.values()
    else:
        guests = (table.by_id[peer],) if peer in table.by_id else table.of(peer).values()
    return [guest.peer for guest in guests if _is_far_publisher(guest)]


def _is_far_publisher(guest: GuestRecord) -> bool:
    return guest.is_far and HEADER in guest.headers and OTHER_PROTOCOL_HEADER not in guest.headers
