"""The protocol between gateways, the nodes that serve pages: a state machine without node, threads and clock.

Each message is one JSON object. Those of ``Directory`` have no field ``kind``, and earlier versions ignore all others.

    kind      fields                                 meaning
    gateway   answer                                 the sender is a gateway; with ``answer``, it wants such a message
    people    whole, people: {uuid: fields or null}  all guests of the sender, or changes; see ``Person``
    ask       group, stamp, number                   the sender wants a turn; see ``Turns``
    permit    group, number, mark                    the answer to ``ask``
"""

from __future__ import annotations

import json
from collections.abc import Collection
from typing import Any, Final

from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.services.machine import ANSWER_TIME, Frames
from zyre.services.runner import Runner
from zyre.web.access.other_gateways import Directory
from zyre.web.stores.people import People
from zyre.web.stores.turns import Turns

__all__ = ["GatewayMachine", "runner_of"]

#: A new gateway takes no turn for this number of seconds after it has met a peer, which may be a busy gateway. It waits
#: like this only in its first seconds, because peers that come and go would otherwise stop all turns.
_ANSWER: Final = 1.0
_YOUNG: Final = 5.0


class GatewayMachine(Directory):
    """Exchanges sites, people and turns with the other gateways."""

    def __init__(self, me: PeerId, now: float) -> None:
        super().__init__(me)
        self._gateways: set[PeerId] = set()
        self.people = People(me, self._gateways, self._send_record)
        self.turns = Turns(me, self._gateways, self._send_record)
        self.turns.opens_at = now + ANSWER_TIME
        self._young_until = now + _YOUNG

    def _send_record(self, peer: PeerId, record: Any) -> None:
        self.send(peer, json.dumps(record).encode())

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return self.people.next_timeout

    def handle_timeout(self, now: float) -> None:
        """Send the messages that are due."""
        self.people.handle_timeout(now)

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Ask a new peer whether it is a gateway."""
        super().peer_entered(peer, name, groups, now)
        self._forget(peer, now)
        self.turns.opens_at = min(now + _ANSWER, self._young_until)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        """Begin the exchange with a peer again."""
        super().messages_lost(peer, now)
        self._send_record(peer, {"kind": "gateway", "answer": True})

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Forget a peer that has left."""
        super().peer_exited(peer, now)
        self._forget(peer, now)

    def _forget(self, peer: PeerId, now: float) -> None:
        self._gateways.discard(peer)
        self.turns.forget(peer)
        self.people.forget(peer, now)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a message of another gateway."""
        try:
            if not self._receive(peer, json.loads(bytes(frames[0]))):
                super().receive(peer, frames, now)
        except (ValueError, TypeError, RecursionError) as error:
            self.refuse(peer, error)

    def _receive(self, peer: PeerId, record: object) -> bool:
        match record:
            case {"kind": "gateway", "answer": bool(wants_answer)}:
                self._gateways.add(peer)
                if wants_answer:
                    self._send_record(peer, {"kind": "gateway", "answer": False})
                self.people.greet(peer)
            case {"kind": "people", "whole": bool(is_whole), "people": dict(people)}:
                self.people.receive(peer, people, is_whole)
            case {"kind": "ask", "group": str(group), "stamp": int(stamp), "number": int(number)}:
                self.turns.on_question(peer, group, stamp, number)
            case {"kind": "permit", "group": str(group), "number": int(number), "mark": [int(life), int(time)]}:
                self.turns.on_permission(peer, group, number, (life, time))
            case _:
                return False
        return True


def runner_of(node: BaseNode) -> Runner[GatewayMachine]:
    """Return the state machine of a node, which all its sites share. The first call starts it."""
    host = node._host
    return node._service(GatewayMachine, lambda node: Runner(host, GatewayMachine(node.uuid, host.unadjusted_time())))
