"""Prints as JSON whether each of zyre's rarer calls to Linux has its effect. qemu-user has to translate them."""

import json
import mmap
import resource
import socket

from zyre.engine.memory.segments import check_support
from zyre.engine.network import interface_kinds, packet_filter
from zyre.support.kernel_clock import read_kernel

IP, IPV6, TCP, ANY = socket.IPPROTO_IP, socket.IPPROTO_IPV6, socket.IPPROTO_TCP, socket.SOL_SOCKET
OPTIONS = {
    "IP_MULTICAST_IF": (IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1")),
    "IP_MULTICAST_ALL": (IP, 49, 0),
    "IP_ADD_MEMBERSHIP": (IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton("239.1.1.1") + socket.inet_aton("127.0.0.1")),
    "IP_PKTINFO": (IP, 8, 1),
    "IP_MTU_DISCOVER": (IP, 10, 3),
    "IPV6_MULTICAST_IF": (IPV6, socket.IPV6_MULTICAST_IF, 1),
    "SO_BINDTODEVICE": (ANY, socket.SO_BINDTODEVICE, b"lo"),
    "SO_REUSEPORT": (ANY, socket.SO_REUSEPORT, 1),
    "TCP_USER_TIMEOUT": (TCP, socket.TCP_USER_TIMEOUT, 1000),
    "TCP_NOTSENT_LOWAT": (TCP, 25, 1000),
}


def works(function, *arguments):
    try:
        function(*arguments)
    except OSError:
        return False
    return True


def set_option(level, option, value):
    family = socket.AF_INET6 if level == IPV6 else socket.AF_INET
    with socket.socket(family, socket.SOCK_STREAM if level == TCP else socket.SOCK_DGRAM) as tried:
        tried.setsockopt(level, option, value)


def packet_filters():
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind(("127.0.0.1", 0))
        udp.settimeout(60)
        packet_filter.accept_beacons_only(udp)
        for datagram in (b"no beacon", b"ZRE\1"):
            udp.sendto(datagram, udp.getsockname())
        return {"SO_ATTACH_FILTER": udp.recv(9) == b"ZRE\1", "SO_MEMINFO": packet_filter.dropped_by_kernel(udp) == 1}


def main():
    found = {name: works(set_option, *option) for name, option in OPTIONS.items()} | packet_filters()
    found["SIOCETHTOOL"] = interface_kinds._driver("va") == "veth"
    found["adjtimex"] = read_kernel() is not None
    found["memfd_create"] = works(check_support)
    resource.setrlimit(resource.RLIMIT_DATA, (256 << 20, 256 << 20))
    found["RLIMIT_DATA"] = not works(mmap.mmap, -1, 512 << 20, mmap.MAP_PRIVATE)
    print(json.dumps(found))


if __name__ == "__main__":
    main()
