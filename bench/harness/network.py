"""The private network of the tests, so that no beacon reaches a real one."""

from __future__ import annotations

import os
import socket
import subprocess

from tests.support.network import enter_private_network

__all__ = ["enter", "enter_or_exit", "reset_all", "unused_port"]


def enter() -> str:
    """Enter the private network. If that is impossible, use loopback and return the reason.

    libzyre and pyre cannot run on loopback, because it has no broadcasts.
    """
    network = enter_private_network()
    os.environ["ZYRE_PRIVATE"] = "off"  # other implementations meet only open nodes
    os.environ["BENCH_INTERFACE"] = "va" if network else "lo"
    return network.reason


def enter_or_exit() -> None:
    """Enter the private network, for benchmarks that must not run outside it."""
    if obstacle := enter():
        raise SystemExit(f"this needs a network namespace of its own: {obstacle}")


def reset_all() -> int:
    """Destroy every TCP connection in this network namespace; return their number."""
    done = subprocess.run(["ss", "-K", "-t", "state", "established"], capture_output=True, text=True, check=False)
    return max(0, len(done.stdout.splitlines()) - 1)


def unused_port() -> int:
    """A free UDP port, so that a set of nodes meets no others."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind(("", 0))
        return int(probe.getsockname()[1])
