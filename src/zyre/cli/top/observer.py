"""Observes all peers of a node, and returns them as entries of the table."""

from __future__ import annotations

import time
from typing import Final

from zyre.cli.top.entries import Entry
from zyre.errors import RecvTimeout, WouldBlock
from zyre.events import Enter, Event, Exit, Refused, Returned, Silent
from zyre.identity import PeerId
from zyre.node import Node
from zyre.services.meeting.pairing_hint import is_unpaired
from zyre.services.runtime import runtime_of
from zyre.support.event_json import relay_name
from zyre.vitals import Watch

__all__ = ["Observer"]

#: Seconds for which the table shows that messages were lost, or that a node has left.
_RECENT_SECONDS: Final = 10.0


class Observer:
    """Observes the peers of ``node`` through ``watch``."""

    def __init__(self, node: Node, watch: Watch) -> None:
        self._node, self._watch = node, watch
        self._silent: set[PeerId] = set()
        self._losses: dict[PeerId, tuple[int, float]] = {}
        """For each node, the number of lost messages, and when it last increased."""
        self._news, self._news_at = "", 0.0
        self.refusal = ""
        """The reason why a node was last refused; empty if none was."""

    @property
    def news(self) -> str:
        """A sentence about the node that has left most recently. Empty after ten seconds, or once another
        node appears.
        """
        return self._news if time.monotonic() < self._news_at + _RECENT_SECONDS else ""

    def entries(self) -> list[Entry]:
        """All peers as they are now."""
        try:
            while True:
                self._on_event(self._node.recv_nowait())
        except WouldBlock:
            now = time.monotonic()
        found = []
        losses = {}
        roster, host = self._node.peers, runtime_of(self._node).host
        for peer in roster:
            vitals = self._watch.vitals(peer.uuid)
            is_losing = False
            # a node's first report has all its losses since its start, so these don't count as recent
            if vitals is not None:
                before, at = self._losses.get(peer.uuid, (vitals.lost, -_RECENT_SECONDS))
                losses[peer.uuid] = vitals.lost, now if vitals.lost > before else at
                is_losing = now < losses[peer.uuid][1] + _RECENT_SECONDS
            is_silent, relay = peer.uuid in self._silent, relay_name(peer, roster)
            found.append(
                Entry(
                    peer,
                    vitals,
                    is_silent=is_silent,
                    is_losing=is_losing,
                    relay=relay,
                    is_unpaired=is_unpaired(host, peer),
                )
            )
        self._losses = losses
        return found

    def wait(self, seconds: float) -> None:
        """Process events for this number of seconds."""
        deadline = time.monotonic() + seconds
        while (left := deadline - time.monotonic()) > 0:
            try:
                self._on_event(self._node.recv(left))
            except RecvTimeout:
                return

    def _on_event(self, event: Event) -> None:
        if isinstance(event, Silent):
            self._silent.add(event.peer)
        elif isinstance(event, (Returned, Exit)):
            self._silent.discard(event.peer)
        if isinstance(event, Refused):
            self.refusal = f"{event.address} was refused: {event.explanation}"
        elif isinstance(event, Enter):
            self._news = ""
        elif isinstance(event, Exit):
            self._news = f"{event.name} is gone: {event.reason}"
            self._news_at = time.monotonic()
