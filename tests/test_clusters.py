"""Named clusters on one port stay separate, whatever way their nodes hear of each other."""

import pytest

import zyre
from tests.peers.harness import ReferencePeer, unused_port
from tests.support.nodes import drain, expect, maker, until

pytestmark = pytest.mark.lan


@pytest.fixture
def nodes(port):
    with maker(port=port, interface="va") as make:
        yield make


def refusals(node):
    """Return the Refused events so far."""
    return [(event.name, event.code) for event in drain(node) if isinstance(event, zyre.Refused)]


def refused(node):
    return node.statistics().violations.get("cluster_other", 0)


@pytest.mark.slow
def test_clusters_share_a_port_without_meeting(lan):
    """Ten clusters, one of them without a name, on one network."""
    clusters = ("", *"abcdefghi")
    nodes = {(cluster, n): lan.node(f"{cluster}{n}", cluster=cluster) for cluster in clusters for n in range(3)}
    lan.run_for(5.0)
    for (cluster, _), node in nodes.items():
        assert {peer.name for peer in node.peers} == {f"{cluster}{n}" for n in range(3)} - {node.name}
        told = [event for event in drain(node) if isinstance(event, zyre.Refused)]
        assert len(told) == 27, "each stranger once"
        assert {event.code for event in told} == {"other cluster"}
        assert refused(node) > 2 * 27, "and counted every time"


@pytest.mark.slow
def test_plain_nodes_see_no_named_cluster(nodes, port):
    with (
        ReferencePeer("libzyre", name="plain", port=port, verbose=True) as plain,
        ReferencePeer("pyre", name="pyre", port=port) as pyre,
    ):
        one, two = nodes("one", cluster="robots"), nodes("two", cluster="robots")
        until(lambda: two.uuid in one.peers and one.uuid in two.peers, "the meeting")  # leaves the refusals unread
        until(lambda: refused(one) > 5 and refused(two) > 5, "strangers' beacons")
        # the plain nodes may see each other, but their HELLOs to each other are sometimes lost
        assert not {one.uuid, two.uuid}.intersection([*plain.peers(), *pyre.peers()])
        assert refusals(one)[0][1] == refusals(two)[0][1] == "other cluster"


@pytest.mark.parametrize("theirs", ["b", ""])
@pytest.mark.veth
def test_connection_from_another_cluster_is_refused_and_reported_by_both(nodes, theirs):
    one = nodes("one", port=0, cluster="a")
    two = nodes("two", port=0, cluster=theirs)
    one.connect(two.endpoint)
    for node, other in ((one, two), (two, one)):
        event = expect(node, zyre.Refused)
        assert (event.name, event.code, event.peer) == (other.name, "other cluster", other.uuid)
    assert min(refused(one), refused(two)) >= 1
    assert not one.peers
    assert not two.peers
    until(lambda: one.statistics().pending == 0, "nobody is waited for")


@pytest.mark.slow
def test_clusters_with_a_secret(nodes):
    one, two = (nodes(name, cluster="a", secret="a word that we know") for name in ("one", "two"))
    other = nodes("other", cluster="b", secret="a word that we know")
    bare = nodes("bare", secret="")
    expect(one, zyre.Enter, name="two")
    expect(two, zyre.Enter, name="one")
    until(lambda: min(map(refused, (one, other, bare))) > 4, "strangers' beacons")
    assert {code for _, code in refusals(other)} == {code for _, code in refusals(bare)} == {"other cluster"}
    assert not other.peers
    assert not bare.peers


@pytest.mark.veth
def test_clusters_with_gossip(nodes):
    with zyre.Gossip("hub") as hub:
        at = hub.bind("tcp://127.0.0.1:*")
        one, two, other, bare = (
            nodes(name, port=0, cluster=cluster, gossip_connect=at)
            for name, cluster in (("one", "a"), ("two", "a"), ("other", "b"), ("bare", ""))
        )
        expect(one, zyre.Enter, name="two")
        expect(two, zyre.Enter, name="one")
        until(lambda: len(hub.tuples) == 4, "all are known to the hub")
        assert not other.peers
        assert not bare.peers
        assert bare.statistics().violations == other.statistics().violations == {}, "nobody was even asked"
        gone = str(two.uuid)
        until(lambda: one.gossip_unpublish(gone), "the service of this node knows it, too")


@pytest.mark.veth
def test_plain_peer_that_knows_the_endpoint_is_refused(nodes, port):
    """It sends a HELLO, and gets no answer."""
    one = nodes("one", cluster="a")
    with ReferencePeer("libzyre", name="plain", endpoint=f"tcp://127.0.0.1:{unused_port()}") as plain:
        plain.require_peer(str(one.uuid), one.endpoint)
        assert expect(one, zyre.Refused).name == "plain"
        assert not [event for event in plain.events if event["type"] == "ENTER"]


@pytest.mark.veth
def test_environment_selects_the_cluster(nodes, monkeypatch):
    monkeypatch.setenv("ZYRE_CLUSTER", "a")
    one = nodes("one")
    monkeypatch.delenv("ZYRE_CLUSTER")
    two, bare = nodes("two", cluster="a"), nodes("bare")
    expect(one, zyre.Enter, name="two")
    expect(two, zyre.Enter, name="one")
    until(lambda: refused(bare) > 2, "strangers' beacons")
    monkeypatch.setenv("ZYRE_CLUSTER", "a")
    nodes("explicit", cluster="")
    expect(bare, zyre.Enter, name="explicit")
    with pytest.raises(zyre.InvalidName, match="cluster"):
        zyre.Node(cluster="x" * 256)
