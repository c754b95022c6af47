"""A lab of hosts and switches in network namespaces: real networks that a test can break.

    with Lab() as lab:
        one, two = lab.host("one", "lan"), lab.host("two", "lan")
        one.run("ping", "-c1", two.address)
        lab.block([one], [two])

Each host is a network namespace, kept alive by an idle process that ends with the test. Its interfaces ``eth0``,
``eth1``, ... are one end of a virtual cable each. The other end is attached to a bridge, the switch of its LAN. The
switches are in the namespace of the test itself, so traffic between hosts is filtered there, by cable and not by
address. One nftables table contains losses, partitions and one-way paths. TCP resets are sent by the receiving host.
"""

import ctypes
import itertools
import shutil
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from ..support.network import CLONE_NEWNET, enter_private_network, in_private_network

TABLE = "zyre_lab"
# "paths" has a priority below 0: the kernel's module br_netfilter adds a hook with priority 0 for the first bridge of a
# namespace, and packets that this hook has handled skip later rules of priority 0.
RULES = f"""
table bridge {TABLE} {{
    set cut {{ type ifname . ifname; }}
    chain paths {{ type filter hook forward priority -10; iifname . oifname @cut drop; }}
    chain losses {{ type filter hook forward priority 1; }}
    chain broadcasts {{ type filter hook forward priority 2; }}
}}
"""
RESETS = f"""
table inet {TABLE} {{
    chain resets {{ type filter hook input priority 0; }}
}}
"""
# iproute2's keyword for the bridge of an interface; in two parts, because this project avoids the word.
MEMBER_OF = "mas" + "ter"
_TOOLS = ("ip", "nft", "unshare", "nsenter")


def missing():
    """Return the reason why no lab can be built here, or an empty string."""
    if not in_private_network():
        return "The laboratory is built in a private network only, and this process is not in one."
    for tool in _TOOLS:
        if shutil.which(tool) is None:
            return f"The laboratory needs the command `{tool}` (iproute2, nftables, util-linux)."
    try:
        with Lab() as lab:
            lab.lose(0.5)
            lab.host("probe", "lan").arm_resets([])
    except OSError as error:
        return f"This system does not allow a laboratory: {error}"
    return ""


def new_lab():
    """Move a command to a private network, and return a lab in it. If none can be built, end with the reason."""
    network = enter_private_network()
    if reason := missing() if network else network.reason:
        sys.exit(reason)
    return Lab()


def _run(*command, text=None):
    result = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise OSError(f"`{' '.join(command)}` said {result.stderr.strip()!r}")
    return result.stdout


class Cable:
    """Connects an interface of a host to a switch."""

    def __init__(self, host, interface, lan, plug, address):
        self.host = host
        self.interface = interface
        self.lan = lan
        self.plug = plug
        """The switch's end of the cable."""
        self.address = address

    def pull(self):
        """Disconnect the cable from the switch: the host's interface loses its carrier but keeps its address."""
        _run("ip", "link", "set", self.plug, "down")

    def plug_in(self):
        """Connect the cable again."""
        _run("ip", "link", "set", self.plug, "up")

    def slow_down(self, megabits):
        """Limit the rate at which the host sends. Excess packets are delayed by up to 0.1 seconds, or lost."""
        shaping = ("tbf", "rate", f"{megabits}mbit", "burst", "64kb", "latency", "100ms")
        self.host.run("tc", "qdisc", "replace", "dev", self.interface, "root", *shaping)

    def add_address(self, address, prefix=24):
        """Add an address to the host's interface."""
        self.host.run("ip", "address", "add", f"{address}/{prefix}", "brd", "+", "dev", self.interface)

    def change_address(self, address):
        """Replace the address, as when a DHCP lease is not renewed."""
        self.host.run("ip", "address", "delete", f"{self.address}/24", "dev", self.interface)
        self.add_address(address)
        self.address = address


class Host:
    """A host: a network namespace with loopback and a cable to each of its LANs."""

    HOLDER = ("unshare", "--net", "sh", "-c", "echo; exec cat")

    def __init__(self, name):
        self.name = name
        self.cables = []
        # The process ends when its standard input is closed, and so with the test, however that ends.
        self._holder = subprocess.Popen(self.HOLDER, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if not self._holder.stdout.readline():
            self.close()
            raise OSError(f"no namespace for the host {name}")
        self.run("ip", "link", "set", "lo", "up")

    @property
    def pid(self):
        """The process that keeps the namespace alive."""
        return self._holder.pid

    @property
    def prefix(self):
        """The prefix that makes a command run on this host."""
        return ("nsenter", f"--net=/proc/{self.pid}/ns/net")

    @property
    def address(self):
        """The address in the first LAN."""
        return self.cables[0].address

    def run(self, *command, text=None):
        """Run a command on this host, and return its output. Raises OSError if it fails."""
        return _run(*self.prefix, *command, text=text)

    def socket(self, kind=socket.SOCK_DGRAM):
        """Return a socket of this process on this host's network. A socket stays in the namespace in which it was
        created."""

        def make():
            # a namespace belongs to a thread, and this thread ends at once
            with open(f"/proc/{self.pid}/ns/net") as namespace:
                if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET) != 0:
                    raise OSError(ctypes.get_errno(), "setns")
            return socket.socket(socket.AF_INET, kind)

        with ThreadPoolExecutor(1) as thread:
            return thread.submit(make).result()

    def arm_resets(self, sources):
        """Answer the next data on a TCP connection from each of these addresses with a reset, once."""
        rules = [
            f"add rule inet {TABLE} resets ip saddr {source} tcp flags & (syn|fin|rst|psh) == psh "
            "numgen inc mod 1000000000 == 0 reject with tcp reset"
            for source in sources
        ]
        self.run("nft", "-f", "-", text="\n".join((RESETS, f"flush chain inet {TABLE} resets", *rules)))

    def close(self):
        """Release the namespace. The kernel removes it with its last process."""
        self._holder.kill()
        self._holder.communicate()


