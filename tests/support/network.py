"""An empty, private network for the tests, which exists as long as they run.

Beacons are broadcasts, and a test suite must never send broadcasts on the real network. So the test process moves into
a Linux network namespace before it starts a second thread. The namespace contains only loopback and a pair of virtual
Ethernet interfaces, ``va`` (10.77.0.1/24) and ``vb`` (10.77.1.1/24). Both have a broadcast address, which loopback
lacks, and which other implementations need. Child processes inherit the namespace, and nothing in it can reach a real
interface.

Other systems have no namespaces. Under Wine, `tests.systems.wine` creates one around the whole Windows computer.
Elsewhere, tests that broadcast run only with ``ZYRE_TEST_NETWORK=disposable``, on the machine's own network. That is
meant for the virtual machines of a CI service.
"""

import ctypes
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass

import ifaddr

CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000

MARK = "ZYRE_TEST_NETWORK"
"""Environment variable with the name of the private namespace, which tells a child process that it is already
inside."""


WORKER = "ZYRE_TEST_NETWORK_OF"
"""Environment variable with the process of a parallel test run for which the namespace was created."""


@dataclass(frozen=True)
class PrivateNetwork:
    """Whether this process has a private network, and if not, the reason in one sentence."""

    entered: bool
    reason: str = ""

    def __bool__(self):
        return self.entered


def enter_private_network():
    """Move this process and its future children into a private network, unless it is already in one.

    Call it before the first thread starts: a namespace belongs to each thread, so existing threads would stay on the
    real network.
    """
    if in_private_network() and not _shares_the_suite():
        return PrivateNetwork(True)
    if obstacle := _obstacle():
        return PrivateNetwork(False, obstacle)
    enter_new_network()
    os.environ[MARK] = _namespace()
    os.environ[WORKER] = os.environ.get("PYTEST_XDIST_WORKER", "")
    return PrivateNetwork(True)


def enter_new_network():
    """Move the calling thread and its future children into a new private network. Raises OSError."""
    _unshare()
    _skip_duplicate_address_detection()
    set_link("lo", up=True)
    add_veth("va", "vb", "10.77.0.1/24", "10.77.1.1/24")


def sees_only_private_network():
    """Whether the addresses of a private network are the only ones here. Under Wine, no other evidence exists."""
    addresses = {ip.ip for adapter in ifaddr.get_adapters() for ip in adapter.ips if ip.is_IPv4}
    return MARK in os.environ and addresses == {"127.0.0.1", "10.77.0.1", "10.77.1.1"}


def is_disposable():
    """Whether the user allows broadcasts on this machine's own network."""
    return os.environ.get(MARK) == "disposable"


def _shares_the_suite():
    """Whether this is one of several processes of a parallel test run. Each needs its own network, because tests set
    interfaces down."""
    return "PYTEST_XDIST_WORKER" in os.environ and os.environ.get(WORKER) != os.environ["PYTEST_XDIST_WORKER"]


def in_private_network():
    """Whether this process runs in a namespace that `enter_private_network` has created.

    The environment variable alone is not enough: a process can inherit it and then move to another namespace.
    """
    mark = os.environ.get(MARK)
    return mark is not None and sys.platform == "linux" and mark == _namespace()


def add_veth(one, other, one_address=None, other_address=None):
    """Add a pair of virtual Ethernet interfaces, each with an address such as "10.77.2.1/24", and set both up."""
    _ip("link", "add", one, "type", "veth", "peer", "name", other)
    for end, address in ((one, one_address), (other, other_address)):
        if address:
            add_address(end, address)
        set_link(end, up=True)


def delete_link(name):
    """Delete an interface; for a veth interface, this deletes the other end, too."""
    _ip("link", "delete", name)


def set_link(name, *, up):
    """Set an interface up or down, as if its cable were plugged in or pulled."""
    _ip("link", "set", name, "up" if up else "down")


def add_address(name, address):
    """Add an address such as "10.77.2.1/24" to an interface, with the broadcast address of its network."""
    broadcast = () if ":" in address else ("brd", "+")
    _ip("address", "add", address, *broadcast, "dev", name)


def delete_address(name, address):
    """Remove an address from an interface."""
    _ip("address", "delete", address, "dev", name)


def _obstacle():
    """The reason why a private network is impossible here, or an empty string."""
    if sys.platform != "linux":
        return "Network namespaces exist on Linux only."
    if shutil.which("ip") is None:
        return "The `ip` command (iproute2) is not installed."
    if in_private_network():  # in a parallel test run, the other threads only use pipes to the main process
        return ""
    # A child tries first, because no process can return from a half-made network, in which even loopback is down.
    # Ubuntu 24.04 lets a user create namespaces, but denies all capabilities in them.
    trial = subprocess.run([sys.executable, "-P", __file__], capture_output=True, text=True, check=False)
    if trial.returncode:
        return f"this system does not give a test a network of its own: {trial.stderr.strip()}."
    if len(os.listdir("/proc/self/task")) > 1:
        return "This process has several threads already, and those would stay on the real network."
    return ""


def _unshare():
    """Leave the shared namespaces. A process without root privileges becomes root of a new user namespace, if that is
    allowed."""
    user, group = os.geteuid(), os.getegid()
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET if user == 0 else CLONE_NEWUSER | CLONE_NEWNET) != 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    if user == 0:
        return
    # An unprivileged process may map its group only after it has given up setgroups(2).
    for file, text in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")):
        with open(f"/proc/self/{file}", "w") as stream:
            stream.write(text)


def _skip_duplicate_address_detection():
    """Make IPv6 addresses usable at once, not a second or two after the first tests have begun."""
    try:
        with open("/proc/sys/net/ipv6/conf/default/accept_dad", "w") as stream:
            stream.write("0")
    except OSError:  # no IPv6, or a read-only /proc
        pass


def _namespace():
    return os.readlink("/proc/self/ns/net")


def _ip(*arguments):
    if not hasattr(os, "uname") or os.uname().sysname != "Linux":
        from tests.systems.left_out import only_on_linux  # benchmarks use this module without pytest

        only_on_linux("has no `ip` command, with which the test changes interfaces")
    result = subprocess.run(["ip", *arguments], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise OSError(f"`ip {' '.join(arguments)}` said {result.stderr.strip()!r}")


if __name__ == "__main__":
    try:
        enter_new_network()
    except OSError as error:
        sys.exit(str(error))
