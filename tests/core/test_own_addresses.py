"""Each peer gets the address in its own network."""

import pytest

from zyre.core.own_addresses import Interface, Locality
from zyre.endpoint import Endpoint

LO = Interface("lo", "127.0.0.1", 8)
LAN = Interface("eth0", "192.168.1.7", 24, "192.168.1.255")
LAB = Interface("eth1", "10.20.0.5", 16, "10.20.255.255")
SIX = Interface("eth0", "fe80::7", 64)
HOME = (LO, LAN, LAB, SIX)
ANYWHERE = Endpoint("tcp", "*", 49152)


@pytest.mark.parametrize(
    ("remote", "told"),
    [
        ("tcp://192.168.1.99:1", "tcp://192.168.1.7:49152"),
        ("tcp://10.20.3.4:1", "tcp://10.20.0.5:49152"),
        ("tcp://127.0.0.1:1", "tcp://127.0.0.1:49152"),
        ("tcp://[fe80::9]:1", "tcp://[fe80::7]:49152"),
        ("tcp://8.8.8.8:1", "tcp://192.168.1.7:49152"),
        ("tcp://some.host:1", "tcp://192.168.1.7:49152"),
        ("ipc:///tmp/x", "tcp://192.168.1.7:49152"),
    ],
)
def test_a_peer_is_told_the_address_in_its_network(remote, told):
    assert Locality(ANYWHERE, HOME).toward(Endpoint.parse(remote)) == told


def test_an_advertised_endpoint_is_sent_to_every_peer():
    locality = Locality(ANYWHERE, HOME, advertise="tcp://nat.example:7")
    assert locality.toward(Endpoint.parse("tcp://10.20.3.4:1")) == locality.endpoint == "tcp://nat.example:7"


@pytest.mark.parametrize("bound", ["tcp://10.20.0.5:7", "ipc:///tmp/x", "inproc://x"])
def test_an_endpoint_bound_to_one_address_is_sent_unchanged(bound):
    locality = Locality(Endpoint.parse(bound), HOME)
    assert locality.toward(Endpoint.parse("tcp://192.168.1.99:1")) == locality.endpoint == bound


@pytest.mark.parametrize(
    ("interfaces", "main"), [(HOME, LAN.address), ((LO,), "127.0.0.1"), ((LO, LAB), LAB.address), ((), "127.0.0.1")]
)
def test_the_main_address_is_the_first_that_is_not_loopback(interfaces, main):
    locality = Locality(ANYWHERE, interfaces)
    assert locality.main_address == main
    assert locality.endpoint == f"tcp://{main}:49152"


@pytest.mark.parametrize(
    ("source", "heard"), [("192.168.1.200", True), ("10.20.1.1", False), ("127.0.0.1", False), ("nonsense", False)]
)
def test_a_node_with_chosen_interfaces_accepts_only_their_networks(source, heard):
    assert Locality(ANYWHERE, (LAN,), restricted=True).covers(source) is heard
    assert Locality(ANYWHERE, (LAN,)).covers(source)


@pytest.mark.parametrize(("bound", "port"), [("tcp://*:7", 7), ("ipc:///x", 0), ("inproc://x", 0)])
def test_only_tcp_endpoints_have_a_beacon_port(bound, port):
    assert Locality(Endpoint.parse(bound)).beacon_port == port


def test_loopback_is_known_by_its_network():
    assert LO.is_loopback
    assert not LAN.is_loopback


def test_a_link_local_address_belongs_to_the_interface_that_it_names():
    locality = Locality(ANYWHERE, (LAN, SIX), restricted=True)
    for check in (locality.covers, locality.has_neighbour):
        assert list(map(check, ["fe80::9%eth0", "fe80::9%eth1", "10.9.9.9"])) == [True, False, False]
    assert not locality.is_attached_to(Endpoint("tcp", "10.9.9.9", 5))
    assert (LAN.is_ipv6, SIX.is_ipv6) == (False, True)


def test_a_link_local_peer_is_told_the_address_of_its_interface():
    locality = Locality(ANYWHERE, (*HOME, Interface("eth1", "fe80::8%eth1", 64)))
    assert Endpoint.parse(locality.toward(Endpoint("tcp", "fe80::9%eth1", 5))).host == "fe80::8"
    assert locality.ipv6_interface_toward("10.20.0.9") == "eth1"


@pytest.mark.parametrize("bound", ["*", "::"])
def test_only_a_node_at_all_ipv6_addresses_listens_at_unknown_ones(bound):
    locality = Locality(Endpoint("tcp", bound, 5), HOME)
    assert list(map(locality.listens_at, [LAN.address, "10.9.9.9", "fd00::1"])) == [True, False, bound == "::"]
