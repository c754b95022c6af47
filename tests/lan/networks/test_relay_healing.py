"""Relayed links survive the death of their relay, and give way to a direct path."""

import filecmp
import os

import pytest

from tests.lan.networks.remote_node import meet, wait_until

pytestmark = pytest.mark.lan
slow, full = pytest.mark.slow, pytest.mark.full

COUNT = """
def count():
    global sent
    while not done.wait(0.002):
        node.whisper({peer!r}, str(sent), mode={mode!r})
        sent += 1
sent, done = 0, threading.Event()
counter = threading.Thread(target=count, daemon=True)
counter.start()
"""
EXITS = "{event.name: event.reason for event in events if isinstance(event, zyre.Exit)}"


def start_counting(one, other, mode):
    for sender, receiver in ((one, other), (other, one)):
        sender.ask(COUNT.format(peer=receiver.name, mode=mode))
    wait_for_more(one, other)


def wait_for_more(*nodes):
    for node in nodes:
        node.wait(f"len(events) > {node.ask('len(events)') + 100}")


def check_counts(one, other):
    wait_for_more(one, other)
    for sender, receiver in ((one, other), (other, one)):
        sender.ask("done.set(); counter.join()")
        expected = list(map(str, range(sender.ask("sent"))))
        receiver.wait(f"any(getattr(event, 'text', '') == {expected[-1]!r} for event in events)")
        assert receiver.whispers == expected
        assert sender.name not in receiver.ask(EXITS)


def relay_between(one, other, *candidates):
    name = one.wait(f"getattr(node.peers.get(node.peers[{other.name!r}].relay), 'name', None)")
    return next(node for node in candidates if node.name == name)


def cut_power(node):
    for cable in node.computer.cables:
        cable.pull()


@pytest.mark.parametrize(
    ("security", "end"),
    [
        pytest.param("secret", lambda node: node.kill(), marks=slow, id="killed"),
        pytest.param("members", lambda node: node.stop(), marks=full, id="stopped"),
        pytest.param("open", cut_power, marks=full, id="without power"),
    ],
)
def test_a_second_relay_and_then_a_direct_path_take_over(network, security, end):
    a, b, c, d = network.build("diamond", security).start_nodes()
    meet(a, b, c, d)
    first = relay_between(a, d, b, c)
    assert d.ask("node.peers['A'].link") == "relayed"
    start_counting(a, d, "reliable")
    end(first)
    wait_until(lambda: relay_between(a, d, b, c) is not first, "the second relay")
    wait_for_more(a, d)
    network.lan(a.computer, d.computer)
    for node in (a, d):
        node.wait("not any(peer.relay for peer in node.peers)")
    b.kill()
    c.kill()
    check_counts(a, d)


@full
@pytest.mark.parametrize("security", ["open", "secret"])
@pytest.mark.parametrize("layout", ["isolated", "chain", "nat"])
def test_leaving_a_relay_loses_no_ordinary_message(network, layout, security):
    a, b, c = network.build(layout, security).start_nodes()
    meet(a, b, c)
    start_counting(a, c, "best_effort")
    if layout == "isolated":
        network.reunite()
    elif layout == "chain":
        network.route(b.computer, a.computer, c.computer)
    a.wait("node.peers['C'].link == 'direct'")
    c.wait("node.peers['A'].link == 'direct'")
    b.kill()
    check_counts(a, c)


@full
def test_a_relay_takes_over_from_a_direct_path(network):
    a, b, c = network.build("lan").start_nodes()
    meet(a, b, c)
    start_counting(a, c, "reliable")
    network.separate(a.computer, c.computer)
    a.wait("node.peers['C'].link == 'relayed'")
    check_counts(a, c)


