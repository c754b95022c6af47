"""The traffic of each service among simulated members: at one size, and at ten times that size."""

import pytest

from tests.costs import figures
from tests.costs.situations import SITUATIONS
from tests.costs.traffic import MINUTE, Traffic, measure
from tests.eventlog.network import AgreedNetwork
from zyre.wire import services

#: Members of these services pass changes on, so their cost can grow with the square of a group.
REPLICATED = "state", "document", "eventlog", "timeline"
#: Thirty members take several seconds for each service, so the others are left to `make full`.
IN_THE_GATE = *REPLICATED, "shout", "leader", "jobs"
CASES = [
    *((name, 3) for name in SITUATIONS),
    *(pytest.param(name, 30, marks=[] if name in IN_THE_GATE else [pytest.mark.full]) for name in SITUATIONS),
    *(pytest.param(name, size, marks=pytest.mark.full) for name in REPLICATED for size in (10, 100)),
]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "size"), CASES)
def test_traffic_has_not_risen(name, size, monkeypatch):
    figures.check(f"{name} {size}", measure(SITUATIONS[name], size, monkeypatch))


@pytest.mark.slow
@pytest.mark.parametrize("size", [3, 30])
def test_the_traffic_of_an_agreed_order_has_not_risen(size):
    """Simulated nodes have no files for a vote, so this network has only the service and its disks."""
    network = AgreedNetwork(seed=1)
    network.names += tuple(f"follower{number}" for number in range(size - 2))
    *names, newcomer = network.names

    def minute_after(action):
        traffic = Traffic()
        network.on_message = lambda source, target, frames: traffic.add("work", frames)
        action()
        network.run_for(MINUTE)
        return traffic.copy()

    minute_after(lambda: list(map(network.start, names)))
    idle = minute_after(lambda: None)
    change = minute_after(network.programs[names[0]].append)
    joined = minute_after(lambda: network.start(newcomer))
    network.check()
    costs = [*idle.above(Traffic(), "work"), *change.above(idle, "work"), *joined.above(idle, "work")]
    figures.check(f"agreed {size}", costs)


def test_each_service_has_figures_for_two_sizes():
    names = {name.lower() for name in services.__all__ if isinstance(getattr(services, name), int)}
    # The row "guests" measures the relay. A diagnosis is between two nodes, on sockets of its own.
    # "firsts" is one question and one answer for each stream from another site, whatever the size of the group.
    # "knock" is one message without an answer, and only an overloaded node in a large group sends it.
    # "hidden" is one question to each stranger after a call has found no provider. "pairings" follows only a change of
    # the pairings, and tests/strangers/test_spreading.py checks that.
    # "summons" is one message to each provider of a function, when its first job waits.
    names -= {"relay", "diagnosis", "firsts", "knock", "hidden", "pairings", "summons"}
    wanted = {f"{name} {size}" for name in names for size in (3, 30)}
    assert wanted - figures.read().keys() == set()
