"""The shape of the tree."""

from collections import Counter
from random import Random

import pytest

from zyre.identity import PeerId
from zyre.services.tree.order import Order

RANDOM = [PeerId.parse(Random(number).randbytes(16)) for number in range(1000)]
NUMBERED = [PeerId.parse(number.to_bytes(16)) for number in range(1, 1001)]


def parents(peers):
    peers, found = sorted(peers), {}
    for place, own in enumerate(peers):
        order = Order(own)
        order._peers = peers[:place] + peers[place + 1 :]
        found[own] = order.parent()
    return found


@pytest.mark.parametrize("peers", [RANDOM, NUMBERED], ids=["random", "numbered"])
def test_a_thousand_members_form_one_flat_tree_with_few_children(peers):
    tree, depths = parents(peers), {None: -1}
    for peer, parent in tree.items():
        depths[peer] = depths[parent] + 1
    children = Counter(tree.values())
    assert children[None] == 1
    assert max(*children.values(), *depths.values()) <= 14


def test_a_tenth_that_goes_changes_few_parents():
    assert len(parents(RANDOM[100:]).items() - parents(RANDOM).items()) < 150
