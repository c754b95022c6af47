"""Decides how long to wait for members that may still appear or reply. That no member has replied yet does not mean
that there is none."""

from __future__ import annotations

import logging
import math
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.core.host import DISCOVERY_PERIOD, PEER_POLL_INTERVAL, Host, Lifecycle
from zyre.core.states import PENDING
from zyre.errors import NodeStopped
from zyre.identity import PeerId

if TYPE_CHECKING:
    from zyre.core.driver import Driver
    from zyre.core.node import NodeMachine
    from zyre.core.peers.peer import PeerRecord
    from zyre.wire.discovery.introductions import Member

__all__ = [
    "REPLY_TIMEOUT",
    "STALL_TIMEOUT",
    "MIN_DISCOVERY_TIME",
    "FirstPeers",
    "Search",
    "poll_interval",
    "far_dialled_peers",
    "far_peers",
    "is_connecting",
]

#: Timeout in seconds for a peer's reply to the first message of a service. A peer that does not reply in time probably
#: does not use the service.
REPLY_TIMEOUT: Final = 0.5
#: Maximum wait in seconds for a member that is stalled, for instance by a slow disk: three seconds for the stall, and
#: one to connect.
STALL_TIMEOUT: Final = 4.0
#: Even if a new node has found what it is looking for, it waits until this many seconds after its start, because more
#: peers may reply a moment later.
MIN_DISCOVERY_TIME: Final = 0.2
#: In a large cluster, polling backs off: the interval is this fraction of the time that we have waited so far.
_POLL_BACKOFF_SHARE: Final = 0.2
#: Maximum polling interval in seconds: normally, and on an overloaded computer.
_MAX_POLL_INTERVAL, _MAX_OVERLOADED_POLL_INTERVAL = 0.2, 3.0
#: Seconds for which a new node waits for more peers if all known ones have just started too. Those may not know all
#: other nodes yet, so we also wait for the replies to our second beacon.
_DISCOVERY_TIME_AMONG_NEW: Final = 0.5
#: If a new node looks for a peer by name, it waits in case a second peer has that name. If a long-running peer knows of
#: no second one, the wait is only this many seconds, because just the guests of gateways can still turn up.
_DISCOVERY_TIME_BY_NAME: Final = 0.05
#: Maximum extra wait in seconds after a late peer has connected. During this time, a gateway announces its guests, and
#: a peer that came through a relay switches to a direct connection.
_SETTLE_DELAY: Final = 0.1
#: If more than this many seconds pass between two polls, we assume that the process was suspended, and has not read its
#: peers' replies yet.
_SUSPEND_THRESHOLD: Final = 0.5

_log = logging.getLogger("zyre")


def poll_interval(host: Host, began: float) -> float:
    """Return the seconds until the next poll in a wait for members that began at ``began``. In a large cluster the
    interval grows, because a thousand nodes may be polling at once for several seconds."""
    if not host.machine.directory.listed:
        return PEER_POLL_INTERVAL
    longest = (
        _MAX_OVERLOADED_POLL_INTERVAL
        if host.machine.overlay.is_overloaded(host.protocol_time())
        else _MAX_POLL_INTERVAL
    )
    return max(PEER_POLL_INTERVAL, min(longest, _POLL_BACKOFF_SHARE * (host.unadjusted_time() - began)))


