"""A circle can change at one node only, as when a site learns late that another one is related."""

import pytest

from zyre.services.circles import circles_of


@pytest.mark.parametrize("announcer", [0, 1])
def test_a_node_that_restarts_the_exchange_alone_still_sends_its_writes(lan, announcer):
    nodes = lan.node("north"), lan.node("south")
    states = [node.state("CUP") for node in nodes]
    states[0]["first"] = 1
    lan.run_for(5)
    circles_of(nodes[announcer]).announce("CUP", nodes[1 - announcer].uuid)
    lan.run_for(1)
    states[announcer]["later"] = 1
    lan.run_for(1)
    assert [sorted(state) for state in states] == [["first", "later"]] * 2
