"""Sends files to one or several peers: offers them, and answers the receivers' requests for their content.

If a receiver stays paused for ten seconds, for example because its disk is full, the sender logs a warning. A file that
changes while it is being sent is retried up to three times. If a path given to ``send`` cannot be copied, such as a
pipe or a locked file on Windows, the other files arrive, but the result is ``failed``. If such a path doesn't exist,
nothing is sent.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from zyre.errors import CallError, NodeStopped, NoSuchService, NotPaired, RequestTimeout
from zyre.files.admission import only_for_paired
from zyre.files.checksums import checksum, digest, without_zeros
from zyre.files.own_node import OwnNode
from zyre.files.pieces import PIECE, Digests, Pieces
from zyre.files.source import MAX_RESCANS, Source
from zyre.files.swarm import Swarm
from zyre.files.values import RECEIVES_NO_FILES, Tracked
from zyre.files.wire import CHANGED, ENDED, PAGE, Message, encode_entries, encode_news, encode_share
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.services.trust import pairing_advice
from zyre.support.folders.changes import Changed
from zyre.support.refusal_log import computer_of
from zyre.support.signals import ShieldedLock

__all__ = ["Outgoing"]

#: Seconds between two checks whether a disconnected receiver has returned.
_RECEIVER_POLL_INTERVAL: Final = 0.5
#: If a receiver stays away for this time in seconds, the transfer to it fails.
_RECEIVER_TIMEOUT: Final = 3600.0
#: If a receiver sends no request for this many seconds after a failed offer or a disconnection, the offer is
#: retransmitted. It may have been lost, or the receiver may have restarted and forgotten it.
_OFFER_RETRY_DELAY: Final = 3.0
#: Timeout in seconds for the confirmation that an offer has arrived. The receiver's decision about the offer may take
#: longer.
_OFFER_TIMEOUT: Final = 2.0
#: A node loads its code for file transfers only when it is needed. Before an offer, the sender asks the receiver to
#: load it, and waits up to this many seconds for the confirmation.
_LOAD_TIMEOUT: Final = 1.0
#: After this many unacknowledged offers, the sender concludes that the peer's program does not receive files. The
#: second limit is for peers that may be other ZRE implementations, which never reply.
_MAX_OFFERS: Final = 5
_MAX_OFFERS_TO_OTHERS: Final = 2
#: Seconds for which ``cancel`` waits until the receivers know that the transfer was cancelled.
_CANCEL_TIMEOUT: Final = 1.0
#: Maximum number of digests in one reply to the request ``news``. Such a reply has 40 KiB.
_MAX_DIGESTS_IN_REPLY: Final = 1000
#: Maximum number of file names in an offer. The receiver shows them to its user.
_MAX_NAMES_IN_OFFER: Final = 8
_STOPPED: Final = "this node was stopped"
_CANCELLED: Final = "cancelled by the sender"
#: States of a receiver that still needs something from this node.
_UNFINISHED: Final = ("running", "paused", "waiting")


@dataclass(slots=True)
class _Receiver:
    """One receiver of the files. A receiver that was restarted has a new identity, and is recognized by its name."""

    peer: PeerId
    name: str
    size: int
    """Total size in bytes of the files in the list that this receiver uses, which is identified by ``list_number``."""
    list_number: int = 0
    have: int = 0
    status: str = "waiting"
    why: str = ""
    seen: float = 0.0
    """Time when the receiver was last connected."""
    understands: bool = False
    """Whether its node is known to understand offers of files."""
    ignores_offers: bool = False
    """Whether its program has ignored the offer so far, so that it probably receives no files."""
    wants_pairing: bool = False
    """Whether its node has refused the offer unread, because it is not paired with this one."""
    last_request_at: float = 0.0
    """Time of the receiver's last request."""
    offer_at: float = float("inf")
    """Time at which the files are offered again, unless the receiver sends a request earlier."""
    open_to: str | None = None
    """If the program has chosen a stranger on purpose: its computer. No other stranger can take its place."""


