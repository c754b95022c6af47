"""A simulated group that is large for its nodes."""

from zyre.config import Limits, NodeConfig

CONFIG = NodeConfig(limits=Limits(mesh=6))


def crowd(lan, count, seconds=4, **options):
    options = {"groups": ["ALL"], "config": CONFIG, **options}
    nodes = [lan.node(f"n{len(lan.world.nodes)}", **options) for _ in range(count)]
    lan.run_for(seconds)
    return nodes


def links(nodes):
    """The average number of connections of a node."""
    return sum(peer.link != "on demand" for node in nodes for peer in node.peers) / len(nodes)