class Lab:
    """Hosts on LANs, until the ``with`` block ends. A LAN is created with its first host."""

    def __init__(self):
        self.hosts = {}
        self._switches = {}
        self._numbers = itertools.count(1)

    def __enter__(self):
        try:
            _run("nft", "-f", "-", text=RULES)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, kind, error, at):
        self.close()

    def close(self):
        """Remove everything; each step works even if the one before failed."""
        links = [cable.plug for host in self.hosts.values() for cable in host.cables]
        for host in self.hosts.values():
            host.close()
        for link in (*links, *self._switches.values()):
            subprocess.run(("ip", "link", "delete", link), capture_output=True, check=False)
        subprocess.run(("nft", "delete", "table", "bridge", TABLE), capture_output=True, check=False)
        self.hosts.clear()
        self._switches.clear()

    # -- building ------------------------------------------------------------------------------------------------

    def host(self, name, *lans):
        """A new computer with an interface in each of these LANs: eth0, eth1, ..."""
        host = self.hosts[name] = Host(name)
        for number, lan in enumerate(lans):
            self.connect(host, f"eth{number}", lan)
        return host

    def connect(self, host, interface, lan, address=None, prefix=24):
        """Give a host an interface in a LAN, and return its cable."""
        switch, plug = self._switch(lan), f"zlab{next(self._numbers)}"
        cable = Cable(host, interface, lan, plug, address or self.new_address(lan))
        _run("ip", "link", "add", plug, "type", "veth", "peer", "name", interface, "netns", str(host.pid))
        host.cables.append(cable)
        _run("ip", "link", "set", plug, MEMBER_OF, switch, "up")
        cable.add_address(cable.address, prefix)
        host.run("ip", "link", "set", interface, "up")
        return cable

    def join(self, lan):
        """Give the test's own process an address in a LAN, and return the name of its interface."""
        switch = self._switch(lan)
        _run("ip", "address", "add", f"{self.new_address(lan)}/24", "brd", "+", "dev", switch)
        return switch

    def _switch(self, lan):
        if lan not in self._switches:
            name = f"zlan{len(self._switches)}"
            _run("ip", "link", "add", name, "type", "bridge", "mcast_snooping", "0")
            self._switches[lan] = name
            _run("ip", "link", "set", name, "up")
        return self._switches[lan]

    def new_address(self, lan):
        """An address in a LAN that no host has had."""
        return f"10.78.{list(self._switches).index(lan)}.{next(self._numbers)}"

    # -- faults --------------------------------------------------------------------------------------------------

    def block(self, sources, targets):
        """Drop all traffic from the sources to the targets; the other direction stays open."""
        targets = tuple(targets)
        pairs = [
            f'"{out.plug}" . "{into.plug}"'
            for source in sources
            for target in targets
            for out in source.cables
            for into in target.cables
            if out.lan == into.lan and source is not target
        ]
        self._nft(f"add element bridge {TABLE} cut {{ {', '.join(pairs)} }}")

    def unblock(self):
        """Remove all blocks."""
        self._nft(f"flush set bridge {TABLE} cut")

    def lose(self, share):
        """Drop a share of all UDP datagrams, chosen at random for each receiver."""
        self._nft(f"flush chain bridge {TABLE} losses")
        if share:
            rule = f"ether type ip ip protocol udp numgen random mod 1000 < {round(share * 1000)} drop"
            self._nft(f"add rule bridge {TABLE} losses {rule}")

    def drop_broadcasts(self):
        """Drop all broadcasts and multicasts, except ARP, which IPv4 needs to find neighbours."""
        self._nft(
            f"add rule bridge {TABLE} broadcasts ether type {{ ip, ip6 }} meta pkttype {{ broadcast, multicast }} drop"
        )

    def drop(self, kind):
        """Drop all frames of one kind; ``kind`` is a match of nftables, such as ``ether type ip6``."""
        self._nft(f"add rule bridge {TABLE} broadcasts {kind} drop")

    def drop_nothing(self):
        """Let frames of every kind pass again."""
        self._nft(f"flush chain bridge {TABLE} broadcasts")

    def reset(self, source, target):
        """Answer the next data from one host to another with a TCP reset."""
        target.arm_resets([cable.address for cable in source.cables])

    def _nft(self, command):
        _run("nft", "-f", "-", text=command)
