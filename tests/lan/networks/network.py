"""Computers in the lab, with routers, NATs, radio meshes and VPNs between them.

    a, b, c = network.build("chain").start_nodes()
    meet(a, b, c)
    assert a.ask("node.peers['C'].link") == "relayed"

A computer is named by one letter. ``start_nodes`` starts a node on each computer with a capital letter.
"""

import itertools
import json
import os
import shutil
import subprocess
import sys
from contextlib import ExitStack

import pytest

from tests.lan.lab import MEMBER_OF, Host
from tests.lan.networks.layouts import LAYOUTS
from tests.lan.networks.remote_node import RemoteNode, wait_until
from tests.support.clusters import LabCluster
from tests.support.patience import PATIENCE

SECURITIES = ("open", "secret", "members")
_WIREGUARD_PORT = "51820"
_NAT = """table ip {inside} {{
    chain leaving {{
        type nat hook postrouting priority srcnat; ip saddr {subnet}.0/24 oifname != {inside} masquerade
    }}
    chain entering {{
        type filter hook forward priority filter
        ct status dnat accept
        iifname != {inside} oifname {inside} ct state != {{ established, related }} drop
    }}
}}"""


def _program(name):
    return shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin") or pytest.skip(f"{name} is not installed")


class Computer(Host):
    """A host with its own /sys, where nodes read the kinds of interfaces, and its own /run for daemons."""

    HOLDER = (
        *("unshare", "--net", "--mount", "sh", "-ec"),
        "mount -n -t sysfs none /sys; mount -n -t tmpfs none /run; echo; exec cat",
    )

    def __init__(self, name, home, running):
        super().__init__(name)
        self.home, self._running = home, running
        home.mkdir()
        self.environment = {"HOME": str(home)}
        """Variables of all programs that start here from now on."""
        # The first three are inherited from the real computer.
        self.configure(0, "ipv4/ip_forward", "ipv4/conf/all/rp_filter", "ipv4/conf/default/rp_filter")
        self.configure(0, "ipv6/conf/default/accept_dad")

    @property
    def prefix(self):
        return ("nsenter", f"--target={self.pid}", "--net", "--mount", "--wd")

    def configure(self, value, *settings):
        """Change settings of the kernel below /proc/sys/net."""
        self.run("tee", *(f"/proc/sys/net/{setting}" for setting in settings), text=str(value))

    def ip(self, *commands):
        self.run("ip", "-batch", "-", text="\n".join(commands))

    def start(self, *command, **variables):
        """Start a program with pipes for its input and output. It ends with the network."""
        path = f"{os.path.dirname(sys.executable)}:{os.environ['PATH']}"
        environment = {**os.environ, "PATH": path, **self.environment, **variables}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        process = self._running.enter_context(subprocess.Popen((*self.prefix, *command), env=environment, **pipes))
        self._running.callback(process.kill)
        return process

    def zyre(self, *arguments, **variables):
        """Run the command ``zyre``, and return its output, whatever its exit code."""
        return self.start(sys.executable, "-m", "zyre", *arguments, **variables).communicate(timeout=2 * PATIENCE)[0]

    def node(self, arguments="", name=None, **variables):
        """Start a node with the name of this computer. ``arguments`` is source text, such as ``"relay=False"``."""
        return RemoteNode(self, name or self.name, arguments, variables)


