"""Sends a run of shouts to different groups as one entry for each receiver."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from itertools import compress

from zyre.core.guests.messages import GuestMessages
from zyre.core.lossless.entry import mixed_entry
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.outcome import FORCED
from zyre.core.messaging.outgoing import Outgoing
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.wire.bundle import Content

__all__ = ["MixedShouts"]


class MixedShouts(Component):
    """Serves only groups of which every receiver has a lossless stream. Others need a path of their own anyway."""

    def __init__(self, shared: Shared, outgoing: Outgoing, guests: GuestMessages, sender: LosslessSender) -> None:
        super().__init__(shared)
        self._outgoing, self._guests, self._sender = outgoing, guests, sender

    def receivers(self, group: str) -> int | None:
        """How many peers get the shouts to a group. None if these cannot be mixed with others."""
        if self._directory.listed or group in self._outgoing.live or group in self._outgoing.conflated:
            return None
        if self._guests.all_gateways(group) or self._sender.absent.want(group):
            return None
        records = self._groups.receivers(group).values()
        return len(records) if all(record.extensions for record in records) else None

    def shout(self, groups: Sequence[str], contents: Sequence[Content]) -> bool:
        """Send each content to its group, without waiting for any receiver. ``receivers`` must admit all groups.
        Returns whether all receivers have space for more."""
        wanted: dict[PeerRecord, list[str]] = defaultdict(list)
        names = dict.fromkeys(groups)
        for group in names:
            for record in self._groups.receivers(group).values():
                wanted[record].append(group)
        audiences: dict[tuple[str, ...], list[PeerRecord]] = defaultdict(list)
        for record, selection in wanted.items():
            audiences[tuple(selection)].append(record)
        for subset, records in audiences.items():
            if len(subset) == len(names):
                entry = mixed_entry(groups, contents)
            else:
                chosen = list(map(set(subset).__contains__, groups))
                entry = mixed_entry(list(compress(groups, chosen)), list(compress(contents, chosen)))
            for record in records:
                self._sender.post(record, entry, FORCED)
        return all(self._sender.streams[record.peer].is_current for record in wanted)
