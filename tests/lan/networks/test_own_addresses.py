"""Wherever a computer tells its own address, this is the one that others most likely reach, and the present one."""

import json
import os

import pytest

from tests.lan.networks.own_address_tools import Running, visit
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.lan, pytest.mark.slow]

#: The arguments of each command, and the record and the field with its address.
COMMANDS = {
    "web": (("web", "chat", "--no-wifi"), "serving", "url"),
    "host": (("web", "vote", "Q", "Yes", "No", "--no-wifi"), "host", "url"),
    "setup": (("web", "chat", "--encrypt", "--no-wifi"), "serving", "setup"),
    "webdav": (("web", "inbox", "{}/inbox", "--no-wifi"), "webdav", "url"),
    "localsend": (("localsend", "share", __file__), "shared", "address"),
    "invite": (("invite", "--membership", "{}/authority"), "invitation", "host"),
    "dask": (("dask", "--cores", "1"), "scheduling", "address"),
}


@pytest.fixture
def laptop(network):
    """A computer with a running container, and so far without a LAN."""
    laptop, _phone, container = network.computers("Apc")
    network.nat(laptop, container, bridge="inner")
    return laptop


@pytest.mark.full
def test_the_endpoint_of_a_node_is_the_best_address(network, laptop):
    node = laptop.node()

    def expect(address):
        node.wait(f"'//{address}:' in node.endpoint")

    expect("172.17.0.1")
    network.lan(laptop, subnet="169.254.3")
    expect("169.254.3.1")
    network.wireguard(laptop)
    laptop.ip("route add default dev wg0")
    expect("10.99.0.1")
    network.lan(laptop, subnet="10.42.0")
    expect("10.42.0.1")
    (cable,) = network.lan(laptop, subnet="10.5.0")
    laptop.ip("route add default via 10.5.0.254 metric 600")
    expect("10.5.0.1")
    cable.pull()
    expect("10.42.0.1")


@pytest.mark.full
def test_the_urls_of_a_site_end_with_unplugged_interfaces_and_container_bridges(network, laptop):
    network.lan(laptop, subnet="10.5.0")
    network.lan(laptop, subnet="10.6.0")[0].pull()
    command = Running(laptop, "web", "chat", "--no-wifi")
    urls = command.latest("serving", "urls", command.latest("serving", "url"))
    assert [url.split(":")[1] for url in urls] == ["//10.5.0.1", "//10.6.0.1", "//172.17.0.1"]
    assert visit(network["c"], urls[-1])[0] == 200


@pytest.mark.skipif(not os.access("/dev/net/tun", os.W_OK), reason="this system allows no tunnels")
def test_tunnels_are_recognised_under_any_name(laptop):
    laptop.ip("tuntap add office mode tap", "tuntap add home mode tun")
    code = "from zyre.engine.network.interface_kinds import kind_of; print(*map(kind_of, ['office', 'home', 'inner']))"
    assert laptop.start("python", "-c", code).stdout.read().split() == ["vpn", "vpn", "containers"]


@pytest.mark.full
@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_tells_the_address_in_the_lan_and_follows_it(network, laptop, name):
    arguments, kind, field = COMMANDS[name]
    if name == "invite":
        laptop.zyre("keys", "authority", "--membership", f"{laptop.home}/authority")
    network.secure("secret" if name == "dask" else "open")
    cable, _ = network.lan(laptop, network["p"], subnet="10.5.0")
    command = Running(laptop, *(word.format(laptop.home) for word in arguments))
    assert "10.5.0.1:" in command.latest(kind, field)
    cable.change_address("10.5.0.9")
    told = command.latest(kind, field, "10.5.0.9:")
    if told.startswith("http"):
        assert visit(network["p"], told)[0] == 200
    if name == "dask":
        command.latest("working", "address", "10.5.0.9:")
    command.stop()