class Search:
    """One wait for members. It uses delivery reports (the node's acknowledgements), which show that a peer is running
    and has received all earlier messages."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._asked: dict[PeerId, tuple[int, int]] = {}
        self._confirmed_at: dict[PeerId, float] = {}
        self._began = host.unadjusted_time()

    def confirmed(self, peers: Sequence[PeerId], now: float) -> list[PeerId]:
        """Return the peers that have acknowledged our messages. The first call with a peer requests a delivery report,
        which covers everything that was sent until then. Raises NodeStopped."""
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
        """Discard a peer's acknowledgement, so that ``confirmed`` requests a new delivery report from it."""
        self._asked.pop(peer, None)
        self._confirmed_at.pop(peer, None)

    def awaits(self, silent: Sequence[PeerId], now: float) -> bool:
        """Whether one of the ``silent`` members may still reply. Each has ``REPLY_TIMEOUT`` seconds for that, counted
        from when its node acknowledged our first message."""
        running = self.confirmed(silent, now)
        return len(running) < len(silent) or any(now < self._confirmed_at[peer] + REPLY_TIMEOUT for peer in running)

    def delayed(self, silent: Sequence[PeerId], longest: float, now: float) -> list[PeerId]:
        """Return the silent members for which our first message or their reply may still be in flight on a slow link.

        We allow the reply as much time as our message took, up to ``longest`` seconds. So on a fast link, members that
        never reply because they don't use the data cause little delay.
        """
        arrivals = {peer: self._confirmed_at[peer] for peer in self.confirmed(silent, now)}
        over = {peer for peer, at in arrivals.items() if now >= at + min(longest, at - self._began)}
        return [peer for peer in silent if peer not in over]

    def may_discover(self, discovery: float, now: float) -> bool:
        """Whether the node may still discover more peers: it is connecting to one, or has run for less than
        ``discovery`` seconds."""
        is_young = now < self._host.started_at + discovery and not self._host.is_hidden
        return is_young or self._host.ask(is_connecting)

    def has_veteran(self, peers: Sequence[PeerId], age: float = STALL_TIMEOUT) -> bool:
        """Whether one of the peers had already run for ``age`` seconds when this node started. This compares start
        times from the clocks of two computers."""
        return self._host.ask(partial(_has_veteran, peers, age))

    def is_youngest(self, peers: Sequence[PeerId]) -> bool:
        """Whether this node has started later than all the peers. Ties are broken by identity, so all nodes agree on
        which one is the youngest."""
        return self._host.ask(partial(_is_youngest, peers))


