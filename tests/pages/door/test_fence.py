"""Admitted guests get the way to the Internet, and none of the host's other networks."""

from socket import SOCK_DGRAM, SOCK_STREAM

import pytest

from tests.pages.door.hotel import SERVER, SERVER6, inside
from tests.support.nodes import until
from zyre.web.pages.door.firewall import Table

pytestmark = pytest.mark.lan

PRINTER, PRINTER6 = "10.42.2.50", "2001:db8:2::50"


def ip(host, *commands):
    host.run("ip", "-batch", "-", text="\n".join(commands))


def guest_of(hotel, *options):
    hotel.door(*options)
    (phone := hotel.phone()).tap()
    return phone


@pytest.fixture
def printer(hotel):
    """A device at a third interface of the router."""
    host = hotel.printer("wlan-1.5", PRINTER)
    ip(host, f"address add {PRINTER6}/64 dev eth0", "route add ::/0 via 2001:db8:2::1")
    return host


@pytest.mark.slow
def test_another_network_is_closed_except_for_dns_and_opened_addresses(hotel, printer):
    ip(printer, "address add 10.42.2.60/24 dev eth0")
    ip(hotel.internet, "address add 203.0.113.1/32 dev eth0")
    phone = guest_of(hotel, "--reach", "10.42.2.60", "--reach", "10.42.2.61/30")
    for server in (PRINTER, PRINTER6):
        for kind in (SOCK_STREAM, SOCK_DGRAM):
            assert (phone.passes(53, server, kind), phone.passes(443, server, kind)) == (True, False)
    with inside(hotel.router):  # otherwise the door would report that the Internet is lost
        assert Table("wlan0", "", 0).read().traffic.tried == 0
    assert all(phone.passes(server=server) for server in (SERVER, SERVER6, "203.0.113.1", "10.42.2.60"))


@pytest.mark.slow
def test_the_network_of_the_uplink_and_private_ones_behind_it_are_closed(hotel):
    home = "198.51.100.7", "2001:db8::7", "10.99.0.1"
    ip(hotel.internet, *(f"address add {address} dev eth0" for address in (*home, "10.99.0.2")))
    phone = guest_of(hotel, "--reach", "10.99.0.2")
    assert all(hotel.desk.passes(server=server) and phone.passes(53, server) for server in home)
    assert not any(phone.passes(server=server) for server in home)
    assert phone.passes(server="10.99.0.2")


@pytest.mark.full
def test_a_network_behind_a_second_router_at_the_uplink_is_closed(hotel):
    ip(hotel.printer("uplink", "198.51.100.7"), "address add 10.7.0.1/24 dev eth0")
    ip(hotel.router, "route add 10.7.0.0/24 via 198.51.100.7")
    phone = guest_of(hotel)
    assert hotel.desk.passes(server="10.7.0.1")
    assert (phone.passes(server="10.7.0.1"), phone.passes()) == (False, True)


@pytest.mark.full
def test_the_fence_follows_the_routes(hotel, printer):
    def expect(command, *passing):
        ip(hotel.router, command)
        until(lambda: (phone.passes(), phone.passes(server=far)) == passing, command)

    far = "203.0.113.9"
    ip(hotel.router, "route delete default", "route delete ::/0", f"route add {far} via {PRINTER}")
    ip(printer, f"address add {far} dev eth0")
    phone = guest_of(hotel)
    assert (phone.passes(), phone.passes(server=PRINTER), phone.passes(server=far)) == (True, True, True)
    expect(f"route add default via {SERVER}", True, False)
    expect("route delete default", False, False)
    expect(f"route add 0.0.0.0/1 via {PRINTER} table 7", False, True)  # as a VPN does
