"""A very large message between two processes, and its effect on small messages and calls.

    python -m bench.messages.large [--size 2147483648] [--frames 1] [--mode best_effort] [--megabits 400]

Prints the transfer time, the slowest round trip of small messages in that time, and the memory of both processes.
"""

from __future__ import annotations

import argparse
import hashlib
import subprocess
import time
from collections.abc import Sequence
from multiprocessing.connection import Connection

import zyre
from bench.harness.children import spawn
from bench.harness.network import enter_or_exit
from bench.harness.stats import peak_memory

_PORT = 5696


def receiver(pipe: Connection) -> None:
    """Answer small messages, and report the large one."""
    with zyre.Node("receiver", port=_PORT, interface="lo") as node:
        odd, large = 0, ()
        pipe.send(str(node.uuid))
        for event in node:
            if not isinstance(event, zyre.Whisper):
                odd += isinstance(event, (zyre.Exit, zyre.Silent))
            elif event.content[0] == b"ping":
                node.whisper(event.peer, b"pong")
            elif event.content[0] == b"end":
                break
            else:
                large = event.content
                pipe.send("arrived")
        pipe.send((len(large), sum(map(len, large)), _digest(large), peak_memory(), odd))
        pipe.recv()


def _digest(frames: Sequence[bytes]) -> str:
    digest = hashlib.sha256()
    for frame in frames:
        digest.update(frame)
    return digest.hexdigest()


def send(pipe: Connection, size: int, frames: int, mode: str) -> None:
    """Send the large message, and measure round trips until it has arrived."""
    each = size // frames
    content = [bytes([number % 251]) * each for number in range(frames)]
    with zyre.Node("sender", port=_PORT, interface="lo") as node:
        peer = pipe.recv()
        while peer not in node.peers:
            time.sleep(0.01)
        trips, odd = [], 0
        began = time.perf_counter()
        node.whisper(peer, *content, mode=mode)
        called = time.perf_counter() - began
        while not pipe.poll(0.002):
            sent = time.perf_counter()
            node.whisper(peer, b"ping")
            while not isinstance(event := node.recv(timeout=60), zyre.Whisper):
                odd += isinstance(event, (zyre.Exit, zyre.Silent))
            trips.append(time.perf_counter() - sent)
        seconds = time.perf_counter() - began
        pipe.recv()
        node.whisper(peer, b"end")
        found_frames, found, digest, their_peak, their_odd = pipe.recv()
        right = (found_frames, found, digest) == (frames, each * frames, _digest(content))
        verdict = "right" if right else "WRONG"
        print(f"{each * frames / (1 << 20):.0f} MiB in {frames} frames: {verdict}, {seconds:.2f} s")
        print(f"the call took {called * 1000:.1f} ms")
        if trips:
            print(f"round trips during the transfer: {len(trips)}, the slowest {max(trips) * 1000:.1f} ms")
        print(f"Silent and Exit events: {odd + their_odd}; peak memory {peak_memory()} and {their_peak} MiB")
        pipe.send("enough")


def main() -> None:
    """Enter a private network and run."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size", type=int, default=2 << 30)
    parser.add_argument("--frames", type=int, default=1)
    parser.add_argument("--mode", default="best_effort")
    parser.add_argument("--megabits", type=int, help="limit of the link in Mbit/s; further packets are queued or lost")
    options = parser.parse_args()
    enter_or_exit()
    if options.megabits:
        slow = f"tc qdisc replace dev lo root tbf rate {options.megabits}mbit burst 256kb latency 100ms"
        subprocess.run(slow.split(), check=True)
    child, pipe = spawn(receiver)
    send(pipe, options.size, options.frames, options.mode)
    child.join(10)


if __name__ == "__main__":
    main()
