"""The checkers detect protocol violations between nodes of this package, and dead peers on a roster."""

import pytest

from zyre.core.driver import Driver
from zyre.sim import CheckFailed, World, all_checkers
from zyre.sim.checks.protocol_checker import DeadPeers


def test_a_wrong_group_counter_is_detected():
    world = World(seed=1, checkers=all_checkers())
    a, b = (world.node(name, groups=["G"]) for name in "ab")
    world.run_for(2)
    b.machine.views.of(b.machine.directory.by_id[a.uuid]).status += 1
    b.join("H")
    with pytest.raises(CheckFailed, match=r"no violations between our own nodes: a has counted .*status_wrong"):
        world.run_for(2)


def test_a_dead_peer_that_never_expires_is_detected(monkeypatch):
    world = World(seed=1, checkers=[DeadPeers()])
    a, b = world.node("a"), world.node("b")
    world.run_for(2)
    b.kill()
    monkeypatch.setattr(Driver, "on_alarm", lambda driver: None)
    world.run_for(0)
    a.stall(100)
    world.run_for(100 + 2 * a.host.profile.config.timing.expired)
    with pytest.raises(CheckFailed, match="dead peers are forgotten: a still knows b, which died 150"):
        world.run_for(a.host.profile.config.timing.unreachable)
