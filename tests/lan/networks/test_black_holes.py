"""Real nodes on both sides of a router that drops large packets in silence."""

import pytest

from tests.lan.networks.remote_node import meet, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.full]

KEEP_LOG = "import logging.handlers; log = logging.handlers.BufferingHandler(99); logging.getLogger().addHandler(log)"


def pair_behind(network, security, hook, dropped):
    here, router, there = network.computers("ArB")
    network.lan(here, router)
    network.lan(router, there)
    network.route(router, here, there)
    here.ip("link set eth0 gso_max_segs 1")
    router.run("nft", f"table ip hole {{ chain c {{ type filter hook {hook} priority 0; {dropped} drop; }};}}")
    network.secure(security)
    receiver, sender = there.node(), here.node(ZYRE_JOIN=there.address)
    meet(sender, receiver)
    return sender, receiver


@pytest.mark.parametrize("security", ["open", "secret"])
def test_a_warning_names_the_peer_and_the_cause(network, security):
    sender, _ = pair_behind(network, security, "forward", "ip length > 1280")
    sender.ask(KEEP_LOG)
    sender.wait("node.whisper('B', 'short') and node.peers['B'].link == 'direct'")
    sender.ask("node.whisper('B', 'x' * 20_000)")
    (warning,) = sender.wait("[line.getMessage() for line in log.buffer if 'MTU' in line.msg]")
    assert "'B'" in warning


@pytest.mark.parametrize("security", ["open", "secret"])
def test_a_way_heals_if_its_router_can_fragment(network, security):
    sender, receiver = pair_behind(network, security, "output", "ip protocol icmp")
    network["r"].ip("link set eth1 mtu 1280")
    sender.ask("node.whisper('B', 'x' * 20_000)")
    wait_until(lambda: receiver.whispers == ["x" * 20_000], "the message")
