"""The choice of the port at which a node listens."""

import errno
import re
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest
import zmq

import zyre
from tests.support.nodes import until
from zyre.config import NodeConfig, peer_ports
from zyre.core.own_addresses import Interface
from zyre.engine import listening
from zyre.engine.context import shared_context
from zyre.engine.listening import listening_host, wanted_endpoints, was_used_lately

pytestmark = pytest.mark.lan

LO = Interface("lo", "127.0.0.1", 8, "127.255.255.255")
ETH = Interface("eth0", "10.77.0.1", 24, "10.77.0.255")


def test_a_configured_endpoint_is_the_only_choice():
    assert wanted_endpoints(NodeConfig(endpoint="ipc:///tmp/x"), "*", 5670) == ["ipc:///tmp/x"]
    assert wanted_endpoints(NodeConfig(peer_port=6000), "127.0.0.1", 5670) == ["tcp://127.0.0.1:6000"]


def test_a_node_listens_everywhere_unless_one_interface_was_chosen():
    """A node that had started before the network was up listened on loopback for good."""
    assert listening_host([LO], restricted=False) == "*"
    assert listening_host([ETH], restricted=True) == ETH.address
    assert listening_host([LO, ETH], restricted=True) == "*"
    assert listening_host([], restricted=True) == LO.address


def test_the_first_port_then_the_others_then_any(port):
    wanted = wanted_endpoints(NodeConfig(), "*", port)
    assert wanted == [*(f"tcp://*:{port}" for port in peer_ports(port)), "tcp://*:*"]
    assert wanted_endpoints(NodeConfig(), "*", 0) == ["tcp://*:*"]


def test_a_port_that_is_taken_comes_last(listener):
    port = listener.getsockname()[1]
    first, second, *_ = wanted_endpoints(NodeConfig(), "127.0.0.1", port)
    assert first != second == f"tcp://127.0.0.1:{port}"


@pytest.mark.parametrize("who_ends", ["the node", "its peer"])
@pytest.mark.not_under_wine("lets a socket bind to a port whose connections are in TIME_WAIT")
def test_a_port_with_recent_connections_comes_last(listener, who_ends):
    """The side that closes a connection keeps its port in TIME_WAIT. A process that crashes closes all of its
    connections."""
    port = listener.getsockname()[1]
    with socket.create_connection(listener.getsockname()) as peer:
        accepted, _ = listener.accept()
        assert was_used_lately("127.0.0.1", port)
        listener.close()
        assert was_used_lately("127.0.0.1", port)
        for end in (accepted, peer) if who_ends == "the node" else (peer, accepted):
            end.close()
    until(lambda: was_used_lately("127.0.0.1", port) == (who_ends == "the node"))


def test_nodes_on_one_host_take_one_after_the_other(port):
    with zyre.Node("one", interface="lo", port=port) as one, zyre.Node("two", interface="lo", port=port) as two:
        ports = [int(node.endpoint.rpartition(":")[2]) for node in (one, two)]
        assert ports[0] < ports[1]
        assert set(ports) <= set(peer_ports(port))


@pytest.mark.parametrize("host", ["[::1]", "[::]"])
def test_a_node_listens_at_an_ipv6_address(host):
    """libzmq refused such endpoints. With ``[::]`` peers may use either version, and IPv4 addresses look as usual."""
    config = NodeConfig(endpoint=f"tcp://{host}:*")
    with zyre.Node("six", port=0, config=config) as six, zyre.Node("one", port=0, interface="lo") as one:
        one.connect(f"tcp://{'127.0.0.1' if host == '[::]' else host}:{six.endpoint.rpartition(':')[2]}")
        until(lambda: bool(one.peers) and bool(six.peers))
        assert six.peers[one].address == one.endpoint


@pytest.mark.parametrize("platform", ["linux", "win32"])
def test_a_forbidden_port_is_in_use_only_on_windows(platform, monkeypatch):
    monkeypatch.setattr(listening, "sys", SimpleNamespace(platform=platform))
    found = [listening.is_in_use(OSError(code, "")) for code in (errno.EADDRINUSE, errno.EACCES, errno.EINVAL)]
    assert found == [True, platform == "win32", False]


@pytest.mark.parametrize("code", [errno.EADDRNOTAVAIL, errno.EACCES])
def test_only_a_missing_address_gets_the_advice_to_use_all(code):
    error = listening.cannot_bind("tcp://10.77.0.9:5", zmq.ZMQError(code))
    assert ("'tcp://*:5'" in str(error)) == (code == errno.EADDRNOTAVAIL)


@pytest.mark.veth
def test_a_chosen_address_stays_and_another_one_follows_the_interfaces():
    with shared_context().socket(zmq.ROUTER) as inbox:
        fixed, moving = (listening.Listener(inbox, ["tcp://127.0.0.1:*"], follows=follows) for follows in (False, True))
        assert (fixed.is_fixed, fixed.is_complete, fixed.endpoint_at(ETH.address).host) == (True, True, LO.address)
        moving.follow([ETH])
        moving.adjust()
        assert list(moving.places) == [str(moving.endpoint_at(ETH.address))]


def test_all_listeners_recognise_a_taken_port_by_one_function():
    """A comparison with EADDRINUSE misses the other numbers of Windows. taken_ports.py is for macOS only."""
    sources = Path(listening.__file__).parents[1].rglob("*.py")
    comparing = {path.name for path in sources if re.search(rb"[=!]= \w+\.EADDRINUSE", path.read_bytes())}
    assert comparing == {"taken_ports.py"}
