"""Keeps a listener away from a TCP port that another one has at an overlapping address.

Listeners set SO_REUSEADDR, so that they can start again at once. On macOS, this option also allows 127.0.0.1:8080
beside 0.0.0.0:8080. Both listeners then start, and the first gets connections that were meant for the second.
"""

from __future__ import annotations

import errno
import socket
import sys
from typing import Final

from zyre.engine.network.interfaces import list_interfaces
from zyre.support.system.socket_options import tune

__all__ = ["refuse_overlap"]

_WILDCARDS: Final = ("", "*", "0.0.0.0", "::")


def refuse_overlap(host: str, port: int) -> None:
    """Call this before binding. Raises OSError with EADDRINUSE where Linux would refuse the IPv4 address."""
    if port and sys.platform == "darwin":
        for address in _overlapping(host):
            _try_to_bind(address, port)


def _overlapping(host: str) -> list[str]:
    if host in _WILDCARDS:
        return ["0.0.0.0", *(one.address for one in list_interfaces() if not one.is_ipv6)]
    return [] if ":" in host else ["0.0.0.0"]


def _try_to_bind(address: str, port: int) -> None:
    try:
        with socket.socket() as probe:
            tune(probe, SO_REUSEADDR=1)  # only a listener counts, not a connection of the last minute
            probe.bind((address, port))
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            raise
