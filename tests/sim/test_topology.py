"""Simulated networks have the walls that they describe."""

import pytest

from zyre.config import NodeConfig
from zyre.endpoint import Endpoint
from zyre.errors import UsageError
from zyre.sim import World
from zyre.sim.faults import InRange
from zyre.sim.links import Route
from zyre.sim.scenarios.history import History, begin
from zyre.sim.scenarios.relayed_history import LAYOUTS, relayed_history
from zyre.sim.scenarios.scenario import Scenario, ScenarioError, read, write

#: For each layout, the pairs in which the first node cannot connect to the second one.
WALLS = {
    "chain": "ac ca",
    "two relays": "ac ca",
    "routed": "",
    "isolated": "ac ca ae ea ce ec",
    "line": "ac ca ad da bd db",
    "ring": "ac ca ad da bd db be eb ce ec",
    "nat": "ac",
    "nat twice": "ad bc cd dc",
    "router": "ac ad bc bd",
    "nat in nat": "ac ad bd",
}


def build(name):
    return begin(History(LAYOUTS[name].members, 1.0, segments=LAYOUTS[name].segments))


def route(one, other):
    return Route(one.transport, Endpoint("tcp", other.address_for(one), other.transport.tcp_port))


def walls(world):
    pairs = [(one, other) for one in world.nodes for other in world.nodes]
    return {
        one.name + other.name for one, other in pairs if route(one, other).listener(False)[1] is not other.transport
    }


@pytest.mark.parametrize("name", LAYOUTS)
def test_a_layout_keeps_its_walls_when_faults_are_healed(name):
    world = build(name)
    world.heal()
    assert walls(world) == set(WALLS[name].split())


def test_computers_come_into_range():
    world = build("line")
    InRange("a", "*").apply(world)
    assert walls(world) == {"bd", "db"}


def test_a_nat_gives_its_own_address_to_connections_and_ends_with_its_computer():
    world = build("nat twice")
    a, b, c, d = world.nodes
    assert c.host.endpoint == d.host.endpoint == "tcp://172.17.0.2:49152"
    assert (route(c, a).source(), route(c, b).source()) == (c.address, a.address)
    world.power_off(a.box)
    assert not route(c, b).is_passable()


def test_no_beacon_arrives_out_of_range_or_in_a_vpn(lan):
    lan.world.segment("vpn", broadcasts=False)
    config = NodeConfig(relay=False)
    nodes = [lan.node(name, config=config, start=False) for name in "abc"]
    nodes += [lan.node(name, box=lan.world.box(segments=["vpn"])) for name in "de"]
    lan.out_of_range(nodes[0], nodes[2])
    for node in nodes:
        node.start()
    lan.run_for(1.0)
    assert [len(node.machine.directory) for node in lan.sims(nodes)] == [1, 2, 1, 0, 0]
    lan.in_range(nodes[0], nodes[2])
    lan.settle()
    assert "c" in nodes[0].peers


def test_a_segment_is_described_before_its_use():
    world = World()
    node = world.node("a")
    with pytest.raises(UsageError, match="before its first computer"):
        world.segment("lan", routed=False)
    with pytest.raises(UsageError, match="before the node starts"):
        world.segment("docker", nat=node.box)


@pytest.mark.parametrize("seed", range(len(LAYOUTS)))
def test_a_layout_is_written_and_read(seed):
    history = relayed_history(seed)
    assert read(write(Scenario(history))).history == history


@pytest.mark.parametrize(
    ("segments", "words"),
    [
        ("{name = 'labb'}", "did you mean 'lab'"),
        ("{name = 'lab'}, {name = 'lab'}", "already the name"),
        ("{name = 'lab', nat = 'a'}", 'give that node box = "a"'),
        ("{name = 'lan', nat = 'router'}", "outer segment first"),
        ("{name = 'lan', nat = 'pc'}, {name = 'lab', nat = 'router'}", "outer segment first"),
    ],
)
def test_a_wrong_segment_is_explained(segments, words):
    with pytest.raises(ScenarioError, match=f"line 2: .*{words}"):
        read(f"nodes = [{{name = 'a'}}, {{name = 'b', box = 'pc', segments = 'lab'}}]\nsegments = [{segments}]")
