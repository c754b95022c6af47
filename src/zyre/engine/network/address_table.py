"""Asks the system for the IP addresses of its interfaces."""

from __future__ import annotations

import sys
from typing import NamedTuple

import ifaddr

__all__ = ["Address", "system_addresses"]


class Address(NamedTuple):
    interface: str
    """The name by which users know the interface."""
    address: str
    prefix: int
    description: str = ""
    """The make of the adapter, on Windows."""


def system_addresses() -> list[Address]:
    """Return the addresses of all interfaces, grouped by interface. Raises OSError."""
    is_windows = sys.platform == "win32"  # on Windows, ``adapter.name`` is a GUID
    return [
        Address(
            str(ip.nice_name if is_windows else adapter.name),
            ip.ip if isinstance(ip.ip, str) else ip.ip[0],
            ip.network_prefix,
            adapter.nice_name if is_windows else "",
        )
        for adapter in ifaddr.get_adapters()
        for ip in adapter.ips
    ]
