"""Interfaces, addresses and ports of nodes, with libzyre where its view of them matters."""

import pytest

import zyre
from tests.support.nodes import until

from ..peers.harness import ReferencePeer, unused_port
from .kinds import LIBZYRE
from .ours import HASTY, Ours
from .scenarios import meeting

pytestmark = pytest.mark.interop

VA = "tcp://10.77.0.1:"
VB = "tcp://10.77.1.1:"


def test_our_fixed_peer_port(port):
    with meeting(LIBZYRE, ours={"config": zyre.NodeConfig(peer_port=port)}) as (node, peer):
        assert node.node.endpoint == peer.address(node.uuid) == f"{VA}{port}"


def test_their_fixed_peer_port(port):
    with meeting(LIBZYRE, theirs={"peer_port": port}) as (node, peer):
        assert node.node.peers[peer.uuid].address == f"{VA}{port}"


def test_the_advertised_endpoint_is_announced(port):
    """A node that listens on all interfaces, as behind a NAT, and announces a single endpoint."""
    config = zyre.NodeConfig(endpoint=f"tcp://*:{port}", advertise=f"{VB}{port}")
    with (
        Ours(port=unused_port(), config=config) as node,
        ReferencePeer("libzyre", endpoint=f"{VA}{unused_port()}") as peer,
    ):
        assert node.node.endpoint == config.advertise
        peer.require_peer(node.uuid, f"{VA}{port}")
        peer.wait_for("ENTER", peer=node.uuid, address=config.advertise)
        peer.whisper(node.uuid, b"hello")
        node.wait_for(zyre.Whisper, peer=peer)
        node.node.whisper(peer.uuid, b"hello")
        peer.wait_for("WHISPER", peer=node.uuid)


@pytest.mark.slow
def test_nodes_on_different_interfaces_do_not_meet(port):
    """Both receive each other's beacons, because a socket on the port receives from all interfaces of the host. (By
    IPv6 they would meet: the two interfaces are the ends of one virtual cable.)"""
    va, vb = "10.77.0.1", "10.77.1.1"
    with Ours(port=port, interface=va, timing=HASTY) as one, Ours(port=port, interface=vb, timing=HASTY) as two:
        for node in (one, two):
            until(lambda node=node: node.node.statistics().violations.get("beacon_elsewhere", 0) > 2, "three beacons")
        for node in (one, two):
            node.never(zyre.Enter)


@pytest.mark.slow
def test_each_peer_is_told_the_address_in_its_own_network(port):
    with (
        Ours(port=port, interface="va") as one,
        Ours(port=port, interface="vb") as two,
        Ours(port=port, interface=None) as everywhere,
    ):
        for node, network in ((one, VA), (two, VB)):
            assert node.wait_for(zyre.Enter, peer=everywhere).address.startswith(network)
            assert everywhere.wait_for(zyre.Enter, peer=node).address.startswith(network)
            assert everywhere.node.whisper(node.uuid, b"hello")
            node.wait_for(zyre.Whisper, peer=everywhere)
            assert node.node.whisper(everywhere.uuid, b"hello")
            everywhere.wait_for(zyre.Whisper, peer=node)


@pytest.mark.parametrize(("interface", "network"), [("va", VA), ("vb", VB), ("10.77.1.1", VB)])
def test_libzyre_is_told_the_address_in_its_own_network(interface, network):
    """Our node uses all interfaces, theirs uses one. Its ENTER event must show the address from our HELLO."""
    with meeting(LIBZYRE, ours={"interface": None}, theirs={"interface": interface}) as (node, peer):
        assert node.node.peers[peer.uuid].address.startswith(network)
        (enter,) = (event for event in peer.events if event["type"] == "ENTER")
        assert enter["address"].startswith(network)
        node.node.whisper(peer.uuid, b"hello")
        peer.wait_for("WHISPER", peer=node.uuid)
        peer.whisper(node.uuid, b"hello")
        node.wait_for(zyre.Whisper, peer=peer)
