"""Pairs with a cable and Wi-Fi, in virtual time."""

import pytest

from tests.support.extensions import without
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.endpoint import Endpoint
from zyre.events import Evasive, Exit, Gap, ReliableWhisper, Whisper
from zyre.sim import World, all_checkers
from zyre.sim.conditions import WIFI, Conditions, LongTail
from zyre.sim.transport import SimTransport
from zyre.wire import zre
from zyre.wire.direct import LinkMessage, Step, encode_link

seeds = pytest.mark.parametrize("seed", range(3))


class Desk:
    """Two nodes that have met while the cable was dead. With ``radio="eth"``, both ways are cables."""

    def __init__(self, seed, conditions=WIFI, radio="wlan", is_plugged=False, **options):
        self.world = world = World(seed, conditions, checkers=all_checkers(), trace=False)
        boxes = [world.box(segments=["wire"]) for _ in range(2)]
        for box in boxes:
            world.network.plug_in(box.add_port(f"{radio}1", world.new_address("air"), 16, "air"))
        self.cable, self.radio = boxes[0].ports.values()
        self.cable.switch(is_plugged)
        self.nodes = self.a, self.b = world.node("a", box=boxes[0]), world.node("b", box=boxes[1], **options)
        self.sent = 0
        world.run_for(4.0)

    def talk(self, seconds):
        for _ in range(round(seconds * 20)):
            for sender, receiver in (self.nodes, self.nodes[::-1]):
                sender.whisper(receiver.uuid, str(self.sent))
                sender.post(receiver.uuid, str(self.sent))
            self.sent += 1
            self.world.run_for(0.05)

    @property
    def records(self):
        return [record for node in self.nodes for record in node.machine.directory]

    @property
    def links(self):
        return [record.link for record in self.records]

    @property
    def ways(self):
        return {self.world.network.topology.at[record.endpoint.host].segment for record in self.records}

    def events(self, *kinds):
        return [event for node in self.nodes for event in node.events if type(event) in kinds]

    def has_all(self, kind):
        return [int(event.text) for event in self.events(kind)] == 2 * list(range(self.sent))


@seeds
def test_a_pair_moves_to_the_cable_and_loses_nothing(seed):
    desk = Desk(seed)
    desk.talk(1)
    assert desk.ways == {"air"}
    desk.cable.switch(True)
    desk.talk(5)
    assert desk.ways == {"wire"}
    desk.world.run_for(2)
    assert desk.has_all(Whisper)
    assert desk.has_all(ReliableWhisper)
    assert not desk.events(Gap, Evasive, Exit)


@seeds
@pytest.mark.parametrize("radio", ["wlan", "eth"])
@pytest.mark.parametrize("is_idle", [False, True])
def test_a_pair_leaves_a_silent_way(seed, radio, is_idle):
    desk = Desk(seed, radio=radio, is_plugged=True)
    wait = desk.world.run_for if is_idle else desk.talk
    wait(2)
    desk.cable.switch(False)
    wait(1)
    desk.world.run_for(2)
    assert desk.ways == {"air"}
    assert desk.has_all(ReliableWhisper)
    desk.world.run_for(15)
    assert not desk.events(Evasive, Exit)
    assert len(desk.events(Whisper)) + sum(gap.missed for gap in desk.events(Gap)) == 2 * desk.sent


@seeds
def test_lost_beacons_and_a_paused_peer_are_no_silent_way(seed):
    desk = Desk(seed, Conditions(LongTail(0.02), loss=0.4), is_plugged=True)
    desk.world.run_for(20)
    links = desk.links
    desk.b.stall(6)
    desk.world.run_for(60)
    assert desk.links == links


@seeds
def test_a_move_waits_for_a_paused_peer(seed):
    desk = Desk(seed)
    desk.talk(1)
    desk.cable.switch(True)
    for _ in range(5000):
        desk.world.run_for(0.001)
        if any(record.on_hold for record in desk.records):
            break
    mover, other = desk.nodes if desk.records[0].on_hold else desk.nodes[::-1]
    other.stall(7)
    links = desk.links
    desk.world.run_for(6)
    assert desk.links == links
    assert mover.machine.has_queued
    assert thaw(freeze(mover.machine)).has_queued
    desk.world.run_for(4)
    assert desk.ways == {"wire"}
    assert desk.has_all(Whisper)
    assert not mover.machine.has_queued


@seeds
def test_a_loose_plug_is_soon_left_alone(seed):
    desk, used = Desk(seed), []
    for _ in range(10):
        desk.cable.switch(True)
        desk.world.run_for(5)
        used.append("wire" in desk.ways)
        desk.cable.switch(False)
        desk.world.run_for(4)
    assert used[0]
    assert not any(used[4:])
    assert not desk.events(Exit)
    desk.cable.switch(True)
    desk.world.run_for(15)
    assert desk.ways == {"wire"}


@seeds
def test_reliable_messages_survive_failures_at_any_moment(seed):
    desk = Desk(seed, is_plugged=True)
    for _ in range(6):
        port = desk.world.entropy.choice([desk.cable, desk.radio])
        for is_up in (False, True):
            port.switch(is_up)
            desk.talk(desk.world.entropy.uniform(0.1, 4))
    desk.world.run_for(80)
    assert desk.ways == {"wire"}
    assert desk.has_all(ReliableWhisper)
    assert not desk.events(Exit)


@pytest.mark.parametrize(
    "options", [{"interface": "wlan1"}, {"extensions": without("direct")}], ids=["interface", "zeromq"]
)
def test_a_pair_with_one_usable_way_tries_nothing(options, monkeypatch):
    monkeypatch.delattr(SimTransport, "try_way")
    desk = Desk(0, **options)
    desk.cable.switch(True)
    desk.world.run_for(20)
    assert desk.ways == {"air"}


def test_a_malformed_list_is_counted():
    desk = Desk(0)
    desk.a.driver.on_messages([[zre.identity_frame(desk.b.uuid.octets), encode_link(LinkMessage(Step.WAYS, 1, b"?"))]])
    assert sum(desk.a.machine.counters.violations.values()) == 1


def test_an_open_pair_does_not_leave_its_vpn_for_a_cable():
    world = World(1, WIFI, checkers=all_checkers(), trace=False)
    boxes = [world.box(segments=["wire"]) for _ in range(2)]
    for box in boxes:
        tunnel = box.add_port("wg0", world.new_address("tunnel"), 16, "tunnel")
        world.network.plug_in(tunnel)
        tunnel.broadcasts = False
    (cable := next(iter(boxes[0].ports.values()))).switch(False)
    a, b = (world.node(name, box=box) for name, box in zip("ab", boxes, strict=True))
    a.host.connect(Endpoint("tcp", tunnel.address, b.transport.tcp_port), None)
    world.run_for(4)
    cable.switch(True)
    world.run_for(40)
    assert [record.endpoint.host for record in a.machine.directory] == [tunnel.address]
