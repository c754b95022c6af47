"""Sites that trunks, MQTT brokers and NATS servers connect in any mix, in virtual time."""

import random
from functools import partial
from itertools import combinations, permutations

import pytest

import zyre
from tests.bridge.hub import Hub
from tests.bridge.simulation import Bridge, SilentLine
from tests.bridge.test_takeover import let_meet, texts
from tests.guests.support import events_of
from tests.support.seeds import seeds
from zyre.bridge.route import Selection
from zyre.testing import Lan

#: Where the bridges of a site run: each on a node of its own, all on one node, all on the member of the group, or each
#: on a node of its own that is a member, too. Shouts have no numbers in the last case.
PLACES = ["apart", "together", "member", "members"]


class World:
    """Sites with the names a, b and c. Each has one member of the group G."""

    def __init__(self, seed, monkeypatch):
        self.lan, self.chance, self.monkeypatch = Lan(seed), random.Random(seed), monkeypatch
        self.members, self.gateways, self.places = {}, {}, {}
        self.lines, self.hubs, self.clients = [], [], []

    def add_sites(self, sites, places):
        for site in sites:
            self.members[site] = self.lan.node(site, cluster=site, groups=["G"])
            self.places[site] = self.chance.choice(places)
        return self.members.values()

    def gateway(self, site):
        place = self.places[site]
        if place == "member":
            return self.members[site]
        if place != "together" or site not in self.gateways:
            self.gateways[site] = self.lan.node("gateway", cluster=site, groups=["G"] * (place == "members"))
        return self.gateways[site]

    def connect(self, way, sites, groups=("G",)):
        if way == "trunk":
            name = f"trunk {len(self.lines)}"
            ends = [Bridge(self.lan, site, name, Selection(groups), node=self.gateway(site)) for site in sites]
            self.lines.append(SilentLine(self.lan, *ends, self.chance))
        else:
            self.hubs.append(hub := Hub(self.lan, self.monkeypatch, way, f"{self.chance.random()}"))
            self.clients += [(hub, hub.bridge(site, groups, node=self.gateway(site))) for site in sites]

    def connect_at_random(self):
        pairs = self.chance.sample(list(combinations("abc", 2)), self.chance.choice([2, 3]))
        for sites in pairs + self.chance.choices(pairs, k=self.chance.randrange(3)):
            way = self.chance.choice(["trunk", "trunk", "mqtt", "nats"])
            self.connect(way, "abc" if way != "trunk" and self.chance.random() < 0.3 else sites)

    def cuts(self):
        """Functions that interrupt one connection for some seconds."""

        def cut(hub, bridge, seconds):
            self.lan.world.after(seconds, hub.cut(bridge))

        return [line.silence for line in self.lines] + [partial(cut, *client) for client in self.clients]

    def meet(self):
        let_meet(self.lan, self.members.values())

    def talk(self, numbers, pause):
        for number in numbers:
            for node in self.members.values():
                node.shout("G", str(number))
            for node, other in permutations(self.members.values(), 2):
                node.whisper(other.uuid, str(number))
            self.lan.run_for(pause)

    def losses(self, count):
        """Check that each message has arrived once and in order, or was reported as lost. Returns how many were."""
        events, total = {node: events_of(node) for node in self.members.values()}, 0
        for node, sender in permutations(events, 2):
            own, lost = [event for event in events[node] if event.peer == sender.uuid], 0
            for kind in (zyre.Shout, zyre.Whisper):
                got = [int(event.text) for event in own if isinstance(event, kind)]
                assert got == sorted(set(got)), (sender.name, node.name, kind)
                lost += count - len(got)
            told = sum(event.missed for event in own if isinstance(event, zyre.Gap))
            has_left = any(isinstance(event, zyre.Exit) and event.peer == node.uuid for event in events[sender])
            assert told == lost or (has_left and told < lost), (sender.name, node.name)
            assert {event.name for event in events[node] if isinstance(event, zyre.Shout)} <= {*"abc"} - {node.name}
            total += lost
        return total

    def play(self, cuts):
        self.meet()
        for cut in cuts:
            self.lan.world.after(self.chance.uniform(0.5, 6), partial(cut, self.chance.uniform(1, 14)))
        self.talk(range(60), 0.3)
        self.lan.run_for(20)
        self.talk([60], 8)  # a loss is noticed at the next message
        return self.losses(61)


@pytest.fixture
def seed():
    return 1


