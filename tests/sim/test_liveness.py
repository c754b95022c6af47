"""No running node is reported as gone. ``make presence`` runs this with more nodes, more seeds and more time."""

import pytest

from tests.support.seeds import seeds
from zyre.config import Timing
from zyre.endpoint import Endpoint
from zyre.events import Enter, Exit
from zyre.sim import World, all_checkers, check_agreement

from .liveness import live

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", seeds(range(3)))
def test_no_running_node_is_reported_as_gone(seed):
    outcome = live(seed, nodes_per_host=6, seconds=120.0)
    assert outcome.exits == []
    assert outcome.told["Evasive"] > 20, "nothing was the matter, so nothing was tested"


@pytest.mark.full
def test_timeouts_shorter_than_a_stall_cause_false_exits():
    assert live(1, nodes_per_host=4, seconds=60.0, timing=Timing.within(4.0)).exits


@pytest.mark.full
@pytest.mark.parametrize("extensions", [(), None])
@pytest.mark.parametrize("beacons", [5670, 0])
@pytest.mark.parametrize("seconds", [7.0, 12.0, 300.0])
@pytest.mark.parametrize("how", ["suspended", "stopped"])
def test_a_suspend_causes_at_most_one_exit_and_one_enter(how, seconds, beacons, extensions):
    world = World(int(seconds), checkers=all_checkers())
    nodes = [world.node(f"n{number}", port=beacons, extensions=extensions) for number in range(5)]
    if not beacons:
        for node in nodes:
            for other in nodes:
                if node is not other:
                    node.host.connect(Endpoint("tcp", other.address, other.transport.tcp_port), other.uuid)
    world.run_for(5.0)
    sleeper, *others = nodes
    if how == "stopped":
        sleeper.stall()
        world.run_for(seconds)
        sleeper.resume()
    else:
        world.suspend(sleeper.box)
        world.run_for(seconds)
        world.wake_up(sleeper.box, clock_counts=True)
    world.run_for(3.0)
    check_agreement(world)
    outages = int(seconds > 10.0)
    for node in others:
        assert [event.reason for event in node.events if isinstance(event, Exit)] == ["expired"] * outages
        assert len([event for event in node.events if isinstance(event, Enter)]) == 4 + outages
    forgotten = 4 * outages if extensions == () else 0  # other nodes announce that they are still the same process
    assert len([event for event in sleeper.events if isinstance(event, Exit)]) == forgotten
