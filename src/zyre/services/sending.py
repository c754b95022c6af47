"""Sends messages between the services of two nodes."""

from __future__ import annotations

from collections.abc import Sequence

from zyre.core.host import Host
from zyre.errors import NodeNotStarted, NodeStopped
from zyre.identity import PeerId
from zyre.services.machine import Frames, ServiceMachine
from zyre.wire.services import MARK

__all__ = ["send_outbox", "send_to", "send_to_all"]


def send_to(host: Host, peer: PeerId, content: Frames) -> bool:
    """Send a message of a service to a peer. Returns False if the queue of messages to this peer is full. If the peer
    is not connected any more, the message is dropped, and the result is True."""
    return not send_to_all(host, (peer,), content)


def send_to_all(host: Host, peers: Sequence[PeerId], content: Frames) -> Sequence[PeerId]:
    """Send a message of a service to several peers. Returns the peers with full queues."""
    try:
        return host.sending.tell(peers, tuple(map(bytes, content)))
    except NodeStopped, NodeNotStarted:
        return ()


def send_outbox(host: Host, machine: ServiceMachine) -> None:
    """Send the messages in a state machine's outbox. Messages to peers with full queues are dropped, so use this only
    for a machine that retransmits."""
    messages, machine.outbox[:] = machine.outbox[:], []
    marker = MARK + bytes([machine.service])
    for peer, frames in messages:
        send_to(host, peer, (marker, *frames))