@pytest.fixture
def world(seed, monkeypatch, caplog):
    world = World(seed, monkeypatch)
    yield world
    world.lan.close()
    assert [record for record in caplog.get_records("call") if record.exc_info] == []


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(200)))
def test_each_message_arrives_once_and_in_order_or_its_loss_is_told(world):
    world.add_sites("abc", PLACES[:3])
    world.connect_at_random()
    world.play(world.chance.sample(world.cuts(), 2))


@pytest.mark.parametrize("place", PLACES[:3])
@pytest.mark.parametrize("has_earlier", [False, True])
def test_the_loss_of_the_first_shouts_for_a_member_is_told(world, place, has_earlier):
    alice, bob = world.add_sites("ab", [place])
    world.connect("nats", "ab")
    world.meet()
    for _ in range(5 * has_earlier):
        alice.shout("G", "before")
    world.lan.run_for(10)
    late = world.lan.node("late", cluster="b", groups=["G"])
    world.lan.run_for(10)
    world.cuts()[1](3)
    for text in ("lost", "lost", "lost", "last"):
        world.lan.run_for(10 if text == "last" else 0.3)
        alice.shout("G", text)
    world.lan.run_for(3)
    for node in (bob, late):
        events = [event for event in events_of(node) if getattr(event, "text", "") != "before"]
        shouts = [event.text for event in events if isinstance(event, zyre.Shout)]
        assert (shouts, sum(getattr(event, "missed", 0) for event in events)) == (["last"], 3)


@pytest.mark.parametrize("place", PLACES[:3])
def test_the_loss_of_the_first_shouts_is_told_if_only_the_sender_saw_the_member_go(world, place):
    alice, bob = world.add_sites("ab", [place])
    world.connect("mqtt", "ab")
    world.meet()
    world.lan.run_for(10)
    hub, bridge = world.clients[1]
    connect_again = hub.cut(bridge)
    for _ in range(3):
        alice.shout("G", "lost")
    world.lan.run_for(1)
    hub.publish(f"zyre/bridge/{bridge.node.uuid}", b"offline", retain=True)  # the broker sends the bridge's last will
    world.lan.run_for(2)
    assert [event.reason for event in events_of(alice) if isinstance(event, zyre.Exit)] == ["unreachable"]
    connect_again()
    world.lan.run_for(10)
    alice.shout("G", "last")
    world.lan.run_for(3)
    events = events_of(bob)
    shouts = [event.text for event in events if isinstance(event, zyre.Shout)]
    assert (shouts, sum(getattr(event, "missed", 0) for event in events)) == (["last"], 3)


def test_shouts_from_before_a_member_are_no_loss(world):
    alice, _ = world.add_sites("ab", ["apart"])
    world.connect("trunk", "ab")
    world.meet()
    world.talk(range(5), 1)
    late = world.lan.node("late", cluster="b", groups=["G"])
    for _ in range(2):
        world.lan.run_for(10)
        alice.shout("G", "now")
        world.lan.run_for(40)
        events = events_of(late)
        assert [getattr(event, "text", "gap") for event in events if isinstance(event, zyre.Gap | zyre.Shout)] == [
            "now"
        ]
        late = world.lan.restart(late, same_identity=True)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(range(200)))
def test_a_ring_with_two_silent_cuts(world, seed):
    world.add_sites("abc", PLACES[:3])
    for sites in combinations("abc", 2):
        world.connect("trunk", sites)
    lost = world.play(world.chance.sample(world.cuts(), 2))
    assert not lost or seed not in (0, 3), "these lost messages that had to pass a site for a second time"


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(range(200)))
def test_without_cuts_all_members_and_devices_get_each_message_once(world):
    members = world.add_sites("abc", PLACES)
    world.connect_at_random()
    world.meet()
    for _ in range(2):  # equal texts are sent twice on purpose
        for node in members:
            node.shout("G", node.name)
        for hub in world.hubs:
            hub.publish(hub.topic("G"), hub.name.encode())
    world.lan.run_for(20)
    everything = sorted(2 * [one.name for one in (*members, *world.hubs)])
    for node in members:
        assert sorted(texts(node)) == [text for text in everything if text != node.name]
    for hub in world.hubs:
        assert sorted(payload.decode() for payload in hub.payloads(hub.topic("G"))) == everything
    world.talk(range(3), 0.5)
    assert world.losses(3) == 0


@pytest.mark.full
@pytest.mark.parametrize("place", seeds(PLACES))
@pytest.mark.parametrize("way", seeds(["mqtt", "nats"]))
def test_a_broker_replaces_a_silent_trunk_without_a_loss(world, way, place):
    world.add_sites("ab", [place])
    world.connect("trunk", "ab")
    world.connect(way, "ab")
    world.meet()
    world.lan.world.after(1, partial(world.lines[0].silence, 5))
    world.talk(range(30), 0.5)
    assert world.losses(30) == 0


