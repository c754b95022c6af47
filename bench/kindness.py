"""Cost of an idle node for the network and the machine: ``python -m bench.kindness``.

Fifty nodes of one kind are idle; then their UDP port is flooded with datagrams that are no beacons. The result is the
traffic of each node, headers included, and the CPU time of one node in its own process. The same run measures libzyre,
so that other load on the machine affects both.
"""

from __future__ import annotations

import argparse
import random
import socket
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from bench.harness.children import python
from bench.harness.network import enter, unused_port
from bench.harness.process import PeerProcess
from bench.peers import Contestant, contestant, missing

BROADCAST = "10.77.0.255"
#: Nodes in one process.
_CROWD = 7


def crowd(module: str, count: int, port: int) -> None:
    """Run ``count`` nodes in this process until standard input ends."""
    if module == "libzyre":
        from bench.peers.libzyre import Libzyre as End
    else:
        from bench.peers.zyre_threads import ZyreThreads as End  # type: ignore[assignment]
    ends = [End() for _ in range(count)]
    for end in ends:
        end.new(port, [])
        end.start()
    print("ready", flush=True)
    sys.stdin.read()


def flood(port: int, seconds: float, rate: int) -> None:
    """Send garbage of random length: half has the length of a beacon, a quarter begins like one."""
    chance = random.Random(1)
    garbage = [chance.randbytes(chance.randrange(1, 200) if number % 2 else 22) for number in range(100)]
    garbage[::4] = [b"ZRE" + data[3:] for data in garbage[::4]]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        began = time.monotonic()
        sent = 0
        while (now := time.monotonic() - began) < seconds:
            while sent < now * rate:
                sender.sendto(garbage[sent % len(garbage)], (BROADCAST, port))
                sent += 1
            time.sleep(0.002)
    print(sent, flush=True)


def bytes_sent() -> int:
    """Bytes sent by all interfaces of this network, headers included."""
    lines = Path("/proc/net/dev").read_text().splitlines()[2:]
    return sum(int(line.split(":")[1].split()[8]) for line in lines)


@contextmanager
def _crowd(one: Contestant, count: int, port: int) -> Iterator[None]:
    """Start nodes in several processes, because CZMQ permits a thousand sockets per process."""
    with ExitStack() as stack:
        sizes = [min(_CROWD, count - begin) for begin in range(0, count, _CROWD)]
        crowds = [
            stack.enter_context(python("bench.kindness", "--crowd", one.module, "--peers", size, "--port", port))
            for size in sizes
        ]
        if any(process.hear().strip() != "ready" for process in crowds):
            raise RuntimeError(f"no crowd of {one.name}")
        yield


def measure(one: Contestant, peers: int, seconds: float, rate: int) -> dict[str, float]:
    """Measure one kind of node."""
    port = unused_port()
    with _crowd(one, peers - 1, port), PeerProcess(one) as node:
        node.call("new", port=port, groups=[])
        node.call("start")
        time.sleep(5.0)  # until all nodes have met
        before, cpu, began = bytes_sent(), float(node.call("usage")["cpu"]), time.monotonic()
        time.sleep(seconds)
        idle = float(node.call("usage")["cpu"]) - cpu
        passed = time.monotonic() - began
        sent = bytes_sent() - before
        with python("bench.kindness", "--flood", rate, "--port", port, "--seconds", seconds) as flooder:
            cpu, began = float(node.call("usage")["cpu"]), time.monotonic()
            garbage = int(flooder.hear())
            flooded = float(node.call("usage")["cpu"]) - cpu
            under = time.monotonic() - began
    return {
        "kbit/s that an idle node sends": sent * 8 / 1000 / peers / passed,
        f"% of a core, idle among {peers}": 100 * idle / passed,
        f"% of a core more, at {garbage / under:,.0f} datagrams of garbage a second": 100
        * (flooded / under - idle / passed),
    }


def main() -> None:
    """Measure both kinds and print the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--peers", type=int, default=50)
    parser.add_argument("--seconds", type=float, default=20.0)
    parser.add_argument("--rate", type=int, default=10_000)
    parser.add_argument("--port", type=int, default=0, help=argparse.SUPPRESS)
    parser.add_argument("--crowd", default="", help=argparse.SUPPRESS)
    parser.add_argument("--flood", type=int, default=0, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if obstacle := enter():
        sys.exit(f"this needs the private network: {obstacle}")
    if options.crowd:
        return crowd(options.crowd, options.peers, options.port)
    if options.flood:
        return flood(options.port, options.seconds, options.flood)
    for one in (Contestant("zyre", "zyre_threads"), contestant("libzyre")):
        if reason := missing(one):
            print(reason)
            continue
        print(one.name)
        for what, value in measure(one, options.peers, options.seconds, options.rate).items():
            print(f"    {value:8.2f} {what}")
    return None


if __name__ == "__main__":
    main()
