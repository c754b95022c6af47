"""Tells whether a member may still answer: "none has answered yet" is not "there are none"."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.core.host import CHECK, Host
from zyre.core.states import PENDING
from zyre.identity import PeerId
from zyre.services.machine import ANSWER_TIME

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine
    from zyre.core.peers.peer import PeerRecord

__all__ = ["HELD_UP", "Search", "check_pause", "far_dialled_peers", "far_peers", "is_connecting"]

#: Longest wait in seconds for a member that is held up, for instance by a slow disk: three, and one to connect.
HELD_UP: Final = 4.0
#: In a large cluster, the pause between two checks is this share of the wait so far.
_BACKOFF: Final = 0.2
#: The longest such pause in seconds: usually, and on an overloaded computer.
_LONGEST, _STRAINED_LONGEST = 0.2, 3.0


def check_pause(host: Host, began: float) -> float:
    """Seconds until a wait for members is checked again. A thousand nodes may wait together, for seconds."""
    if not host.machine.directory.listed:
        return CHECK
    longest = _STRAINED_LONGEST if host.machine.overlay.is_strained(host.protocol_time()) else _LONGEST
    return max(CHECK, min(longest, _BACKOFF * (host.unadjusted_time() - began)))


class Search:
    """One wait for members. A delivery report shows that a peer's node runs, and has all earlier messages."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._asked: dict[PeerId, tuple[int, int]] = {}
        self._confirmed_at: dict[PeerId, float] = {}
        self._began = host.unadjusted_time()

    def confirmed(self, peers: Sequence[PeerId], now: float) -> list[PeerId]:
        """Return those peers that have the messages from before their first mention here. Raises NodeStopped."""
        if open_ones := [peer for peer in peers if peer not in self._confirmed_at]:
            with self._host.calling("sync") as driver:
                if new := [peer for peer in open_ones if peer not in self._asked]:
                    self._asked |= driver.ask_for_reports(new)
                for peer in open_ones:
                    if peer not in self._asked or driver.machine.delivery_reports.has_reported(
                        peer, *self._asked[peer]
                    ):
                        self._confirmed_at[peer] = now
        return [peer for peer in peers if peer in self._confirmed_at]

    def forget(self, peer: PeerId) -> None:
        """Ask a peer again at its next mention."""
        self._asked.pop(peer, None)
        self._confirmed_at.pop(peer, None)

    def awaits(self, silent: Sequence[PeerId], now: float) -> bool:
        """Whether a silent member has not had the time to answer, since its node has got the greeting."""
        running = self.confirmed(silent, now)
        return len(running) < len(silent) or any(now < self._confirmed_at[peer] + ANSWER_TIME for peer in running)

    def delayed(self, silent: Sequence[PeerId], longest: float, now: float) -> list[PeerId]:
        """Return the silent members for which a slow link may hold a greeting or an answer. An answer gets only the
        greeting's time, up to ``longest``, so members that do not use the data cost little on a fast link."""
        arrivals = {peer: self._confirmed_at[peer] for peer in self.confirmed(silent, now)}
        over = {peer for peer, at in arrivals.items() if now >= at + min(longest, at - self._began)}
        return [peer for peer in silent if peer not in over]

    def may_meet(self, discovery: float, now: float) -> bool:
        """Whether the node may meet further peers: it is connecting to one, or is not ``discovery`` seconds old."""
        is_young = now < self._host.started_at + discovery and not self._host.is_hidden
        return is_young or self._host.ask(is_connecting)

    def has_veteran(self, peers: Sequence[PeerId], age: float = HELD_UP) -> bool:
        """Whether one of the peers had run for ``age`` seconds when this node started, by their two clocks."""
        return self._host.ask(partial(_has_veteran, peers, age))

    def is_youngest(self, peers: Sequence[PeerId]) -> bool:
        """Whether this node has started after all the peers. All of them come to the same order."""
        return self._host.ask(partial(_is_youngest, peers))


def _is_youngest(peers: Sequence[PeerId], machine: NodeMachine) -> bool:
    records = filter(None, map(machine.directory.by_id.get, peers))
    return all((record.incarnation, record.peer) < (machine.incarnation, machine.identity) for record in records)


def _has_veteran(peers: Sequence[PeerId], age: float, machine: NodeMachine) -> bool:
    latest = machine.incarnation - age * 1e9
    return any(record.incarnation < latest for record in filter(None, map(machine.directory.by_id.get, peers)))


def far_peers(machine: NodeMachine) -> set[PeerId]:
    """The connected peers on other computers."""
    return {record.peer for record in machine.directory.ready() if record.is_remote}


def far_dialled_peers(machine: NodeMachine) -> set[PeerId]:
    """The peers on other computers to which the node is connecting."""
    return {record.peer for record in _dialled(machine) if record.is_remote}


def is_connecting(machine: NodeMachine) -> bool:
    return bool(_dialled(machine))


def _dialled(machine: NodeMachine) -> list[PeerRecord]:
    """Only a beacon proves that a peer exists. A given or remembered address may lead nowhere."""
    return [record for record in machine.directory if record.state is PENDING and record.found_by == "beacon"]
