"""Which interfaces a node uses."""

import errno

import pytest

import zyre
from tests.support.network import set_link
from zyre.core.effects import RouteFound
from zyre.core.own_addresses import Interface, Locality
from zyre.endpoint import Endpoint
from zyre.engine.network.address_table import Address
from zyre.engine.network.interfaces import (
    INTERFACE_VARIABLE,
    ChoiceReason,
    _interface,
    beacon_interfaces,
    choose_interfaces,
    choose_within,
    consider_interfaces,
    is_awaited,
    is_internal,
    is_up,
    list_interfaces,
)
from zyre.engine.network.routes import Routes, own_address_toward

LO = Interface("lo", "127.0.0.1", 8, "127.255.255.255")
ETH = Interface("eth0", "192.168.1.7", 24, "192.168.1.255")
ETH2 = Interface("eth0", "10.0.0.7", 8, "10.255.255.255")
TUN = Interface("tun0", "10.9.9.9", 32, None)
ALL = (ETH, ETH2, LO, TUN)


@pytest.mark.parametrize(
    ("wanted", "expected", "is_choice"),
    [
        (None, ALL, False),
        ("*", ALL, False),
        ("eth0", (ETH, ETH2), True),
        ("10.0.0.7", (ETH2,), True),
        ("lo", (LO,), True),
        ("tun0", (TUN,), True),
    ],
)
def test_chosen(wanted, expected, is_choice, monkeypatch):
    monkeypatch.delenv(INTERFACE_VARIABLE, raising=False)
    assert choose_interfaces(wanted, ALL) == (expected, is_choice)


def test_the_environment_variable_is_the_default(monkeypatch):
    monkeypatch.setenv(INTERFACE_VARIABLE, "lo")
    assert choose_interfaces(None, ALL) == ((LO,), True)
    assert choose_interfaces("eth0", ALL)[0] == (ETH, ETH2)
    assert choose_interfaces("*", ALL)[0] == ALL
    monkeypatch.setenv(INTERFACE_VARIABLE, "")
    assert choose_interfaces(None, ALL)[0] == ALL


def test_interfaces_without_broadcast_are_for_connections_only():
    """A VPN address was left out, so peers that joined by it were told another one."""
    assert beacon_interfaces(ALL, "*") == beacon_interfaces(ALL, "!wlan0") == (ETH, ETH2, LO)
    assert beacon_interfaces((TUN,), "tun0") == (TUN,)


def test_the_error_lists_the_available_interfaces(monkeypatch):
    monkeypatch.delenv(INTERFACE_VARIABLE, raising=False)
    with pytest.raises(zyre.NoInterface, match=r"'wlan0'; this machine has: eth0 \(192\.168\.1\.7\)"):
        choose_interfaces("wlan0", ALL)
    with pytest.raises(zyre.NoInterface, match=r"Node\(interface='lo'\) works without a network"):
        choose_interfaces(None, (TUN,), lambda name: False)
    with pytest.raises(zyre.NoInterface, match="has: none"):
        choose_interfaces(None, ())


@pytest.mark.parametrize(
    ("wanted", "awaited"),
    [
        *((name, True) for name in ("eth0", "enp3s0", "wlan1", "wlx00c0ca", "wg0", "tailscale0", "eth0.7", "Wi-Fi 2")),
        *((name, True) for name in ("end0", "docker0", "wg-home", "bat0")),
        *((word, True) for word in ("usb*", "10.0.0.7", "10.0.0.0/8", "!lo", "nonsense0, eth0", "lo")),
        *((name, False) for name in ("eht0", "wlna0", "nonsense0", "10.0.0.700", "nonsense0, !eth0", "*")),
    ],
)
def test_an_interface_may_come_later_or_be_misspelt(wanted, awaited):
    assert is_awaited(wanted) is awaited


@pytest.mark.lan
@pytest.mark.veth
def test_the_system_knows_our_address_toward_a_host():
    assert own_address_toward("127.0.0.1") == "127.0.0.1"
    assert own_address_toward("10.77.1.9") == "10.77.1.1"
    assert own_address_toward("198.51.100.1") == "", "there is no route"


@pytest.mark.lan
@pytest.mark.veth
def test_a_route_is_told_once_and_only_where_netmasks_do_not_show_it():
    routes = Routes()
    vpn = Interface("va", "10.77.0.1", 32)
    locality = Locality(Endpoint("tcp", "*", 5670), (LO, Interface("vb", "10.77.1.1", 24, "10.77.1.255"), vpn))
    assert routes.find("10.77.1.9", "10.77.1.9", locality) is None
    assert routes.find("10.77.0.9", "10.77.0.9", locality) == RouteFound("10.77.0.9", "10.77.0.1")
    assert routes.find("10.77.0.9", "10.77.0.9", locality) is None
    routes.forget()
    assert routes.find("10.77.0.9", "10.77.0.9", locality) is not None
    assert routes.find("10.77.0.8", "10.77.0.8", Locality(Endpoint("tcp", "*", 5670), (vpn,))) is None


