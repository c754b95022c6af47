"""Finds the receivers of the application's whispers and shouts."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Final, TypeAlias

from zyre.core.guests.messages import GuestMessages
from zyre.core.lossless.entry import Entry, message_entry
from zyre.core.lossless.sender import LosslessSender
from zyre.core.messaging.outcome import BATCHED, BEST_EFFORT, Care, Outcome
from zyre.core.newest.live import LiveGroups
from zyre.core.newest.sender import NewestSender
from zyre.core.newest.wire import is_skippable
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.reach import Reach
from zyre.core.peers.sequence import LOWEST_MODULUS
from zyre.core.states import READY
from zyre.identity import PeerId
from zyre.wire import zre
from zyre.wire.bundle import Content
from zyre.wire.zre import pack_sequence

__all__ = ["Outgoing", "RelayShouts", "ShoutToConnected"]

#: Sends shouts to the connected members of a group. Returns how many get them, and the members with full queues.
ShoutToConnected: TypeAlias = Callable[[str, Sequence[Content]], tuple[int, list[PeerId]]]
#: A function that sends shouts to all members of a group. It calls its third argument for the connected members, and
#: relays the shouts to the others through the cluster; see ``overlay.multicast``.
RelayShouts: TypeAlias = Callable[[str, Sequence[Content], ShoutToConnected], tuple[int, list[PeerId]]]

#: The header of a WHISPER without its sequence number.
_WHISPER: Final = zre.pack_beginning(zre.WHISPER)
#: Copied into this module, because an enum lookup would add measurable time to every message.
_SENT: Final = Outcome.SENT


class Outgoing(Component):
    """Sends best-effort and lossless messages to a peer or a group."""

    __slots__ = (
        "_guest_followers", "_guest_groups", "_guests", "_newest", "_reach", "relay", "live", "live_groups",
        "conflated", "_lossless"
    )  # fmt: skip

    def __init__(
        self,
        shared: Shared,
        reach: Reach,
        relay: RelayShouts,
        guests: GuestMessages,
        newest: NewestSender,
        lossless: LosslessSender,
    ) -> None:
        super().__init__(shared)
        self._reach = reach
        self.relay = relay
        self._guests = guests
        self._guest_groups, self._guest_followers = guests.by_group, guests.followers
        self._newest = newest
        self._lossless = lossless
        self.conflated = newest.conflated
        """The flows to readers that want only the newest message (conflation), by group. The key "" stands for
        whispers."""
        self.live = shared.groups.live
        self.live_groups = LiveGroups(shared, reach, newest)

    @property
    def large(self) -> int:
        """Size in bytes above which a message is sent in pieces. Such a message must not go into a bundle, where it
        could overtake earlier large messages."""
        return self._delivery.large

    def whisper(self, peer: PeerId, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not READY:
            record = self._reach.receiver(peer)
            if record is None:
                if care is BATCHED and self._lossless.post_to_absent(peer, message_entry("", content)):
                    return Outcome.SENT
                self._delivery.losses.skip_listed(peer, 1)
                return self._guests.whisper(peer, content, care)
        if self.conflated and self._newest.takes(peer, "", (content,)):
            return Outcome.SENT
        if care and record.extensions:
            return self._lossless.post(record, message_entry("", content), care)
        return self._delivery.offer(record, zre.WHISPER, b"", content)

    def tell(self, peers: Sequence[PeerId], content: tuple[bytes, ...]) -> tuple[int, list[PeerId]]:
        """Send one message of a service to several peers. Returns how many of them are connected, and those with full
        queues."""
        receiver = self._reach.receiver
        records = [record for peer in peers if (record := receiver(peer)) is not None]
        for peer in peers if len(records) < len(peers) else ():
            self._delivery.losses.skip_listed(peer, 1)
        return len(records), self._delivery.offer_to_all(records, zre.WHISPER, b"", content)[1]

    def number_whisper(self, peer: PeerId, content: tuple[bytes, ...]) -> tuple[int, tuple[bytes, ...]] | None:
        """Fast path for a whisper with one frame, or with two small frames like a request. It takes half the time of
        ``whisper``.

        Gives the message its sequence number, and returns the link and the frames for the caller to send. If the
        message may have to be queued, be fragmented or trigger a report request, this does nothing and returns None.
        The caller must then use ``whisper``.
        """
        record = self._directory.by_id.get(peer)
        if record is None or record.state is not READY or record.blocked or record.congested or record.queue:
            return None
        counters, sequence = record.counters_if_any, record.sent + 1
        if counters is None or not counters.offered or sequence >= LOWEST_MODULUS or len(content) not in (1, 2):
            return None
        if self.conflated and peer in self.conflated.get("", ()):
            return None
        frame = content[0]
        if len(content) == 2:
            if len(frame) + len(content[1]) > self._delivery.small:
                return None
        elif len(frame) > self._delivery.small:
            if (
                record.direct is None
                or not record.direct.sends
                or record.direct.shares
                or len(frame) > self._delivery.large
            ):
                return None
            if (congestion := record.congestion_window) is not None:
                if congestion.sent + len(frame) >= congestion.next_check_bytes:
                    return None
                congestion.sent += len(frame)
            counters.sent_bytes += len(
                frame
            )  # no limit to check here: direct connections limit their unconfirmed bytes
        counters.offered += 1
        record.sent = sequence
        self._counters.sent += 1
        return record.link, (_WHISPER + pack_sequence(sequence), *content)

    def shout(self, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> tuple[int, tuple[PeerId, ...]]:
        """Send a message to all members of a group. Returns the number of receivers, and the peers with full queues.
        Some members are guests, which have no node of their own. The nodes that represent them get the message for
        them."""
        if group in self.live and is_skippable(content):
            return self._shout_live(group, content), ()
        if care and not (self._directory.listed or self._directory.has_relayed):
            sent, blocked = self._shout_lossless(group, content, care)
        else:
            sent, blocked = self.relay(group, (content,), self._shout_to_connected)
        if group in self._guest_groups or self._guest_followers:
            guests, behind = self._guests.shout(group, content, care)
            return sent + guests, (*blocked, *behind)
        return sent, tuple(blocked)

    def care_for_shouts(self, care: Care) -> Care:
        """Shouts in a large cluster get no numbers, because a stream would need a connection to every member."""
        return BEST_EFFORT if self._directory.listed or self._directory.has_relayed else care

    def _shout_lossless(self, group: str, content: tuple[bytes, ...], care: Care) -> tuple[int, list[PeerId]]:
        entry, members = message_entry(group, content), self._groups.receivers(group, (content,)).values()
        sent, blocked = self.post_to_members(entry, (content,), members, care)
        if plain := [record for record in members if not record.extensions]:
            if group in self.conflated:
                sent += len(plain)
                plain = [record for record in plain if not self._newest.takes(record.peer, group, (content,))]
                sent -= len(plain)
            reached, full = self._delivery.offer_to_all(plain, zre.SHOUT, entry.fields, content)
            return sent + reached, blocked + full
        return sent, blocked

    def post_to_members(
        self, entry: Entry, contents: Sequence[Content], members: Iterable[PeerRecord], care: Care
    ) -> tuple[int, list[PeerId]]:
        """Send lossless shouts to those of the members that have extensions, and keep them for absent ones. Returns
        how many present members get them, and those for which the caller must wait."""
        group, post, sent, blocked = entry.group, self._lossless.post, 0, []
        for record in members:
            if not record.extensions:
                continue
            is_conflated = group in self.conflated and self._newest.takes(record.peer, group, contents)
            if is_conflated or post(record, entry, care) is _SENT:
                sent += 1
            else:
                blocked.append(record.peer)
        if self._lossless.absent.peers and self._lossless.absent.want(group):
            self._lossless.absent.add(entry)
        return sent, blocked

    def _shout_live(self, group: str, content: tuple[bytes, ...]) -> int:
        self.live_groups.note_shout(group, content)
        sent, _ = self.relay(group, (content,), self._hold_for_connected)
        for gateway in self._guests.all_gateways(group):
            if gateway in self._groups.receivers(group) or self._shout_live_to_guests(gateway, group, content):
                sent += self._guests.count_at(gateway, group)
        return sent

    def _hold_for_connected(self, group: str, contents: Sequence[Content]) -> tuple[int, list[PeerId]]:
        return sum(self._newest.takes(peer, group, contents) for peer in self._groups.receivers(group)), []

    def _shout_live_to_guests(self, gateway: PeerId, group: str, content: tuple[bytes, ...]) -> bool:
        if self._guests.may_delay(gateway, group):
            return self._newest.takes(gateway, group, (content,))
        outcome = self._guests.shout_to(gateway, group, content)
        if outcome is Outcome.BLOCKED:
            self._delivery.drop(self._directory.by_id[gateway], 1)
        return outcome is Outcome.SENT

    def members(self, group: str) -> Iterable[PeerRecord]:
        """The connected members and followers of a group."""
        return self._groups.receivers(group).values()

    def _shout_to_connected(self, group: str, contents: Sequence[Content]) -> tuple[int, list[PeerId]]:
        members = self._groups.receivers(group, contents).values()
        if group not in self.conflated:
            return self._delivery.offer_to_all(members, zre.SHOUT, zre.encode_shout(group), contents[0])
        others = [record for record in members if not self._newest.takes(record.peer, group, contents)]
        sent, blocked = self._delivery.offer_to_all(others, zre.SHOUT, zre.encode_shout(group), contents[0])
        return sent + len(members) - len(others), blocked

    def shout_to(self, peer: PeerId, group: str, content: tuple[bytes, ...], care: Care = BEST_EFFORT) -> Outcome:
        """Send a shout to one member of the group, after ``shout`` has reported that the member's queue is full."""
        record, care_for_guests, care = self._reach.receiver(peer), care, self.care_for_shouts(care)
        may_keep = record is None and care and not self._guests.is_for_guests(peer, group)
        if may_keep and self._lossless.post_to_absent(peer, message_entry(group, content)):
            return Outcome.SENT
        if record is None or not self._groups.reaches(record, group, (content,)):
            self._delivery.losses.skip_listed(peer, 1)
            return self._guests.shout_to(peer, group, content, care_for_guests)
        if self._newest.takes(peer, group, (content,)):
            return Outcome.SENT
        if care and record.extensions:
            return self._lossless.post(record, message_entry(group, content), care)
        return self._delivery.offer(record, zre.SHOUT, zre.encode_shout(group), content)

    def is_numbered(self, peer: PeerId, group: str, care: Care) -> bool:
        """Whether messages to a peer go into its lossless stream."""
        record = self._directory.by_id.get(peer)
        if record is None or (group and not self._groups.reaches(record, group)):
            return self._guests.is_numbered(peer, group, care)
        return bool(record.extensions and (self.care_for_shouts(care) if group else care))

    def start_dropping(self, peer: PeerId) -> None:
        """Begin to drop the messages to a peer (load shedding). Called when the peer's queue has been full for longer
        than ``Timing.send_patience``. The dropping ends when the connection accepts messages again."""
        record = self._directory.by_id.get(peer) or self._guests.gateway_of(peer)
        if record is not None and (record.blocked or record.congested or record.queue):
            record.is_dropping = True
        elif record is not None:
            record.is_dropping_large = True
