"""Bridges that die while all peers send, in random histories."""

import random
from functools import partial
from itertools import combinations, pairwise, permutations

import pytest

import zyre
from tests.bridge.simulation import Bridge, Line, SilentLine
from tests.guests.support import events_of
from tests.support.seeds import seeds
from zyre.testing import Lan

COUNT = 300


def connected_sites(lan, chance):
    """Two or three sites with one or two members each, and two bridges at each site. Three sites form a ring or a
    row."""
    sites = ["office", "home", "club"][: chance.choice([2, 3, 3])]
    is_ring = chance.random() < 0.6
    members = [
        lan.node(f"{site}-{number}", cluster=site, groups=["G"])
        for site in sites
        for number in range(chance.choice([1, 1, 2]))
    ]
    bridges = [[Bridge(lan, site, f"{site} bridge {row}") for row in range(2)] for site in sites]
    for row in zip(*bridges, strict=True):
        for one, other in combinations(row, 2) if is_ring else pairwise(row):
            Line(lan, one, other)
    return members, [bridge for row in bridges for bridge in row]


@pytest.fixture
def network(seed):
    """A network, and random choices, which both depend on the seed."""
    lan = Lan(seed)
    yield lan, random.Random(seed)
    lan.close()


def let_meet(lan, members):
    """Wait until the members see each other, and forget the events of that."""
    names = {node.name for node in members}
    lan.run_until(lambda: all(names - {node.name} <= {peer.name for peer in node.peers_in("G")} for node in members))
    lan.run_for(3)
    for node in members:
        events_of(node)


def two_sites(lan, new_line=Line):
    """A member and two bridges at each of two sites."""
    members = [lan.node(name, cluster=name, groups=["G"]) for name in ("alice", "bob")]
    bridges = [Bridge(lan, node.name, f"{node.name} bridge {row}") for node in members for row in range(2)]
    lines = [new_line(lan, bridges[row], bridges[2 + row]) for row in range(2)]
    let_meet(lan, members)
    return *members, bridges, lines


def send(alice, bob, number):
    """Send every third message as a whisper."""
    if number % 3:
        alice.shout("G", str(number))
    else:
        alice.whisper(bob.uuid, str(number))


def texts(node):
    return [event.text for event in events_of(node) if isinstance(event, (zyre.Shout, zyre.Whisper))]


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(200)))
def test_no_message_is_lost_or_overtaken_when_any_bridge_dies(network):
    lan, chance = network
    members, bridges = connected_sites(lan, chance)
    let_meet(lan, members)
    victim, death, pause = chance.choice(bridges), chance.randrange(50, 200), chance.choice([0.002, 0.008, 0.04])
    for number in range(COUNT):
        for node in members:
            node.shout("G", str(number))
        lan.run_for(pause * chance.random())
        if number == death:
            victim.kill()
    lan.run_for(8)
    for node in members:
        events = events_of(node)
        for other in members:
            got = [event.text for event in events if isinstance(event, zyre.Shout) and event.peer == other.uuid]
            assert other is node or got == [str(number) for number in range(COUNT)], (other.name, node.name)
        assert not [event for event in events if isinstance(event, zyre.Exit) and event.peer != victim.node.uuid]


@pytest.mark.full
@pytest.mark.parametrize("seed", range(4))
def test_whispers_and_shouts_stay_in_order_when_a_bridge_between_two_sites_dies(network, seed):
    lan, chance = network
    alice, bob, bridges, _ = two_sites(lan)
    victim, death = bridges[seed], chance.randrange(50, 200)
    for number in range(COUNT):
        send(alice, bob, number)
        lan.run_for(0.01 * chance.random())
        if number == death:
            victim.kill()
    lan.run_for(8)
    events = [event for event in events_of(bob) if event.peer == alice.uuid and not isinstance(event, zyre.Updated)]
    assert [getattr(event, "text", event) for event in events] == [str(number) for number in range(COUNT)]


@pytest.mark.parametrize("seed", seeds(range(200)))
def test_messages_stay_in_order_when_both_lines_are_interrupted_without_a_sign(network):
    """Regression test: messages that waited in the buffers of the first line arrived after newer ones."""
    lan, chance = network
    alice, bob, _, lines = two_sites(lan, partial(SilentLine, chance=chance))
    chance.shuffle(lines)
    for line in lines:
        lan.world.after(chance.uniform(0, 12), partial(line.silence, chance.uniform(1, 14)))
    for number in range(600):
        send(alice, bob, number)
        lan.run_for(0.05)
    lan.run_for(15)
    assert texts(bob) == [str(number) for number in range(600)]


@pytest.mark.full
def test_shouts_keep_their_order_if_another_bridge_stands_still(lan):
    """Regression test: messages that waited for the dead bridge took another way before their senders repeated the
    earlier ones. These were still in the bridge that stood still, and arrived last."""
    members = [lan.node(site, cluster=site, groups=["G"]) for site in ("office", "home", "club")]
    rows = [[Bridge(lan, node.name, f"{node.name} {row}") for node in members] for row in range(2)]
    for row in rows:
        for one, other in combinations(row, 2):
            Line(lan, one, other)
    let_meet(lan, members)

    def row_to(sender, receiver):
        """The row of bridges by which a site reaches another one."""
        return next(row for row in rows if sender.peers[receiver.uuid].via in {bridge.node.uuid for bridge in row})

    sender, near, far = next(
        order for order in permutations(members) if row_to(order[0], order[1]) is not row_to(order[0], order[2])
    )
    for number in range(COUNT):
        sender.shout("G", str(number))
        lan.run_for(0.004)
        if number == 125:
            row_to(sender, near)[members.index(sender)].stall(0.8)
        if number == 135:
            row_to(sender, far)[members.index(far)].kill()
    lan.run_for(8)
    assert texts(near) == list(map(str, range(COUNT)))
