"""Counts the messages and bytes that nodes hand to the network."""

from collections import Counter

from tests.costs.situations import TEXT
from zyre.sim.transport import SimTransport
from zyre.testing import Lan
from zyre.wire.delivery_reports import TALLIED, TALLY
from zyre.wire.services import CLOCK, MARK
from zyre.wire.zre import PING, PING_OK

MINUTE = 60


def kind_of(frames):
    """Tell apart the messages that timers send. Their number varies by more than a change costs."""
    if frames[0][2] in (PING, PING_OK, TALLY, TALLIED):
        return "presence"
    if len(frames) > 2 and frames[1] == MARK + bytes([CLOCK]) and TEXT.encode() not in b"".join(frames):
        return "clock"
    return "work"


class Traffic(Counter):
    """Messages and bytes, by their kind."""

    def add(self, kind, frames):
        self[kind, "messages"] += 1
        self[kind, "bytes"] += sum(map(len, frames))

    def above(self, usual, *kinds):
        """The messages and bytes of these kinds that exceed the ``usual`` traffic."""
        units = "messages", "bytes"
        return [max(0, sum(self[kind, unit] - usual[kind, unit] for kind in kinds)) for unit in units]


def count_simulated(monkeypatch):
    """Return the traffic to which all simulated nodes add from now on."""
    traffic, send, broadcast = Traffic(), SimTransport.send, SimTransport.broadcast

    def counted_send(transport, link, frames):
        traffic.add(kind_of(frames), frames)
        return send(transport, link, frames)

    def counted_broadcast(transport, payload):
        traffic.add("presence", [payload])
        broadcast(transport, payload)

    monkeypatch.setattr(SimTransport, "send", counted_send)
    monkeypatch.setattr(SimTransport, "broadcast", counted_broadcast)
    return traffic


def measure(situation_class, size, monkeypatch):
    """Messages and bytes of an idle minute, of one change and of a newcomer, among ``size`` simulated members."""
    traffic, lan = count_simulated(monkeypatch), Lan(seed=1, checkers=())
    lan.world.network.subscriber = None  # no chart is needed, and it would decode each message

    def next_minute():
        traffic.clear()
        lan.run_for(MINUTE)
        return traffic.copy()

    try:
        situation = situation_class(lan)
        for _ in range(size):
            situation.add_member()
            lan.run_for(0.2)
        next_minute()
        idle = next_minute()
        lan.spawn(situation.change, situation.opened[0], on=situation.nodes[0])
        change = next_minute()
        assert situation.has_arrived()
        situation.add_member()
        newcomer = next_minute()
    finally:
        lan.close()
    return [
        *idle.above(Traffic(), "presence", "clock", "work"),
        *change.above(idle, "work"),
        *newcomer.above(idle, "clock", "work"),
    ]
