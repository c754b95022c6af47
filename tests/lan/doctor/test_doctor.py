"""``zyre doctor`` finds the right code for each kind of broken network, and none for a healthy one."""

import json
import subprocess
import sys
import time
from contextlib import ExitStack

import pytest

from tests.peers.harness import ReferencePeer
from tests.support.patience import PATIENCE, tolerance

pytestmark = [pytest.mark.slow, pytest.mark.lan]

PORT = 5670


class Ward:
    """Two hosts on a LAN: the doctor runs on ``here``, and a node of ours, and optionally of libzyre, on ``there``."""

    def __init__(self, made, running):
        self.lab = made
        self.here = made.host("here", "lan")
        self.there = made.host("there", "lan")
        self._running = running
        self.seconds = tolerance(3.0)
        self.program = ("-m", "zyre")

    def peer(self, kind="zyre", **environment):
        interface = "*" if kind == "zyre" else self.there.cables[0].interface
        prefix = (*self.there.prefix, "env", *(f"{name}={value}" for name, value in environment.items()))
        return self._running.enter_context(
            ReferencePeer(kind, name="bob", port=PORT, interface=interface, prefix=prefix)
        )

    def run(self, host, code):
        """Run a few lines of Python on ``there`` until the end of the test."""
        process = subprocess.Popen([*host.prefix, sys.executable, "-c", code])
        self._running.callback(process.wait)
        self._running.callback(process.kill)

    def firewall(self, host, *rules):
        """Drop incoming traffic on a host with a firewall rule; outgoing if the rule says ``out``."""
        host.run("nft", "add table inet wall")
        for hook in ("input", "output"):
            host.run("nft", f"add chain inet wall {hook} {{ type filter hook {hook} priority 0 ; }}")
        for rule in rules:
            chain = "output" if rule.startswith("out ") else "input"
            host.run("nft", f"add rule inet wall {chain} {rule.removeprefix('out ')}")

    def check(self, wanted, *before):
        """Check that the doctor finds these codes. It listens for some seconds, and finds less if a process stands
        still in that time. So there are three attempts.
        """
        attempts = []
        while wanted not in attempts:
            assert len(attempts) < 3, attempts
            attempts.append(self.examine(*before))

    def examine(self, *before):
        """Return the codes that ``zyre doctor`` finds on ``here``, without notes."""
        doctor = [sys.executable, *self.program, "doctor", "--json", "--seconds", f"{self.seconds}"]
        command = [*self.here.prefix, *before, *doctor]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
        records = [json.loads(line) for line in done.stdout.splitlines()]
        found = {record["code"] for record in records if record["type"] == "finding" and record["severity"] != "note"}
        assert done.returncode == (1 if found else 0), done.stderr
        return found


@pytest.fixture
def ward(made):
    with ExitStack() as running:
        yield Ward(made, running)


def a_healthy_network(ward):
    ward.peer()
    ward.peer("libzyre")
    return set()


def only_ipv6_passes(ward):
    """Regression test: the peer was said to be behind a NAT."""
    ward.lab.drop("ether type { ip, arp }")
    ward.peer()
    return set()


def broadcasts_that_pass_one_way(ward):
    ward.peer()
    ward.lab.drop(f"ether type {{ ip, ip6 }} meta pkttype {{ broadcast, multicast }} ether saddr {mac(ward.there)}")
    return {"one-way"}


def an_interface_that_is_switched_off(ward):
    ward.here.run("ip", "link", "set", "eth0", "down")
    return {"interface-down", "no-network"}


def another_secret(ward):
    ward.peer(ZYRE_SECRET="a secret that only they know")
    return {"secured-peer"}


def a_copied_uuid(ward):
    """Two hosts send the same beacon, as after cloning a virtual machine."""
    third = ward.lab.host("third", "lan")
    for host, tcp in ((ward.there, 5701), (third, 5702)):
        beacon = f"b'ZRE\\x01' + b'u' * 16 + bytes.fromhex('{tcp:04x}')"
        code = "import socket, time; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.setsockopt(1, 6, 1)\n"
        code += f"while True: s.sendto({beacon}, ('10.78.0.255', {PORT})); time.sleep(0.25)"
        ward.run(host, code)
    return {"identity-clash", "peer-refuses"}


def a_wrong_netmask(ward):
    """The other host has a larger netmask, and sometimes sends from an address outside our network."""
    ward.seconds = 7.0
    ward.there.run("ip", "address", "add", "10.79.0.9/8", "broadcast", "10.78.0.255", "dev", "eth0")
    ward.peer()
    return {"netmask"}


