"""Finds the addresses for the links to a web server."""

from __future__ import annotations

import ipaddress

from zyre.endpoint import Endpoint
from zyre.engine.network.interfaces import list_interfaces
from zyre.node.base import BaseNode

__all__ = ["bind_address", "link_hosts"]


def bind_address(node: BaseNode) -> str:
    """Return the address to which the web server of this node is bound: loopback if the node is on loopback, otherwise
    all addresses of this computer."""
    return "127.0.0.1" if _is_loopback(_node_host(node)) else "0.0.0.0"


def link_hosts(node: BaseNode, bound: str) -> list[str]:
    """Return the IP addresses at which phones can probably reach a server that is bound to ``bound``, the best one
    first. Host names are not used, because many phones cannot resolve ``.local`` names."""
    if bound not in ("0.0.0.0", "::"):
        return [f"[{bound}]" if ":" in bound else bound]
    own = _node_host(node)
    others = [interface.address for interface in list_interfaces() if not interface.is_ipv6]
    hosts = [own, *(address for address in others if address != own and not _is_loopback(address))]
    return [host for host in hosts if ":" not in host] or ["127.0.0.1"]


def _node_host(node: BaseNode) -> str:
    return Endpoint.parse(node.endpoint).host if node.endpoint else ""


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
