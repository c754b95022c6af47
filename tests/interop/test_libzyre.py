"""Our node and libzyre, the reference implementation: silent peers."""

import statistics
import time

import pytest

import zyre

from ..peers.harness import ReferencePeer, meet, unused_port
from .kinds import LIBZYRE
from .ours import Ours
from .scenarios import meeting

pytestmark = [pytest.mark.interop, pytest.mark.slow]


def test_they_are_silent_and_return():
    """Each change causes one event, however long the silence lasts; libzyre repeats its own events every second."""
    with meeting(LIBZYRE, ours={"timing": zyre.Timing(evasive=0.2, silent=0.4, expired=20, ping=0.1)}) as (node, peer):
        peer.pause()
        node.wait_for(zyre.Silent, peer=peer)
        now = len(node.events)
        peer.resume()
        while len(node.events) == now:
            node.wait_for(zyre.Returned, peer=peer)
        assert [type(event) for event in node.events[now - 2 : now + 1]] == [zyre.Evasive, zyre.Silent, zyre.Returned]
        node.never(zyre.Exit)


def test_we_are_evasive_and_return(port):
    with (
        ReferencePeer("libzyre", port=port, evasive=300, expired=20_000) as peer,
        ReferencePeer("zyre", port=port) as node,
    ):
        meet(peer, node)
        node.pause()
        peer.wait_for("EVASIVE", peer=node)
        peer.wait_for("SILENT", peer=node)
        node.resume()
        peer.whisper(node, b"still there?")
        node.wait_for("WHISPER", peer=peer)
        node.whisper(peer, b"yes")
        peer.wait_for("WHISPER", peer=node)
        peer.never("EXIT", within=0)
        node.never("EXIT", within=0)


def test_how_soon_they_meet():
    """Prints the time (pytest -s) but does not check it, because it depends on the machine."""
    port, took = unused_port(), []
    with ReferencePeer("libzyre", port=port) as peer:
        for _ in range(9):
            node, started = Ours(port=port), time.monotonic()
            with node:
                node.wait_for(zyre.Enter, peer=peer)
                took.append(time.monotonic() - started)
            peer.wait_for("EXIT", peer=node.uuid)
    print(f"\nfrom the start of our node to Enter of libzyre: median {statistics.median(took) * 1000:.1f} ms")
