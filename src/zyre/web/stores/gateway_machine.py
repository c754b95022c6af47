"""The protocol between gateways, the nodes that serve pages: a state machine without node, threads and clock.

Each message is one JSON object. Those of ``Directory`` have no field ``kind``.

    kind      fields                                 meaning
    gateway   answer                                 the sender is a gateway; with ``answer``, it wants such a message
    people    whole, people: {uuid: fields or null}  all guests of the sender, or changes; see ``Person``
    ask       group, stamp, number                   the sender wants a turn; see ``Turns``
    permit    group, number, mark                    the answer to ``ask``
    lineage   answer, and those of ``Claim.record``  the origin of the sender's data; see ``Lineage``
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable
from math import inf
from typing import Any, Final

from zyre.groups.gathering import Gathering
from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.node.protocol import PEER_POLL_INTERVAL
from zyre.services.circles import circles_of
from zyre.services.machine import REPLY_TIMEOUT, Frames
from zyre.services.meeting.search import STALL_TIMEOUT
from zyre.services.runner import Runner
from zyre.services.runtime import runtime_of, service_of
from zyre.web.access.other_gateways import Directory
from zyre.web.stores.lineage import Claim, Lineage
from zyre.web.stores.people import People
from zyre.web.stores.turns import Turns

__all__ = ["GatewayMachine", "begin_lineage", "note_names", "note_opening", "runner_of"]

#: A newly discovered peer may be a gateway that is deciding conditional writes. So after discovering a peer, we take no
#: turn for ``_GATEWAY_REPLY_TIMEOUT`` seconds, which lets it identify itself. This applies only in our first
#: ``_STARTUP_PERIOD`` seconds, because peers that keep coming and going would otherwise block all turns.
_GATEWAY_REPLY_TIMEOUT: Final = 1.0
_STARTUP_PERIOD: Final = 5.0
#: Seconds for which a starting site waits for the other sites to say where their data comes from; see ``lineage``.
_CLAIMS_TIMEOUT: Final = 2.0


class GatewayMachine(Directory):
    """Exchanges sites, people and turns with the other gateways."""

    def __init__(self, me: PeerId, now: float) -> None:
        super().__init__()
        self._gateways: set[PeerId] = set()
        self.people = People(me, self._gateways, self._send_record)
        self.turns = Turns(me, self._gateways, self._send_turn)
        self.turns.opens_at = now + REPLY_TIMEOUT
        self._young_until = now + _STARTUP_PERIOD
        self._lineage: Lineage | None = None
        self.meets_until = now + STALL_TIMEOUT
        """The time until which the first use of data may wait for other sites."""

    @property
    def lacks_claims(self) -> bool:
        """Whether a connected site has not sent its ``Claim`` yet."""
        return self._lineage is not None and None in self._lineage.others.values()

    def begin_lineage(self, lineage: Lineage) -> None:
        """Compare the origin of this node's data with that of other sites from now on."""
        self._lineage = lineage
        for peer in self._peers:
            lineage.enter(peer)
            self._send_claim(peer, wants_answer=True)

    def note_names(self, names: Iterable[str], is_open: bool, has_data: bool) -> None:
        """See ``Lineage.note``."""
        if (lineage := self._lineage) is not None:
            before = lineage.claim
            lineage.note(names, is_open, has_data)
            self._settle_lineage(lineage, before)

    def _send_claim(self, peer: PeerId, wants_answer: bool = False) -> None:
        if self._lineage is not None and peer in self._lineage.others:
            self._send_record(peer, {"kind": "lineage", "answer": wants_answer, **self._lineage.claim.record()})

    def _on_claim(self, peer: PeerId, claim: Claim, wants_answer: bool) -> None:
        if (lineage := self._lineage) is not None and peer in lineage.others:
            lineage.others[peer] = claim
            self._settle_lineage(lineage, lineage.claim)
            if wants_answer:
                self._send_claim(peer)

    def _settle_lineage(self, lineage: Lineage, before: Claim) -> None:
        if lineage.settle():
            for site in self._sites.values():
                if site.settle():
                    self._announce_to_neighbours(site)
        if lineage.claim != before:
            for peer in lineage.others:
                self._send_claim(peer)

    def _send_record(self, peer: PeerId, record: Any) -> None:
        self.send(peer, json.dumps(record).encode())

    def _send_turn(self, peer: PeerId, record: Any) -> None:
        if "mark" in record and self._lineage is not None and not self._lineage.admits(record["group"], peer):
            record = record | {"mark": (0, 0)}  # the peer gets none of our data, so it must not wait for our last write
        self._send_record(peer, record)

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return self.people.next_timeout

    def handle_timeout(self, now: float) -> None:
        """Send the messages that are due."""
        self.people.handle_timeout(now)

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Ask a new peer whether it is a gateway."""
        if self._lineage is not None:
            self._lineage.enter(peer)
        super().peer_entered(peer, name, groups, now)
        self._forget(peer, now)
        self.turns.opens_at = min(now + _GATEWAY_REPLY_TIMEOUT, self._young_until)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        """Begin the exchange with a peer again."""
        super().messages_lost(peer, now)
        self._send_record(peer, {"kind": "gateway", "answer": True})
        self._send_claim(peer, wants_answer=True)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Forget a peer that has left."""
        super().peer_exited(peer, now)
        self._forget(peer, now)
        if (lineage := self._lineage) is not None and lineage.others.pop(peer, None) is not None:
            self._settle_lineage(lineage, lineage.claim)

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
                self.turns.on_request(peer, group, stamp, number)
            case {"kind": "permit", "group": str(group), "number": int(number), "mark": [int(life), int(time)]}:
                self.turns.on_permission(peer, group, number, (life, time))
            case {"kind": "lineage", "answer": bool(wants_answer)} if isinstance(record, dict):
                self._on_claim(peer, Claim.from_record(record), wants_answer)
            case _:
                return False
        return True


