"""One node's part in testing the network path between two nodes (the two "ends"): decides which test datagrams to send,
and records which test datagrams of the other node arrive.

This module does no I/O. ``probe_sockets.py`` sends and receives the datagrams.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final, NamedTuple

from zyre.doctor.messages import Probe, encode_probe
from zyre.doctor.report import BROADCAST, LARGE, MULTICAST, UNICAST, EndReport, HostAddress, Reply

__all__ = ["Examination", "Shot"]

#: When the test datagrams are sent, as shares of the examination's duration. They are sent several times, because
#: datagrams can get lost, and because the other end may begin a moment earlier or later.
ROUNDS: Final = (0.2, 0.4, 0.6, 0.75)
#: Maximum number of the other node's addresses to which we send test datagrams and try to connect.
_MAX_TARGETS: Final = 4
#: Number of copies of a test datagram that each address gets in a round. Nodes on one computer share the UDP port, so
#: if two of them are being examined at the same time, each copy reaches only one.
_COPIES_PER_ROUND: Final = 3
_ORDER: Final = ("", Reply.NOTHING, Reply.REFUSES, Reply.ANSWERS)


class Shot(NamedTuple):
    """A test datagram to send. ``target`` is the address that gets it. For a broadcast or a multicast, ``target`` is
    empty, and ``source`` is this computer's address on the interface to use.
    """

    kind: str
    data: bytes
    source: HostAddress | None
    target: str = ""


class Examination:
    """One end's part of an examination. ``side`` is 0 for the end that asked, 1 for the other end."""

    def __init__(self, identity: bytes, side: int, mine: EndReport, other: EndReport) -> None:
        self.identity, self.mine, self.other = identity, mine, other
        self._side = side
        self._heard: set[str] = set()
        self._proven: set[str] = set()
        self._large_rounds = 0
        """Number of rounds in which large test datagrams were sent."""
        self._heard_itself = False
        self._has_broadcast = False
        self.send_error = ""
        self.tcp = self.tcp_ipv6 = ""
        self.ipv6_sources: dict[str, bool] = {}
        """The IPv6 addresses from which test datagrams came, each with whether a connection to it was tried."""

    @property
    def targets(self) -> tuple[str, ...]:
        """The addresses of the other end to which test datagrams are sent. Addresses in a network that both ends share
        come first.
        """
        own = self.mine.addresses

        def is_far(one: HostAddress) -> bool:
            return not any(mine.covers(one.address) for mine in own)

        others = sorted(self.other.distinct_addresses(self.mine), key=lambda one: (is_far(one), not one.used))
        return tuple(one.address for one in others)[:_MAX_TARGETS]

    def shots(self) -> Iterator[Shot]:
        """The test datagrams of one round."""
        self._large_rounds += not self._proven.isdisjoint(self.targets)
        for source in self.mine.addresses:
            if source.used and source.broadcast != source.address:
                yield Shot(BROADCAST, self._probe(BROADCAST), source)
                yield Shot(MULTICAST, self._probe(MULTICAST), source)
        for target in self.targets:
            # The other node only claims to have these addresses, and could name a third computer to have us flood it.
            # So until a test datagram has come from an address, we send it only one small datagram per round.
            if target not in self._proven:
                yield Shot(UNICAST, self._probe(UNICAST), None, target)
                continue
            for _ in range(_COPIES_PER_ROUND):
                yield Shot(UNICAST, self._probe(UNICAST), None, target)
                yield Shot(LARGE, self._probe(LARGE), None, target)

    def ipv6_shots(self) -> Iterator[tuple[str, bytes]]:
        """The IPv6 multicasts of one round, each with this computer's address from which to send it. Yields nothing if
        one of the ends does not use IPv6."""
        for link in self.mine.links if self.other.links else ():
            yield link, self._probe(MULTICAST)

    def _probe(self, kind: str) -> bytes:
        return encode_probe(Probe(self.identity, self._side, kind))

    def on_sent(self, kind: str, error: str) -> None:
        """Note the result of sending a test datagram: the reason of a failure, or an empty text."""
        if kind == BROADCAST:
            self._has_broadcast |= not error
        if error and kind in (BROADCAST, UNICAST) and self.send_error != "firewall":
            self.send_error = error

    def on_probe(self, probe: Probe, source: str) -> None:
        """Note a test datagram that has arrived from an address."""
        if probe.side != self._side:
            self._heard.add(probe.kind)
            self._proven.add(source)
        elif probe.kind == BROADCAST:
            self._heard_itself = True

    def on_ipv6_probe(self, probe: Probe, source: str) -> None:
        """Note a test datagram that has arrived by IPv6."""
        if probe.side != self._side and len(self.ipv6_sources) < _MAX_TARGETS:
            self.ipv6_sources.setdefault(source, False)

    def on_tcp(self, reply: str, *, is_ipv6: bool = False) -> None:
        """Note the result of an attempt to connect. The best result of all attempts is kept."""
        if is_ipv6:
            self.tcp_ipv6 = max(self.tcp_ipv6, reply, key=_ORDER.index)
        else:
            self.tcp = max(self.tcp, reply, key=_ORDER.index)

    def report(self, **observed: object) -> EndReport:
        """Return this node's report. ``observed`` adds the fields that only the caller knows, such as
        ``port_taken``.
        """
        return replace(
            self.mine,
            heard=frozenset(self._heard),
            sources=tuple(sorted(self._proven)),
            hears_itself=self._heard_itself if self._has_broadcast else None,
            send_error=self.send_error,
            tcp=self.tcp,
            heard_ipv6=bool(self.ipv6_sources),
            tcp_ipv6=self.tcp_ipv6,
            large_sent=self._large_rounds > 1,  # after a single round, the large datagrams may be late rather than lost
            **observed,  # type: ignore[arg-type]
        )
