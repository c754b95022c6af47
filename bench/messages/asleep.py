"""A program that reads nothing while a peer sends at full speed: memory, response time, and counted drops.

    python -m bench.messages.asleep [--seconds 60] [--mode best_effort|reliable]
        [--when-full block|drop_newest|drop_oldest] [--size 1000] [--plain]

Two processes over loopback. Compare the sleeper's memory with its limit, its slowest call with 50 ms, and the number of
unread and dropped messages with the number sent. With ``--mode reliable`` no message may be dropped, and the sender
must wait. With ``--plain`` the sender uses only 36/ZRE, as libzyre does.
"""

from __future__ import annotations

import argparse
import resource
import time
from multiprocessing.connection import Connection

import zyre
from bench.harness.children import spawn
from zyre.config import NodeConfig


def sleeper(pipe: Connection, port: int, seconds: float, when_full: str) -> None:
    """Call methods of the node from time to time, and never read an event."""
    config = NodeConfig(when_full=when_full)
    with zyre.Node("sleeper", port=port, interface="lo", config=config) as node:
        while not node.peers:
            time.sleep(0.01)
        pipe.send(str(node.uuid))
        before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        slowest, end, turn = 0.0, time.monotonic() + seconds, 0
        while time.monotonic() < end:
            began = time.perf_counter()
            node.statistics()
            node.join(f"group {turn % 10}")
            peers = len(node.peers)
            node.leave(f"group {turn % 10}")
            slowest = max(slowest, time.perf_counter() - began)
            turn += 1
            assert peers == 1, "the sender expired"
            time.sleep(0.05)
        pipe.recv()
        time.sleep(2.0)  # for messages in flight
        grown = (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before) / 1024
        statistics = node.statistics()
        dropped = statistics.dropped.get("mailbox_full", 0)
        print(f"memory grew by {grown:.0f} MiB; cap {config.limits.mailbox_bytes >> 20} MiB")
        print(f"slowest of {turn} rounds of four calls: {slowest * 1000:.1f} ms")
        print(f"{statistics.unread} unread + {dropped} dropped = {statistics.unread + dropped}")
        pipe.send(statistics.unread + dropped)


def main() -> None:
    """Send until the time is up, then compare."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--mode", default="best_effort")
    parser.add_argument("--when-full", default="block")
    parser.add_argument("--size", type=int, default=1000)
    parser.add_argument("--plain", action="store_true")
    parser.add_argument("--port", type=int, default=5690)
    options = parser.parse_args()
    child, pipe = spawn(sleeper, options.port, options.seconds, options.when_full)
    extensions = () if options.plain else None
    with zyre.Node("sender", port=options.port, interface="lo", extensions=extensions) as node:
        peer, content, sent = pipe.recv(), bytes(options.size), 0
        while peer not in node.peers:
            time.sleep(0.01)
        end = time.monotonic() + options.seconds
        while time.monotonic() < end:
            try:
                sent += bool(node.whisper_nowait(peer, content, mode=options.mode))
            except zyre.WouldBlock:
                time.sleep(0.001)
        pipe.send("enough")
        arrived = pipe.recv()
        print(f"{sent} sent, {sent / options.seconds:.0f} a second; {arrived} arrived; {node.statistics().fates}")
    child.join(10)


if __name__ == "__main__":
    main()
