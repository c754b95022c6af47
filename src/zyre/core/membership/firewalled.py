"""Keeps a peer from entering and leaving in a loop when a firewall on its computer refuses this node's connections.

The refusals make the peer look crashed, so it is removed. But its own HELLOs still arrive, and each of them would admit
it again. So a process that was removed after refusals must first prove that it receives this node's messages, by
replying to a second HELLO, the *challenge*.
"""

from __future__ import annotations

from typing import Final

from zyre.core.admission.hello import ReceivedHello
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.identity import PeerId
from zyre.wire import zre

__all__ = ["FirewalledPeers"]

#: The challenge is a HELLO with this text in place of a dialled endpoint. A peer echoes that field in its reply.
_CHALLENGE: Final = "challenge"


class FirewalledPeers(Component):
    """The processes that were removed after refused connections."""

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        self._incarnations: dict[PeerId, int] = {}
        self._config = shared.profile.config

    def add(self, record: PeerRecord) -> None:
        if record.incarnation:
            self._incarnations[record.peer] = record.incarnation
        if len(self._incarnations) > self._config.limits.peers:
            del self._incarnations[next(iter(self._incarnations))]

    def lacks_proof(self, hello: ReceivedHello) -> bool:
        """Whether the sender of a HELLO still has to prove that it receives this node's messages.

        Proof is required only of a process that was removed because it refused this node's connections. A HELLO counts
        as proof if it replies to this node's HELLO, or if it asks this node for the same proof (a challenge).
        """
        said = hello.hello_fields
        is_proof = said.answered or said.dialled == _CHALLENGE or hello.peer in self._directory.listed
        if is_proof or said.endpoint.is_circuit or self._incarnations.get(hello.peer) != said.incarnation:
            self._incarnations.pop(hello.peer, None)
        return hello.peer in self._incarnations

    def challenge(self, record: PeerRecord, now: float) -> None:
        """Send the challenge to a peer, once per connection.

        Each call also postpones the handshake timeout, so that the connection and the challenge that is queued on it
        stay in place while the peer keeps sending HELLO.
        """
        record.resend_hello_at = now + 2 * self._config.timing.handshake
        if not record.is_challenged:
            record.is_challenged = True
            hello = self._own_hello.hello(record, record.announced_endpoint, dialled=_CHALLENGE)
            self._delivery.send(record, zre.HELLO, hello)

    def warn(self, record: PeerRecord, name: str) -> None:
        port = record.endpoint.paired_port if record.endpoint.is_paired_port else record.endpoint.port
        text = (
            f"{name!r} reaches this node, but gets nothing that is sent to {record.endpoint.host}, port "
            f"{port}. If its computer has a firewall, 'zyre ports' there shows what to open"
        )
        self._delivery.warn(record, "unreachable", text)
