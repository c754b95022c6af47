"""Socket options without which a socket still works.

Python may know an option that the system refuses: old versions of Windows, Wine, emulators and sandboxes lack some, and
macOS refuses all of them on a connection that has just been reset.
"""

from __future__ import annotations

import socket
import struct
import sys
from contextlib import suppress
from typing import Final

__all__ = ["TCP_INFO", "can_limit_resends", "free_port_on_close", "probe_when_idle", "share_port", "tune"]

#: The option of Linux for ``struct tcp_info``. Python has no name for it on some other systems.
TCP_INFO: Final = 11
#: The number of this option on Windows. Python has no name for it.
_TCP_MAXRT: Final = 5


def tune(tuned: socket.socket, **options: int | bytes) -> None:
    """Set each option that this system has and accepts. The names are ``SO_...`` and ``TCP_...`` of ``socket``."""
    for name, value in options.items():
        if (option := getattr(socket, name, None)) is not None:
            with suppress(OSError):
                tuned.setsockopt(socket.IPPROTO_TCP if name.startswith("TCP_") else socket.SOL_SOCKET, option, value)


def probe_when_idle(tcp: socket.socket, idle: int, interval: int, probes: int) -> None:
    """Let the system probe a connection after ``idle`` seconds, and close it after ``probes`` without an answer."""
    # TCP_KEEPALIVE is the name of TCP_KEEPIDLE on macOS.
    tune(tcp, SO_KEEPALIVE=1, TCP_KEEPIDLE=idle, TCP_KEEPALIVE=idle, TCP_KEEPINTVL=interval, TCP_KEEPCNT=probes)


def free_port_on_close(end: socket.socket) -> None:
    """Let ``close`` reset the TCP connection that ``socketpair`` makes on Windows, as libzmq does (signaler.cpp).
    Otherwise its port stays in the state TIME_WAIT for minutes, and the computer can run out of ports."""
    if sys.platform == "win32":
        tune(end, SO_LINGER=struct.pack("HH", 1, 0))


def share_port(udp: socket.socket) -> None:
    """Let other sockets of this computer receive at the same UDP port. libzyre and BSD need both options."""
    tune(udp, SO_REUSEADDR=1, SO_REUSEPORT=1)


def can_limit_resends() -> bool:
    """Whether the system accepts the option behind ``ZMQ_TCP_MAXRT``. If not, libzmq would drop each connection."""
    option = _TCP_MAXRT if sys.platform == "win32" else getattr(socket, "TCP_USER_TIMEOUT", None)
    if option is None:
        return False
    try:
        with socket.socket() as probe:
            probe.setsockopt(socket.IPPROTO_TCP, option, 1)
    except OSError:
        return False
    return True
