"""Shares single timelines with *outsiders*: friends and strangers, which are admitted to some timelines but not to the
whole node. An open node admits everybody, but treats those peers as outsiders that treat it as one.

An outsider learns only of the timelines to which it is admitted. So it is no node of a tree, and is never relied on to
forward a plan: this node sends it each new plan directly.

An outsider is not admitted to the clock, so it has a time of its own. Each message carries the sender's present time,
and the receiver shifts the cues of a plan by the difference. That is wrong by the message's time in transit.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Mapping
from math import isfinite
from typing import Final

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.services.machine import Frames
from zyre.timeline.plan import Plan
from zyre.timeline.wire import CODEC, OUTSIDE, Digest, NamedPlan

__all__ = ["Outsiders"]

_TIME: Final = struct.Struct(">d")


class Outsiders:
    """The exchange with all outsiders. It begins when ``begin`` is called, because this node's time may jump before."""

    def __init__(
        self,
        time: Callable[[], float],
        plans: Callable[[], Mapping[str, Plan]],
        admits: Callable[[str, PeerId], bool],
        send: Callable[..., object],
    ) -> None:
        self._time, self._plans, self._admits, self._send_frames = time, plans, admits, send
        self.has_begun = False
        self.answered: dict[PeerId, bool] = {}
        """Each outsider, and whether it has answered. Others do not use timelines, or do not admit this node."""

    def begin(self) -> None:
        self.has_begun = True
        for peer in self.answered:
            self.greet(peer)

    def enter(self, peer: PeerId) -> None:
        self.answered.setdefault(peer, False)
        self.greet(peer)

    def greet(self, peer: PeerId, wants_answer: bool = True) -> None:
        ranks = {name: plan.rank for name, plan in self._plans().items() if self._admits(name, peer)}
        self._send(peer, Digest(wants_answer, ranks))

    def takers(self, writer: PeerId) -> list[PeerId]:
        """The outsiders that get all plans in which ``writer`` gave the last command."""
        names = [name for name, plan in self._plans().items() if plan.writer == writer]
        users = (peer for peer, has_answered in self.answered.items() if has_answered)
        return [peer for peer in users if all(self._admits(name, peer) for name in names)]

    def spread(self, name: str, plan: Plan, source: PeerId | None = None) -> None:
        """Send a new plan to the outsiders that are admitted to it."""
        for peer in self.answered:
            if peer != source and self._admits(name, peer):
                self._send(peer, NamedPlan(name, plan))

    def receive(self, peer: PeerId, frames: Frames) -> NamedPlan | None:
        """Process a message. If it has a plan to which the peer is admitted, return that in this node's time."""
        if not self.has_begun:  # ``begin`` makes up for this message
            return None
        if frames[0] != OUTSIDE:  # the peer does not know yet that we treat it as an outsider
            self.greet(peer)
            return None
        try:
            message, (their_time,) = CODEC.decode(frames[1]), _TIME.unpack(frames[2])
        except DecodeError, IndexError, struct.error:
            return None
        self.answered[peer] = True
        if isinstance(message, Digest):
            self._on_digest(peer, message)
        elif self._admits(message.name, peer) and isfinite(their_time):
            # Keep the stamp. A shifted plan would seem newer to its own writer, and would travel back and forth.
            plan = message.plan.moved(self._time() - their_time)._replace(stamp=message.plan.stamp)
            return NamedPlan(message.name, plan)
        return None

    def _on_digest(self, peer: PeerId, digest: Digest) -> None:
        for name, plan in self._plans().items():
            if self._admits(name, peer) and (name not in digest.ranks or plan.rank > digest.ranks[name]):
                self._send(peer, NamedPlan(name, plan))
        if digest.wants_answer:
            self.greet(peer, wants_answer=False)

    def _send(self, peer: PeerId, message: Digest | NamedPlan) -> None:
        if self.has_begun:
            self._send_frames(peer, OUTSIDE, CODEC.encode(message), _TIME.pack(self._time()))
