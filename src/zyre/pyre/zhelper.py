"""pyre's functions for threads with a pipe, and for the addresses of this computer."""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Callable
from ipaddress import IPv4Interface, IPv6Network
from typing import Any, Final

import zmq

from zyre.pyre.zsocket import ZSocket

__all__ = ["connect_pair", "get_ifaddrs", "zcreate_pipe", "zthread_fork"]

#: The limits of the pipe to a forked thread. Programs may rely on them, so they are those of pyre.
_FORK_HIGH_WATER_MARK: Final = 100
_FORK_TIMEOUT_MS: Final = 5000


def connect_pair(one: zmq.Socket[bytes], other: zmq.Socket[bytes], high_water_mark: int) -> None:
    """Connect two PAIR sockets of one context. Not a function of pyre."""
    for end in (one, other):
        end.hwm, end.linger = high_water_mark, 0
    endpoint = f"inproc://zyre-pipe-{os.urandom(16).hex()}"
    one.bind(endpoint)
    other.connect(endpoint)


def zcreate_pipe(ctx: zmq.Context[Any], hwm: int = 1000) -> tuple[ZSocket, ZSocket]:
    """Return two connected PAIR sockets for two threads. ``hwm`` is the high-water mark of each socket."""
    ends = ZSocket(ctx, zmq.PAIR), ZSocket(ctx, zmq.PAIR)
    connect_pair(*ends, hwm)
    return ends


def zthread_fork(ctx: zmq.Context[Any], func: Callable[..., object], *args: Any, **kwargs: Any) -> zmq.Socket[bytes]:
    """Run ``func(ctx, pipe, *args, **kwargs)`` in a new thread, and return the other end of its pipe.

    At both ends, a call that has waited for five seconds raises ``zmq.Again``. The program does not end before ``func``
    has returned.
    """
    parent: zmq.Socket[bytes] = ctx.socket(zmq.PAIR)
    child: zmq.Socket[bytes] = ctx.socket(zmq.PAIR)
    for end in (parent, child):
        end.sndtimeo = end.rcvtimeo = _FORK_TIMEOUT_MS
    connect_pair(parent, child, _FORK_HIGH_WATER_MARK)
    threading.Thread(target=func, args=(ctx, child, *args), kwargs=kwargs, daemon=False).start()
    return parent


def get_ifaddrs() -> list[dict[str, dict[int, dict[str, str]]]]:
    """Return one dict for each network interface, such as ``{"eth0": {AF_INET: {"addr": ..., "netmask": ...}}}``.

    An IPv4 address also has ``"broadcast"``, except on loopback. If an interface has several addresses of one family,
    only the last is listed.
    """
    import ifaddr  # only here, because it takes long to load

    interfaces = []
    for adapter in ifaddr.get_adapters():
        families: dict[int, dict[str, str]] = {}
        for address in adapter.ips:
            if isinstance(address.ip, str):
                families[socket.AF_INET] = _describe_ipv4(IPv4Interface((address.ip, address.network_prefix)))
            else:
                netmask = IPv6Network((0, address.network_prefix)).netmask
                families[socket.AF_INET6] = {"addr": address.ip[0], "netmask": str(netmask)}
        interfaces.append({adapter.nice_name: families})
    return interfaces


def _describe_ipv4(address: IPv4Interface) -> dict[str, str]:
    described = {"addr": str(address.ip), "netmask": str(address.netmask)}
    if not address.is_loopback:
        described["broadcast"] = str(address.network.broadcast_address)
    return described
