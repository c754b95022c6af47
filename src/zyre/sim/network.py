"""The simulated network. It consists of segments; a broadcast reaches all computers in the sender's segment.

Datagrams may be lost, duplicated and reordered. Scheduling a separate arrival for each receiver of a broadcast would be
slow with a thousand nodes. So the receivers are divided at random into a few groups, called waves, and all receivers in
a wave get the datagram after the same delay.
"""

from __future__ import annotations

import math
import random
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache, partial
from itertools import compress
from operator import and_, itemgetter
from typing import TypeAlias

from zyre.core.beacon import Source
from zyre.sim.circuits import Station
from zyre.sim.clock import Agenda
from zyre.sim.computer import Box, Port, Power
from zyre.sim.conditions import Conditions
from zyre.sim.topology import Topology
from zyre.sim.transport import SimTransport

__all__ = ["Cut", "Network"]

#: Blocked directions: packets from the first to the second computer of a pair are dropped.
Cut: TypeAlias = set[tuple[Box, Box]]
Datagram: TypeAlias = tuple[bytes, Source]

_ON = Power.ON

#: Number of values of a random byte. One byte is drawn for each receiver of a broadcast. It decides whether that
#: receiver gets the datagram once, twice or not at all, and after which delay.
_DRAWS = 256
#: Largest number of different delays for the receivers of one broadcast.
_MAX_WAVES = 8


class Network:
    """The simulated network. Its ``conditions`` apply to all segments, and can be changed at any time."""

    __slots__ = (
        "_arrived",
        "_arriving",
        "_conditions",
        "_cuts",
        "_entropy",
        "_max_waves",
        "agenda",
        "blocked",
        "datagram_octets",
        "datagrams",
        "delay",
        "on_lost",
        "queued",
        "standing_by",
        "subscriber",
        "topology",
    )

    def __init__(self, agenda: Agenda, entropy: random.Random, conditions: Conditions) -> None:
        self.agenda = agenda
        self._entropy = entropy
        self.delay: Callable[[], float]
        """Returns the latency for one transmission, in seconds."""
        self.conditions = conditions
        self.datagrams = 0
        self.datagram_octets = 0
        self.queued = 0
        """Number of messages on all connections that have neither arrived nor been lost."""
        self.subscriber: Callable[[SimTransport, SimTransport, Iterable[Sequence[bytes]]], None] | None = None
        """Called for every batch of messages that arrives, with sender, receiver and messages."""
        self.on_lost: Callable[[SimTransport, Sequence[Sequence[bytes]]], None] = lambda sender, messages: None
        """Called for messages that the network loses, with sender and messages."""
        self._arrived: dict[tuple[int, str], list[tuple[bytes, Datagram]]] = defaultdict(list)
        """Datagrams that arrive at the present virtual time, by UDP port and segment; see ``_arrive``."""
        self._arriving: dict[float, list[Callable[[], object]]] = {}
        """The pending packet arrivals, by virtual time. Only used if ``Conditions.grain`` rounds arrival times."""
        self.topology = Topology()
        self.standing_by: dict[str, Station] = {}
        """The nodes that keep a standby connection open to a neighbour's circuit listener, by circuit token. The
        neighbour reaches such a node over that connection instead of opening a new one.
        """
        self._cuts: list[Cut] = []
        self.blocked: Cut = set()
        """All pairs of computers between which packets are dropped. This is the union of ``_cuts``, which has one set
        of pairs for each ``block`` call.
        """

    @property
    def conditions(self) -> Conditions:
        """How the network treats packets now: latency, loss, duplication."""
        return self._conditions

    @conditions.setter
    def conditions(self, conditions: Conditions) -> None:
        self._conditions = conditions
        self.delay = conditions.latency.sampler(self._entropy)
        # If the grain exceeds the spread of the latency, rounding makes nearly all delays equal, so one wave of
        # receivers is enough. A second wave is then needed only to deliver duplicates.
        self._max_waves = (
            _MAX_WAVES if conditions.grain <= conditions.latency.spread else 1 + (conditions.duplication > 0)
        )

    def plug_in(self, port: Port) -> None:
        """Connect an interface to its network segment."""
        self.topology.plug_in(port)

    # -- faults --------------------------------------------------------------------------------------------------

    def block(self, sources: Iterable[Box], targets: Iterable[Box]) -> Cut:
        """Drop all packets from ``sources`` to ``targets``. Packets in the opposite direction still pass."""
        targets = tuple(targets)
        cut = {(source, target) for source in sources for target in targets if source is not target}
        self._cuts.append(cut)
        self.blocked |= cut
        return cut

    def unblock(self, cut: Cut) -> None:
        """Undo one ``block`` call. Packets that another call blocks, too, are still dropped."""
        self._cuts = [other for other in self._cuts if other is not cut]
        self.blocked = set().union(*self._cuts)

    def unblock_all(self) -> None:
        """Let all packets pass again."""
        self._cuts.clear()
        self.blocked.clear()

    # -- traffic -------------------------------------------------------------------------------------------------

    def after_delay(self, action: Callable[[], object], ways: int = 1) -> None:
        """Run an action after the latency of one transmission, or of a round trip with ``ways=2``."""
        arrival = self.agenda.time + self.delay()
        if ways == 2:
            arrival += self.delay()
        self.arrive_at(arrival, action)

    def arrive_at(self, arrival: float, action: Callable[[], object]) -> None:
        """Run an action when a packet arrives. The time is rounded up to a multiple of ``grain`` seconds, if the
        conditions of the network set one.
        """
        grain = self._conditions.grain
        if not grain:
            self.agenda.at(arrival, action)
            return
        arrival = math.ceil(arrival / grain) * grain
        together = self._arriving.get(arrival)
        if together is None:
            together = self._arriving[arrival] = []
            self.agenda.at(arrival, partial(self._run_together, arrival))
        together.append(action)

    def _run_together(self, arrival: float) -> None:
        """Run all arrivals that were rounded to the time ``arrival``. One agenda entry for all of them is faster than
        one for each.
        """
        together = self._arriving.pop(arrival)
        self.agenda.done += len(together) - 1
        for action in together:
            action()

    def broadcast(self, sender: Port, source_port: int, target_port: int, payload: bytes) -> None:
        """Send a datagram to all interfaces in the sender's segment, including the sender's own."""
        if not self._conditions.broadcasts:
            return
        ports, apart = self.topology.subnets[sender.segment].ports, self.topology.apart
        datagram = payload, (sender.address, source_port)
        draws = self._entropy.randbytes(len(ports))
        for is_in_wave in self._waves(min(self._max_waves, len(ports))):
            wave = draws.translate(is_in_wave)
            for cut in filter(None, (self.blocked, apart)):
                passes = bytes((sender.box, port.box) not in cut for port in ports)
                wave = bytes(map(and_, wave, passes))
            if 1 in wave:
                arrive = partial(self._arrive, (target_port, sender.segment), wave, datagram)
                self.arrive_at(self.agenda.time + self.delay(), arrive)

    def _waves(self, count: int) -> Sequence[bytes]:
        """Divide the receivers of a broadcast into groups with different delays.

        Each receiver draws a random byte. The result has one ``bytes.translate`` table for each group, which maps the
        byte to 1 if the receiver is in that group. A receiver in no group loses the datagram, and a receiver in two
        groups gets it twice. The rates of loss and duplication are rounded at random to multiples of 1/256, so they are
        right on average.
        """
        chance = self._entropy.random()
        lost = int(self._conditions.loss * _DRAWS + chance)
        doubled = int(self._conditions.duplication * (_DRAWS - lost) + chance)
        return _deal(count, lost, doubled)

    def _arrive(self, place: tuple[int, str], wave: bytes, datagram: Datagram) -> None:
        """Collect an arriving broadcast for ``_hand_over``. ``place`` is its UDP port and segment. ``wave`` has one
        byte for each interface of the segment, which is 1 if that interface receives the datagram.
        """
        self.datagram_octets += len(datagram[0]) * wave.count(1)
        if not self._arrived:
            self.agenda.at(self.agenda.time, self._hand_over)
        self._arrived[place].append((wave, datagram))

    def _hand_over(self) -> None:
        """Deliver all datagrams that arrive at the present virtual time, with one call for each node."""
        arrived, self._arrived = self._arrived, defaultdict(list)
        for (target_port, segment), waves in arrived.items():
            for port, datagrams in _sort_by_receiver(self.topology.subnets[segment].ports, waves):
                if port.up and port.box.power is _ON:
                    for transport in port.box.beacon_readers.get(target_port, ()):
                        self.datagrams += len(datagrams)
                        if transport.host.ready and port in transport.ports:
                            transport.host.on_datagrams(datagrams)
                        elif port in transport.ports:
                            transport.keep_tail_notices(datagrams)


