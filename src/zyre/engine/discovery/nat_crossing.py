"""Lets a node behind a NAT find a node outside, of which it knows only the host.

The inner node's beacon is useless outside: its source is the NAT, where its port is closed or belongs to another node.
So a request goes before each beacon that passes a router, from the same socket. If the source in the request is not the
one from which it arrives, the outer node ignores the beacon, and answers with its own. Then the inner node connects.

A firewall that lets only answers in changes no address. So while a joined host has no peer, some requests name no
source. Every outer node takes that for a NAT, and answers.
"""

from __future__ import annotations

import socket
import struct
import sys
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from zyre.core.beacon import Source
from zyre.core.timers import NEVER
from zyre.engine import clock
from zyre.engine.discovery.udp import close_udp

__all__ = ["NO_SOURCE", "Answers", "Requests"]

NO_SOURCE: Final = "0.0.0.0"

#: Number of sockets that wait for answers: those of the last two beacons.
_SOCKETS: Final = 2
#: Seconds after an answer in which a host gets only requests. A beacon would count there if its request were lost.
_ANSWER_LASTS: Final = 60.0
#: Largest number of remembered addresses, and of answers in a second.
_MOST: Final = 256
_IP_PKTINFO: Final = 8


class Requests:
    """The inner side. Each beacon gets a new socket, because the source port decides which of several nodes on the
    other computer receives a datagram."""

    def __init__(self, port: int, longest: int) -> None:
        self._port, self._longest = port, longest
        self._sockets: list[socket.socket] = []
        self._answered_at: dict[str, float] = {}
        """The hosts that were asked, each with the time of its last answer."""
        self._urged: dict[socket.socket, set[str]] = {}
        """The hosts that got a request without a source on each socket. Their answers prove no NAT."""
        self.on_opened: Callable[[], object] = lambda: None
        """Called in any thread after ``descriptors`` has changed. ``close_former`` must follow."""

    @property
    def descriptors(self) -> tuple[int, ...]:
        return tuple(one.fileno() for one in self._sockets[-_SOCKETS:])

    def renew(self) -> None:
        """Use a new socket from now on."""
        if len(self._sockets) <= _SOCKETS:
            with suppress(OSError):  # no descriptor is left
                sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
                sender.setblocking(False)
                self._sockets.append(sender)
                self.on_opened()

    def send(self, host: str, request: bytes, beacon: bytes) -> None:
        if host not in self._answered_at and len(self._answered_at) >= _MOST:
            self._answered_at.clear()
        is_outside = clock.now() < self._answered_at.setdefault(host, -NEVER) + _ANSWER_LASTS
        with suppress(OSError, IndexError):  # the next beacon follows soon
            for data in (request,) if is_outside else (request, beacon):
                self._sockets[-1].sendto(data, (host, self._port))

    def urge(self, host: str, request: bytes) -> None:
        """Send a request without a source."""
        with suppress(OSError, IndexError):  # it is repeated
            sender = self._sockets[-1]
            self._urged.setdefault(sender, set()).add(host)
            sender.sendto(request, (host, self._port))

    def receive(self, limit: int) -> list[tuple[bytes, Source]]:
        """The answers that have arrived. Their source port is 0, because the beacon port would mean libzyre."""
        answers: list[tuple[bytes, Source]] = []
        for receiver in self._sockets[:]:
            with suppress(OSError):
                for _ in range(limit):
                    data, (host, port) = receiver.recvfrom(self._longest + 1)
                    if port == self._port and host in self._urged.get(receiver, ()):
                        answers.append((data, (host, 0)))
                    elif port == self._port and host in self._answered_at:
                        self._answered_at[host] = clock.now()
                        answers.append((data, (host, 0)))
        return answers

    def forget_answers(self) -> None:
        """Called after a change of the network, which may have removed the NAT."""
        self._answered_at = dict.fromkeys(tuple(self._answered_at), -NEVER)

    def close_former(self, keep: int = _SOCKETS) -> None:
        """Close the older sockets, which must not be watched any more."""
        while len(self._sockets) > keep:
            self._urged.pop(self._sockets[0], None)
            close_udp(self._sockets.pop(0))


class Answers:
    """The outer side."""

    def __init__(self) -> None:
        self.translated: deque[Source] = deque(maxlen=_MOST)
        """The latest sources that a NAT has given to requests. Beacons from these are ignored."""
        self._times: deque[float] = deque(maxlen=_MOST)

    def admits(self, source: Source) -> bool:
        """Note a request that has passed a NAT. Returns whether the rate limit allows an answer."""
        self.translated.append(source)
        if len(self._times) == _MOST and clock.now() < self._times[0] + 1.0:
            return False
        self._times.append(clock.now())
        return True

    @staticmethod
    def send(sender: socket.socket, data: bytes, asked: str, source: Source) -> None:
        """Answer from the address that was ``asked``, because the NAT lets no other one pass."""
        if sys.platform == "linux":
            with suppress(OSError):  # this computer is behind a NAT, too, and does not have that address
                origin = struct.pack("=I4s4x", 0, socket.inet_aton(asked))
                sender.sendmsg([data], [(socket.IPPROTO_IP, _IP_PKTINFO, origin)], 0, source)
                return
        with suppress(OSError):  # the request is repeated
            sender.sendto(data, source)
