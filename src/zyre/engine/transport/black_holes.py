"""Detects path MTU black holes (RFC 2923): network paths that drop large packets without telling the sender. This works
only on Linux, because it relies on TCP_INFO.

TCP retransmits a dropped packet for a quarter of an hour. All later messages wait behind it, while the peer seems
alive. So we suspect a black hole if a connection retransmits a large packet although the peer's receive window is open;
a peer that merely stopped reading would have closed its window.

We then open trial connections, which need only small packets. On a dead path they fail, and on a congested path they
are slow. If they succeed promptly, only large packets are being dropped.

As a remedy, we let routers fragment the connection's packets, which fixes most tunnels. If the connection stays stuck,
we log a warning.

The workaround needs Linux 5.4 or later, and applies only to IPv4.
"""

from __future__ import annotations

import logging
import socket
import struct
import sys
import time
from collections.abc import Callable, Container, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final, NamedTuple

from zyre.core.own_addresses import without_scope
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.network.dns_lookup import without_mapping
from zyre.engine.transport.tcp_options import each_connection, set_retry_delay
from zyre.engine.transport.trials import Trials
from zyre.support.system.socket_options import TCP_INFO

__all__ = ["BlackHoles", "Places", "Suspicion", "TcpState"]

#: Maps the endpoint of each peer on another computer to the peer's name.
Places = Mapping[Endpoint, str]

#: The minimum pause between two checks for black holes, as a pair (seconds, factor). The pause lasts at least that many
#: seconds, and at least the CPU time of the last check times the factor. The second constant applies while a black hole
#: is suspected.
_USUAL_CHECK_INTERVAL: Final = 1.5, 300
_SUSPECT_CHECK_INTERVAL: Final = 0.7, 30
#: Size in bytes of a TCP segment that fits through every path (RFC 879).
_SMALL_SEGMENT_BYTES: Final = 536
#: A round-trip time above this many microseconds indicates a full queue on the path.
_CONGESTED_RTT_US: Final = 500_000
#: If a connection is stuck, we open trial connections to the same host, which need only small packets. We warn of a
#: black hole once ``_ENOUGH_TRIALS`` trials have succeeded promptly, and the stuck connection has retransmitted in vain
#: during ``_ENOUGH_RETRANSMISSIONS`` of them. Each slow or failed trial reduces the count of prompt ones by
#: ``_MISSING_TRIAL_PENALTY``.
_ENOUGH_TRIALS: Final = 7
_ENOUGH_RETRANSMISSIONS: Final = 2
_MISSING_TRIAL_PENALTY: Final = 2
#: A trial connection counts as prompt if it takes at most twice the shortest round-trip time plus this many
#: microseconds, which allow for the jitter of Wi-Fi.
_JITTER_US: Final = 40_000
#: Seconds until the warning about a host may be repeated.
_WARNING_INTERVAL: Final = 600.0

_COUNTERS: Final = "/proc/self/net/netstat"
#: The fields of ``TcpState`` in ``struct tcp_info`` of Linux 5.4.
_STATE_FIELDS: Final = struct.Struct("=2xB65xI48xQ20xI48xQQ12xI")
_UNSENT_FIELD: Final = struct.Struct("=144xI")
_IP_MTU_DISCOVER, _IP_PMTUDISC_DONT = 10, 0

_log = logging.getLogger("zyre")


class TcpState(NamedTuple):
    """The kernel's statistics of a TCP connection (TCP_INFO). Times are in microseconds, and amounts in bytes."""

    timeouts: int
    """Number of times that the oldest unacknowledged packet was retransmitted."""
    round_trip: int
    acknowledged: int
    shortest_round_trip: int
    sent: int
    resent: int
    window: int
    unsent: int = 0

    @classmethod
    def of(cls, connection: socket.socket) -> TcpState:
        """Read the state of a connection. Raises OSError.

        Fields that an older kernel lacks are 0, so on such a kernel no connection ever counts as stuck.
        """
        info = connection.getsockopt(socket.IPPROTO_TCP, TCP_INFO, _STATE_FIELDS.size).ljust(_STATE_FIELDS.size, b"\0")
        return cls(*_STATE_FIELDS.unpack(info), *_UNSENT_FIELD.unpack_from(info))

    @property
    def waits_for_link(self) -> bool:
        """Whether the network is the bottleneck: data is delayed although the peer's receive window is open. A small
        amount in flight, such as a heartbeat, doesn't count.
        """
        is_behind = (
            self.timeouts > 0 or self.unsent > 0 or self.sent - self.resent - self.acknowledged > _SMALL_SEGMENT_BYTES
        )
        return (is_behind or self.round_trip > _CONGESTED_RTT_US) and self.window > _SMALL_SEGMENT_BYTES

    @property
    def is_stuck(self) -> bool:
        return (
            self.timeouts > 0
            and self.window > _SMALL_SEGMENT_BYTES
            and self.sent - self.resent - self.acknowledged > _SMALL_SEGMENT_BYTES
        )


