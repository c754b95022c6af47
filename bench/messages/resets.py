"""Reliable messages over real TCP connections that the kernel resets every two seconds.

    python -m bench.messages.resets [--messages 1000000] [--every 2.0]

Two processes run in their own network namespace, in which ``ss -K`` destroys every established connection. The receiver
checks that each number arrives once and in order.
"""

from __future__ import annotations

import argparse
import time
from multiprocessing.connection import Connection

import zyre
from bench.harness.children import spawn
from bench.harness.network import enter_or_exit, reset_all

_PORT = 5694
_RATE = 20_000


def receiver(pipe: Connection, count: int) -> None:
    """Receive ``count`` messages, and report how many were wrong."""
    with zyre.Node("receiver", port=_PORT, interface="lo") as node:
        while not node.peers:
            time.sleep(0.01)
        pipe.send(str(node.uuid))
        seen = wrong = 0
        while seen < count:
            event = node.recv(timeout=60)
            if isinstance(event, zyre.ReliableWhisper):
                wrong += int(event.content[0]) != seen
                seen += 1
        pipe.send((seen, wrong))
        pipe.recv()


def send(pipe: Connection, count: int, every: float) -> None:
    """Send numbers at a steady rate while connections break, then print the result."""
    with zyre.Node("sender", port=_PORT, interface="lo") as node:
        peer, resets = pipe.recv(), 0
        while peer not in node.peers:
            time.sleep(0.01)
        began = time.monotonic()
        next_at = began + every
        for number in range(count):
            node.whisper(peer, b"%d" % number, mode="reliable")
            if number % 500 == 0:
                if time.monotonic() >= next_at:
                    resets += reset_all()
                    next_at += every
                time.sleep(max(0.0, number / _RATE - (time.monotonic() - began)))
        seen, wrong = pipe.recv()
        seconds = time.monotonic() - began
        print(f"{seen} of {count} arrived, {wrong} out of order or duplicated, {resets} resets in {seconds:.0f} s")
        pipe.send("enough")


def main() -> None:
    """Enter a private network, so that no other connections break."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=int, default=1_000_000)
    parser.add_argument("--every", type=float, default=2.0)
    options = parser.parse_args()
    enter_or_exit()
    child, pipe = spawn(receiver, options.messages)
    send(pipe, options.messages, options.every)
    child.join(10)


if __name__ == "__main__":
    main()
