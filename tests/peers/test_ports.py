"""The tests of a parallel run do not meet each other's nodes, also on one network."""

from itertools import islice

from tests.peers.harness import ports_of


def test_no_two_processes_get_the_same_port():
    workers = [{"PYTEST_XDIST_WORKER": f"gw{number}", "PYTEST_XDIST_WORKER_COUNT": "5"} for number in range(5)]
    ports = {port for worker in workers for port in islice(ports_of(worker), 4000)}
    assert len(ports) == 5 * 4000
    assert ports < set(range(10_000, 32_700))
