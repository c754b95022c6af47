"""Runs pytest as a user without privileges: ``python -m tests.systems.ordinary_user [--ubuntu] ARGUMENTS``.

The user has the number 1000, an empty home folder and no capabilities. A user namespace makes it the owner of the
caller's files, as a person owns a clone. Its computer is a private network with the interface ``eth0``, and the run
fails if a test broadcasts there.

``--ubuntu`` imitates the rule of Ubuntu 24.04 (``kernel.apparmor_restrict_unprivileged_userns``): unshare(2) succeeds,
but gives no capabilities. The write to ``/proc/self/setgroups`` or ``uid_map`` then fails.
"""

import socket
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path

from tests.support import network

_UBUNTU = """
#include <linux/capability.h>
#include <linux/sched.h>
#include <sys/syscall.h>
#include <unistd.h>

int unshare(int flags) {
    struct __user_cap_header_struct this_thread = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {0};
    if (syscall(SYS_unshare, flags) != 0) return -1;
    return flags & CLONE_NEWUSER ? syscall(SYS_capset, &this_thread, none) : 0;
}
"""
_IPV4 = 0x0800


def as_user(home, *, on_ubuntu):
    """The words before a command that let the user run it."""
    words = ["unshare", "--map-user=1000", "--map-group=1000", "env", "-u", network.MARK, "-u", "PYTEST_XDIST_WORKER"]
    words += [f"HOME={home}", "USER=ordinary", "LOGNAME=ordinary"]
    if on_ubuntu:
        library = Path(home, "ubuntu.so")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=_UBUNTU, text=True, check=True)
        words.append(f"LD_PRELOAD={library}")
    return words


def _destinations(switch):
    """The addresses and ports of the UDP packets that a packet socket has received."""
    found = set()
    with suppress(BlockingIOError):
        while packet := switch.recv(24, socket.MSG_DONTWAIT):
            if packet[9] == socket.IPPROTO_UDP:
                found.add(f"{socket.inet_ntoa(packet[16:20])}:{int.from_bytes(packet[22:24])}")
    return sorted(found)


def main(arguments):
    on_ubuntu = arguments[:1] == ["--ubuntu"]
    pytest = [sys.executable, "-m", "pytest", *arguments[on_ubuntu:]]
    if not (private := network.enter_private_network()):
        print(f"Skipped, because the imitation needs a private network: {private.reason}")
        return 0
    network.delete_link("va")
    network.add_veth("eth0", "switch", "192.168.1.20/24")
    with tempfile.TemporaryDirectory() as home, socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as switch:
        switch.bind(("switch", _IPV4))
        status = subprocess.call([*as_user(home, on_ubuntu=on_ubuntu), *pytest])
        if escaped := _destinations(switch):
            return f"Tests have sent packets into the user's network, to {', '.join(escaped)}"
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
