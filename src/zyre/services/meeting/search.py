"""Tells whether a member may still answer: "none has answered yet" is not "there are none"."""

from __future__ import annotations

import logging
import math
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.core.host import CHECK, DISCOVERY, Host, Life
from zyre.core.states import PENDING
from zyre.errors import NodeStopped
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.core.driver import Driver
    from zyre.core.node import NodeMachine
    from zyre.core.peers.peer import PeerRecord
    from zyre.wire.discovery.introductions import Member

__all__ = [
    "ANSWER_TIME",
    "HELD_UP",
    "MET",
    "FirstPeers",
    "Search",
    "check_pause",
    "far_dialled_peers",
    "far_peers",
    "is_connecting",
]

#: Timeout in seconds for a peer's answer to the first message of a service. A peer without an answer probably does not
#: use the service.
ANSWER_TIME: Final = 0.5
#: Longest wait in seconds for a member that is held up, for instance by a slow disk: three, and one to connect.
HELD_UP: Final = 4.0
#: Like ``DISCOVERY``, for a node that has found what it looks for. Further peers may answer a moment later.
MET: Final = 0.2
#: In a large cluster, the pause between two checks is this share of the wait so far.
_BACKOFF: Final = 0.2
#: The longest such pause in seconds: usually, and on an overloaded computer.
_LONGEST, _STRAINED_LONGEST = 0.2, 3.0
#: Like ``MET``, if all known peers have just started, too. They may not know all other nodes yet, so this node also
#: waits for the answers to its second beacon.
_MET_AMONG_NEW: Final = 0.5
#: Like ``MET``, if an older peer knows no second node with a name. Only guests of gateways may still follow.
_MET_BY_NAME: Final = 0.05
#: Longest wait in seconds after a late peer has entered. A gateway then still sends its guests, and a peer that has
#: come through a relay changes to a connection of its own.
_SETTLE: Final = 0.1
#: If there are more seconds between two checks, the process was paused, and has not read its peers' answers yet.
_PAUSED: Final = 0.5

_log = logging.getLogger("zyre")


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


class FirstPeers:
    """The one wait of a node for its first peers. Any thread may call ``expects_more``.

    The first peer that answers is rarely the only one, and a busy program answers late. So the node asks the oldest
    peers for the others (a roll call), and waits for those.
    """

    def __init__(self, host: Host) -> None:
        self.are_met = False
        """Whether the wait is over. It happens only once."""
        self._host, self._search = host, Search(host)
        self._asked: set[tuple[str, ...]] = set()
        self._checked_at: float | None = None
        self._resumed_at: float | None = None
        self._settled_at = -math.inf

    def expects_more(self, group: str = "", name: str = "") -> bool:
        """Whether the caller should wait for further members of ``group``, or for further peers with ``name``. Without
        either, any peer counts."""
        if not self.are_met:
            try:
                if self._host.life is not Life.RUNNING or not self._expects_more(group, name):
                    self.are_met = True
            except NodeStopped:
                self.are_met = True
        return not self.are_met

    def _expects_more(self, group: str, name: str) -> bool:
        now = self._host.unadjusted_time()
        age = now - self._host.started_at
        if self._checked_at is None and not self._host.is_new:
            return False
        if self._has_just_resumed(now):
            return True
        with self._host.calling("shout") as driver:
            unmet = self._unmet(driver, "")
            missed = self._unmet(driver, group) if unmet and group else unmet
            is_dialling = is_connecting(driver.machine) or driver.machine.circuits.expects_peers
            witnesses = driver.machine.roll_calls.witnesses()
            is_informed = _is_informed(driver.machine, group if unmet else "", is_dialling)
        missed = [member for member in missed or () if not name or member.name == name]
        if age < HELD_UP and (missed or (unmet is None and is_dialling)):  # a peer exists, and may be a receiver
            self._settled_at = now + min(_SETTLE, age)
        if now < self._settled_at or (age < HELD_UP and not is_informed):
            return True
        if age < DISCOVERY:
            if unmet is None or unmet or is_dialling or not self._has_found(group, name):
                return True
            if self._search.has_veteran(witnesses, DISCOVERY):
                return age < (_MET_BY_NAME if name else MET)
            return age < (MET if self._host.has_siblings else _MET_AMONG_NEW)
        if missed and not self.are_met:
            self.are_met = True  # before the warning, because a log handler may send
            _log.warning(
                "%r no longer waits for %s, which other nodes know, so its first messages do not arrive there. "
                "'zyre doctor NAME' finds out why a node does not answer",
                self._host.machine.name,
                ", ".join(sorted(f"{member.name!r} at {member.host}" for member in missed)),
            )
        return False

    def _has_just_resumed(self, now: float) -> bool:
        """Whether the process has continued after a pause a moment ago. Only one pause prolongs the wait."""
        if self._resumed_at is None and self._checked_at is not None and now > self._checked_at + _PAUSED:
            self._resumed_at = now
        self._checked_at = now
        return self._resumed_at is not None and now < self._resumed_at + _MET_AMONG_NEW

    def _has_found(self, group: str, name: str) -> bool:
        peers = self._host.roster
        return bool(self._host.receivers(group) if group else peers.named(name) if name else peers)

    def _unmet(self, driver: Driver, group: str) -> list[Member] | None:
        """The members that other peers have named, and that this node has not met. None until a peer has answered."""
        roll_calls = driver.machine.roll_calls
        witnesses = roll_calls.witnesses()
        if witnesses and (group, *witnesses) not in self._asked:
            self._asked.add((group, *witnesses))
            driver.call_roll(group)
        answers = [answer for peer in witnesses if (answer := roll_calls.unmet(peer, group, 0)) is not None]
        if not answers:
            return None
        if not self._host.admits_all:  # a node with its own list of peers may lack members on purpose
            return []
        return list({member.uuid: member for answer in answers for member in answer}.values())


def _is_informed(machine: NodeMachine, group: str, is_dialling: bool) -> bool:
    """Whether the answers to the roll call for a group are sufficient. On a busy computer they take longer than
    ``DISCOVERY``. A peer that has just started may lack the same members as this node, so its answer alone is not."""
    witnesses = machine.roll_calls.witnesses()
    answered = [peer for peer in witnesses if machine.roll_calls.unmet(peer, group, 0) is not None]
    if not witnesses or _has_veteran(answered, DISCOVERY, machine):
        return True
    return answered == witnesses and not is_dialling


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