class Outgoing(Tracked):
    """Files that are being sent to one or several peers."""

    def __init__(
        self, own_node: OwnNode, source: Source, transfer: str, peers: Iterable[Peer], group: str = ""
    ) -> None:
        size = source.size
        self._receivers = [
            _Receiver(
                peer.uuid,
                peer.name,
                size,
                seen=time.monotonic(),
                open_to=None if own_node.admits_to_files(peer, group) else computer_of(peer.address),
            )
            for peer in peers
        ]
        super().__init__(size * len(self._receivers))
        self.transfer = transfer
        self._own_node = own_node
        self._source = source
        self._group = group
        self._guard = ShieldedLock()
        # Only receivers in our own site forward pieces to others. Fetching from one behind a bridge would be slow.
        self._swarm = Swarm(own_node.is_in_site)
        self._digests: dict[tuple[int, int], Digests] = {}
        """The digests of the pieces that were sent, for each file. The key is the number of the file list (see
        ``Source.listing``), and the file's position in that list.
        """
        self._unsteady = ""
        """Name of the last file that has changed during the transfer."""
        self._is_stopped = False
        self.sent = 0
        """Total number of bytes that were sent to all receivers."""
        self._answers = {
            "list": self._list,
            "read": self._read_part,
            "pack": self._read_pack,
            "piece": self._share,
            "news": self._list_digests,
        }
        for receiver in self._receivers:
            own_node.spawn(lambda receiver=receiver: self._offer(receiver))  # type: ignore[misc]
        own_node.spawn(self._watch)

    @property
    def results(self) -> dict[str, str]:
        """The state of the transfer to each receiver, by the receiver's name; see Progress.state. If two receivers have
        the same name, the first digits of their uuids are added."""
        return {name: receiver.status for name, receiver in self._by_name()}

    @property
    def reasons(self) -> dict[str, str]:
        """The reasons why receivers have not got the files yet, by the same names as in ``results``."""
        return {name: receiver.why for name, receiver in self._by_name() if receiver.why}

    def includes(self, peer: PeerId) -> bool:
        """Whether a peer is one of the receivers, and may still get the files."""
        return any(one.peer == peer and self._admits(one, peer) for one in self._receivers)

    def _admits(self, receiver: _Receiver, peer: PeerId) -> bool:
        """Whether a peer may act as ``receiver``. The answer changes if its computer is removed from the pairings."""
        known = self._own_node.peers.get(peer)
        if known is None:
            return False
        return self._own_node.admits_to_files(known, self._group) or receiver.open_to == computer_of(known.address)

    def _by_name(self) -> Iterator[tuple[str, _Receiver]]:
        names = [receiver.name for receiver in self._receivers]
        for receiver in self._receivers:
            is_unique = names.count(receiver.name) == 1
            yield receiver.name if is_unique else f"{receiver.name} ({receiver.peer.short})", receiver

    @property
    def left_out(self) -> tuple[str, ...]:
        """Names of the symbolic links, devices, sockets and unreadable files that are not sent."""
        return tuple(self._source.left_out.reasons)

    def cancel(self) -> None:
        """End the transfer for all receivers that have not finished, and tell them."""
        cancelled = [receiver for receiver in self._receivers if not _has_ended(receiver)]
        for receiver in cancelled:
            self._end(receiver, "cancelled", _CANCELLED)
        # wait for the notifications, because the program may exit right after this call
        deadline = time.monotonic() + _CANCEL_TIMEOUT
        threads = [threading.Thread(target=self._report_end, args=(one.peer,), daemon=True) for one in cancelled]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(max(0.0, deadline - time.monotonic()))

    def _report_end(self, peer: PeerId) -> None:
        message = Message("end", self.transfer, status="cancelled", why=_CANCELLED)
        try:
            self._own_node.request(peer, message, _CANCEL_TIMEOUT)
        except CallError, NodeStopped:  # the receiver is gone
            pass

    def give_up(self) -> None:
        """End the transfer because this node was stopped."""
        self._is_stopped = True
        for receiver in self._receivers:
            self._end(receiver, "gone", _STOPPED)

    def describe_rest(self) -> str:
        """Name the receivers that lack the files, with the reasons. Empty if there are none. A group may have members
        that do not want files, so they count only if no member has the files."""
        is_taken = bool(self._group) and any(one.status == "done" for one in self._receivers)
        lacking = [
            f"{name} ({one.why or f'{one.have:,} of {one.size:,} bytes'})"
            for name, one in self._by_name()
            if one.status != "done" and one.why != _CANCELLED and not (is_taken and one.status == "refused")
        ]
        return f"the transfer of files to {', '.join(lacking)}" if lacking else ""

    @property
    def activity(self) -> object:
        """A value that changes as long as a receiver fetches or compares files."""
        return [(one.have, one.last_request_at if one.status == "running" else one.status) for one in self._receivers]

    def _state(self) -> tuple[int, str, str, bool]:
        receivers = self._receivers
        # Count only receivers that are getting the files or have them, so that one that has refused does not hold back
        # the percentage. If there is no such receiver, count all of them.
        counted = [
            one for one in receivers if one.status in ("done", *_UNFINISHED) and not one.ignores_offers
        ] or receivers
        done, self._total = sum(one.have for one in counted), sum(one.size for one in counted)
        for status in _UNFINISHED:
            found = next((one for one in receivers if one.status == status), None)
            if found is not None:
                return done, status, found.why, False
        bad = next((one for one in receivers if one.status != "done"), None)
        return (done, "done", "", True) if bad is None else (done, bad.status, bad.why, True)

    # -- offers ---------------------------------------------------------------------------------------------------

    def _offer(self, receiver: _Receiver) -> None:
        if advice := self._own_node.upgrade_advice(receiver.peer):
            self._end(receiver, "refused", f"{receiver.name} cannot get files from this node{advice}")
            return
        entries = self._source.listing()
        tops = tuple(dict.fromkeys(entry.name.partition("/")[0] for entry in entries))
        files = sum(entry.size >= 0 for entry in entries)
        offer = Message("offer", self.transfer, files=files, bytes=self._source.size, names=tops[:_MAX_NAMES_IN_OFFER])
        offer = replace(offer, shared=int(len(self._receivers) > 1), group=self._group)
        try:
            receiver.understands |= self._own_node.is_ours(receiver.peer)
            if receiver.open_to is None:  # a node loads no code for a stranger
                receiver.understands |= self._own_node.is_ready(receiver.peer, _LOAD_TIMEOUT)
            for _ in range(_MAX_OFFERS if receiver.understands else _MAX_OFFERS_TO_OTHERS):
                if _has_ended(receiver) or self._is_offered(receiver, offer):
                    if receiver.status == "waiting":
                        receiver.why = f"{receiver.name} has not accepted the files yet"
                    return
        except NodeStopped:
            self._end(receiver, "gone", _STOPPED)
        except CallError as error:  # the receiver is gone or busy
            receiver.why = str(error)
            receiver.offer_at = time.monotonic() + _OFFER_RETRY_DELAY
        else:
            # The receiver ignores the offer now, but has fetched data before. Its program is probably restarting, so
            # offer the files again later.
            if receiver.last_request_at:
                receiver.offer_at = time.monotonic() + _OFFER_RETRY_DELAY
            elif receiver.wants_pairing:
                self._end(receiver, "refused", only_for_paired(receiver.name, self._own_node.peers.get(receiver.peer)))
            else:
                remedy = "run 'zyre receive' there"
                if self._own_node.is_in_site(receiver.peer) and not self._own_node.is_ours(receiver.peer):
                    remedy = f"it seems to be another implementation of 36/ZRE: {remedy}"
                self._end(receiver, "refused", f"{receiver.name} {RECEIVES_NO_FILES}; {remedy}")

    def _is_offered(self, receiver: _Receiver, offer: Message) -> bool:
        """Send the offer once, and return whether the receiver has acknowledged it. Without an acknowledgement, the
        receiver's program may have just started, or may not receive files at all.

        Raises CallError and NodeStopped. A timeout is raised only if the receiver is known to understand offers,
        because it then points to a network problem.
        """
        try:
            reply = self._own_node.request(receiver.peer, offer, _OFFER_TIMEOUT)
        except NoSuchService as error:
            receiver.wants_pairing = isinstance(error, NotPaired)
            receiver.ignores_offers = not receiver.last_request_at
            self.wait(_RECEIVER_POLL_INTERVAL)
        except RequestTimeout:
            if receiver.understands:
                raise
            receiver.ignores_offers = not receiver.last_request_at
        else:
            receiver.ignores_offers = False
            if reply[:1] == (ENDED,):
                self._end(receiver, "refused", b"".join(reply[1:]).decode(errors="replace"))
            return True
        return False

    def _watch(self) -> None:
        """Check all receivers twice a second. If one has restarted, offer the files again. If one stays away for an
        hour, end the transfer to it."""
        while not self.wait(_RECEIVER_POLL_INTERVAL):
            here = self._own_node.peers
            now = time.monotonic()
            for receiver in self._receivers:
                if _has_ended(receiver):
                    continue
                if (present := here.get(receiver.peer)) is not None:
                    if self._admits(receiver, present.uuid):
                        self._offer_again(receiver, now)
                    elif present.uuid in self._own_node.peers:
                        self._end(receiver, "refused", pairing_advice([present]))
                    continue
                known = {one.peer for one in self._receivers}  # several receivers may have one name
                namesakes = (peer for peer in here.named(receiver.name) if peer.uuid not in known)
                again = next((peer for peer in namesakes if self._admits(receiver, peer.uuid)), None)
                if again is not None:
                    receiver.peer, receiver.status, receiver.why = again.uuid, "waiting", ""
                    self._offer(receiver)
                elif now - receiver.seen > _RECEIVER_TIMEOUT:
                    self._end(receiver, "gone", f"{receiver.name} has not come back")
                else:
                    receiver.status, receiver.why = "paused", f"{receiver.name} cannot be reached"

    def _offer_again(self, receiver: _Receiver, now: float) -> None:
        """Send the offer again if it did not arrive, or if the receiver may have restarted and forgotten it."""
        if now - receiver.seen > 2 * _RECEIVER_POLL_INTERVAL:  # the receiver was disconnected
            receiver.offer_at = now + _OFFER_RETRY_DELAY
        receiver.seen = now
        if receiver.last_request_at > receiver.offer_at - _OFFER_RETRY_DELAY:
            receiver.offer_at = float("inf")
        elif now > receiver.offer_at:
            receiver.offer_at = float("inf")
            self._offer(receiver)

    def _end(self, receiver: _Receiver, status: str, why: str) -> None:
        if not _has_ended(receiver):
            receiver.status, receiver.why = status, why
            self._notify()

    # -- requests of receivers -------------------------------------------------------------------------------------

    def serve(self, peer: PeerId, message: Message) -> tuple[bytes, ...]:
        """Return the reply to a request of a receiver. Raises OSError, NodeStopped."""
        receiver = next((one for one in self._receivers if one.peer == peer), None)
        if receiver is None or _has_ended(receiver):
            # Don't reply ENDED if this node is stopping. The receiver would give up, although it may be able to get the
            # rest from other receivers.
            if self._is_stopped:
                raise NodeStopped("files")
            return ENDED, (b"the transfer has ended" if receiver is None else receiver.why.encode())
        if not self._admits(receiver, peer):
            return ENDED, b"the computers are not paired for these files; `zyre peers` shows what they are paired for"
        receiver.last_request_at, receiver.ignores_offers = time.monotonic(), False
        if message.do == "end":
            self._take_end(receiver, message)
            return ()
        is_paused = message.do == "paused"
        if is_paused and message.status == "waiting":
            # The receiver reports that its program has not decided yet. Ignore this report if the transfer is already
            # running: the program has then accepted the offer while the report was in flight.
            if receiver.status == "waiting":
                receiver.why = message.why
            return ()
        receiver.have, receiver.status, receiver.why = message.have, "paused" if is_paused else "running", message.why
        if is_paused:
            return ()
        try:
            return self._answers[message.do](receiver, message)
        except Changed as change:
            if message.look <= MAX_RESCANS:
                self._unsteady = str(change)
                return (CHANGED,)
        self._end(receiver, "failed", f"{self._unsteady} changes again and again")
        return ENDED, receiver.why.encode()

    def _take_end(self, receiver: _Receiver, message: Message) -> None:
        status, why = message.status, message.why
        if status == "done":
            receiver.have = receiver.size
            if self._source.missing:
                status, why = "failed", f"this computer {self._source.missing}"
        self._end(receiver, status, why)

    def _list(self, receiver: _Receiver, message: Message) -> tuple[bytes, ...]:
        page = self._source.listing(message.look)[message.first : message.first + PAGE]
        if message.look != receiver.list_number:
            receiver.list_number, receiver.size = message.look, self._source.total_size(message.look)
        return (encode_entries(page),)

    def _list_digests(self, receiver: _Receiver, message: Message) -> tuple[bytes, ...]:
        others = [one.peer for one in self._receivers if one is not receiver and one.status in ("done", *_UNFINISHED)]
        return encode_news(
            others, *self._digests_of(message.look, message.first).since(message.offset, _MAX_DIGESTS_IN_REPLY)
        )

    def _read_part(self, receiver: _Receiver, message: Message) -> tuple[bytes, ...]:
        read = self._source.read if message.proof else self._read
        data = read(message.look, message.first, message.offset, message.length)
        return (checksum(data),) if message.proof else (checksum(data), without_zeros(data))

    def _read_pack(self, receiver: _Receiver, message: Message) -> tuple[bytes, ...]:
        read = self._source.read if message.proof else self._read
        list_number, first = message.look, message.first
        entries = self._source.listing(list_number)[first : first + message.length]
        contents = [read(list_number, first + at, 0, entry.size) for at, entry in enumerate(entries)]
        checksums = b"".join(map(checksum, contents))
        return (checksums,) if message.proof else (checksums, *contents)

    def _read(self, list_number: int, number: int, offset: int, length: int) -> bytes:
        data = self._source.read(list_number, number, offset, length)
        with self._guard:
            self.sent += len(without_zeros(data))
        return data

    def _share(self, receiver: _Receiver, message: Message) -> tuple[bytes, ...]:
        """Reply to the request ``piece``, which asks for any missing piece of a file. The reply has either a piece, or
        the identity of another receiver from which to fetch it.
        """
        peer, list_number, number = receiver.peer, message.look, message.first
        share = self._swarm.choose(peer, (list_number, number), self._source.size_of(list_number, number), message.got)
        if share.piece < 0:
            return (encode_share(share),)
        digests = self._digests_of(list_number, number)
        known = digests.get(share.piece)
        data = b""
        # Read the piece if this node sends it itself. If another receiver will forward it, read it only if its digest
        # is unknown, which happens if that receiver has the piece from an earlier transfer.
        if share.source is None or known is None:
            read = self._source.read if share.source else self._read
            try:
                data = read(list_number, number, share.piece * PIECE, PIECE)
            except Changed, OSError:
                self._swarm.skip(peer, (list_number, number), share.piece)
                raise
            known = digest(data)
            with self._guard:
                digests.add(share.piece, known)
        return (encode_share(share), known, *(() if share.source else (without_zeros(data),)))

    def _digests_of(self, list_number: int, number: int) -> Digests:
        with self._guard:
            if (list_number, number) not in self._digests:
                self._digests[list_number, number] = Digests(Pieces(self._source.size_of(list_number, number)).count)
            return self._digests[list_number, number]


def _has_ended(receiver: _Receiver) -> bool:
    return receiver.status not in _UNFINISHED
