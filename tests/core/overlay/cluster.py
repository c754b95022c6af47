"""A simulated cluster that is large for its nodes, because their limit for a full mesh is low."""

from collections import Counter

from tests.core.rig import check_lives
from zyre.config import Limits, NodeConfig
from zyre.events import Exit
from zyre.sim import Conditions, Uniform, World

CONFIG = NodeConfig(limits=Limits(mesh=20))


class Cluster:
    def __init__(self, size=36, seed=1, *, config=CONFIG, broadcasts=True, checkers=(), **options):
        weather = Conditions(Uniform(0.0005, 0.002), 0.05, grain=0.005, broadcasts=broadcasts)
        self.world, self.config = World(seed, weather, checkers=checkers, trace=False), config
        self.nodes = [self.add(f"n{number}", **options) for number in range(size)]

    def add(self, name, **options):
        return self.world.node(name, **{"groups": ["all"], "config": self.config, **options})

    def settled(self):
        """Wait until all nodes know each other, and have closed the connections of their start."""
        self.agree()
        self.world.run_for(8.0)
        return self

    def agree(self, *sides, within=30.0):
        """Wait until all nodes know exactly the nodes of their side. Returns the seconds that this took."""
        began, sides = self.world.now(), sides or [self.world.alive]
        while not all(knows(node, side) for side in sides for node in side):
            assert self.world.now() < began + within, Counter(len(node.peers) for side in sides for node in side)
            self.world.run_for(0.1)
        for side in sides:
            for node in side:
                assert check_lives(node.events, identity(node)) == {peer.uuid for peer in node.peers}
        return self.world.now() - began

    def strangers(self, node):
        """The nodes to which a node has no connection."""
        return [other for other in self.world.alive if identity(other) in node.machine.directory.listed]

    def most_links(self):
        return max(node.transport.link_count for node in self.world.alive)


def identity(node):
    return node.machine.identity


def knows(node, side):
    return len(node.peers) == len(side) - 1 and all(identity(one) in node.peers for one in side if one is not node)


def events(node, *kinds):
    return [event for event in node.events if isinstance(event, kinds)]


def gone(nodes):
    """The names in all Exit events of these nodes."""
    return {event.name for node in nodes for event in events(node, Exit)}


def names(nodes):
    return {node.name for node in nodes}
