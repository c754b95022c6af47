"""Words the commands that let guests through ufw and firewalld.

We do not read the rules, so we cannot tell whether the ports are open already. If one of these firewalls runs, the host
gets its commands at each start.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import ifaddr

from zyre.errors import NetworkError
from zyre.support.system.command_lines import quote
from zyre.web.site.firewalls.tools import run_tool
from zyre.web.site.page import Obstacle

__all__ = ["firewall_obstacle"]

_DHCP: Final = 67
_DNS: Final = 53
#: The zone of firewalld for hotspots, from the package of NetworkManager. It forwards all packets, but admits only
#: DHCP, DNS, ICMP and ssh to the computer itself.
_SHARED_ZONE: Final = Path("/usr/lib/firewalld/zones/nm-shared.xml")
_UFW_SETTINGS: Final = Path("/etc/ufw/ufw.conf")


def firewall_obstacle(address: str, ports: Sequence[int], *, with_internet: bool = False) -> Obstacle | None:
    """If ufw or firewalld runs, return the commands that let guests reach DHCP, DNS and the TCP ``ports`` at this
    computer's ``address``. With ``with_internet``, the commands also let the guests' packets be forwarded."""
    interface = next((one.name for one in ifaddr.get_adapters() for ip in one.ips if ip.ip == address), None)
    if interface is None:
        return None
    commands = [*_for_ufw(interface, ports, with_internet), *_for_firewalld(interface, ports, with_internet)]
    if not commands:
        return None
    symptom = "cannot join, open it or reach the Internet" if with_internet else "cannot join or open it"
    return Obstacle("A firewall of the host may block this page.", f"If phones {symptom}, run: {' && '.join(commands)}")


def _for_ufw(interface: str, ports: Sequence[int], with_internet: bool) -> Iterator[str]:
    try:
        settings = _UFW_SETTINGS.read_bytes()
    except OSError:
        return
    if re.search(rb"(?m)^ENABLED=\W?yes", settings):
        allow = f"allow in on {quote(interface)}"
        yield f"sudo ufw {allow} to any port {','.join(map(str, (_DNS, *ports)))} proto tcp"
        yield f"sudo ufw {allow} to any port {_DNS},{_DHCP} proto udp"
        if with_internet:
            yield f"sudo ufw route {allow}"


def _for_firewalld(interface: str, ports: Sequence[int], with_internet: bool) -> Iterator[str]:
    # Ask only for zones: querying the ports could make polkit ask for a password.
    try:
        zone = run_tool("firewall-cmd", "--get-default-zone").strip()
    except NetworkError:  # firewalld is not installed, or does not run
        return
    with suppress(NetworkError):  # the interface has no zone of its own
        zone = run_tool("firewall-cmd", f"--get-zone-of-interface={interface}").strip()
    if with_internet and zone != _SHARED_ZONE.stem and _SHARED_ZONE.exists():
        zone = _SHARED_ZONE.stem
        yield f"sudo firewall-cmd --zone={zone} --change-interface={quote(interface)}"
    command = f"sudo firewall-cmd --zone={quote(zone)}"
    yield command + "".join(f" --add-port={port}/tcp" for port in ports)
    if zone != _SHARED_ZONE.stem:
        yield f"{command} --add-service=dhcp --add-service=dns"
