"""Phones, a router and a stand-in for the Internet, each in a network namespace of its own."""

import ctypes
import socket
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx

from tests.cli.command import run
from tests.pages.host import Guest, Host
from tests.support.network import CLONE_NEWNET
from tests.support.patience import PATIENCE
from tests.web.http_client import LOCAL

SERVER, SERVER6 = "198.51.100.1", "2001:db8::1"
#: The router's interfaces for guests, and the numbers of their networks.
NETWORKS = {"wlan0": 1, "wlan-1.5": 2}

_libc = ctypes.CDLL(None) if sys.platform == "linux" else None


@contextmanager
def inside(host):
    """Move this thread, with the sockets and processes that it makes, to the network of a host."""
    with open("/proc/thread-self/ns/net") as before, open(f"/proc/{host.pid}/ns/net") as wanted:
        assert _libc.setns(wanted.fileno(), CLONE_NEWNET) == 0
        try:
            yield
        finally:
            assert _libc.setns(before.fileno(), CLONE_NEWNET) == 0


def _configure(host, *commands):
    host.run("ip", "-batch", "-", text="\n".join(commands))


class Hotel:
    """The Internet has no IPv4 route to the phones, so they need masquerading."""

    def __init__(self, lab, stack):
        self._lab, self._stack = lab, stack
        self.router, self.internet = self._host("router"), self._host("internet")
        lab.connect(self.internet, "eth0", "uplink", SERVER)
        lab.connect(self.router, "eth0", "uplink", "198.51.100.2")
        _configure(self.internet, f"address add {SERVER6}/64 dev eth0", "route add ::/0 via 2001:db8::2")
        _configure(self.router, "address add 2001:db8::2/64 dev eth0", f"route add default via {SERVER}")
        _configure(self.router, f"route add ::/0 via {SERVER6}")
        for interface, number in NETWORKS.items():
            lab.connect(self.router, interface, interface, f"10.42.{number}.1")
            _configure(self.router, f"address add 2001:db8:{number}::1/64 dev {interface}")
        self.forward(True)
        self._serve(self.internet)

    def printer(self, lan, address):
        """Return a further host that answers like the Internet."""
        host = self._host("printer")
        self._lab.connect(host, "eth0", lan, address)
        self._serve(host)
        return host

    def _serve(self, host):
        command = [*host.prefix, sys.executable, Path(__file__).with_name("stand_in.py")]
        servers = self._stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert servers.stdout.readline()

    def _host(self, name):
        host = self._lab.host(name)
        with inside(host):  # IPv6 addresses work at once
            Path("/proc/sys/net/ipv6/conf/default/accept_dad").write_text("0")
        return host

    def forward(self, is_on):
        with inside(self.router):
            for setting in ("ipv4/ip_forward", "ipv6/conf/all/forwarding"):
                Path("/proc/sys/net", setting).write_text(str(int(is_on)))

    def phone(self, interface="wlan0"):
        network, number = NETWORKS[interface], len(self._lab.hosts) + 10
        host = self._host(f"phone{number}")
        self._lab.connect(host, "eth0", interface, f"10.42.{network}.{number}")
        routes = f"route add default via 10.42.{network}.1", f"route add ::/0 via 2001:db8:{network}::1"
        _configure(host, f"address add 2001:db8:{network}::{number}/64 dev eth0", *routes)
        return Device(host, self._stack)

    @property
    def desk(self):
        """The router itself, where the host opens its link."""
        return Device(self.router, self._stack)

    def door(self, *options, at="wlan0"):
        with inside(self.router):
            return self._stack.enter_context(Host("door", "--internet", at, *options, port=0))

    def refusal(self, *options, at="wlan0"):
        """Return the message of a door that does not start."""
        with inside(self.router):
            code, _, error = run("web", "door", "--internet", at, "--interface", "lo", *options)
        assert code in (2, 3), error
        return " ".join(error.split())

    def nft(self, script):
        return self.router.run("nft", "-f", "-", text=script)


class Device:
    def __init__(self, host, stack):
        self.host, self._stack = host, stack

    def get(self, url=f"http://{SERVER}/generate_204", **headers):
        with inside(self.host), httpx.Client(**LOCAL) as client:
            return client.get(url, headers=headers)

    def post(self, url, call, /, **fields):
        """Call the door as a new browser, without any storage."""
        with inside(self.host), Guest(url) as guest:
            return guest.post(call, **fields)

    def call(self, url, call, /, **fields):
        answer = self.post(url, call, **fields)
        assert answer.status_code == 200, answer.text
        return answer.json()

    def tap(self, name="Mia"):
        """Follow the check for a portal, and tap. Returns the guest's entry."""
        return self.call(self.get().headers["location"], "enter", name=name)

    def connect(self, port=443, server=SERVER, kind=socket.SOCK_STREAM, timeout=PATIENCE):
        with inside(self.host):
            made = self._stack.enter_context(socket.socket(socket.AF_INET6 if ":" in server else socket.AF_INET, kind))
        made.settimeout(timeout)
        try:
            with suppress(BlockingIOError):
                made.connect((server, port))
        except OSError:
            made.close()
            raise
        return made

    def passes(self, port=443, server=SERVER, kind=socket.SOCK_STREAM):
        """Whether a new connection works."""
        with suppress(ConnectionRefusedError, ConnectionResetError), self.connect(port, server, kind) as connection:
            return echoes(connection)
        return False


def echoes(connection):
    """Whether a connection works. One that hangs, and is not rejected, fails the test."""
    try:
        connection.send(b"hello")
        return connection.recv(5) == b"hello"
    except TimeoutError:
        raise
    except OSError:
        return False