@pytest.mark.lan
@pytest.mark.veth
def test_the_interfaces_of_this_computer():
    found = {interface.address: interface for interface in list_interfaces()}
    assert found["127.0.0.1"].is_loopback
    assert found["10.77.0.1"] == Interface("va", "10.77.0.1", 24, "10.77.0.255")
    assert list_interfaces()[-1].is_loopback


def up(name):
    return True


NAMES = {
    "eth*": (ETH, ETH2),
    "eth*, !10.0.0.0/8": (ETH,),
    "192.168.1.0/24": (ETH,),
    "10.0.0.0/8": (ETH2, TUN),
    "!lo": (ETH, ETH2, TUN),
    "!eth*": (LO, TUN),
    "tun0,lo": (LO, TUN),
    "!tun0, !lo, !10.0.0.7": (ETH,),
}


@pytest.mark.parametrize("wanted", NAMES)
def test_selections(wanted):
    assert choose_interfaces(wanted, ALL, up) == (NAMES[wanted], True)
    assert choose_interfaces(wanted.split(","), ALL, up) == (NAMES[wanted], True)


@pytest.mark.parametrize("wanted", ["!", "eth0, !", ["eth0", 7]])
def test_invalid_selections(wanted):
    with pytest.raises(zyre.InvalidConfig, match="'!docker"):
        choose_interfaces(wanted, ALL)


def test_each_interface_has_a_reason():
    switched_off = {"eth0"}
    considered = consider_interfaces("eth0, tun0, !10.0.0.7", ALL, lambda name: name not in switched_off)
    assert [one.why for one in considered] == [
        ChoiceReason.DOWN,
        ChoiceReason.EXCLUDED,
        ChoiceReason.NOT_CHOSEN,
        ChoiceReason.CHOSEN,
    ]
    assert [one.why for one in consider_interfaces("*", ALL, up)] == [
        ChoiceReason.USED,
        ChoiceReason.USED,
        ChoiceReason.USED,
        ChoiceReason.NO_BROADCAST,
    ]
    assert [one.is_used for one in consider_interfaces("*", ALL, up)] == [True, True, True, False]


@pytest.mark.lan
@pytest.mark.veth
def test_whether_an_interface_is_up():
    assert is_up("lo")
    assert is_up("va")
    assert is_up("none that exists")
    set_link("va", up=False)
    try:
        assert not is_up("va")
        assert ChoiceReason.DOWN in {one.why for one in consider_interfaces("va")}
    finally:
        set_link("va", up=True)


def test_a_host_of_many_containers_listens_on_some_ipv6_links_only(monkeypatch):
    """A regression: each interface takes a descriptor, so with 300 interfaces a node used more than half of
    the limit."""
    links = [Interface(f"veth{number}", f"fe80::{number:x}%veth{number}", 64) for number in range(300)]
    monkeypatch.setattr("zyre.engine.network.interfaces.list_interfaces", lambda: (ETH, *links))
    monkeypatch.setattr("zyre.engine.network.interface_kinds._flags", lambda name: 1)
    assert choose_within("network", "*") == ((ETH, *links[:32]), False)
    assert choose_within("network", "veth*") == (tuple(links), True)


def test_without_netlink_an_error_names_the_remedy(monkeypatch):
    """systemd's RestrictAddressFamilies, or a sandbox. libzmq would abort the process a moment later."""

    def refuse():
        raise OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")

    monkeypatch.setattr("zyre.engine.network.interfaces.system_addresses", refuse)
    with pytest.raises(zyre.NetworkError, match=r"RestrictAddressFamilies=.*AF_NETLINK"):
        zyre.Node("service", interface="lo").start()
    with zyre.Gossip("hub") as hub, pytest.raises(zyre.NetworkError, match="AF_NETLINK"):
        hub.bind("tcp://127.0.0.1:*")


@pytest.mark.only_on_linux("has no /sys")
def test_networks_of_containers_are_recognised(tmp_path, monkeypatch):
    """``docker0`` connects a container, and ``br0`` also the network card ``eth1``."""
    monkeypatch.setattr("zyre.engine.network.interface_kinds._SYSTEM", str(tmp_path))
    for part in ("eth0/device", "docker0/brif/veth1", "veth1/brport", "br0/brif/veth2", "br0/brif/eth1", "eth1/device"):
        (tmp_path / part).mkdir(parents=True)
    (tmp_path / "veth1" / "brport" / "bridge").symlink_to("../../docker0")
    (tmp_path / "veth2").mkdir()
    names = ("eth0", "docker0", "veth1", "br0", "nothing")
    assert [name for name in names if is_internal(name)] == ["docker0", "veth1"]


def test_the_smallest_network_with_a_broadcast_has_four_addresses():
    assert [_interface("eth0", "10.0.0.1", prefix).broadcast for prefix in (30, 31)] == ["10.0.0.3", None]


def test_a_global_ipv6_address_is_no_interface():
    assert _interface("eth0", "fd00::1", 64) is None


def test_an_interface_with_a_broadcast_comes_first(monkeypatch):
    addresses = [Address("tun0", "10.0.0.1", 32), Address("eth0", "10.0.0.1", 24)]
    monkeypatch.setattr("zyre.engine.network.interfaces.system_addresses", lambda: addresses)
    assert [one.name for one in list_interfaces()] == ["eth0", "tun0"]
