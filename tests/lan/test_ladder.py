"""Each way of discovery alone, in a network without broadcasts or multicasts.

There are five nodes on five hosts. The setting of a single host, given by the environment as an operator would do it,
must be enough for all of them.
"""

import subprocess
import time
from contextlib import ExitStack

import pytest

from tests.support.nodes import until

from ..peers.harness import ReferencePeer
from . import nameserver

pytestmark = [pytest.mark.slow, pytest.mark.lan]

PORT = 5670


@pytest.fixture
def five(made):
    """A lab of five hosts on a LAN; the test selects what to drop."""
    for number in range(5):
        made.host(f"host{number}", "lan")
    return made


@pytest.fixture
def silent(five):
    """A lab of five hosts on a LAN without broadcasts and multicasts."""
    five.drop("ether type { ip, ip6 } meta pkttype { broadcast, multicast }")
    return five


def node(host, around=(), /, **environment):
    words = [f"{name}={value}" for name, value in environment.items()]
    prefix = (*host.prefix, *around, "env", *words)
    return ReferencePeer("zyre", name=host.name, port=PORT, peer_port=PORT, interface="*", prefix=prefix)


def all_see(peers, count):
    return all(len(peer.peers()) == count for peer in peers)


def five_meet_and_lose_the_first(hosts, seed, member, late, running):
    """Five nodes on five hosts all know the first one. After it dies, the others keep each other, and a new node still
    meets all of them."""
    first, *others = hosts
    dying = running.enter_context(seed(first))
    peers = [running.enter_context(member(host)) for host in others]
    until(lambda: all_see([dying, *peers], 4), "a mesh of five")
    dying.kill()
    newcomer = running.enter_context(late(first))
    for peer in peers:
        peer.wait_for("EXIT", peer=dying)  # otherwise, one of its four peers can be the dead one
    until(lambda: all_see([newcomer, *peers], 4), "the late one meets those who are left")
    for peer in peers:
        assert {event["peer"] for event in peer.events if event["type"] == "EXIT"} == {dying.uuid}


@pytest.mark.full
@pytest.mark.parametrize(
    "word", ["{address}", "{address}:5670", "tcp://{address}:5670"], ids=["udp", "tcp", "endpoint"]
)
def test_one_known_host_is_enough_and_may_die(silent, word):
    first, second, *_ = silent.hosts.values()
    with ExitStack() as running:
        five_meet_and_lose_the_first(
            silent.hosts.values(),
            node,
            lambda host: node(host, ZYRE_JOIN=word.format(address=first.address)),
            lambda host: node(host, ZYRE_JOIN=word.format(address=second.address)),
            running,
        )


@pytest.mark.full
@pytest.mark.parametrize("word", ["dns://nodes.lan", "dns://nodes.lan:5670", "dns+srv://_zyre._tcp.lan"])
def test_a_dns_name_is_enough_and_one_of_its_hosts_may_die(silent, tmp_path, word):
    """The first host runs a DNS server with a name for two nodes. One of them may be down."""
    pytest.importorskip("dns", reason="needs dnspython")
    first, second, *_ = hosts = list(silent.hosts.values())
    records = {"nodes.lan": [first.address, second.address], "_zyre._tcp.lan": ["one.lan", "two.lan"]}
    records |= {"one.lan": [first.address], "two.lan": [second.address]}
    resolver = tmp_path / "resolv.conf"
    resolver.write_text(f"nameserver {first.address}\n")
    mount = f'mount --bind {resolver} /etc/resolv.conf && exec "$@"'

    def told(host):
        return node(host, ("unshare", "--mount", "sh", "-c", mount, "sh"), ZYRE_JOIN=word)

    with ExitStack() as running:
        server = running.enter_context(subprocess.Popen((*first.prefix, *nameserver.command(first.address, records))))
        running.callback(server.kill)
        five_meet_and_lose_the_first(hosts, told, told, told, running)


