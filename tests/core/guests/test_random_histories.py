"""Random histories: gateways that die, restart and are cut off, and pages that reconnect anywhere. At the end all nodes
know the same guests, and the checkers of the simulator find no event out of order."""

import random

import pytest

from tests.support.seeds import seeds
from zyre.testing import LOSSY_WIFI, Lan

GROUPS = ["G", "H", "I"]


def history(seed, steps=80):
    lan = Lan(seed, LOSSY_WIFI)
    chance = random.Random(seed)
    nodes = [lan.node(f"node {number}", groups=chance.sample(GROUPS, 1)) for number in range(4)]
    pages = {f"{number:032X}": None for number in range(1, 9)}
    heard = []
    for _ in range(steps):
        lan.run_for(chance.choice([0.01, 0.3, 2.0]))
        page, number = chance.choice(list(pages)), chance.randrange(4)
        guest = pages[page]
        match chance.randrange(9):
            case 0 | 1:
                pages[page] = nodes[number].guests.add(
                    f"page {page[-1]}", page, groups=chance.sample(GROUPS, 1), on_event=heard.append
                )
            case 2 if guest:
                guest.join(chance.choice(GROUPS))
            case 3 if guest:
                guest.remove()
            case 4 if guest:
                guest.shout(chance.choice(GROUPS), "x")
                guest.whisper(chance.choice([*pages, *(node.uuid for node in nodes)]), "x")
            case 5:
                nodes[number].shout(chance.choice(GROUPS), "x")
            case 6:
                nodes[number] = lan.restart(nodes[number], same_identity=chance.random() < 0.5)
            case 7:
                lan.partition(nodes[number])
            case 8:
                lan.heal()
    lan.heal()
    lan.run_for(180)
    return lan, nodes


def view(node):
    """What a node knows of the guests."""
    return {(peer.uuid, peer.via, peer.groups) for peer in node.peers if peer.via is not None}


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(10)))
def test_all_nodes_agree_about_guests(seed):
    lan, nodes = history(seed)
    try:
        here = {(guest.uuid, node.uuid, guest.groups) for node in nodes for guest in node.guests}
        for node in nodes:
            assert view(node) == here
        assert len({uuid for uuid, _, _ in here}) == len(here)
    finally:
        lan.close()
