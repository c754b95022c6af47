"""Real nodes of a large cluster, in processes with network namespaces of their own."""

import pytest
from bench.large_cluster import Cluster

from tests.support.network import in_private_network

pytestmark = pytest.mark.slow


def test_nodes_meet_hear_a_shout_and_notice_a_crash_with_few_descriptors():
    if not in_private_network():
        pytest.skip("this needs a network namespace of its own")
    for secret in (None, "a long secret for all nodes of this test"):  # in turn, because each uses all processors
        play(secret)


def play(secret):
    with Cluster(210, 6, secret, patience=300.0) as cluster:
        cluster.ask(cluster.processes, "start")
        cluster.agree(cluster.processes)
        cluster.wait_for("descriptors", lambda each: max(each) < 64)
        cluster.ask(cluster.processes[:1], "shout")
        cluster.wait_for("heard", lambda each: sum(each) == 209)
        cluster.exits(cluster.processes)
        figures = list(cluster.kill(settle=0.0))
        assert figures[-1][1] == 0, "a running node was reported as gone"
