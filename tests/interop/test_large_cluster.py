"""libzyre, and services between unconnected peers, among real nodes that keep few connections."""

from contextlib import ExitStack

import pytest

import zyre
from tests.support.nodes import expect, until

from ..peers.harness import ReferencePeer, unused_port
from .ours import Ours

pytestmark = [pytest.mark.interop, pytest.mark.slow]

SIZE = 30


@pytest.fixture
def cluster():
    """The port, and nodes that have met and closed the connections of their start."""
    port, config = unused_port(), zyre.NodeConfig(limits=zyre.Limits(mesh=12))
    with ExitStack() as stack:
        nodes = [stack.enter_context(Ours(port=port, groups=["G"], config=config)).node for _ in range(SIZE)]
        until(lambda: all(len(node.peers) == SIZE - 1 and len(unconnected(node)) > SIZE // 2 for node in nodes))
        yield port, nodes


def unconnected(node):
    return [peer.uuid for peer in node.peers if peer.link == "on demand"]


def test_libzyre_sees_all_and_is_seen_by_all(cluster):
    port, nodes = cluster
    with ReferencePeer("libzyre", port=port, groups=["G"]) as peer:
        for node in nodes:
            expect(node, zyre.Join, peer=peer.uuid)
            peer.wait_for("JOIN", peer=node.uuid, group="G")
        assert nodes[0].shout("G", b"from us") == SIZE
        peer.wait_for("SHOUT", peer=nodes[0].uuid, content=[b"from us"])
        peer.shout("G", b"from libzyre")
        for node in nodes:
            expect(node, zyre.Shout, content=(b"from libzyre",))
        peer.stop()
        for node in nodes:
            expect(node, zyre.Exit, peer=peer.uuid)


@pytest.mark.full
def test_a_file_reaches_a_peer_without_a_connection(cluster, tmp_path):
    _, (sender, *others) = cluster
    receiver = next(node for node in others if node.uuid in unconnected(sender))
    content = bytes(range(256)) * 20_000
    (tmp_path / "film").write_bytes(content)
    receiver.files.receive(tmp_path / "inbox", accept=lambda offer: True)
    transfer = sender.files.send(receiver.uuid, tmp_path / "film")
    until(lambda: list(transfer.results.values()) == ["done"])
    assert next((tmp_path / "inbox").rglob("film")).read_bytes() == content