@pytest.mark.parametrize("place", seeds(PLACES[:3]))
@pytest.mark.parametrize("ways", seeds([("trunk", "mqtt"), ("mqtt", "nats"), ("trunk", "trunk")]))
def test_each_way_carries_its_own_groups(world, ways, place):
    alice, bob = world.add_sites("ab", [place])
    for way, group in zip(ways, "GH", strict=True):
        alice.join(group)
        bob.join(group)
        world.connect(way, "ab", (group,))
    world.lan.run_for(3)
    for group in "GH":
        alice.shout(group, group)
    world.lan.run_for(1)
    assert sorted(texts(bob)) == ["G", "H"]
    assert bob.peers["a"].groups == {"G", "H"}


def hub_beside_a_trunk(world, way):
    """Connect the sites a and b. Returns the member of a, and a distant broker that has a bridge in b."""
    alice, _ = world.add_sites("ab", ["apart"])
    world.connect("trunk", "ab")
    world.connect(way, "b")
    world.meet()
    world.hubs[0].latency = 0.3
    return alice, world.hubs[0]


@pytest.mark.parametrize("way", ["mqtt", "nats"])
def test_a_new_bridge_waits_for_the_signs_of_the_others(world, way):
    _, hub = hub_beside_a_trunk(world, way)
    hub.bridge("a", ["G"])
    world.members["b"].shout("G", "open")
    world.lan.run_for(20)
    assert hub.payloads(hub.topic("G")) == [b"open"]


@pytest.mark.parametrize("way", ["mqtt", "nats"])
def test_a_bridge_leaves_a_sender_to_a_new_bridge_in_its_site(world, way):
    alice, hub = hub_beside_a_trunk(world, way)
    alice.shout("G", "before")
    hub.bridge("a", ["G"])
    world.lan.run_for(5)
    alice.shout("G", "after")
    world.lan.run_for(20)
    assert hub.payloads(hub.topic("G")) == [b"before", b"after"]


@pytest.mark.parametrize("seed", seeds(range(50), quick=7))
def test_two_bridges_at_the_same_distance_do_not_publish_at_once(world):
    world.add_sites("abc", ["apart"])
    for way, sites in (("trunk", "ab"), ("trunk", "ac"), ("mqtt", "bc")):
        world.connect(way, sites)
    world.meet()
    (hub,), command = world.hubs, world.lan.node("command", cluster="a")
    hub.latency = 0.1
    world.lan.run_for(0.5)
    command.shout("G", "open")
    world.lan.run_for(20)
    assert hub.payloads(hub.topic("G")) == [b"open"]


def test_a_new_bridge_that_stops_publishes_the_shouts_of_other_sites(world):
    alice, _ = world.add_sites("ab", ["apart"])
    world.connect("trunk", "ab")
    world.meet()
    world.connect("nats", "b")
    ((hub, bridge),) = world.clients
    alice.shout("G", "open")
    world.lan.run_for(0.2)
    bridge.stop()
    assert hub.payloads(hub.topic("G")) == [b"open"]


@pytest.mark.parametrize("is_away", seeds([True, False]))
@pytest.mark.parametrize("way", seeds(["mqtt", "nats"]))
def test_the_message_of_a_command_that_ends_at_once_arrives_once(world, way, is_away):
    _, bob = world.add_sites("ab", ["apart"])
    world.connect("trunk", "ab")
    world.connect(way, "ab")
    world.meet()
    for cut in world.cuts()[:0:-1] * is_away:
        cut(5)
    command = world.lan.node("command", cluster="a")
    world.lan.run_for(0.5)
    command.shout("G", "open")
    command.stop()
    world.lan.run_for(20)
    assert (texts(bob), world.hubs[0].payloads(world.hubs[0].topic("G"))) == (["open"], [b"open"])
    assert command.uuid not in bob.peers


@pytest.mark.slow
@pytest.mark.parametrize("end", seeds([0, 1]))
def test_a_trunk_beside_a_broker_dies_and_is_started_again_without_a_loss(world, end):
    world.add_sites("ab", ["apart"])
    world.connect("trunk", "ab")
    world.connect("mqtt", "ab")
    world.meet()
    world.lan.world.after(0.55, world.lines[0].ends[end].kill)
    world.talk(range(20), 0.1)
    world.connect("trunk", "ab")
    world.talk(range(20, 40), 0.1)
    assert world.losses(40) == 0