class Network:
    """Builds on a lab. All programs end with the ``with`` block."""

    def __init__(self, lab, folder):
        self.lab, self._folder = lab, folder
        self._running = ExitStack()
        self._lans = itertools.count(1)

    def __enter__(self):
        return self

    def __exit__(self, kind, error, at):
        self._running.close()

    def __getitem__(self, name):
        return self.lab.hosts[name]

    def build(self, layout, security="open"):
        """Build one of LAYOUTS, with one of SECURITIES. Returns this network."""
        LAYOUTS[layout](self)
        self.secure(security)
        return self

    def secure(self, security):
        """Give all computers one secret, or make them members of one cluster."""
        assert security in SECURITIES
        cluster = LabCluster(self._folder) if security == "members" else None
        for name, computer in self.lab.hosts.items():
            if cluster is not None:
                computer.environment["ZYRE_MEMBERSHIP"] = str(cluster.member(name))
            elif security == "secret":
                computer.environment["ZYRE_SECRET"] = "the secret of this network"

    def start_nodes(self, arguments="", **variables):
        """Start a node on each computer with a capital letter. The first and the last one are farthest apart."""
        return [computer.node(arguments, **variables) for name, computer in self.lab.hosts.items() if name.isupper()]

    # -- building ------------------------------------------------------------------------------------------------

    def computers(self, names):
        for name in names:
            self.lab.hosts[name] = Computer(name, self._folder / f"home-{name}", self._running)
        return [self[name] for name in names]

    def _number(self, computer):
        return list(self.lab.hosts).index(computer.name) + 1

    def lan(self, *computers, subnet=None, prefix=24):
        """Connect computers to a new switch, also while nodes run, and return their cables.

        In the second LAN, the third computer of the network has the address 10.2.0.3.
        """
        lan = next(self._lans)
        subnet = subnet or f"10.{lan}.0"
        return [
            self.lab.connect(one, f"eth{len(one.cables)}", lan, f"{subnet}.{self._number(one)}", prefix)
            for one in computers
        ]

    def separate(self, one, other):
        """Drop all frames between two computers of one LAN, until ``reunite``."""
        self.lab.block([one, other], [one, other])

    def reunite(self):
        self.lab.unblock()

    def radio(self, *computers, prefix=24):
        """Put computers on one channel, in a row. Each hears only those beside it."""
        self.lan(*computers, prefix=prefix)
        for (first, one), (second, other) in itertools.combinations(enumerate(computers), 2):
            if second - first > 1:
                self.separate(one, other)

    def route(self, router, *computers):
        """Make a computer the default gateway of others."""
        router.configure(1, "ipv4/ip_forward")
        for computer in computers:
            lans = {cable.lan for cable in computer.cables}
            gateway = next(cable.address for cable in router.cables if cable.lan in lans)
            computer.ip(f"route replace default via {gateway}")

    def nat(self, router, inner, subnet="172.17.0", bridge=None):
        """Put ``inner`` at SUBNET.2 behind a NAT. With ``bridge``, such as "docker0", the router has such a switch."""
        lan, inside = next(self._lans), f"eth{len(router.cables)}"
        self.lab.connect(router, inside, lan, f"{subnet}.1")
        self.lab.connect(inner, f"eth{len(inner.cables)}", lan, f"{subnet}.2")
        if bridge:
            router.ip(f"link add {bridge} up type bridge", f"link set {inside} {MEMBER_OF} {bridge}")
            router.ip(f"address delete {subnet}.1/24 dev {inside}", f"address add {subnet}.1/24 brd + dev {bridge}")
        self.route(router, inner)
        router.run("nft", "-f", "-", text=_NAT.format(inside=bridge or inside, subnet=subnet))

    def babel(self, *computers):
        """Run babeld, and wait until each computer has a route to each other one."""
        # A radio must repeat routes on the interface on which it has heard them.
        settings = ("-c", os.devnull, "-C", "default hello-interval 0.5 split-horizon false")
        files = ("-I", "/run/babel.pid", "-S", "/run/babel.state", "-L", "/run/babel.log")
        for computer in computers:
            computer.start(_program("babeld"), *settings, *files, *(cable.interface for cable in computer.cables))

        def has_all_routes(computer):
            routes = json.loads(computer.run("ip", "-json", "route", "show", "proto", "babel", "type", "unicast"))
            return len(routes) >= len(computers) - 1

        wait_until(lambda: all(map(has_all_routes, computers)), "routes from babeld")

    def wireguard(self, hub, *clients, prefix=24):
        """Make a VPN on wg0, 10.99.0.0/24. The clients reach the hub at its last address, and each other through it."""
        keys = {computer: self._tunnel(computer, prefix) for computer in (hub, *clients)}
        hub.configure(1, "ipv4/conf/wg0/forwarding")
        endpoint = f"{hub.cables[-1].address}:{_WIREGUARD_PORT}"
        for client in clients:
            hub.run("wg", "set", "wg0", "peer", keys[client], "allowed-ips", f"10.99.0.{self._number(client)}/32")
            options = ("endpoint", endpoint, "allowed-ips", "10.99.0.0/24", "persistent-keepalive", "5")
            client.run("wg", "set", "wg0", "peer", keys[hub], *options)

    def _tunnel(self, computer, prefix):
        """Create wg0, and return its public key."""
        if not os.access("/dev/net/tun", os.W_OK):
            pytest.skip("this system allows no tunnels")
        computer.start(_program("wireguard-go"), "wg0", WG_PROCESS_FOREGROUND="1", LOG_LEVEL="silent")
        wait_until(lambda: "wg0" in computer.run(_program("wg"), "show", "interfaces"), "the interface wg0")
        key = computer.run("wg", "genkey")
        computer.run("wg", "set", "wg0", "listen-port", _WIREGUARD_PORT, "private-key", "/dev/stdin", text=key)
        computer.ip(f"address add 10.99.0.{self._number(computer)}/{prefix} dev wg0", "link set wg0 up")
        computer.ip("route replace 10.99.0.0/24 dev wg0")
        return computer.run("wg", "pubkey", text=key).strip()
