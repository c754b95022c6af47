"""Requests to any one member of a group, with round-robin load balancing and failover: if the first member cannot
reply, the next one is asked.

Successive requests begin with different members, so that the members share the work. Members that probably will not
answer are asked last: those that do not use this package, and those that are silent at present.

If no member can answer, the ``__cause__`` of NoQuorum is the error of the last member, or ServiceBusy if any member was
at its limits.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from zyre.core.states import ALIVE
from zyre.errors import CallError, NoQuorum, NoSuchService, PeerGone, ServiceBusy
from zyre.identity import PeerId
from zyre.requests.dispatcher import Calls, next_backoff
from zyre.requests.outgoing_requests import ask_peer
from zyre.requests.values import Reply
from zyre.waiting.parkers import NewParker

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine

__all__ = ["ask_any"]

#: Errors after which the next member is asked. After other errors, no further member is asked, because the service may
#: have run, or may still run.
_CANNOT_ANSWER = (NoSuchService, ServiceBusy, PeerGone)


def _in_turn(calls: Calls, group: str) -> Iterator[PeerId]:
    """The members that are present, in the order in which to ask them."""
    members = sorted(calls.host.roster.in_group(group), key=lambda peer: peer.uuid)
    if not members:
        return
    # Callers begin at different members. Otherwise, callers that start at the same time would all ask one member first.
    first = (int(calls.host.machine.identity, 16) + calls.next_turn()) % len(members)
    members = members[first:] + members[:first]
    silent = calls.host.ask(_silent)
    yield from (peer.uuid for peer in sorted(members, key=lambda peer: (not peer.extensions, peer.uuid in silent)))


def _silent(machine: NodeMachine) -> set[PeerId]:
    return {record.peer for record in machine.directory.ready() if record.phase is not ALIVE}


async def ask_any(
    calls: Calls,
    group: str,
    service: str,
    content: tuple[bytes, ...],
    timeout: float,
    new_parker: NewParker,
    *,
    accepts_stream: bool = False,
) -> Reply:
    """Ask the members of a group one after the other, until one of them replies. If none can reply, but some were busy,
    start again after a backoff delay. ``Node.request`` explains the errors."""
    deadline = calls.host.now() + timeout
    backoff = calls.first_backoff()
    while True:
        reason: CallError | None = None
        for peer in _in_turn(calls, group):
            if (left := deadline - calls.host.now()) <= 0:
                break
            try:
                return await ask_peer(calls, peer, service, content, left, new_parker, accepts_stream=accepts_stream)
            except _CANNOT_ANSWER as error:
                if not isinstance(reason, ServiceBusy):
                    reason = error
        # A retry is useless if no member was busy.
        if not isinstance(reason, ServiceBusy) or calls.host.now() + backoff >= deadline:
            raise NoQuorum(service, group, 1, 0) from reason
        await new_parker().park(backoff)
        backoff = next_backoff(backoff)
