"""Facts about this computer that help to explain why nodes on other computers cannot reach it."""

from __future__ import annotations

import hashlib
import os
import re
from pathlib import Path
from typing import Final

from zyre.engine.network.interface_kinds import default_routes
from zyre.support.system.identifiers import boot_id, lasting_host_id

__all__ = ["computer_id", "forwards_packets", "usual_nat"]

#: The default gateways of Docker, Podman, QEMU and VirtualBox, LXC, libvirt, and hotspots of NetworkManager.
_NAT_GATEWAYS: Final = ("172.17.0.1", "10.88.0.1", "10.0.2.2", "10.0.3.1", "192.168.122.1", "10.42.0.1")
#: Gateways of additional Docker and Podman networks. Office networks use these addresses too, so a match counts only on
#: a virtual interface.
_CONTAINER_GATEWAY: Final = re.compile(r"(172\.(1[89]|2\d|3[01])\.0|10\.89\.\d+)\.1")


def _read(path: str) -> bytes:
    try:
        return Path(path).read_bytes().strip()
    except OSError:
        return b""


def computer_id() -> str:
    """Return an id that is equal for all nodes in the same network namespace of the same computer.

    IP addresses cannot serve as this id, because containers on different computers often have the same address.
    """
    try:
        place = os.readlink("/proc/self/ns/net")
    except OSError:
        place = lasting_host_id()
    return hashlib.sha256(os.fsencode(boot_id() + place)).hexdigest()[:16]


def forwards_packets() -> bool | None:
    """Whether this computer is a router. None if the system cannot tell."""
    return {b"0": False, b"1": True}.get(_read("/proc/sys/net/ipv4/ip_forward"))


def usual_nat() -> str:
    """Return the default gateway if its address suggests the NAT of a container or virtual machine, else ""."""
    for _, interface, gateway in default_routes()[:1]:
        is_virtual = _read(f"/sys/class/net/{interface}/iflink") != _read(f"/sys/class/net/{interface}/ifindex")
        if gateway in _NAT_GATEWAYS or (is_virtual and _CONTAINER_GATEWAY.fullmatch(gateway)):
            return gateway
    return ""