@pytest.mark.full
@pytest.mark.parametrize(
    ("layout", "security"), [pytest.param("diamond", "open", marks=slow), pytest.param("chain", "secret", marks=full)]
)
def test_a_file_arrives_although_its_relay_is_killed(network, tmp_path, layout, security):
    film = tmp_path / "film"
    film.write_bytes(os.urandom(24 << 20))
    sender, *relays, receiver = network.build(layout, security).start_nodes()
    meet(sender, *relays, receiver)
    sender.computer.cables[0].slow_down(80)
    relay = relay_between(sender, receiver, *relays)
    receiver.ask(f"inbox = node.files.receive({str(tmp_path / 'inbox')!r}, accept='always')")
    sender.ask(f"transfer = node.files.send({receiver.name!r}, {str(film)!r})")
    sender.wait("transfer.progress.percent > 10")
    relay.kill()
    if relays == [relay]:
        relay.computer.node()
    sender.wait("transfer.wait(0)")
    assert sender.ask("transfer.results") == {receiver.name: "done"}
    assert filecmp.cmp(film, tmp_path / "inbox" / "film", shallow=False)


@full
@pytest.mark.parametrize(("layout", "reason"), [("line", "crashed"), ("nat-alone", "unreachable")])
def test_the_end_of_a_far_node_is_told_with_its_reason_and_after_its_last_message(network, layout, reason):
    first, *_, last = nodes = network.build(layout, "secret").start_nodes()
    meet(*nodes)
    for name in "vwxyz":
        brief = last.computer.node(name=name)
        brief.ask("node.wait_for('A', timeout=60); node.whisper('A', node.name); node.stop()")
        brief.kill()
        assert first.wait(f"{EXITS}.get({name!r})") == "left"
    assert first.whispers == list("vwxyz")
    last.kill()
    assert first.wait(f"{EXITS}.get({last.name!r})") == reason


@full
@pytest.mark.parametrize("security", ["open", "secret", "members"])
def test_two_hidden_nodes_with_one_address_meet_through_the_node_that_both_join(network, security):
    c, x, a, y, d = network.computers("CxAyD")
    network.lan(x, a, y)
    for router, inner in ((x, c), (y, d)):
        network.nat(router, inner)
        inner.environment["ZYRE_JOIN"] = a.address
    network.secure(security)
    one, middle, other = network.start_nodes()
    meet(one, middle, other)
    assert relay_between(one, other, middle)
    start_counting(one, other, "reliable")
    check_counts(one, other)
    assert not middle.ask(EXITS)


@full
def test_a_new_secret_loses_no_message_on_a_relayed_link(network):
    old, new = "the secret of this network", "the next secret of this network"
    a, _, c = nodes = network.build("chain").start_nodes(f"secret={[old, new]!r}")
    meet(*nodes)
    start_counting(a, c, "best_effort")
    for secrets in ([new, old], [new]):
        for node in nodes:
            node.ask(f"node.set_secret({secrets!r})")
            wait_for_more(a, c)
    check_counts(a, c)


@full
def test_journals_of_relay_and_ends_can_be_replayed(network, tmp_path):
    network.build("nat-twice")
    nodes = [network[name].node(f"journal={str(tmp_path / name)!r}, journal_limit=100_000") for name in "CABD"]
    meet(*nodes)
    start_counting(nodes[0], nodes[-1], "reliable")
    nodes[0].wait("node.peers['B'].relay is None")
    check_counts(nodes[0], nodes[-1])
    for node in nodes:
        node.stop()
        replay = node.computer.start("zyre", "replay", str(tmp_path / node.name))
        replay.communicate()
        assert replay.returncode == 0


@full
@pytest.mark.parametrize("security", ["open", "members"])
def test_a_hidden_node_finds_its_peer_after_a_cut_although_the_joined_node_is_gone(network, security):
    a, b, router, c = network.computers("ABxC")
    *_, uplink = network.lan(a, b, router)
    network.nat(router, c)
    c.environment["ZYRE_JOIN"] = a.address
    network.secure(security)
    joined, other, hidden = network.start_nodes()
    meet(joined, other, hidden)
    hidden.wait("node.peers['B'].relay is None")
    uplink.pull()
    hidden.wait("not node.peers")
    joined.stop()
    uplink.plug_in()
    meet(other, hidden)
