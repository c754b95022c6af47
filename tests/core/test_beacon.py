import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import BEACON_PORT, LOCALITY, OWN, peer_id
from zyre.core.beacon import BeaconDiscovery, FoundPeer, GoodbyeBeacon, IncompatibleSecurity, OwnEcho
from zyre.core.own_addresses import Interface, Locality
from zyre.core.states import Violation
from zyre.endpoint import Endpoint
from zyre.security.keys import encode_key
from zyre.wire.discovery.beacon import Beacon, decode_beacon, encode_beacon

DISCOVERY = BeaconDiscovery(OWN, BEACON_PORT)
SOURCE = ("10.0.0.2", BEACON_PORT)
PEER = peer_id(1)


def judge(beacon, source=SOURCE, locality=LOCALITY):
    return DISCOVERY.judge(encode_beacon(beacon), source, locality)


@pytest.mark.parametrize("port", [0, 49152])
def test_our_beacon_contains_identity_and_port(port):
    assert decode_beacon(DISCOVERY.announcement(port)) == Beacon(OWN.octets, port)


def test_a_peer_is_reached_at_the_address_that_its_beacon_came_from():
    assert judge(Beacon(PEER.octets, 7)) == FoundPeer(PEER, Endpoint("tcp", "10.0.0.2", 7))


def test_a_beacon_from_another_udp_port_is_noted():
    assert judge(Beacon(PEER.octets, 7), ("10.0.0.2", 40000)) == FoundPeer(PEER, Endpoint("tcp", "10.0.0.2", 7), True)


def test_port_0_is_a_goodbye():
    assert judge(Beacon(PEER.octets, 0)) == GoodbyeBeacon(PEER)


@pytest.mark.parametrize("key", [None, b"k" * 32])
def test_a_beacon_with_our_uuid_and_address_is_our_own(key):
    port = LOCALITY.beacon_port
    for address in (LOCALITY.interfaces[0].address, "127.0.0.1"):
        assert judge(Beacon(OWN.octets, port, key), (address, 5670)) == OwnEcho()
    assert judge(Beacon(OWN.octets, 0, key), ("10.0.0.77", 5670)) == OwnEcho(), "whoever leaves under our name"


def test_a_beacon_with_our_uuid_from_another_address_is_another_node():
    port, own = LOCALITY.beacon_port, LOCALITY.interfaces[0].address
    assert judge(Beacon(OWN.octets, port), ("10.0.0.77", 5670)) == FoundPeer(OWN, Endpoint("tcp", "10.0.0.77", port))
    assert judge(Beacon(OWN.octets, port + 1), (own, 5670)) == FoundPeer(OWN, Endpoint("tcp", own, port + 1))


def test_an_open_node_refuses_beacons_of_secured_nodes():
    assert judge(Beacon(PEER.octets, 7, b"k" * 32)) == IncompatibleSecurity(PEER, "secured peer")


def test_a_secured_node_refuses_beacons_of_open_nodes():
    secured = BeaconDiscovery(OWN, BEACON_PORT, encode_key(b"o" * 32))
    assert decode_beacon(secured.announcement(7)) == Beacon(OWN.octets, 7, b"o" * 32)
    verdict = secured.judge(encode_beacon(Beacon(PEER.octets, 7, b"k" * 32)), SOURCE, LOCALITY)
    assert verdict == FoundPeer(PEER, Endpoint("tcp", "10.0.0.2", 7))
    assert isinstance(verdict, FoundPeer)
    assert verdict.key == encode_key(b"k" * 32)
    assert secured.judge(encode_beacon(Beacon(PEER.octets, 7)), SOURCE, LOCALITY) == IncompatibleSecurity(
        PEER, "open peer"
    )
    farewell = secured.judge(encode_beacon(Beacon(PEER.octets, 0, b"k" * 32)), SOURCE, LOCALITY)
    assert farewell == GoodbyeBeacon(PEER, encode_key(b"k" * 32))


def test_a_node_with_chosen_interfaces_refuses_beacons_from_other_networks():
    chosen = Locality(LOCALITY.bound, (Interface("eth0", "10.0.0.1", 24),), restricted=True)
    assert judge(Beacon(PEER.octets, 7), ("10.9.0.2", BEACON_PORT), chosen) is Violation.BEACON_ELSEWHERE
    assert isinstance(judge(Beacon(PEER.octets, 7), SOURCE, chosen), FoundPeer)


@given(st.binary(max_size=60), st.text(max_size=20), st.integers(0, 65535))
def test_any_datagram_gets_a_verdict(data, address, port):
    """Invariant: evaluation never raises, and a datagram that is not a beacon counts as malformed."""
    verdict = DISCOVERY.judge(data, (address, port), LOCALITY)
    assert isinstance(verdict, (FoundPeer, GoodbyeBeacon, OwnEcho, Violation))
    if len(data) not in (22, 54):
        assert verdict is Violation.BEACON_MALFORMED


def test_beacons_come_at_varying_intervals_and_never_late(rig):
    rig.run_for(2.0)
    rig.effects()
    rig.run_for(50.0)
    assert 50 < len(rig.beacons()) < 63


def test_rare_beacons_keep_their_average_rate(rig):
    rig.machine._announcer.pause = 10.0
    rig.run_for(500.0)
    assert 30 < len(rig.beacons()) < 75
