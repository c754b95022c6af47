"""The networks have the walls that their descriptions promise."""

import socket

import pytest

from tests.lan.networks.layouts import LAYOUTS
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.full, pytest.mark.lan]

VPNS = {"wireguard", "tailnet"}
ROUTED = {"lan", "routed", "babel-chain", "babel-line", "babel-ends", "routed-alone", *VPNS}
ONLY_OUTWARD = {"nat", "docker", "nat-alone", "double-nat"}


def check_connection(source, target, address, passes):
    with target.socket(socket.SOCK_STREAM) as server, source.socket(socket.SOCK_STREAM) as client:
        server.bind(("", 7000))
        server.listen()
        client.settimeout(PATIENCE if passes else 0.3)
        assert (client.connect_ex((address, 7000)) == 0) == passes


@pytest.mark.parametrize("layout", LAYOUTS)
def test_connections_between_the_farthest_computers(network, layout):
    first, *_, last = (one for name, one in network.build(layout).lab.hosts.items() if name.isupper())
    near, far = ("10.99.0.1", "10.99.0.3") if layout in VPNS else (first.address, last.address)
    check_connection(first, last, far, layout in ROUTED)
    check_connection(last, first, near, layout in ROUTED | ONLY_OUTWARD)