def _sort_by_receiver(
    ports: Sequence[Port], waves: Sequence[tuple[bytes, Datagram]]
) -> Iterable[tuple[Port, Sequence[Datagram]]]:
    """Group datagrams by receiver: return pairs of an interface and its datagrams, in the order of arrival.

    A thousand nodes receive a million beacons a second, which is too many for a Python loop. So the work is done by
    slicing bytes and with ``compress``.
    """
    if len(waves) == 1:
        ((wave, datagram),) = waves
        return [(port, (datagram,)) for port in compress(ports, wave)]
    count, datagrams = len(ports), [datagram for _, datagram in waves]
    table = b"".join([wave.ljust(count, b"\0") for wave, _ in waves])  # new interfaces get no earlier datagram
    columns = [table[number::count] for number in range(count)]
    received = [(column.find(1), port, column) for port, column in zip(ports, columns, strict=True) if 1 in column]
    received.sort(key=itemgetter(0))
    return ((port, list(compress(datagrams, column))) for _, port, column in received)


@lru_cache(maxsize=64)
def _deal(waves: int, lost: int, doubled: int) -> tuple[bytes, ...]:
    """Divide the 256 values of a random byte among ``waves`` groups of receivers. The first ``lost`` values belong to
    no group, so the datagram is lost. The next ``doubled`` values belong to two groups, so it arrives twice.
    """
    tables = [bytearray(_DRAWS) for _ in range(waves)]
    for draw in range(lost, _DRAWS):
        tables[draw % waves][draw] = 1
        if draw < lost + doubled:
            tables[(draw + 1) % waves][draw] = 1
    return tuple(map(bytes, tables))
