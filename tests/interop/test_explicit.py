"""Explicit connections with libzyre, where no beacons arrive.

In this mode libzyre sends GOODBYE when it stops, as our node does, and needs to know a peer's UUID.
"""

import pytest

import zyre
from tests.interop.scenarios import exchange
from tests.support.patience import tolerance

from ..peers.harness import ReferencePeer, unused_port
from .ours import Ours

pytestmark = pytest.mark.interop


def endpoint():
    """Return an endpoint for a peer without beacons."""
    return f"tcp://10.77.0.1:{unused_port()}"


@pytest.mark.parametrize("known", [False, True], ids=["to whoever is there", "to one by name"])
def test_we_connect(known):
    place = endpoint()
    with ReferencePeer("libzyre", name="one", endpoint=place, groups=["G"]) as peer, Ours(port=0) as node:
        node.node.connect(place, peer=peer.uuid if known else None)
        assert exchange(node, peer, name="one").address == place
        assert node.node.peers[peer.uuid].found_by == "connect"
        peer.close()
        node.wait_for(zyre.Exit, peer=peer, reason="left")


@pytest.mark.slow
@pytest.mark.parametrize("module", ["libzyre", "zyre"])
def test_a_killed_peer_dialled_by_host_name_is_reported_as_crashed(port, module):
    peer = ReferencePeer(module, endpoint=f"tcp://127.0.0.1:{port}")
    with Ours(port=0) as node, peer:
        node.node.connect(f"tcp://localhost:{port}")
        assert exchange(node, peer).address == f"tcp://localhost:{port}"
        peer.kill()
        node.wait_for(zyre.Exit, peer=peer, reason="crashed")


@pytest.mark.slow
def test_we_connect_before_they_are_there():
    place = endpoint()
    with Ours(port=0, timing=zyre.Timing(redial=0.1, handshake=tolerance(1.0))) as node:
        node.node.connect(place)
        with ReferencePeer("libzyre", endpoint=place) as peer:
            exchange(node, peer)
        node.wait_for(zyre.Exit, peer=peer, reason="left")
        with ReferencePeer("libzyre", endpoint=place) as peer:
            exchange(node, peer)


def test_libzyre_ignores_the_wishes_in_hello_and_join():
    place = endpoint()
    with Ours(port=0) as node:
        node.node.join("early", newest=True)
        node.node.connect(place)
        node.node.join("late", newest=True)
        with ReferencePeer("libzyre", endpoint=place) as peer:
            peer.wait_for("JOIN", peer=node.uuid, group="late")
            peer.shout("late", b"frame")
            assert node.wait_for(zyre.Shout).content == (b"frame",)


def test_libzyre_gets_the_kept_shout_and_the_newest_one_of_a_live_group():
    place = endpoint()
    with Ours(port=0) as node, ReferencePeer("libzyre", endpoint=place, groups=["map"]) as peer:
        node.node.group("map", keep_last=True).shout(b"kept")
        node.node.connect(place)
        peer.wait_for("SHOUT", content=(b"kept",))
        node.node.shout_many("map", [b"%d" % number for number in range(100)])
        peer.wait_for("SHOUT", content=(b"99",))
        assert node.node.statistics().fates.expired


def test_they_connect():
    with ReferencePeer("libzyre", endpoint=endpoint()) as peer, Ours(port=0) as node:
        peer.require_peer(node.uuid, node.node.endpoint)
        exchange(node, peer)
        assert node.node.peers[peer.uuid].found_by == "hello"
        node.node.stop()
        peer.wait_for("EXIT", peer=node.uuid)


def test_both_connect():
    place = endpoint()
    with ReferencePeer("libzyre", endpoint=place) as peer, Ours(port=0) as node:
        node.node.connect(place)
        peer.require_peer(node.uuid, node.node.endpoint)
        exchange(node, peer)
        node.never(zyre.Exit)


def test_their_endpoint_differs_from_the_one_we_connect_to(port):
    """Two links to one peer would compete for our identity at its ROUTER, so they must be recognised as the
    same peer."""
    options = {"endpoint": f"tcp://*:{port}", "advertise": f"tcp://10.77.1.1:{port}"}
    with ReferencePeer("libzyre", **options) as peer, Ours(port=0) as node:
        node.node.connect(f"tcp://10.77.0.1:{port}")
        exchange(node, peer)
        assert len(node.node.peers) == 1
        node.never(zyre.Exit)


@pytest.mark.slow
def test_a_node_with_beacons_connects_to_one_without():
    place, port = endpoint(), unused_port()
    with (
        ReferencePeer("libzyre", endpoint=place) as far,
        ReferencePeer("libzyre", port=port) as near,
        Ours(port=port) as node,
    ):
        node.node.connect(place)
        for peer in (near, far):
            exchange(node, peer)
        node.node.stop()
        for peer in (near, far):
            peer.wait_for("EXIT", peer=node.uuid)
