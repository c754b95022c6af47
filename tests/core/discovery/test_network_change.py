"""Changes of the node's network interfaces: events, beacons and new HELLO messages."""

from dataclasses import replace

from tests.core.rig import OWN, Foreign, Rig, names, read
from zyre.config import Timing
from zyre.core.effects import LocalityChanged, RouteFound, Send
from zyre.core.own_addresses import Interface, Locality
from zyre.endpoint import Endpoint
from zyre.events import NetworkChanged
from zyre.wire import zre
from zyre.wire.extensions import EXTENSION_HEADER
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation, read_incarnation

ETH = Interface("eth0", "10.0.0.1", 24, "10.0.0.255")
WLAN = Interface("wlan0", "192.168.1.5", 24, "192.168.1.255")


def at(*interfaces):
    return LocalityChanged(Locality(Endpoint("tcp", "*", 49152), interfaces))


def test_new_and_removed_addresses_are_reported(rig):
    rig.run_for(0.5)
    rig.beacons()
    rig.machine.receive_report(at(ETH, WLAN), rig.now)
    rig.machine.receive_report(at(WLAN), rig.now)
    assert rig.events() == [
        NetworkChanged(OWN, "own", ("192.168.1.5",), ()),
        NetworkChanged(OWN, "own", (), ("10.0.0.1",)),
    ]
    assert len(rig.beacons()) == 2, "at once, whenever the next is due"


def test_unchanged_addresses_cause_no_event(rig):
    rig.run_for(0.5)
    rig.beacons()
    rig.machine.receive_report(at(ETH), rig.now)
    assert rig.events() == []
    assert rig.beacons() == []


def test_a_node_without_beacons_gets_the_event_too():
    rig = Rig(port=0)
    rig.machine.receive_report(at(WLAN), rig.now)
    assert rig.events() == [NetworkChanged(OWN, "own", ("192.168.1.5",), ("10.0.0.1",))]
    assert rig.beacons() == []


def _told(rig):
    """The endpoints in the HELLO messages that were sent."""
    return [zre.decode_hello(effect.frames[0]).endpoint for effect in rig.effects() if isinstance(effect, Send)]


def test_a_peer_outside_our_networks_is_told_the_address_on_the_route_to_it():
    """It was told the address of the first interface, to which it may have no route."""
    vpn = Interface("wg0", "100.64.0.2", 32)
    rig = Rig(locality=Locality(Endpoint("tcp", "*", 49152), (ETH, vpn)))
    rig.effects()
    rig.machine.receive_report(RouteFound("100.64.0.1", vpn.address), rig.now)
    Foreign(rig, address="100.64.0.1").beacon()
    assert _told(rig) == ["tcp://100.64.0.2:49152"]
    Foreign(rig, 2, address="100.64.0.7").beacon()
    rig.machine.connect(Endpoint.parse("tcp://100.64.0.7:5670"), None, rig.now)
    assert _told(rig) == ["tcp://10.0.0.1:49152"] * 2
    for _ in range(2):
        rig.machine.receive_report(RouteFound("100.64.0.7", vpn.address), rig.now)
    assert _told(rig) == ["tcp://100.64.0.2:49152"] * 2, "once to each, when the route is known"


# -- peers that know us by an address that is gone --------------------------------------------------------------------

NEW = Interface("eth0", "10.0.0.8", 24, "10.0.0.255")
LO = Interface("lo", "127.0.0.1", 8, "127.255.255.255")
ANYWHERE = Locality(Endpoint("tcp", "*", 49152), (ETH,))


def here(rig, number, address):
    """A plain 36/ZRE peer that has entered."""
    peer = Foreign(rig, number, address=address)
    peer.hello()
    rig.events()
    rig.effects()
    return peer


def greeted(rig):
    """Our addresses in the HELLO messages since the last call, each on a link of its own."""
    hellos = [message for message in rig.sent() if message.command == "HELLO"]
    assert all(message.sequence == 1 for message in hellos), "a link begins with HELLO"
    return [zre.decode_hello(bytes(6) + message.fields).endpoint for message in hellos]


def moved(rig, *interfaces):
    rig.machine.receive_report(at(*interfaces), rig.now)
    return greeted(rig)


def test_peers_are_told_the_new_address_and_have_not_left():
    rig = Rig(locality=ANYWHERE)
    peer = here(rig, 1, "10.0.0.7")
    former = peer.link
    assert moved(rig, NEW) == ["tcp://10.0.0.8:49152"]
    assert peer.link != former
    assert former not in rig.links
    peer.hello(sequence=1)  # plain nodes answer a HELLO that looks like one of a new peer
    peer.whisper(b"still here")
    assert names(rig.events()) == ["NetworkChanged", "Whisper"]
    rig.run_for(Timing().handshake)
    peer.hello(sequence=1)
    assert names(rig.events())[-2:] == ["Exit", "Enter"], "that one has started anew"