class FirstPeers:
    """Decides when a new node has discovered its first peers. Any thread may call ``expects_more``.

    The first peer that replies is rarely the only one, and a busy program replies late. So the node asks the oldest
    peers for a list of the others (a *roll call*), and waits for those.

    Only a node that is less than 0.8 s old begins to wait. Counted from the node's start, the wait ends:

    - after 0.2 s if a receiver has replied and an older peer knows no others, or after 0.05 s if the receiver is given
      by name;
    - after 0.5 s if all peers have just started too, or after 0.2 s if the program runs several nodes;
    - after 0.8 s if no receiver replies, or if all peers use other ZRE implementations;
    - after about 4 s at most, if a receiver is busy or paused, or if peers are slow to answer the roll call.
    """

    def __init__(self, host: Host) -> None:
        self.is_done = False
        """Whether the wait is over. Once it is, the node never waits for its first peers again."""
        self._host, self._search = host, Search(host)
        self._asked: set[tuple[str, ...]] = set()
        self._pinged: set[tuple[PeerId, int]] = set()
        self._checked_at: float | None = None
        self._resumed_at: float | None = None
        self._settled_at = -math.inf

    def expects_more(self, group: str = "", name: str = "") -> bool:
        """Whether the caller should wait for further members of ``group``, or for further peers with ``name``. Without
        either, any peer counts."""
        if not self.is_done:
            try:
                if self._host.lifecycle is not Lifecycle.RUNNING or not self._expects_more(group, name):
                    self.is_done = True
            except NodeStopped:
                self.is_done = True
        return not self.is_done

    def _expects_more(self, group: str, name: str) -> bool:
        now = self._host.unadjusted_time()
        age = now - self._host.started_at
        if self._checked_at is None and not self._host.is_new:
            return False
        if self._has_just_resumed(now):
            return True
        with self._host.calling("shout") as driver:
            undiscovered = self._undiscovered(driver, "")
            missed = self._undiscovered(driver, group) if undiscovered and group else undiscovered
            is_dialling = is_connecting(driver.machine) or driver.machine.circuits.expects_peers
            witnesses = driver.machine.roll_calls.witnesses()
            is_informed = _is_informed(driver.machine, group if undiscovered else "", is_dialling)
            may_be_unreachable = self._has_unproven_receiver(driver, group, name)
        missed = [member for member in missed or () if not name or member.name == name]
        # We know of a peer that has not connected yet and may be a receiver, so extend the wait.
        if age < STALL_TIMEOUT and (missed or (undiscovered is None and is_dialling)):
            self._settled_at = now + min(_SETTLE_DELAY, age)
        if now < self._settled_at or (age < STALL_TIMEOUT and (may_be_unreachable or not is_informed)):
            return True
        if age < DISCOVERY_PERIOD:
            if undiscovered is None or undiscovered or is_dialling or not self._has_found(group, name):
                return True
            if self._search.has_veteran(witnesses, DISCOVERY_PERIOD):
                return age < (_DISCOVERY_TIME_BY_NAME if name else MIN_DISCOVERY_TIME)
            return age < (MIN_DISCOVERY_TIME if self._host.has_siblings else _DISCOVERY_TIME_AMONG_NEW)
        if missed and not self.is_done:
            # End the wait before logging. A log handler may send a message, which would otherwise get here again.
            self.is_done = True
            _log.warning(
                "%r no longer waits for %s, which other nodes know, so its first messages do not arrive there. "
                "'zyre doctor NAME' finds out why a node does not answer",
                self._host.machine.name,
                ", ".join(sorted(f"{member.name!r} at {member.host}" for member in missed)),
            )
        return False

    def _has_just_resumed(self, now: float) -> bool:
        """Whether the process has just resumed after being suspended, and needs a moment to read its peers' replies.
        Only the first suspension extends the wait."""
        if self._resumed_at is None and self._checked_at is not None and now > self._checked_at + _SUSPEND_THRESHOLD:
            self._resumed_at = now
        self._checked_at = now
        return self._resumed_at is not None and now < self._resumed_at + _DISCOVERY_TIME_AMONG_NEW

    def _has_unproven_receiver(self, driver: Driver, group: str, name: str) -> bool:
        """Whether the encrypted connection to a receiver may still be opening. Such receivers are pinged once.

        libzmq opens a plain connection by itself, but an encrypted one only when the peer's program has allowed it. If
        that program is busy, a short program would send its messages and end before the connection is open.
        """
        quiet = [one for one in driver.machine.directory.ready() if _is_unproven(one)]
        if group and quiet:
            receivers = driver.receivers(group)
            quiet = [one for one in quiet if one.peer in receivers]
        quiet = [one for one in quiet if not name or one.name == name]
        if new := {(one.peer, one.link) for one in quiet} - self._pinged:
            self._pinged |= new
            driver.ping(sorted(peer for peer, _ in new))
        return bool(quiet)

    def _has_found(self, group: str, name: str) -> bool:
        peers = self._host.roster
        return bool(self._host.receivers(group) if group else peers.named(name) if name else peers)

    def _undiscovered(self, driver: Driver, group: str) -> list[Member] | None:
        """Return the members that peers have listed in a roll call, but that this node is not connected to. None until
        a peer has replied."""
        roll_calls = driver.machine.roll_calls
        witnesses = roll_calls.witnesses(group)
        if witnesses and (group, *witnesses) not in self._asked:
            self._asked.add((group, *witnesses))
            driver.call_roll(group)
        answers = [answer for peer in witnesses if (answer := roll_calls.undiscovered(peer, group, 0)) is not None]
        if not answers:
            return None
        # If this node has access rules, it may have refused the missing members on purpose, so don't wait for them.
        if not self._host.admits_all:
            return []
        return list({member.uuid: member for answer in answers for member in answer}.values())


def _is_unproven(record: PeerRecord) -> bool:
    """Whether the connection to a peer is encrypted, and the peer has sent nothing but its HELLO."""
    return bool(record.endpoint.key) and record.received == 1 and record.overlay is None


def _is_informed(machine: NodeMachine, group: str, is_dialling: bool) -> bool:
    """Whether enough peers have answered the roll call for a group. On a busy computer, that can take longer than
    ``DISCOVERY_PERIOD``.

    One answer from an older peer is enough. A peer that has just started may be missing the same members as this node,
    so without an older peer we need the answers of all that were asked.
    """
    witnesses = machine.roll_calls.witnesses(group)
    answered = [peer for peer in witnesses if machine.roll_calls.undiscovered(peer, group, 0) is not None]
    if not witnesses or _has_veteran(answered, DISCOVERY_PERIOD, machine):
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
    return {record.peer for record in _dialled(machine) if record.is_remote} | machine.pairing.awaited(only_far=True)


def is_connecting(machine: NodeMachine) -> bool:
    return bool(_dialled(machine) or machine.pairing.awaited())


def _dialled(machine: NodeMachine) -> list[PeerRecord]:
    """The peers to which the node is connecting after receiving their beacon. Peers at a configured or remembered
    address are left out, because they may not exist."""
    return [record for record in machine.directory if record.state is PENDING and record.found_by == "beacon"]