@pytest.mark.full
def test_gossip_is_enough_and_a_hub_may_die(silent):
    """Two of the five nodes are hubs."""
    first, second, *_ = hosts = list(silent.hosts.values())
    one, two = (f"tcp://{host.address}:5669" for host in (first, second))

    def gossiping(host, bind=None, connect=None):
        return ReferencePeer(
            "zyre", name=host.name, interface="*", gossip_bind=bind, gossip_connect=connect, prefix=host.prefix
        )

    def member(host):
        return gossiping(host, two, [one]) if host is second else gossiping(host, None, [one, two])

    with ExitStack() as running:
        five_meet_and_lose_the_first(hosts, lambda host: gossiping(host, one), member, member, running)


@pytest.mark.full
def test_known_peers_are_remembered_when_the_seed_is_gone(silent, tmp_path):
    first, *others, last = silent.hosts.values()
    memory = str(tmp_path / "peers")
    with ExitStack() as running:
        seed = running.enter_context(node(first))
        peers = [running.enter_context(node(host, ZYRE_JOIN=first.address)) for host in others]
        with node(last, ZYRE_JOIN=first.address, ZYRE_REMEMBER=memory) as before:
            until(lambda: all_see([seed, before, *peers], 4), "a mesh of five")
        seed.kill()
        again = running.enter_context(node(last, ZYRE_REMEMBER=memory))
        until(lambda: all_see([again, *peers], 3), "it meets those who are left")


RUNGS = {
    "broadcasts": ["ether type { ip, ip6 } meta pkttype multicast"],
    "ipv4 multicasts": ["ether type ip meta pkttype broadcast", "ether type ip6"],
    "ipv6 only": ["ether type { ip, arp }"],
}


@pytest.mark.full
@pytest.mark.parametrize("rung", RUNGS)
def test_each_kind_of_multicast_is_enough(five, rung):
    for kind in RUNGS[rung]:
        five.drop(kind)
    with ExitStack() as running:
        peers = [running.enter_context(node(host)) for host in five.hosts.values()]
        until(lambda: all_see(peers, 4), "a mesh of five")
        peers[0].whisper(peers[4], b"hello")
        peers[4].wait_for("WHISPER", peer=peers[0])


def test_a_peer_found_in_two_ways_is_one_peer(five):
    with ExitStack() as running:
        peers = [running.enter_context(node(host)) for host in list(five.hosts.values())[:3]]
        until(lambda: all_see(peers, 2), "a mesh of three")
        time.sleep(6.0)  # both ways of discovery have sent again
        for peer in peers:
            assert [event["type"] for event in peer.events].count("ENTER") == 2
            assert not [event for event in peer.events if event["type"] == "EXIT"]


@pytest.mark.full
def test_peers_met_by_ipv6_stay_when_ipv4_works_again(five):
    five.drop("ether type { ip, arp }")
    with ExitStack() as running:
        peers = [running.enter_context(node(host)) for host in list(five.hosts.values())[:2]]
        until(lambda: all_see(peers, 1), "both know each other")
        assert "%eth0]" in peers[0].address(peers[1])
        five.drop_nothing()
        time.sleep(15.0)  # longer than Timing.expired, with beacons from both addresses
        peers[0].whisper(peers[1], b"hello")
        peers[1].wait_for("WHISPER", peer=peers[0])
        for peer in peers:
            assert [event["type"] for event in peer.events].count("ENTER") == 1
            assert not [event for event in peer.events if event["type"] == "EXIT"]


@pytest.mark.full
def test_one_has_ipv6_one_has_ipv4_and_one_has_both(five):
    """The third node meets each of the others with the IP version that it has; those two have none in common."""
    six, four, both = list(five.hosts.values())[:3]
    six.run("ip", "-4", "address", "flush", "dev", "eth0")
    four.run("ip", "-6", "address", "flush", "dev", "eth0")
    four.run("ip", "link", "set", "eth0", "addrgenmode", "none")
    with ExitStack() as running:
        by_six, by_four, by_both = (running.enter_context(node(host)) for host in (six, four, both))
        until(lambda: len(by_both.peers()) == 2, "both ways")
        until(lambda: all_see([by_six, by_four], 1), "one way each")
        assert "%eth0]" in by_both.address(by_six)
        assert by_both.address(by_four).startswith(f"tcp://{four.address}:")
        by_both.whisper(by_six, b"hello")
        by_six.wait_for("WHISPER", peer=by_both)
