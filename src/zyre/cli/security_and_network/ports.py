"""``zyre ports``: show the ports that a firewall must open, and the commands for it."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

import click

from zyre.cli.common.options import json_option
from zyre.cli.common.output import make_output
from zyre.config import DISCOVERY_PORT, peer_ports
from zyre.support.plain_text import safe_join

__all__ = ["Opening", "firewall_commands", "openings", "ports"]


class Opening(NamedTuple):
    """Ports of one protocol that a firewall must open, from ``first`` to ``last``."""

    protocol: str
    first: int
    last: int
    purpose: str

    def span(self, separator: str) -> str:
        """The port or the range of ports as text, such as ``5670`` or ``49152-49407``."""
        return str(self.first) if self.first == self.last else f"{self.first}{separator}{self.last}"


def openings(port: int, tcp_port: int | None = None, paired_port: int | None = None) -> tuple[Opening, ...]:
    """The ports that nodes need if their UDP port is ``port``. The other two are for nodes with fixed TCP ports."""
    among = peer_ports(port)
    found = [Opening("udp", port, port, "discovery: beacons to all nodes on the network")]
    if tcp_port:
        found.append(Opening("tcp", tcp_port, tcp_port, "messages: the node's fixed port"))
    else:
        found.append(Opening("tcp", among[0], among[-1], "messages: each node on this host takes two free ports"))
    if paired_port:
        found.append(Opening("tcp", paired_port, paired_port, "paired computers: the node's fixed encrypted port"))
    return tuple(found)


def _ufw(one: Opening) -> str:
    return f"ufw allow {one.span(':')}/{one.protocol}"


def _firewalld(one: Opening) -> str:
    return f"firewall-cmd --permanent --add-port={one.span('-')}/{one.protocol}"


def _nft(one: Opening) -> str:
    # Use "insert", because "add" would append the rule, possibly after a rule that drops everything.
    return f"nft insert rule inet filter input {one.protocol} dport {one.span('-')} accept"


def _netsh(one: Opening) -> str:
    return (
        f'netsh advfirewall firewall add rule name="zyre {one.protocol}" dir=in action=allow '
        f"protocol={one.protocol.upper()} localport={one.span('-')}"
    )


def _pf(one: Opening) -> str:
    return f"pass in proto {one.protocol} to any port {one.span(':')}"


#: For each firewall: the name of its program, a function that returns the command to open ports, and a final command.
_FIREWALLS: Final[Mapping[str, tuple[str, Callable[[Opening], str], str]]] = {
    "ufw": ("ufw", _ufw, ""),
    "firewalld": ("firewall-cmd", _firewalld, "firewall-cmd --reload"),
    "nft": ("nft", _nft, ""),
    "netsh": ("netsh", _netsh, ""),
    "pf": ("pfctl", _pf, "pfctl -f /etc/pf.conf    # after adding the lines above to that file"),
}


def firewall_commands(firewall: str, wanted: tuple[Opening, ...]) -> list[str]:
    """The commands, or lines of a configuration file, that open the ports in a firewall."""
    _, command, finish = _FIREWALLS[firewall]
    return [*map(command, wanted), *([finish] if finish else [])]


def _present() -> list[str]:
    return [name for name, (program, _, _) in _FIREWALLS.items() if shutil.which(program)]


@click.command()
@click.option("--port", type=click.IntRange(1, 65535), default=DISCOVERY_PORT, show_default=True, help="UDP port.")
@click.option("--tcp-port", type=click.IntRange(1, 65535), help="TCP port of nodes with a fixed one.")
@click.option("--paired-port", type=click.IntRange(1, 65535), help="Their fixed port for paired computers.")
@click.option(
    "--firewall",
    type=click.Choice([*_FIREWALLS, "all"]),
    help="Print the commands for this firewall.  [default: all that are installed]",
)
@json_option
def ports(port: int, tcp_port: int | None, paired_port: int | None, firewall: str | None, as_json: bool) -> None:
    """Show which ports a firewall must open for the nodes on this host, and the commands that open them.

    Changes nothing.
    """
    wanted = openings(port, tcp_port, paired_port)
    output = make_output(as_json)
    for one in wanted:
        output.result(
            "port",
            f"{one.protocol}  {one.span('-'):<12} {one.purpose}",
            protocol=one.protocol,
            first=one.first,
            last=one.last,
            purpose=one.purpose,
        )
    names = list(_FIREWALLS) if firewall == "all" else [firewall] if firewall else _present()
    for name in names:
        commands = firewall_commands(name, wanted)
        lines = ["", f"{name}:", *(f"    {command}" for command in commands)]
        output.result("firewall", safe_join(lines), firewall=name, commands=commands)
    if tcp_port and not paired_port:
        advice = "Paired computers need a second port: set NodeConfig(paired_port=...), and add --paired-port here."
        output.hint(safe_join(["", advice]))
    output.hint(safe_join(["", "If the firewall blocks outgoing traffic, allow it to the same ports, too."]))
