"""Real nodes with a cable and Wi-Fi."""

import os

import pytest

from tests.lan.networks.network import SECURITIES
from tests.lan.networks.remote_node import meet

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.full]

COUNT = """
stop, sent = threading.Event(), []
def count():
    while len(sent) < 5000 and not stop.wait(0.02):
        sent.append(str(len(sent)))
        node.shout("ALL", sent[-1])
        node.shout("ALL", sent[-1], mode="reliable")
counter = threading.Thread(target=count, daemon=True)
counter.start()
def seen(kind):
    return [event for event in events if type(event).__name__ == kind]
"""


def wait_for_way(nodes, subnet):
    for node in nodes:
        node.wait(f"[peer for peer in node.peers if {subnet!r} in peer.address and peer.link == 'direct']")


@pytest.mark.parametrize("security", SECURITIES)
def test_messages_and_a_file_survive_a_cable_that_comes_and_falls_silent(network, tmp_path, security):
    computers = network.computers("AB")
    for number, computer in enumerate(computers, 1):
        computer.configure(1, "ipv6/conf/default/disable_ipv6")
        network.lab.connect(computer, "wlan0", "air", f"10.9.0.{number}").slow_down(8)
    network.secure(security)
    a, b = nodes = network.start_nodes()
    meet(a, b)
    (film := tmp_path / "film").write_bytes(os.urandom(12_000_000))
    for node in nodes:
        node.ask(COUNT)
    b.ask(f"inbox = node.files.receive({str(tmp_path / 'inbox')!r}, accept='always')")
    a.ask(f"transfer = node.files.send('B', {str(film)!r})")
    a.wait("transfer.progress.percent > 0")

    network.lan(*computers)[0].slow_down(8)
    wait_for_way(nodes, "10.1.0.")
    for node in nodes:
        numbers = node.ask("[int(event.text) for event in seen('Shout')]")
        assert numbers == list(range(len(numbers)))

    network.lab.drop("ip saddr 10.1.0.0/24")
    computers[0].cables[0].slow_down(200)
    wait_for_way(nodes, "10.9.0.")
    a.wait("transfer.wait(0)")
    assert (tmp_path / "inbox" / "film").read_bytes() == film.read_bytes()
    for sender, receiver in (nodes, nodes[::-1]):
        sender.ask("stop.set(); counter.join()")
        receiver.wait(f"[event.text for event in seen('ReliableShout')] == {sender.ask('sent')}")
        assert not receiver.ask("seen('Exit')")


def test_a_pair_takes_only_a_cable_that_the_rules_of_both_allow(network):
    computers = network.computers("AB")
    for number, computer in enumerate(computers, 1):
        computer.configure(1, "ipv6/conf/default/disable_ipv6")
        network.lab.connect(computer, "wlan0", "air", f"10.9.0.{number}")
    secured = "certificate=zyre.new_certificate(), access=zyre.Access('*', {})"
    nodes = computers[0].node(secured.format("deny=['10.1.0.0/24']")), computers[1].node(secured.format(""))
    meet(*nodes)
    for node in nodes:
        node.ask(COUNT)
    network.lan(*computers)
    nodes[0].wait("len(seen('Shout')) > 200")
    wait_for_way(nodes, "10.9.0.")
    network.lan(*computers)
    wait_for_way(nodes, "10.2.0.")
    assert not any(node.ask("seen('Gap') + seen('Exit')") for node in nodes)