def a_program_that_keeps_the_port(ward):
    code = f"import socket, time; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', {PORT}))\n"
    ward.run(ward.here, code + "time.sleep(3600)")
    wanted = f":{PORT:04X} "
    deadline = time.monotonic() + PATIENCE
    while wanted not in ward.here.run("cat", "/proc/net/udp"):
        assert time.monotonic() < deadline, "it did not come up"
        time.sleep(0.02)
    return {"port-taken"}


def a_cable_that_is_out(ward):
    ward.here.cables[0].pull()
    return {"interface-alone"}


def addresses_that_are_translated(ward):
    """The broadcasts of the other host arrive with a source address that leads nowhere."""
    ward.there.run("nft", "add table ip nat")
    ward.there.run("nft", "add chain ip nat out { type nat hook postrouting priority 100 ; }")
    ward.there.run("nft", f"add rule ip nat out udp dport {PORT} snat to 10.78.0.77")
    ward.lab.drop("ether type ip6")
    ward.peer()
    return {"address-mismatch"}


def a_clock_that_is_set(ward):
    """Changes the clock of the examined process only, since the system clock affects all processes."""
    ward.program = ("-c", _CLOCK_THAT_IS_SET)
    ward.peer()
    return {"clock-jumped"}


def a_computer_that_slept(ward):
    """The wall clock and the boot-time clock advanced; the clock was not set."""
    ward.program = ("-c", _CLOCKS_OF_A_SLEEPER)
    ward.peer()
    return set()


_CLOCKS_OF_A_SLEEPER = """
import time
begin, wall, since_start = time.monotonic(), time.time, time.clock_gettime
slept = lambda: 3600 if time.monotonic() > begin + 2 else 0
time.time = lambda: wall() + slept()
time.clock_gettime = lambda which: since_start(which) + (which == time.CLOCK_BOOTTIME) * slept()
from zyre.cli import main
main()
"""

#: The clock is set one second after it was first read, since a slow machine needs longer than that to begin.
_CLOCK_THAT_IS_SET = """
import time
from zyre.cli import main
import zyre.engine.background_thread
clock, readings = time.time, []
def later():
    readings.append(time.monotonic())
    return clock() + (3600 if readings[-1] > readings[0] + 1 else 0)
time.time = later
main()
"""


def mac(host):
    return str(json.loads(host.run("ip", "-j", "link", "show", "eth0"))[0]["address"])


BROKEN = [
    a_healthy_network,
    only_ipv6_passes,
    broadcasts_that_pass_one_way,
    an_interface_that_is_switched_off,
    another_secret,
    a_copied_uuid,
    a_wrong_netmask,
    a_program_that_keeps_the_port,
    a_cable_that_is_out,
    addresses_that_are_translated,
    a_clock_that_is_set,
    a_computer_that_slept,
]


@pytest.mark.full
@pytest.mark.parametrize("network", BROKEN, ids=lambda network: network.__name__)
def test_network(ward, network):
    ward.check(network(ward))


@pytest.mark.full
@pytest.mark.parametrize(
    ("place", "rule", "code"),
    [
        ("here", f"udp dport {PORT} iifname eth0 drop", "beacon-not-heard"),
        ("here", f"out udp dport {PORT} oifname eth0 drop", "beacon-not-sent"),
        ("there", "iifname eth0 tcp flags & (syn | ack) == syn drop", "peer-unreachable"),
        ("there", "iifname eth0 tcp flags & (syn | ack) == syn reject with tcp reset", "peer-refuses"),
    ],
)
def test_a_firewall(ward, place, rule, code):
    ward.peer()
    ward.firewall(getattr(ward, place), rule)
    ward.check({code})


@pytest.mark.full
@pytest.mark.parametrize(("relay", "codes"), [("off", {"peer-silent"}), ("auto", set())])
def test_a_closed_port_here_is_a_problem_only_if_the_peer_cannot_connect_back(ward, relay, codes):
    ward.seconds = 5.5 + tolerance(1.5)  # the peer connects back after the second HELLO, which takes five seconds
    ward.peer(ZYRE_RELAY=relay)
    ward.firewall(ward.here, "iifname eth0 tcp flags & (syn | ack) == syn drop")
    ward.check(codes)


@pytest.mark.full
def test_a_process_with_a_low_descriptor_limit(ward):
    ward.peer()
    ward.check({"few-descriptors"}, "prlimit", "--nofile=256:256")
