"""The sending code that ``Node`` and ``AsyncNode`` share: delivery modes, receipts, the methods that never wait, and
the messages that a new node holds back until it has discovered its peers."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

from zyre.config import NodeConfig, require_mode, require_ttl
from zyre.core.host import Host, Lifecycle, Sender, identify, is_name
from zyre.core.messaging.outcome import BEST_EFFORT, LOSSLESS, Care, Outcome
from zyre.errors import InvalidConfig, InvalidFrame, NodeStopped, PlainPeer, StoreError, UsageError, WouldBlock
from zyre.fates import Fate
from zyre.identity import NOBODY, PeerId
from zyre.payload import Codec, encode_frames, encode_objects
from zyre.peer_versions import upgrade_advice
from zyre.requests.readable import readable
from zyre.support.haste import is_in_haste
from zyre.valid_names import check_group
from zyre.waiting.receipts import REFUSED, TAKEN, KeptReceipts, Receipt, Receipts, taken_by

if TYPE_CHECKING:
    from zyre.core.driver import Sink
    from zyre.requests.time_limit import TimeLimit
    from zyre.roster import Roster
    from zyre.services.meeting.first_messages import FirstMessages
    from zyre.services.runtime import Runtime

__all__ = ["EarlySends", "Sends"]

_Post: TypeAlias = "Callable[[PeerId, str, tuple[bytes, ...], Sink], Outcome]"

# Cached for speed: looking up a member of an Enum would take measurable time for every message.
_SENT = Outcome.SENT

#: The modes without receipts.
_CARES = {"lossless": LOSSLESS, "best_effort": BEST_EFFORT}
_MAX_FRAMES = 65535
#: A conflated shout of at least this many bytes is treated like a video frame: a new node does not hold it back to wait
#: for more members.
_MIN_VIDEO_FRAME_BYTES = 64 << 10
_TOO_MANY_KEPT = "too many messages wait until this new node has met its peers; whisper() and shout() wait for that"
_NO_STORE = (
    "mode='durable' needs a store, which keeps messages and the node's identity on disk: create the node with store=, "
    "as in Node('billing', store='billing.db')"
)


class Sends:
    """The methods of a node that send without waiting."""

    _host: Host
    _node_runtime: Runtime
    _sending: Sender
    _send_at: Callable[..., int]
    _default_care: Care | None = LOSSLESS
    """The result of ``_care`` for a whisper without a mode."""
    _is_early = True
    """True while the node is new, and may hold back messages until it has discovered its peers. This is a flag instead
    of a method for speed, because it is read for every message."""
    _all_able: tuple[Roster | None, str, Sequence[PeerId]] = None, "", ()
    """Cache for ``_able_members``: the members of the last shout, its mode, and the members' identities. It is filled
    only if all members are nodes that support the mode."""
    _checked_group = object()
    """The group of the last shout. Its name is valid, and need not be checked again."""

    def _early(self, peer: object) -> EarlySends | None:
        """Return an ``EarlySends`` if the node is new and must hold this message back, or None if the message can be
        sent in the usual way. ``peer`` is the receiver of a whisper, or NOBODY for a shout."""
        last_messages = self._node_runtime.last_messages
        if peer is not NOBODY and not is_name(peer) and not last_messages.has_queued and self._host.is_new:
            return None  # the program gave an identity, so the peer need not be discovered first
        first = last_messages.first_messages()
        if first is None:
            self._is_early = self._host.lifecycle is Lifecycle.NEW
            return None
        return EarlySends(self, first)

    def _shout_now(
        self, group: str, content: tuple[bytes, ...], mode: str | None, ttl: float | None, at: float | None
    ) -> Receipts:
        """Send an encoded message to the members that the node knows. Waits while their queues are full."""
        if at is not None:
            members = [peer.uuid for peer in self._host.begin_shout(group)]
            return Receipts(self._send_at(members, group, content, at, (mode, ttl)))
        if (care := self._care(mode, group)) is None or ttl is not None:
            return self._assured_to_all(self._sending.post, group, content, self._mode(mode, group), ttl)
        return taken_by(self._sending.shout(group, content, care))

    def _choose_modes(self, config: NodeConfig) -> None:
        self._modes = config
        self._group_modes = dict(config.group_modes)
        self._default_care = _CARES.get(config.mode)

    def _mode(self, mode: str | None, group: str = "") -> str:
        if mode is not None:
            return require_mode(mode)
        return self._group_modes.get(group, self._modes.mode) if group else self._modes.mode

    def _care(self, mode: str | None, group: str = "") -> Care | None:
        """How to send a message without a receipt. None if it is reliable or durable."""
        return _CARES.get(self._mode(mode, group))

    def _encode(
        self, frames: tuple[Any, ...], codec: str | Codec | None, peer: PeerId, group: str, mode: str | None
    ) -> tuple[bytes, ...]:
        """Encode a message for ``group``, or for ``peer`` if the group is empty.

        Arrays are copied once. The copy goes into shared memory if possible, unless the message is reliable or
        durable.
        """
        if codec is not None:
            return readable(self._host, frames, encode_objects(codec, frames), peer, group)
        for frame in frames:
            if type(frame) is not str and type(frame) is not bytes:
                join = b"".join if self._care(mode, group) is None else partial(self._sending.join, peer, group)
                return readable(self._host, frames, encode_frames(frames, join), peer, group)
        return encode_frames(frames)

    def _finish_reading(self) -> None:
        """Confirm the durable message that this thread or task has read last, because it now stops the node.

        If an exception is in progress, the program has not finished with the message. Then it stays unconfirmed, and
        will be delivered again.
        """
        if sys.exc_info()[0] is None:
            self._host.event_queue.finish()

    def _posted(self, post: _Post, peer: PeerId, group: str, content: tuple[bytes, ...]) -> Receipt:
        """Send a reliable message and return its receipt. Raises PlainPeer, WouldBlock, InvalidFrame."""
        if len(content) > _MAX_FRAMES:
            raise InvalidFrame(_MAX_FRAMES, content[_MAX_FRAMES])
        receipt = Receipt(self._host)
        outcome = post(peer, group, content, receipt)
        if outcome is _SENT:
            return receipt
        if outcome is Outcome.PLAIN:
            raise self._unable(peer, "reliable")
        if outcome is Outcome.BLOCKED:
            raise _full(peer)
        receipt.settle(Fate.REFUSED)
        return receipt

    def _unable(self, peer: PeerId, mode: str) -> PlainPeer:
        """The error for a peer that does not support a mode."""
        known = self._host.roster.get(peer)
        return PlainPeer(peer, mode, "" if known is None else upgrade_advice([known]))

    def _kept(self, peer: PeerId, group: str, content: tuple[bytes, ...], ttl: float | None) -> Receipt:
        """Store a durable message and return its receipt, without waiting. Raises PlainPeer, WouldBlock, StoreError,
        InvalidConfig, InvalidFrame.
        """
        if len(content) > _MAX_FRAMES:
            raise InvalidFrame(_MAX_FRAMES, content[_MAX_FRAMES])
        receipt = Receipt(self._host)
        outcome = self._sending.keep(peer, group, content, self._modes.timing.ttl if ttl is None else ttl, receipt)
        if outcome is Outcome.UNABLE:
            raise InvalidConfig(_NO_STORE)
        if outcome is Outcome.PLAIN:
            raise self._unable(peer, "durable")
        if outcome is Outcome.BROKEN:
            raise StoreError(self._host.ask(lambda machine: machine.durable.trouble))
        if outcome is Outcome.BLOCKED:
            raise WouldBlock(
                "the store is full: raise Limits.durable_messages or durable_bytes, or wait until peers confirm",
                (peer,),
            )
        return receipt

    def _assured(
        self, post: _Post, peer: PeerId, group: str, content: tuple[bytes, ...], mode: str, ttl: float | None
    ) -> Receipt:
        """Send a reliable or durable message. ``post`` is the method for reliable messages."""
        if ttl is not None:
            require_ttl(mode, ttl)
        return self._kept(peer, group, content, ttl) if mode == "durable" else self._posted(post, peer, group, content)

    def _able_members(self, group: str, mode: str, content: tuple[bytes, ...], ttl: float | None) -> Sequence[PeerId]:
        """Return the members of a group that support a mode. Members that do not support it are counted as refused.

        This method also serves two kinds of receivers that are not in the result. Guests (peers without a node) get the
        message through their gateway: if the gateway is not a member itself, it is sent the message at once,
        without a receipt. For members that have lost their connection, the message is queued until they return.

        Raises InvalidConfig, and PlainPeer if no member supports the mode.
        """
        if ttl is not None:
            require_ttl(mode, ttl)
        is_durable = mode == "durable"
        members = self._host.begin_shout(group) if is_durable else self._host.begin_reliable_shout(group, content)
        known_members, known_mode, able = self._all_able
        if members is not known_members or mode != known_mode:
            able = self._select_able(members, group, mode, content)
        if not is_durable:
            return able
        served = set(able)
        for peer in self._host.cut_off_members(group, mode, self._modes.timing.keep):
            if members.nodes.get(peer) is None:  # a peer that is still in ``members`` gets it from the caller
                with suppress(WouldBlock):  # if its queue is full, the peer gets a Gap event instead
                    self._assured(self._sending.post_nowait, peer, group, content, mode, ttl)
                    served.add(peer)
        self._host.shout_to_guests(group, content, served)
        return able

    def _select_able(self, members: Roster, group: str, mode: str, content: tuple[bytes, ...]) -> Sequence[PeerId]:
        """Return the present members that support a mode, and handle the others as ``_able_members`` describes."""
        self._node_runtime.last_messages.before_sending(group)
        nodes = members.nodes
        able = [peer.uuid for peer in nodes if mode in peer.extensions]
        if len(able) != len(nodes):
            # Raise only if the group has real members. A node that merely subscribes by pattern, such as a recorder,
            # must not make the sender fail.
            if not able and nodes.in_group(group):
                raise PlainPeer(f"each member of the group {group!r}", mode, upgrade_advice(nodes))
            self._host.refuse(len(nodes) - len(able))
        if len(nodes) != len(members) and mode != "durable":
            for gateway in self._host.ask(lambda machine: machine.guests.messages.gateways(group, (content,))):
                self._sending.shout_to_nowait(gateway, group, content, Care.FORCED)
        if able and len(able) == len(members):  # cache the result only if there was nothing to refuse or forward
            self._all_able = members, mode, able
        return able

    def _assured_to_all(
        self, post: _Post, group: str, content: tuple[bytes, ...], mode: str, ttl: float | None
    ) -> Receipts:
        receipts, is_durable = {}, mode == "durable"
        for peer in self._able_members(group, mode, content, ttl):
            if is_durable:
                receipts[peer] = self._kept(peer, group, content, ttl)
            else:
                receipts[peer] = self._posted(post, peer, group, content)
        return Receipts.of(receipts)

    def whisper_nowait(
        self,
        peer: object,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
    ) -> Receipt:
        """Send a message to one peer, as ``whisper`` does, but never wait. Raises WouldBlock if the peer's queue is
        full.

        If ``peer`` is a name and the node has just started, the node queues the message, and sends it when it has
        discovered its peers.
        """
        if self._is_early and (early := self._early(peer)) is not None:
            return early.keep_whisper(early.prepare(peer, "", frames, codec, mode, ttl))
        target = identify(self._host, peer)
        content = self._encode(frames, codec, target, "", mode)
        if (care := self._care(mode)) is None or ttl is not None:
            return self._assured(self._sending.post_nowait, target, "", content, self._mode(mode), ttl)
        outcome = self._sending.whisper_nowait(target, content, care)
        if outcome is Outcome.BLOCKED:
            # Stop holding messages back: a shout that is sent later could not raise WouldBlock for this full queue.
            self._is_early = False
            raise _full(target)
        return TAKEN if outcome is Outcome.SENT else REFUSED

    def shout_nowait(
        self,
        group: str,
        *frames: Any,
        codec: str | Codec | None = None,
        mode: str | None = None,
        ttl: float | None = None,
    ) -> Receipts:
        """Send a message to all members of a group, as ``shout`` does, but never wait.

        If the queues of some members are full, these members do not get the message, and WouldBlock is raised. Its
        attribute ``peers`` has these members. All other members get the message.

        A node that has just started queues the message, and sends it when it has discovered the members. The result
        then counts only the members that are known so far.
        """
        group = check_group(group)
        if self._is_early and (early := self._early(NOBODY)) is not None:
            return early.keep_shout(early.prepare(NOBODY, group, frames, codec, mode, ttl))
        content = self._encode(frames, codec, NOBODY, group, mode)
        if ttl is None and (care := self._care(mode, group)) is not None:
            self._node_runtime.last_messages.before_sending(group, may_be_kept=True)
            count, blocked = self._sending.shout_nowait(group, content, care)
            sent = taken_by(count)
        else:
            sent, blocked = self._post_to_able(group, content, self._mode(mode, group), ttl)
        if blocked:
            raise _full(*blocked)
        return sent

    def _post_to_able(
        self, group: str, content: tuple[bytes, ...], mode: str, ttl: float | None
    ) -> tuple[Receipts, tuple[PeerId, ...]]:
        sent, blocked = {}, []
        for peer in self._able_members(group, mode, content, ttl):
            try:
                sent[peer] = self._assured(self._sending.post_nowait, peer, group, content, mode, ttl)
            except WouldBlock:
                blocked.append(peer)
        return Receipts.of(sent), tuple(blocked)


class _Message(NamedTuple):
    """A message for ``group``, or for ``peer`` if the group is empty. ``content`` is the encoded copy of the program's
    ``frames``."""

    peer: object
    group: str
    frames: tuple[Any, ...]
    content: tuple[bytes, ...]
    mode: str | None
    ttl: float | None
    at: float | None

    @property
    def size(self) -> int:
        return sum(map(len, self.content))


class EarlySends:
    """Sends the messages of a new node that has not discovered its peers yet, and would otherwise reach only some of
    them. ``FirstMessages`` decides when a message may be sent."""

    def __init__(self, node: Sends, first: FirstMessages) -> None:
        self._node, self._host, self._first = node, node._host, first

    def prepare(
        self,
        peer: object,
        group: str,
        frames: tuple[Any, ...],
        codec: str | Codec | None,
        mode: str | None,
        ttl: float | None,
        at: float | None = None,
    ) -> _Message:
        """Validate and encode a message now, although it is sent later. The caller thus gets any error at once, and may
        modify its objects after the call."""
        if not is_name(peer):
            peer = PeerId.parse(peer)
        content = encode_frames(frames) if codec is None else encode_objects(codec, frames)
        if at is None:
            require_ttl(self._node._mode(mode, group), ttl)
        elif mode is not None or ttl is not None:
            raise UsageError("a message with at= is sent once: leave out mode= and ttl=")
        return _Message(peer, group, frames, content, mode, ttl, at)

    # -- calls that send by themselves after the wait ----------------------------------------------------------------

    def wait(self, peer: object, group: str = "", mode: str | None = None, limit: TimeLimit | None = None) -> None:
        """Block this thread until a message may be sent to ``group``, or to ``peer`` if the group is empty."""
        with self._first.turn(group, _name_of(peer), limit):
            self._note_receivers(group, mode)

    def wait_if_allowed(self, peer: object, group: str = "", mode: str | None = None) -> bool:
        """Like ``wait``, but return False at once in an event loop or a handler."""
        if is_in_haste():
            return False
        self.wait(peer, group, mode)
        return True

    async def wait_in_task(
        self, peer: object, group: str = "", mode: str | None = None, limit: TimeLimit | None = None
    ) -> None:
        """Like ``wait``, for a task of asyncio or trio."""
        await self._first.wait_in_task(group, _name_of(peer), limit)
        self._note_receivers(group, mode)

    def keep_request(self, group: str, size: int, send: Callable[[], object], limit: TimeLimit) -> None:
        """Defer a request to a group: call ``send`` when the node has discovered the members. Raises WouldBlock if too
        many messages are held back already."""
        if not self._first.has_capacity():
            raise WouldBlock(_TOO_MANY_KEPT)

        def note_and_send() -> None:
            self._note_receivers(group, None)
            send()

        self._first.keep(note_and_send, size, group, limit=limit)

    def _note_receivers(self, group: str, mode: str | None) -> None:
        if group:
            may_be_kept = self._node._care(mode, group) is not None
            self._node._node_runtime.last_messages.before_sending(group, may_be_kept=may_be_kept, was_new=True)

    # -- shouts ------------------------------------------------------------------------------------------------------

    def shout(self, message: _Message) -> Receipts:
        """Implements ``Node.shout``."""
        if self.is_live(message.group, message.mode) or (is_in_haste() and self._first.has_capacity()):
            return self.keep_shout(message)
        try:
            with self._first.turn(message.group):
                return self._shout(message)
        except NodeStopped:  # the node was stopped while the shout waited
            return taken_by(0)

    def keep_shout(self, message: _Message) -> Receipts:
        """Implements ``shout_nowait``. Raises WouldBlock."""
        members = self._host.receivers(message.group)
        is_live = self.is_live(message.group, message.mode)
        if members and self._is_frame(message, is_live):
            self._first.peers.is_done = True
            if self._first.is_over:
                content = readable(self._host, message.frames, message.content, None, message.group)
                return self._node.shout_nowait(message.group, *content, mode=message.mode)
        while not self._first.has_capacity() and is_live and self._first.drop_oldest(message.group):
            pass
        if not self._first.has_capacity():
            if members and not is_live:
                raise WouldBlock(_TOO_MANY_KEPT, tuple(peer.uuid for peer in members))
            # Without members, no queue can be full, so warn instead of raising.
            self._first.warn_of_loss(_TOO_MANY_KEPT)
            return taken_by(0)
        readable(self._host, message.frames, message.content, None, message.group)
        if not self._has_receipt(message):
            self._first.keep(partial(self._shout, message), message.size, message.group)
            return taken_by(len(members))
        mode = self._node._mode(message.mode, message.group)
        able = [peer.uuid for peer in members.nodes if mode in peer.extensions]
        receipts = KeptReceipts.expecting(self._host, able)
        self._first.keep(partial(self._shout_for, receipts, message), message.size, message.group)
        return receipts

    def _is_frame(self, message: _Message, is_live: bool) -> bool:
        """Whether a message is like a video frame: it is large, and its readers want only the newest one (conflation).
        Holding it back for undiscovered members would only make it stale for the members that are known."""
        is_plain = message.at is None and message.ttl is None and not self._has_receipt(message)
        is_skippable = is_live or message.group in self._host.machine.outgoing.conflated
        return is_plain and is_skippable and message.size >= _MIN_VIDEO_FRAME_BYTES

    def _shout(self, message: _Message) -> Receipts:
        self._note_receivers(message.group, message.mode)
        content = readable(self._host, message.frames, message.content, None, message.group)
        return self._node._shout_now(message.group, content, message.mode, message.ttl, message.at)

    def _shout_for(self, receipts: KeptReceipts, message: _Message) -> None:
        sent: Mapping[PeerId, Receipt] = {}
        try:
            sent = self._shout(message).receipts
        finally:
            receipts.follow(sent)

    def is_live(self, group: str, mode: str | None) -> bool:
        """Whether this is a shout without a receipt to a group with ``live=True``, which must never wait."""
        return group in self._host.machine.outgoing.live and self._node._care(mode, group) is not None

    def _has_receipt(self, message: _Message) -> bool:
        return message.at is None and self._node._care(message.mode, message.group) is None

    # -- whispers ----------------------------------------------------------------------------------------------------

    def whisper(self, message: _Message) -> Receipt:
        """Implements ``Node.whisper``."""
        if is_in_haste() and self._first.has_capacity():
            return self.keep_whisper(message)
        try:
            with self._first.turn(name=_name_of(message.peer)):
                return self._whisper(message)
        except NodeStopped:  # the node was stopped while the whisper waited
            return REFUSED

    def keep_whisper(self, message: _Message) -> Receipt:
        """Implements ``whisper_nowait``. Raises WouldBlock, and InvalidPeer if several peers have the name."""
        known = self._host.roster.get(message.peer)
        if not self._first.has_capacity():
            raise WouldBlock(_TOO_MANY_KEPT, () if known is None else (known.uuid,))
        receipt = Receipt(self._host)
        self._first.keep(partial(self._whisper_for, receipt, message), message.size, name=_name_of(message.peer))
        if self._has_receipt(message):
            return receipt
        return TAKEN if known is not None or is_name(message.peer) else REFUSED

    def _whisper(self, message: _Message) -> Receipt:
        node, target = self._node, identify(self._host, message.peer, waits=True)
        content = readable(self._host, message.frames, message.content, target)
        if message.at is not None:
            return TAKEN if node._send_at((target,), "", content, message.at, ()) else REFUSED
        if (care := node._care(message.mode)) is None:
            return node._assured(node._sending.post, target, "", content, node._mode(message.mode), message.ttl)
        return TAKEN if node._sending.whisper(target, content, care) else REFUSED

    def _whisper_for(self, receipt: Receipt, message: _Message) -> None:
        sent = REFUSED
        try:
            sent = self._whisper(message)
        finally:
            receipt.follow(sent)


def _name_of(peer: object) -> str:
    return peer if is_name(peer) else ""


def _full(*peers: PeerId) -> WouldBlock:
    names = ", ".join(peer.short for peer in peers)
    return WouldBlock(f"the queue to {names} is full; whisper() and shout() wait until it has space", peers)
