"""What the tests of bridges to message brokers share."""

import os
import shutil
import socket

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import drain, until
from tests.systems.left_out import not_under_wine


def new_node(stack, name, *others, **settings):
    """Start a node on loopback, and connect it with others."""
    node = stack.enter_context(zyre.Node(name, interface="lo", port=0, **settings))
    for other in others:
        node.connect(other.endpoint)
        until(lambda other=other: other.uuid in node.peers and node.uuid in other.peers, "the nodes meet")
    return node


def new_house(stack, new_bridge, broker, name, *groups, headers=None, **options):
    """Start a node with a bridge, and a member of ``groups`` that sees the broker in the first one."""
    gateway = new_node(stack, "gateway")
    member = new_node(stack, name, gateway, groups=groups, headers=headers or {})
    bridge = new_bridge(stack, gateway, broker, **options)
    until(lambda: member.peers_in(groups[0]), "the broker is a member")
    return gateway, member, bridge


def new_clusters(stack, new_bridge, broker):
    """Start two clusters that meet only at the broker. Returns a member of each, and their bridges."""
    east, west = new_node(stack, "east"), new_node(stack, "west")
    lamp = new_node(stack, "lamp", east, groups=["lab-1"], headers={"room": "hall"})
    screen = new_node(stack, "screen", west, groups=["lab-1"])
    bridges = new_bridge(stack, east, broker), new_bridge(stack, west, broker)
    until(lambda: lamp.uuid in screen.peers and screen.uuid in lamp.peers, "the peers see each other")
    return lamp, screen, *bridges


def shouts(node, count):
    """Wait for so many shouts, and return them with all others that are there."""
    found = []
    until(lambda: found.extend(e for e in drain(node) if isinstance(e, zyre.Shout)) or len(found) >= count, "shouts")
    return found


def wait_for_one_active(member, group, *bridges):
    """Wait until bridges of one cluster know that they lead to one broker, and ``member`` of the group sees that
    one of them represents all guests. Messages before that can be lost, or arrive twice."""

    def guest_of(bridge):
        with bridge._guard:  # wait while the bridge becomes active
            return None if bridge._is_next else bridge._uuid

    def is_settled():
        guests = {guest_of(bridge) for bridge in bridges}
        active = {bridge.node.uuid for bridge in bridges if bridge.active}  # read last: no bridge is about to change
        is_agreed = len(guests) == 1 and None not in guests
        return is_agreed and len(active) == 1 and {peer.via for peer in member.peers_in(group)} == active

    until(is_settled, "one bridge is active")


class Server:
    """A server program on loopback, at a free port that it keeps when it is started again."""

    program: str

    def __init__(self):
        not_under_wine(f"cannot control {self.program}, which is installed for Linux")
        self.path = shutil.which(self.program, path=os.environ.get("PATH", "") + ":/usr/sbin")
        if self.path is None:
            pytest.skip(f"needs {self.program}")
        self.port = unused_port()

    def answers(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0
