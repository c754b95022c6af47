"""Finds the reason why guests would have no Internet behind an open door. It sends no packet."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from zyre.web.pages.door.firewall import Traffic
from zyre.web.pages.door.network import addresses_of, is_forwarding, ways_out
from zyre.web.site.firewalls.advice import Firewalls
from zyre.web.site.page import Obstacle

__all__ = ["NOT_ROUTING", "Findings", "TrafficWatch", "examine", "find_obstacle"]

#: Tries to connect without any answer, after which the Internet counts as lost. One dead server causes fewer at first.
_MOST_UNANSWERED: Final = 6

NOT_ROUTING: Final = Obstacle(
    "The host's computer does not route.", "Switch forwarding on: sysctl -w net.ipv4.ip_forward=1"
)
_OFFLINE: Final = Obstacle("The host's computer has no Internet.", "Connect it by another interface.")
_NO_ANSWER: Final = Obstacle("The Internet does not answer.", "Check this computer's own connection.")
_NOT_PASSED: Final = Obstacle(
    "The host's computer passes nothing on.",
    "It has no default route, or another firewall (Docker, ufw, firewalld) drops forwarded packets.",
)


class Findings(NamedTuple):
    """The settings that keep guests from the Internet, and from the page."""

    internet: Obstacle | None = None
    page: Obstacle | None = None

    @property
    def for_host(self) -> Obstacle | None:
        """The obstacle to remove next. If ufw causes both, one command line removes them."""
        if not self.internet or not self.page:
            return self.internet or self.page
        if all(one.remedy.startswith("Run: sudo ufw") for one in (self.internet, self.page)):
            return self.page._replace(remedy=self.page.remedy + self.internet.remedy.replace("Run:", " &&"))
        return self.internet  # its remedy may change the zone, and so the remedy for the page


def examine(interface: str, address: str, had_uplink: bool, ports: Sequence[int]) -> Findings:
    """Check the settings of this computer for a door with these TCP ports. If it ``had_uplink``, the networks that
    remain without a default route are not the Internet. Raises NetworkError."""
    if address not in addresses_of(interface):
        remedy = f"{interface} has lost the address {address}. Restore it, or start the door again."
        return Findings(Obstacle("The network for guests is down.", remedy))
    if not (targets := ways_out(interface, had_uplink)):
        return Findings(_OFFLINE)
    if not is_forwarding(interface) or not any(map(is_forwarding, targets)):
        return Findings(NOT_ROUTING)
    firewalls = Firewalls(interface, address)
    return Findings(firewalls.before_internet(targets), firewalls.before_page(ports))


def find_obstacle(interface: str, address: str, had_uplink: bool = False) -> Obstacle | None:
    """Return the finding for the host of a door with the usual ports. Raises NetworkError."""
    return examine(interface, address, had_uplink, (80, 8080)).for_host


class TrafficWatch:
    """Concludes from the table's counters whether the connections of guests get answers."""

    def __init__(self) -> None:
        self._last = Traffic()
        self._tried = self._passed = 0
        """Packets since the last answer."""
        self.obstacle: Obstacle | None = None

    def on_new_table(self) -> None:
        """Note that the counters begin at zero again."""
        self._last = Traffic()

    def update(self, traffic: Traffic) -> None:
        """Take a new reading."""
        if traffic.answered > self._last.answered:
            self._tried = self._passed = 0
            self.obstacle = None
        else:
            if self._tried >= _MOST_UNANSWERED:  # only tries of earlier readings have had time for an answer
                self.obstacle = _NO_ANSWER if self._passed else _NOT_PASSED
            self._tried += traffic.tried - self._last.tried
            self._passed += traffic.passed - self._last.passed
        self._last = traffic
