"""Broken interfaces and disconnected cables on real networks, with libzyre among the peers; ``cables`` is the long
version."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.nodes import until
from tests.support.patience import tolerance

from ..peers.harness import ReferencePeer

pytestmark = [pytest.mark.slow, pytest.mark.lan]

PORT = 5670


@pytest.mark.full
@pytest.mark.parametrize("dead", [0, 1, 2])
def test_one_of_three_interfaces_is_dead(made, dead):
    """With any one of three interfaces broken, all nodes find each other on the others. (libzyre uses a single, working
    one.)"""
    with ExitStack() as running:
        peers = []
        for name in ("one", "two", "three", "zoe"):
            host = made.host(name, "red", "green", "blue")
            host.cables[dead].pull()
            alive = host.cables[1 if dead == 0 else 0].interface
            kind, interface = ("libzyre", alive) if name == "zoe" else ("zyre", "*")
            peer = ReferencePeer(kind, name=name, port=PORT, interface=interface, prefix=host.prefix)
            peers.append(running.enter_context(peer))
        until(lambda: all(len(peer.peers()) == 3 for peer in peers), "a full mesh")
        for peer in peers[:3]:
            assert [event["type"] for event in peer.events].count("ENTER") == 3


@pytest.mark.full
def test_disconnected_cables_leak_no_descriptors(made):
    with ExitStack() as running:
        peers, hosts = [], []
        for name, kind in (("one", "zyre"), ("two", "zyre"), ("zoe", "libzyre")):
            hosts.append(host := made.host(name, "lan"))
            # otherwise an address appears after duplicate address detection
            host.run("ip", "-6", "address", "flush", "dev", "eth0")
            host.run("ip", "link", "set", "eth0", "addrgenmode", "none")
            peer = ReferencePeer(
                kind,
                name=name,
                port=PORT,
                interface="eth0",
                evasive=500,
                expired=round(tolerance(1500)),
                prefix=host.prefix,
            )
            peers.append(running.enter_context(peer))
        met = lambda: all(len(peer.peers()) == 2 for peer in peers)  # noqa: E731  # said twice below
        until(met, "a mesh")
        talk(peers)
        direct = lambda: all("direct" in peer.links() for peer in peers[:2])  # noqa: E731  # it needs a descriptor, too
        until(direct, "a direct connection")
        before = [_usage(peer) for peer in peers[:2]]
        for number in range(3):
            cable = hosts[number % 2].cables[0]
            cable.pull()
            until(lambda: len(peers[2].peers()) == 1, "one is gone")
            cable.plug_in()
            until(met, "a mesh again")
        talk(peers)
        told = [event["type"] for event in peers[0].events].count("NETWORKCHANGED")
        assert told >= 2 * 2, "the cable went and came, twice"
        # Connections that the other end could not close are closed after overtaken.SETTLING.
        until(lambda: all(map(_uses_no_more, peers, before)), "nothing is left open")


def talk(peers):
    """Check that messages arrive between all nodes, which shows that all connections exist."""
    for one in peers:
        for other in peers:
            if other is not one:
                one.whisper(other, b"word")
    for peer in peers:
        until(lambda peer=peer: _words(peer) >= {other.uuid for other in peers} - {peer.uuid}, "words of all")


def _words(peer):
    return {event["peer"] for event in peer.events if event["type"] == "WHISPER"}


def _usage(peer):
    place = Path(f"/proc/{peer.pid}")
    return len(list((place / "fd").iterdir())), len(list((place / "task").iterdir()))


def _uses_no_more(peer, than):
    return all(now <= then for now, then in zip(_usage(peer), than, strict=True))