def runner_of(node: BaseNode) -> Runner[GatewayMachine]:
    """Return the state machine of a node, which all its sites share. The first call starts it."""
    host = runtime_of(node).host
    return service_of(
        node, GatewayMachine, lambda node: Runner(host, GatewayMachine(node.uuid, host.unadjusted_time()))
    )


def begin_lineage(node: BaseNode, lineage: Lineage) -> None:
    """Let ``lineage`` decide with which peers a node shares its data. Call this before any data is opened.

    A site with stored data first waits for the claims of the other sites. Otherwise it could hand outdated data to the
    programs of a site that has started fresh.
    """
    circles_of(node).filter = lineage.admits
    with runner_of(node).use() as machine:
        machine.begin_lineage(lineage)
    if lineage.claim.has_data:
        _meet_sites(node, runtime_of(node).host.unadjusted_time() + _CLAIMS_TIMEOUT)


def note_opening(node: BaseNode, name: str, has_data: bool = False) -> None:
    """Call this before the data of a group or document is opened. It may block, so use a thread. Raises NodeStopped.

    A new site first waits for the claims of all connected sites. Otherwise it might take old data from the site that
    answers first, and would then have to stay apart from a site that has started fresh.
    """
    if circles_of(node).filter is not None:
        with runner_of(node).use() as machine:
            deadline = machine.meets_until
        _meet_sites(node, deadline)
        note_names(node, name, has_data=has_data)


def _meet_sites(node: BaseNode, deadline: float) -> None:
    host = runtime_of(node).host
    if (now := host.unadjusted_time()) < deadline:
        Gathering(node, "", deadline - now, settle=host.started_at + REPLY_TIMEOUT - now).wait()
    while host.unadjusted_time() < deadline:
        with runner_of(node).use() as machine:
            if not machine.lacks_claims:
                machine.meets_until = -inf
                return
        host.new_parker().park(PEER_POLL_INTERVAL)


def note_names(node: BaseNode, *names: str, is_open: bool = True, has_data: bool = False) -> None:
    """Tell the lineage of a node, if it has one, of groups or documents; see ``Lineage.note``."""
    if circles_of(node).filter is not None:
        with runner_of(node).use() as machine:
            machine.note_names(names, is_open, has_data)
