"""Handles a HELLO that comes from a different address than the one that it names, as it does from behind a NAT.

The named address may lead to the sender, to nothing, or to another node: for example, every Docker host has a container
at 172.17.0.2. So such a HELLO never replaces another peer, and is held back until its sender has proved that it
receives this node's messages.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from zyre.core.admission.hello import HeldHello, ReceivedHello
from zyre.core.membership.membership import Membership
from zyre.core.own_addresses import is_loopback, is_reachable_address, without_scope
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import ALIVE, READY
from zyre.roster import Peer
from zyre.wire import zre

__all__ = ["TranslatedHellos"]

#: A node sends these messages even to peers that have not replied, so they do not prove that it receives anything.
_NO_PROOF: Final = (zre.JOIN, zre.LEAVE)
#: Maximum number of messages that are held back together with one HELLO.
_MAX_HELD_MESSAGES: Final = 1024


class TranslatedHellos(Component):
    """Holds back a HELLO until the address in it has proved to work."""

    def __init__(self, shared: Shared, membership: Membership) -> None:
        super().__init__(shared)
        self._membership = membership
        self._limits = shared.profile.config.limits

    def holds(self, hello: ReceivedHello, previous: PeerRecord | None, source: str, now: float) -> bool:
        """Whether a HELLO must be held back or ignored, because it may have passed a NAT and name an address that does
        not lead to its sender.

        If it is held back, the sender gets a HELLO and a PING, and is admitted by ``release`` when it responds.
        """
        said, membership = hello.hello_fields, self._membership
        if not self._is_translated(hello, source) or (said.is_answer and (previous is not None or said.answered)):
            return False
        is_taken = self._is_taken(hello, source)
        is_known = previous is not None and previous.state is READY and previous.circuit is None
        if is_known and not is_taken:
            return False
        membership.detours.on_hidden(hello, source, now)
        if previous is not None and (previous.circuit is not None or previous.state is READY):
            return True
        if is_taken and (previous is None or previous.has_moved_to(said.endpoint)):
            return True
        if (record := membership.answer_first(hello, source, now)) is not None:
            record.name, record.translated_from = said.name, source
            if record.held is not None:
                self._warn(record)
            record.held = HeldHello(hello, [])
            self._delivery.send(record, zre.PING)
        return True

    def waiting_peers(self) -> list[Peer]:
        """Return the peers for which a HELLO is held back, so that new access rules apply before they enter."""
        return [
            Peer(
                one.peer,
                one.name,
                one.address,
                one.held.hello.hello_fields.headers,
                frozenset(one.groups),
                one.found_by,
            )
            for one in self._directory
            if one.held is not None and one.state is not READY
        ]

    def _warn(self, record: PeerRecord) -> None:
        text = (
            f"{record.name!r} reaches this node from {record.translated_from}, but gets nothing at its address "
            f"{record.endpoint.host}. It may be behind a NAT: run 'zyre doctor' there"
        )
        self._delivery.warn(record, "unreachable", text)

    def _is_translated(self, hello: ReceivedHello, source: str) -> bool:
        endpoint, locality = hello.hello_fields.endpoint, self._own_hello.locality
        if not source or source == endpoint.host or not is_reachable_address(endpoint.host) or locality is None:
            return False
        is_local = is_loopback(source) or without_scope(source) in locality.own_addresses
        return not is_local and hello.peer not in self._directory.listed

    def _is_taken(self, hello: ReceivedHello, source: str) -> bool:
        """Whether the endpoint in a HELLO leads to this node, or to a healthy peer on another computer."""
        endpoint = hello.hello_fields.endpoint
        holder = self._membership.holder_of(endpoint)
        if holder is None or holder.peer == hello.peer:
            return self._own_hello.is_own(endpoint)
        return holder.phase is ALIVE and holder.translated_from != source

    def release(self, record: PeerRecord, frames: Sequence[bytes], now: float) -> list[Sequence[bytes]]:
        """Handle a message from a peer while its HELLO is held back.

        If the message proves that the peer receives this node's messages, the peer is admitted. Returns the messages
        that the node must handle now.
        """
        held = record.held
        assert held is not None
        message_id, _ = zre.unpack_header(frames[1])
        if message_id == zre.GOODBYE:
            self._membership.on_goodbye(record)
        elif message_id not in _NO_PROOF:
            record.held = None
            self._membership.admit(held.hello, record, now)
            return [*held.messages, frames]
        elif len(held.messages) < _MAX_HELD_MESSAGES and len(frames[1]) < self._limits.header_value:
            held.messages.append(frames[:2])
        return []