@pytest.mark.full
def test_a_site_that_starts_before_its_networks_invites_phones_in_each(network):
    pi, phone, tablet = network.computers("Apt")
    site = Running(pi, "web", "chat", "--no-wifi")
    site.latest("serving", "url", "127.0.0.1")
    network.lan(pi, phone)
    network.lan(pi, tablet)
    first = site.latest("serving", "url", "10.1.0.1")
    for guest, url in ((phone, first), (tablet, first.replace("10.1.0.1", "10.2.0.1"))):
        assert json.loads(visit(guest, url, path="/zyre.qr", body=url)[1])["url"] == url


@pytest.mark.full
def test_a_site_serves_no_other_network_while_it_waits_for_its_interface(network):
    pi, phone = network.computers("Ap")
    network.lan(pi, phone)
    site = Running(pi, "web", "chat", "--no-wifi", "--interface", "eth1")
    assert visit(phone, site.latest("serving", "url", "127.0.0.1").replace("127.0.0.1", "10.1.0.1"))[0] == 403
    network.lan(pi, phone)
    assert visit(phone, site.latest("serving", "url", "10.2.0.1"))[0] == 200


@pytest.mark.full
def test_localsend_follows_the_address_of_its_interface(network):
    laptop, phone = network.computers("Ap")
    laptop.configure(1, "ipv6/conf/default/disable_ipv6")
    cable, _ = network.lan(laptop, phone)
    shared = Running(laptop, "localsend", "share", __file__, "--interface", "eth0")
    shared.latest("shared", "address")
    cable.change_address("10.1.0.9")
    assert visit(phone, shared.latest("shared", "address", "10.1.0.9"))[0] == 200


@pytest.mark.full
def test_a_large_cluster_announces_the_address_that_its_members_use(network):
    """The best address of each computer is in a network of its own, in which only its own nodes meet."""
    computers, config = network.computers("AB"), "config=zyre.NodeConfig(limits=zyre.Limits(mesh=12))"
    for computer in computers:
        computer.configure(1, "ipv6/conf/default/disable_ipv6")
        network.lan(computer)
    cable, _ = network.lan(*computers)
    one, other = (computer.node(config) for computer in computers)
    for node in (one, other):
        node.ask(f"globals().update(more=[zyre.Node(node.name, {config}).__enter__() for _ in range(14)])")
    other.wait("sum('//10.3.0.1:' in peer.address for peer in node.peers) == 15")
    computers[0].ip(f"address delete 10.3.0.1/24 dev {cable.interface}")  # as between two leases of DHCP
    one.wait("any('10.3.0.1' in getattr(event, 'vanished', ()) for event in events)")
    cable.add_address("10.3.0.9")
    other.wait("sum('//10.3.0.9:' in peer.address for peer in node.peers) == 15")


@pytest.mark.full
@pytest.mark.parametrize(("moved", "options"), [(0, ()), (0, ("--interface", "eth0")), (1, ())])
def test_dask_computes_on_both_machines_after_one_has_moved(network, moved, options):
    one, other = network.computers("AB")
    for computer in (one, other):
        computer.configure(1, "ipv6/conf/default/disable_ipv6")
    cables = network.lan(one, other)
    network.secure("secret")
    machines = [
        Running(one, "dask", "--cores", "1", *options),
        Running(other, "dask", "--cores", "1", "--no-scheduler"),
    ]
    for machine in machines:
        machine.latest("working", "address")
    cables[moved].change_address("10.1.0.9")
    machines[1].latest("working", "address", one.address)
    program = f"""if True:
        from distributed import Client
        with Client("zyre://") as client:
            first = client.submit(abs, -7, workers=[{one.address!r}])
            print(client.submit(str, first, workers=[{other.address!r}]).result())
    """
    assert other.start("python", "-c", program).communicate(timeout=3 * PATIENCE)[0] == "7\n"
    for machine in reversed(machines):
        machine.stop()