@dataclass(slots=True)
class Suspicion:
    """The evidence for a black hole on the path to one host. It is kept per host, because a stuck connection may be
    replaced by a new one.
    """

    stuck: dict[int, TcpState] = field(default_factory=dict)
    trial: float = NEVER
    """The round-trip time of the latest trial connection, in microseconds."""
    trials: int = 0
    retransmissions: int = 0

    def update(self, states: Mapping[int, TcpState]) -> bool:
        """Update the evidence with the present state of each connection to the host, keyed by inode. Returns whether
        the path is still suspect.
        """
        pairs = [(before, states[inode]) for inode, before in self.stuck.items() if inode in states]
        was_stuck, self.stuck = bool(self.stuck), {inode: state for inode, state in states.items() if state.is_stuck}
        if any(state.acknowledged > before.acknowledged + _SMALL_SEGMENT_BYTES for before, state in pairs):
            return False
        if not self.stuck:
            return was_stuck
        trial, self.trial = self.trial, NEVER
        if trial <= 2 * min(state.shortest_round_trip for state in self.stuck.values()) + _JITTER_US:
            self.trials += 1
            self.retransmissions += any(state.resent > before.resent + _SMALL_SEGMENT_BYTES for before, state in pairs)
        else:
            self.trials = max(0, self.trials - _MISSING_TRIAL_PENALTY)
            self.retransmissions = min(self.retransmissions, self.trials)
        return True

    @property
    def is_certain(self) -> bool:
        return self.trials >= _ENOUGH_TRIALS and self.retransmissions >= _ENOUGH_RETRANSMISSIONS


@dataclass(slots=True)
class _LastCheck:
    """Time and cost of the latest check by any node. A check visits all file descriptors of the process, so all its
    nodes share one rate limit.
    """

    at: float = -NEVER
    processor_time: float = 0.0
    resends: bytes = b""


_last_check: Final = _LastCheck()


class BlackHoles:
    """Watches the TCP connections of one node for black holes, in the engine's thread.

    Connections that the program opened itself must be left alone. So a connection to a peer's host is examined only if
    it leads to a peer's endpoint (``places``), uses one of the cluster's ``ports``, or is a direct connection with its
    inode in ``direct``.
    """

    def __init__(
        self, trials: Trials, places: Callable[[], Places], ports: Container[int], direct: Callable[[], Container[int]]
    ) -> None:
        self._trials, self._places, self._ports, self._direct = trials, places, ports, direct
        self._check_at = clock.now() + _USUAL_CHECK_INTERVAL[0] if sys.platform == "linux" else NEVER
        self._resends = _last_check.resends
        self._suspicions: dict[str, Suspicion] = {}
        self._warned_at: dict[str, float] = {}

    @property
    def is_due(self) -> bool:
        _, factor = _SUSPECT_CHECK_INTERVAL if self._suspicions else _USUAL_CHECK_INTERVAL
        return clock.now() >= max(self._check_at, _last_check.at + factor * _last_check.processor_time)

    def check(self) -> None:
        """Examine the connections if a path is suspect, or if this computer has had a TCP timeout since the
        last check.
        """
        now, began = clock.now(), time.thread_time()
        self._check_at = now + _USUAL_CHECK_INTERVAL[0]  # set this first, in case the check raises an exception
        before, self._resends = self._resends, _count_timeouts()
        if self._suspicions or before != self._resends:
            self._search(self._places(), now)
        pause, factor = _SUSPECT_CHECK_INTERVAL if self._suspicions else _USUAL_CHECK_INTERVAL
        _last_check.at, _last_check.processor_time = clock.now(), time.thread_time() - began
        _last_check.resends = self._resends
        self._check_at = now + max(pause, factor * _last_check.processor_time)

    def _search(self, places: Places, now: float) -> None:
        by_host = {without_scope(place.host): place for place in places}
        listeners = {(without_scope(place.host), place.port) for place in places}
        states: dict[str, dict[int, TcpState]] = {host: {} for host in self._suspicions if host in by_host}
        direct = self._direct()
        for inode, connection, (address, port) in each_connection() if places else ():
            host = without_mapping(address)
            with suppress(OSError):  # the connection has just ended, or isn't TCP
                has_port = port in self._ports or connection.getsockname()[1] in self._ports
                if host in by_host and (has_port or (host, port) in listeners or inode in direct):
                    states.setdefault(host, {})[inode] = self._examine(host, connection)
        earlier, self._suspicions = self._suspicions, {}
        for host, found in states.items():
            if (suspicion := earlier.get(host, Suspicion())).update(found):
                self._suspicions[host] = suspicion
                self._trials.begin(by_host[host], partial(_on_trial, suspicion))
                if suspicion.is_certain:
                    self._warn(places[by_host[host]], host, now)

    def _examine(self, host: str, connection: socket.socket) -> TcpState:
        state = TcpState.of(connection)
        if state.is_stuck:
            set_retry_delay(connection)
            if host in self._suspicions and self._suspicions[host].retransmissions:
                with suppress(OSError):  # allow fragmentation; if that fails, the user gets the warning later
                    connection.setsockopt(socket.IPPROTO_IP, _IP_MTU_DISCOVER, _IP_PMTUDISC_DONT)
        return state

    def _warn(self, name: str, host: str, now: float) -> None:
        self._warned_at = {other: at for other, at in self._warned_at.items() if now < at + _WARNING_INTERVAL}
        if host not in self._warned_at:
            self._warned_at[host] = now
            _log.warning(
                "messages to %r are stuck: the way to %s passes small packets, but drops large ones (MTU). On both "
                "computers, run 'sysctl net.ipv4.tcp_mtu_probing=1', or lower the MTU of the interface",
                name or host,
                host,
            )


def _on_trial(suspicion: Suspicion, trial: socket.socket) -> None:
    suspicion.trial = TcpState.of(trial).round_trip or NEVER


def _count_timeouts() -> bytes:
    """Return this computer's count of TCP retransmission timeouts, as digits, or empty bytes if it isn't available.

    Other retransmissions aren't counted, because they are frequent on any busy computer.
    """
    with suppress(OSError, ValueError), open(_COUNTERS, "rb") as counters:
        names, values = (line.split() for line in counters if line.startswith(b"TcpExt:"))
        return values[names.index(b"TCPTimeouts")]
    return b""
