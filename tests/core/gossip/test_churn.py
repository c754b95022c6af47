import random

import pytest

from tests.core.gossip.rig import Rig

pytestmark = pytest.mark.slow

PUBLISHERS = 1000
COMING = 60.0
"""Seconds in which all publishers start."""
STAY = 1.0


@pytest.mark.full
def test_only_tuples_of_live_publishers_remain_after_much_churn():
    """Two hubs, one of which restarts. Most publishers leave regularly, and a few crash. (More crashes would work, but
    make the test slow, because each new service first gets the tuples of all crashed ones.)"""
    rig = Rig()
    chance = random.Random(7)
    hubs = ("north", "south")
    for hub in hubs:
        rig.add(hub)
    rig.join("north>south")

    def come(name):
        rig.add(name)
        rig.join(f"{name}>{chance.choice(hubs)}")
        rig.do(name, "publish", name, f"tcp://{name}")

    def go(name):
        if chance.random() < 0.95:
            rig.do(name, "leave")
            rig.at(rig.now + 0.1, lambda: rig.kill(name))
        else:
            rig.kill(name)

    for number in range(PUBLISHERS):
        start = COMING * number / PUBLISHERS
        rig.at(start, lambda name=f"p{number}": come(name))
        if number % 100:
            rig.at(start + STAY * chance.random(), lambda name=f"p{number}": go(name))
    rig.at(COMING / 2, lambda: (rig.kill("south"), rig.add("south")))
    rig.run(COMING)
    assert len(rig.tuples("north")) > 30
    rig.run(300.0 - COMING)
    live = {name: f"tcp://{name}" for name in rig.services if name not in hubs}
    assert len(live) == PUBLISHERS // 100
    assert rig.agree(live)
    assert all(rig.ours(name).table.remembered == 0 for name in rig.services)
    assert all(len(rig.ours(name).table.leases) <= len(live) for name in rig.services)
    assert all(rig.ours(hub).clients <= len(rig.services) for hub in hubs)
