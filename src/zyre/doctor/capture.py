"""Packet capture for ``zyre doctor``: tells a firewall on this computer from a firewall in the network.

A packet socket sees incoming packets before this computer's packet filter, and outgoing packets after it. So if a
packet is captured here but never reaches the program, the local firewall has dropped it. This module also detects
duplicate IPv4 addresses by ARP.

This works only on Linux, and only for root and processes with CAP_NET_RAW. Otherwise, examinations run without it.
"""

from __future__ import annotations

import errno
import socket
import struct
import sys
from collections.abc import Collection, Sequence
from typing import Final

from zyre.doctor.messages import decode_small
from zyre.doctor.report import BROADCAST, MULTICAST, Packet
from zyre.engine.network.packet_filter import accept_addresses_only
from zyre.errors import DecodeError

__all__ = ["Capture", "OwnerSearch", "own_hardware", "retransmission_failures"]

_ETH_ALL, _ETH_IP, _ETH_ARP = 0x0003, 0x0800, 0x0806
_OUTGOING: Final = 4  # PACKET_OUTGOING
_TCP, _UDP = 6, 17
_SIOCGIFHWADDR: Final = 0x8927
_NO_HARDWARE: Final = "00:00:00:00:00:00"
_SYN, _ACK = 0x02, 0x10
_CAPTURE_BYTES: Final = 128
_ARP: Final = struct.Struct(">HHBBH6s4s6s4s")
#: Maximum number of packets to read from a socket in one call.
_MAX_PACKETS_PER_READ: Final = 256


class Capture:
    """Notes which kinds of packets this computer exchanges with the given addresses. ``Packet`` lists the kinds."""

    def __init__(self, examination: bytes, addresses: Collection[str]) -> None:
        """Raises OSError if the system does not let this process see packets."""
        self._examination = examination
        self.seen: set[str] = set()
        self.socket = _packet_socket(socket.SOCK_DGRAM, _ETH_ALL)
        accept_addresses_only(self.socket, addresses)

    def fileno(self) -> int:
        return self.socket.fileno()

    def read(self) -> None:
        """Process the packets that have arrived."""
        for _ in range(_MAX_PACKETS_PER_READ):
            try:
                data, about = self.socket.recvfrom(_CAPTURE_BYTES)
            except OSError:
                return
            if about[1] == _ETH_IP and len(data) > 20:
                self._look_at(data, is_outgoing=about[2] == _OUTGOING)

    def _look_at(self, data: bytes, *, is_outgoing: bool) -> None:
        payload = data[(data[0] & 15) * 4 :]
        if data[9] == _TCP and len(payload) > 13 and payload[13] & _SYN:
            if payload[13] & _ACK:
                self.seen.add(Packet.ANSWER_OUT if is_outgoing else Packet.ANSWER_IN)
            else:
                self.seen.add(Packet.REQUEST_OUT if is_outgoing else Packet.REQUEST_IN)
        elif data[9] == _UDP and not is_outgoing:
            try:
                probe = decode_small(payload[8:])
            except DecodeError:
                return
            if probe.examination == self._examination:
                self.seen.add(Packet.PROBE_IN)
                if getattr(probe, "kind", "") in (BROADCAST, MULTICAST):
                    self.seen.add(Packet.BROADCAST_IN)

    def close(self) -> None:
        self.socket.close()


class OwnerSearch:
    """Detects duplicate IPv4 addresses with ARP requests (RFC 5227): if two computers use one address, both reply."""

    def __init__(self, interface: str, own: str, wanted: Sequence[str]) -> None:
        """Raises OSError if the system does not let this process send ARP packets."""
        self._owners: dict[str, set[bytes]] = {address: set() for address in wanted}
        self._own, self._interface = own, interface
        self.socket = _packet_socket(socket.SOCK_DGRAM, _ETH_ARP)
        try:
            self.socket.bind((interface, _ETH_ARP))
            self._mac = self.socket.getsockname()[4]
        except OSError:
            self.socket.close()
            raise

    def fileno(self) -> int:
        return self.socket.fileno()

    def ask(self) -> None:
        """Broadcast an ARP request for each of the wanted addresses."""
        for address in self._owners:
            # an ARP probe for our own address has the sender address 0.0.0.0
            sender = "0.0.0.0" if address == self._own else self._own
            question = _ARP.pack(
                1, _ETH_IP, 6, 4, 1, self._mac, socket.inet_aton(sender), bytes(6), socket.inet_aton(address)
            )
            try:
                self.socket.sendto(question, (self._interface, _ETH_ARP, 0, 0, b"\xff" * 6))
            except OSError:
                return

    def read(self) -> None:
        """Record the ARP replies that have arrived."""
        for _ in range(_MAX_PACKETS_PER_READ):
            try:
                data, about = self.socket.recvfrom(_CAPTURE_BYTES)
            except OSError:
                return
            if len(data) < _ARP.size or about[2] == _OUTGOING:
                continue
            *_, operation, mac, address, _, _ = _ARP.unpack_from(data)
            owners = self._owners.get(socket.inet_ntoa(address))
            if owners is not None and operation == 2 and len(owners) < _MAX_PACKETS_PER_READ:
                owners.add(mac)

    @property
    def found(self) -> tuple[str, ...]:
        """The ARP replies so far, each as a text with an IPv4 address, a space, and the MAC address that claimed it."""
        return tuple(f"{address} {mac.hex(':')}" for address, macs in self._owners.items() for mac in sorted(macs))

    def close(self) -> None:
        self.socket.close()


def own_hardware() -> tuple[str, ...]:
    """The MAC addresses of this computer's interfaces. Empty if the system does not report them."""
    found = []
    try:
        import fcntl

        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
            for _, name in socket.if_nameindex():
                answer = fcntl.ioctl(any_socket, _SIOCGIFHWADDR, name.encode()[:15].ljust(32, b"\0"))
                found.append(answer[18:24].hex(":"))
    except (ImportError, OSError):
        return ()
    return tuple(dict.fromkeys(mac for mac in found if mac != _NO_HARDWARE))


def _packet_socket(kind: int, protocol: int) -> socket.socket:
    if sys.platform != "linux":
        raise OSError(errno.EOPNOTSUPP, "no packet sockets")
    made = socket.socket(socket.AF_PACKET, kind, socket.htons(protocol))
    made.setblocking(False)
    return made


def retransmission_failures() -> int:
    """Number of TCP packets that the system could not send again, because a packet filter on this computer dropped
    them. 0 if the system does not count them (proc(5), /proc/net/netstat).
    """
    try:
        with open("/proc/self/net/netstat") as file:
            lines = [line.split() for line in file]
    except OSError:
        return 0
    for names, values in zip(lines[::2], lines[1::2], strict=False):
        if "TCPRetransFail" in names:
            return int(values[names.index("TCPRetransFail")])
    return 0
