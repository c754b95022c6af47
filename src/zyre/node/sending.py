"""The code for sending that ``Node`` and ``AsyncNode`` share: modes, receipts, and methods that never wait."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias

from zyre.calls.readable import readable
from zyre.config import NodeConfig, require_mode, require_ttl
from zyre.core.host import Host, Sender, identify
from zyre.core.messaging.outcome import Outcome
from zyre.errors import InvalidConfig, InvalidFrame, PlainPeer, StoreError, WouldBlock
from zyre.fates import Fate
from zyre.identity import NOBODY, PeerId
from zyre.payload import Codec, encode_frames, encode_objects
from zyre.valid_names import check_group
from zyre.waiting.receipts import REFUSED, TAKEN, Receipt, Receipts, taken_by

if TYPE_CHECKING:
    from zyre.core.driver import Sink
    from zyre.services.runtime import Runtime

__all__ = ["Sends"]

_Post: TypeAlias = "Callable[[PeerId, str, tuple[bytes, ...], Sink], Outcome]"

_MOST_FRAMES = 65535
_NO_STORE = (
    "mode='durable' needs a store, which keeps messages and the node's identity on disk: create the node with store=, "
    "as in Node('billing', store='billing.db')"
)


class Sends:
    """The methods of a node that send without waiting."""

    _host: Host
    _node_runtime: Runtime
    _sending: Sender
    _best_effort = True
    """Whether messages to one peer are best-effort by default. These can be sent in a faster way."""

    def _choose_modes(self, config: NodeConfig) -> None:
        self._modes = config
        self._group_modes = dict(config.group_modes)
        self._best_effort = config.mode == "best_effort"

    def _mode(self, mode: str | None, group: str = "") -> str:
        if mode is not None:
            return require_mode(mode)
        return self._group_modes.get(group, self._modes.mode) if group else self._modes.mode

    def _encode(
        self, frames: tuple[Any, ...], codec: str | Codec | None, peer: PeerId, group: str, mode: str | None
    ) -> tuple[bytes, ...]:
        """Encode a message to ``group`` or, without one, to ``peer``. Arrays are copied once, if possible into shared
        memory. Reliable and durable messages would keep that for too long."""
        if codec is not None:
            return readable(self._host, frames, encode_objects(codec, frames), peer, group)
        for frame in frames:
            if type(frame) is not str and type(frame) is not bytes:
                is_best_effort = self._mode(mode, group) == "best_effort"
                join = partial(self._sending.join, peer, group) if is_best_effort else b"".join
                return readable(self._host, frames, encode_frames(frames, join), peer, group)
        return encode_frames(frames)

    def _finish_reading(self) -> None:
        """Confirm the durable message that the program has read last, because the program now stops the node.

        If an exception is in progress, the program has not finished with the message. Then it stays unconfirmed, and
        will be delivered again.
        """
        if sys.exc_info()[0] is None:
            self._host.event_queue.finish()

    def _posted(self, post: _Post, peer: PeerId, group: str, content: tuple[bytes, ...]) -> Receipt:
        """Send a reliable message and return its receipt. Raises PlainPeer, WouldBlock, InvalidFrame."""
        if len(content) > _MOST_FRAMES:
            raise InvalidFrame(_MOST_FRAMES, content[_MOST_FRAMES])
        receipt = Receipt(self._host)
        outcome = post(peer, group, content, receipt)
        if outcome is Outcome.PLAIN:
            raise PlainPeer(peer, "reliable")
        if outcome is Outcome.BLOCKED:
            raise _full(peer)
        if outcome is not Outcome.SENT:
            receipt.settle(Fate.REFUSED)
        return receipt

    def _kept(self, peer: PeerId, group: str, content: tuple[bytes, ...], ttl: float | None) -> Receipt:
        """Store a durable message and return its receipt, without waiting. Raises PlainPeer, WouldBlock, StoreError,
        InvalidConfig, InvalidFrame.
        """
        if len(content) > _MOST_FRAMES:
            raise InvalidFrame(_MOST_FRAMES, content[_MOST_FRAMES])
        receipt = Receipt(self._host)
        outcome = self._sending.keep(peer, group, content, self._modes.timing.ttl if ttl is None else ttl, receipt)
        if outcome is Outcome.UNABLE:
            raise InvalidConfig(_NO_STORE)
        if outcome is Outcome.PLAIN:
            raise PlainPeer(peer, "durable")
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
        require_ttl(mode, ttl)
        return self._kept(peer, group, content, ttl) if mode == "durable" else self._posted(post, peer, group, content)

    def _able_members(self, group: str, mode: str, content: tuple[bytes, ...], ttl: float | None) -> Iterator[PeerId]:
        """Yield the members of a group that support a mode. Members that do not support it are counted as refused.

        Raises InvalidConfig, and PlainPeer if no member supports the mode. Members can be guests: peers without a node,
        which another node represents. If a node represents members, but is not a member itself, this method sends it
        the message at once, best-effort. It also keeps the message for members that were cut off.
        """
        require_ttl(mode, ttl)
        self._node_runtime.last_messages.before_sending(group)
        members = self._host.begin_shout(group)
        nodes = members.nodes
        able = [peer.uuid for peer in nodes if mode in peer.extensions]
        if len(able) != len(nodes):
            if not able:
                raise PlainPeer(f"each member of the group {group!r}", mode)
            self._host.refuse(len(nodes) - len(able))
        if len(nodes) != len(members):
            for gateway in dict.fromkeys(peer.via for peer in members):
                if gateway is not None and nodes.get(gateway) is None:
                    self._sending.shout_to_nowait(gateway, group, content)
        for peer in self._host.cut_off_members(group, mode, self._modes.timing.keep):
            if nodes.get(peer) is None:  # otherwise it has just been removed
                with suppress(WouldBlock):  # it gets a Gap instead
                    self._assured(self._sending.post_nowait, peer, group, content, mode, ttl)
        return iter(able)

    def _assured_to_all(
        self, post: _Post, group: str, content: tuple[bytes, ...], mode: str, ttl: float | None
    ) -> Receipts:
        able = self._able_members(group, mode, content, ttl)
        return Receipts.of({peer: self._assured(post, peer, group, content, mode, ttl) for peer in able})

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
        """
        target = identify(self._host, peer)
        content = self._encode(frames, codec, target, "", mode)
        if ttl is not None or self._mode(mode) != "best_effort":
            return self._assured(self._sending.post_nowait, target, "", content, self._mode(mode), ttl)
        outcome = self._sending.whisper_nowait(target, content)
        if outcome is Outcome.BLOCKED:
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
        """
        group = check_group(group)
        content = self._encode(frames, codec, NOBODY, group, mode)
        if ttl is None and self._mode(mode, group) == "best_effort":
            self._node_runtime.last_messages.before_sending(group, may_be_kept=True)
            count, blocked = self._sending.shout_nowait(group, content)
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


def _full(*peers: PeerId) -> WouldBlock:
    names = ", ".join(peer.short for peer in peers)
    return WouldBlock(f"the queue to {names} is full; whisper() and shout() wait until it has space", peers)
