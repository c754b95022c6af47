"""Real nodes of a large cluster, in processes with network namespaces of their own."""

import pytest
from bench.large_cluster import Cluster, Setup

from tests.support.network import in_private_network

pytestmark = pytest.mark.slow

SETUPS = (
    # With the usual limit, a slow computer would spend minutes on a full mesh of 200 nodes first.
    Setup(mesh=32),
    Setup("a long secret for all nodes of this test", mesh=32),
    Setup(mesh=32, members=True),
    # A slow start is no rush, and a full mesh would need 4,500 descriptors in each process.
    Setup(pace=1.0, descriptors=2048),
)


@pytest.mark.full
def test_nodes_meet_hear_a_shout_and_notice_a_crash_with_few_descriptors():
    if not in_private_network():
        pytest.skip("this needs a network namespace of its own")
    for setup in SETUPS:  # in turn, because each uses all processors
        play(setup)


def play(setup):
    with Cluster(96, 6, setup, patience=300.0) as cluster:
        cluster.ask(cluster.processes, "start")
        cluster.agree(cluster.processes)
        cluster.wait_for("descriptors", lambda each: max(each) < 64)
        cluster.ask(cluster.processes[:1], "shout")
        cluster.wait_for("heard", lambda each: sum(each) == 95)
        cluster.exits(cluster.processes)
        figures = list(cluster.kill(settle=0.0))
        assert figures[-1][1] == 0, "a running node was reported as gone"
