"""Networks that people have. In each, the first and the last computer are farthest apart."""

LAYOUTS = {}


def layout(build):
    LAYOUTS[build.__name__.replace("_", "-")] = build
    return build


@layout
def lan(network):
    """A home network."""
    network.lan(*network.computers("ABC"))


@layout
def chain(network):
    """B is in two networks, and is no router."""
    a, b, c = network.computers("ABC")
    network.lan(a, b)
    network.lan(b, c)


@layout
def diamond(network):
    """B and C are both in the networks of A and D, and neither is a router."""
    a, b, c, d = network.computers("ABCD")
    network.lan(a, b, c)
    network.lan(b, c, d)


@layout
def isolated(network):
    """A Wi-Fi for guests keeps A and C apart. B has a cable."""
    lan(network)
    network.separate(network["A"], network["C"])


@layout
def line(network):
    """Four radios in a row, without a routing program."""
    network.radio(*network.computers("ABCD"))


@layout
def routed(network):
    """Two subnets, with a node on their router."""
    chain(network)
    network.route(network["B"], network["A"], network["C"])


@layout
def routed_alone(network):
    """Two subnets without a node on their router. Only C is told an address in the other one."""
    a, b, router, c, d = network.computers("ABrCD")
    network.lan(a, b, router)
    network.lan(router, c, d)
    network.route(router, a, b, c, d)
    c.environment["ZYRE_JOIN"] = b.address


@layout
def babel_chain(network):
    """A mesh of two cables, in which each computer has one address."""
    a, b, c = network.computers("ABC")
    network.lan(a, b, subnet="10.1.0", prefix=32)
    network.lan(b, c, subnet="10.1.0", prefix=32)
    network.babel(a, b, c)


@layout
def babel_line(network, names="ABCD"):
    """Four radios in a row, with a routing program."""
    computers = network.computers(names)
    network.radio(*computers, prefix=32)
    network.babel(*computers)


@layout
def babel_ends(network):
    """A radio mesh without nodes on its routers."""
    babel_line(network, "AbcD")


@layout
def nat(network, names="ABC", bridge=None):
    """C is behind a NAT on B, as the guest of a hotspot is."""
    a, b, c = network.computers(names)
    network.lan(a, b)
    network.nat(b, c, bridge=bridge)


@layout
def docker(network):
    """C is a container at the virtual switch of B."""
    nat(network, bridge="docker0")


@layout
def nat_alone(network):
    """C is behind a NAT without a node. No broadcast passes, so C is told the address of A."""
    nat(network, "AbC")
    network["C"].environment["ZYRE_JOIN"] = network["A"].address


@layout
def nat_twice(network):
    """The containers C on A and D on B both have the address 172.17.0.2."""
    c, a, b, d = network.computers("CABD")
    network.lan(a, b)
    network.nat(a, c)
    network.nat(b, d)


@layout
def double_nat(network):
    """D is a container in the virtual machine C on B."""
    a, b, c, d = network.computers("ABCD")
    network.lan(a, b)
    network.nat(b, c, "192.168.122")
    network.nat(c, d)


@layout
def wireguard(network, prefix=24):
    """A and C are clients of the VPN server B, and are told its address. The router i stands for the internet."""
    a, b, c, internet = network.computers("ABCi")
    for computer in (a, b, c):
        network.lan(computer, internet)
    network.route(internet, a, b, c)
    _pass_only_wireguard(internet)
    network.wireguard(b, a, c, prefix=prefix)
    a.environment["ZYRE_JOIN"] = c.environment["ZYRE_JOIN"] = "10.99.0.2"


@layout
def tailnet(network):
    """A VPN in which each computer has an address without a subnet, as with Tailscale."""
    wireguard(network, prefix=32)


@layout
def lan_and_vpn(network):
    """A and B are at home, and C reaches only B, by VPN. In an open cluster, B keeps A and C apart by default."""
    a, b, c, internet = network.computers("ABCi")
    network.lan(a, b)
    network.lan(b, internet)
    network.lan(c, internet)
    network.route(internet, b, c)
    _pass_only_wireguard(internet)
    network.wireguard(b, c)
    c.environment["ZYRE_JOIN"] = "10.99.0.2"


def _pass_only_wireguard(router):
    rules = "type filter hook forward priority filter; policy drop; udp dport 51820 accept;"
    router.run("nft", f"table inet internet {{ chain passing {{ {rules} }}; }}")