def test_peers_get_the_new_address_as_soon_as_there_is_one():
    rig = Rig(locality=ANYWHERE)
    here(rig, 1, "10.0.0.7")
    assert moved(rig, LO) == []
    assert moved(rig, LO, NEW) == ["tcp://10.0.0.8:49152"]
    assert moved(rig, LO) == []
    assert moved(rig, LO, NEW) == [], "it is the one that they know"


def test_peers_that_know_another_address_get_no_hello():
    rig = Rig(locality=Locality(Endpoint("tcp", "*", 49152), (ETH, WLAN)))
    here(rig, 1, "10.0.0.7")
    here(rig, 2, "192.168.1.7")
    assert moved(rig, WLAN, NEW) == ["tcp://10.0.0.8:49152"]


def test_a_peer_found_before_its_network_was_reported_gets_the_address_there():
    """It was told the address of another network, perhaps that of a container bridge that its computer has, too. So it
    connected to itself, and both nodes met only after the timeout of the handshake."""
    rig = Rig(locality=Locality(Endpoint("tcp", "*", 49152), (ETH,)))
    Foreign(rig, 1, address="192.168.1.7").beacon()
    assert greeted(rig) == ["tcp://10.0.0.1:49152"]
    assert moved(rig, ETH, WLAN) == ["tcp://192.168.1.5:49152"]
    assert moved(rig, ETH, WLAN, LO) == []


def test_peers_that_may_use_the_lost_address_get_the_valid_one_again():
    """The peer got that address from an introduction, not from us. It answers on a new link, to our valid address."""
    rig = Rig(locality=Locality(Endpoint("tcp", "*", 49152), (ETH, WLAN)), extensions=["incarnation"], incarnation=9)
    kin = rig.ready(1, headers={EXTENSION_HEADER: "incarnation", INCARNATION_HEADER: format_incarnation(5)})
    plain = here(rig, 2, "10.0.0.7")
    rig.machine.receive_report(at(ETH), rig.now)
    (told,) = (effect for effect in rig.effects() if isinstance(effect, Send))
    assert told.link == kin.link != plain.link, "a plain peer would take us for a new start"
    said = zre.decode_hello(bytes(6) + read(told).fields)
    assert said.endpoint == "tcp://10.0.0.1:49152"
    assert read_incarnation(said.headers) == (9, False), "it is to be answered"
    rig.machine.receive_report(at(ETH, WLAN), rig.now)
    assert rig.sent() == [], "nothing is gone"
    rig.machine.receive_report(at(LO), rig.now)
    assert rig.sent() == [], "there is nowhere to be reached"


def test_an_unplugged_cable_is_reported_and_changes_no_link():
    rig = Rig(locality=ANYWHERE)
    here(rig, 1, "10.0.0.7")
    for unplugged, (appeared, vanished) in (({"eth0"}, ((), ("10.0.0.1",))), (set(), (("10.0.0.1",), ()))):
        locality = replace(ANYWHERE, unplugged=frozenset(unplugged))
        rig.machine.receive_report(LocalityChanged(locality), rig.now)
        assert rig.events() == [NetworkChanged(OWN, "own", appeared, vanished)]
        assert greeted(rig) == []


def test_after_both_nodes_moved_a_beacon_gives_the_new_address():
    """As after the replacement of a router. While we are in the peer's former network, a beacon from elsewhere is no
    proof."""
    rig = Rig(locality=ANYWHERE)
    peer = here(rig, 1, "10.0.0.7")
    elsewhere = Foreign(rig, 1, address="192.168.1.7")
    elsewhere.beacon()
    assert greeted(rig) == []
    moved(rig, WLAN)
    elsewhere.beacon()
    assert greeted(rig) == ["tcp://192.168.1.5:49152"]
    assert rig.links[peer.link] == "tcp://192.168.1.7:49152"
    assert "Exit" not in names(rig.events())


def test_both_nodes_may_move_within_one_network():
    """As after new DHCP leases. Peers that kept their address keep their link."""
    rig = Rig(locality=ANYWHERE)
    mover, stayer = here(rig, 1, "10.0.0.7"), here(rig, 2, "10.0.0.9")
    moved(rig, NEW)
    link = stayer.link
    stayer.beacon()
    Foreign(rig, 2, address="10.0.0.99").beacon()
    assert stayer.link == link, "its computer has several interfaces"
    Foreign(rig, 1, address="10.0.0.77").beacon()
    assert greeted(rig) == ["tcp://10.0.0.8:49152"]
    assert rig.links[mover.link] == "tcp://10.0.0.77:49152"
    Foreign(rig, 1, address="10.0.0.78").beacon()
    assert greeted(rig) == [], "once for each change"
