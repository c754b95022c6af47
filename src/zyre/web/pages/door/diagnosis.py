"""Finds out why admitted guests would have no Internet. It only reads settings and counters, and sends no packets."""

from __future__ import annotations

from typing import Final

from zyre.web.pages.door.firewall import Traffic
from zyre.web.pages.door.network import addresses_of, is_forwarding, ways_out
from zyre.web.site.page import Obstacle

__all__ = ["NOT_ROUTING", "TrafficWatch", "find_obstacle"]

#: If guests send this many TCP SYNs to web ports without any reply, we report the Internet as lost. A single dead
#: server causes fewer SYNs at first.
_MAX_UNANSWERED_SYNS: Final = 6

NOT_ROUTING: Final = Obstacle(
    "The host's computer does not route.", "Switch forwarding on: sysctl -w net.ipv4.ip_forward=1"
)
_OFFLINE: Final = Obstacle("The host's computer has no Internet.", "Connect it by another interface.")
_NO_ANSWER: Final = Obstacle("The Internet does not answer.", "Check this computer's own connection.")
_NOT_PASSED: Final = Obstacle(
    "The host's computer passes nothing on.",
    "It has no default route, or another firewall (Docker, ufw, firewalld) drops forwarded packets.",
)


def find_obstacle(interface: str, address: str, had_uplink: bool = False) -> Obstacle | None:
    """Check whether this computer's routes let guests reach the Internet.

    ``had_uplink`` says that there was a default route at the start. If that route is gone, the computer counts as
    offline, even if it still reaches other networks. Raises NetworkError.
    """
    if address not in addresses_of(interface):
        remedy = f"{interface} has lost the address {address}. Restore it, or start the door again."
        return Obstacle("The network for guests is down.", remedy)
    if not (targets := ways_out(interface, had_uplink)):
        return _OFFLINE
    if not is_forwarding(interface) or not any(map(is_forwarding, targets)):
        return NOT_ROUTING
    return None


class TrafficWatch:
    """Reads from the packet counters of our nftables table whether the guests' connections get replies."""

    def __init__(self) -> None:
        self._last = Traffic()
        self._tried = self._passed = 0
        """Connection attempts, and packets that were forwarded, since the last reply from the Internet."""
        self.obstacle: Obstacle | None = None

    def on_new_table(self) -> None:
        """Note that the nftables table was rewritten, which resets its counters to zero."""
        self._last = Traffic()

    def update(self, traffic: Traffic) -> None:
        """Update ``obstacle`` from a new reading of the counters."""
        if traffic.answered > self._last.answered:
            self._tried = self._passed = 0
            self.obstacle = None
        else:
            # Check before adding this reading: only the attempts of earlier readings have had time to get a reply.
            if self._tried >= _MAX_UNANSWERED_SYNS:
                self.obstacle = _NO_ANSWER if self._passed else _NOT_PASSED
            self._tried += traffic.tried - self._last.tried
            self._passed += traffic.passed - self._last.passed
        self._last = traffic
