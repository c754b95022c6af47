"""The virtual network for tests of services."""

import pytest

from zyre.core.timers import NEVER
from zyre.services.machine import ServiceMachine
from zyre.services.runner import Runner
from zyre.services.testing import Network
from zyre.wire.services import STATE


class Store(ServiceMachine):
    """Keys and values on all nodes. The longest value wins."""

    service = STATE

    def __init__(self):
        super().__init__()
        self.content = {}
        self.peers = set()

    def put(self, key, value):
        self.content[key] = value
        for peer in sorted(self.peers):
            self.send(peer, key, value)

    def peer_entered(self, peer, name, groups, now):
        self.peers.add(peer)
        self.messages_lost(peer, now)

    def peer_exited(self, peer, now):
        self.peers.remove(peer)

    def messages_lost(self, peer, now):
        for key, value in self.content.items():
            self.send(peer, key, value)

    def receive(self, peer, frames, now):
        key, value = frames
        if (len(value), value) > (len(self.content.get(key, b"")), self.content.get(key, b"")):
            self.content[key] = value


class Witness(ServiceMachine):
    """Notes all calls."""

    service = STATE

    def __init__(self):
        super().__init__()
        self.calls = []
        self.names = {}
        self.due = NEVER

    @property
    def next_timeout(self):
        return self.due

    def handle_timeout(self, now):
        self.calls.append(("timeout", now - self.due))
        self.due = NEVER

    def note(self, kind, peer, *details):
        self.calls.append((kind, self.names[peer], *details))

    def peer_entered(self, peer, name, groups, now):
        self.names[peer] = name
        self.note("entered", peer, *sorted(groups))

    def peer_exited(self, peer, now):
        self.note("exited", peer)

    def peer_fell_silent(self, peer, now):
        self.note("silent", peer)

    def peer_joined(self, peer, group, now):
        self.note("joined", peer, group)

    def peer_left(self, peer, group, now):
        self.note("left", peer, group)

    def receive(self, peer, frames, now):
        self.note("message", peer, *map(bytes, frames))

    def messages_lost(self, peer, now):
        self.note("lost", peer)

    def take_calls(self):
        calls, self.calls = self.calls, []
        return calls


def pair(**options):
    """Two members that know each other."""
    network = Network(**options)
    one, other = network.add(Witness(), "one"), network.add(Witness(), "other")
    network.run_for(1)
    assert one.service.take_calls() == [("entered", "other")]
    assert other.service.take_calls() == [("entered", "one")]
    return network, one, other


def whisper(one, other, *contents):
    for content in contents:
        one.service.send(other.peer, content)


# -- a service that is tested with it ----------------------------------------------------------------------------------


def history(seed, make=Store):
    """Members write, while the network and their computers fail in all ways. At the end, all have the same content."""
    network = Network(seed, loss=0.1 * (seed % 2))
    choose = network.random.choice
    for _ in range(3):
        network.add(make())
    for step in range(1, 31):
        member = choose(network.members)
        other = choose([other for other in network.members if other is not member])
        match network.random.randrange(10):
            case 0:
                network.cut(member, other, unnoticed=choose((0, 5)))
            case 1:
                network.heal()
            case 2:
                network.reset(member, other)
            case 3 if not member.is_asleep:
                network.pause(member, choose((1, 20)))
            case 4:
                again = network.restart(member, make(), same_identity=choose((True, False)))
                again.service.content.update(member.service.content)
            case 5:
                network.stop(network.add(make(), late=choose((0, 0.1))))
            case _:
                member.service.put(b"%d" % choose(range(5)), b"x" * step)
        network.run_for(choose((0, 0.001, 0.1, 3)))
    network.loss = 0.0
    network.heal()
    network.run_for(30)
    contents = [member.service.content for member in network.members]
    assert all(content == contents[0] for content in contents), seed
    return contents[0]


def histories(make=Store):
    for seed in range(100):
        history(seed, make)


def test_a_service_without_timers_has_equal_content_everywhere():
    histories()


def test_a_greeting_that_is_later_than_that_of_the_next_process_is_ignored():
    """The next process of that node then counted as gone."""
    history(157)


@pytest.mark.parametrize("method", ["peer_entered", "messages_lost"])
def test_a_service_that_ignores_a_call_is_found(method):
    class Defective(Store):
        pass

    setattr(Defective, method, lambda self, peer, *details: self.peers.add(peer))
    with pytest.raises(AssertionError):
        histories(Defective)


def test_a_seed_repeats_a_history():
    assert history(3) == history(3)
    assert history(3) != history(4)


# -- members -----------------------------------------------------------------------------------------------------------


def test_a_service_hears_the_same_on_real_and_on_virtual_nodes(lan):
    """Both hear of a peer before its first message, and of its last message before its exit."""
    witness, sender = Witness(), Witness()
    watching, node = lan.node("watching"), lan.node("node", groups=["A", "B"])
    Runner(watching._host, witness)
    runner = Runner(node._host, sender)
    lan.run_for(3)
    with runner.use():
        sender.send(watching.uuid, b"first")
    node.join("C")
    node.leave("A")
    with runner.use():
        sender.send(watching.uuid, b"last")
    node.stop()
    lan.run_for(3)

    network = Network()
    virtual, member = network.add(Witness(), "watching"), network.add(Witness(), "node", ["A", "B"])
    network.run_for(3)
    whisper(member, virtual, b"first")
    network.join(member, "C")
    network.leave(member, "A")
    whisper(member, virtual, b"last")
    network.stop(member)
    network.run_for(3)
    assert virtual.service.calls == witness.calls
    assert witness.calls == [
        ("entered", "node", "A", "B"),
        ("message", "node", b"first"),
        ("joined", "node", "C"),
        ("left", "node", "A"),
        ("message", "node", b"last"),
        ("exited", "node"),
    ]


@pytest.mark.parametrize("same_identity", [True, False])
def test_a_restarted_node_is_a_new_peer(same_identity):
    network, one, other = pair()
    again = network.restart(other, Witness(), same_identity=same_identity)
    assert (again.peer == other.peer) is same_identity
    assert (again.name, other.is_running, network.members) == ("other", False, [one, again])
    network.run_for(0)
    assert one.service.calls == [], "a crash is not noticed at once"
    network.run_for(1)
    calls = [("exited", "other"), ("entered", "other")]
    assert sorted(one.service.calls) == sorted(calls)
    if same_identity:
        assert one.service.calls == calls
    assert other.service.calls == []


def test_a_late_service_misses_the_first_messages():
    network = Network()
    one = network.add(Store())
    one.service.put(b"a", b"1")
    late = network.add(Witness(), late=2)
    network.run_for(1)
    assert late.peer in one.service.peers
    one.service.put(b"b", b"2")
    network.run_for(2)
    one.service.put(b"c", b"3")
    network.run_for(1)
    assert late.service.calls == [("entered", one.name), ("message", one.name, b"c", b"3")]


def test_a_service_can_be_created_with_its_identity_and_clock():
    made = []
    member = Network().add(lambda member: made.append((member.peer, member.now())) or Witness())
    assert made == [(member.peer, member.now())]


# -- faults ------------------------------------------------------------------------------------------------------------


def test_messages_keep_their_order_and_losses_are_told_to_both():
    network, one, other = pair(loss=0.2)
    numbers = [b"%d" % number for number in range(100)]
    whisper(one, other, *numbers)
    network.run_for(0.02)
    arrived = [details[0] for kind, _, *details in other.service.calls if kind == "message"]
    assert 60 < len(arrived) < 95
    assert arrived == sorted(arrived, key=int)
    assert (network.messages, network.bytes) == (100, 190)
    network.run_for(1)
    assert one.service.calls == [("lost", "other")]
    assert other.service.calls.count(("lost", "one")) == 1


def test_a_cut_is_noticed_by_both_and_loses_messages():
    network, one, other = pair()
    whisper(one, other, b"lost")
    network.join(one, "LOST")
    network.cut(one, other)
    late = network.add(Witness(), "late")
    network.cut([one], [late])
    network.run_for(1)
    assert one.service.take_calls() == [("exited", "other")]
    assert other.service.take_calls() == [("exited", "one"), ("entered", "late")]
    network.heal()
    network.run_for(1)
    assert sorted(one.service.take_calls()) == [("entered", "late"), ("entered", "other")]
    assert other.service.take_calls() == [("entered", "one", "LOST")]


def test_a_cut_that_nobody_notices_for_a_while():
    network, one, other = pair()
    whisper(one, other, b"on its way")
    network.join(one, "A")
    network.cut(one, other, unnoticed=10)
    network.leave(one, "A")
    whisper(one, other, b"lost")
    network.run_for(5)
    assert other.service.calls == []
    network.heal()
    network.run_for(20)
    assert (one.service.take_calls(), other.service.take_calls()) == ([("lost", "other")], [("lost", "one")])
    network.cut(one, other, unnoticed=10)
    network.run_for(20)
    assert (one.service.take_calls(), other.service.take_calls()) == ([("silent", "other")], [("silent", "one")])


def test_a_broken_connection_is_told_at_once():
    network, one, other = pair()
    whisper(one, other, b"lost")
    network.reset(one, other)
    whisper(one, other, b"next")
    network.run_for(0.05)
    assert one.service.calls == [("lost", "other")]
    assert other.service.calls == [("lost", "one"), ("message", "one", b"next")]


def test_a_computer_sleeps():
    network, one, other = pair()
    network.pause(one, 5)
    with pytest.raises(ValueError, match="sleeps already"):
        network.pause(one, 5)
    one.service.due = one.now() + 1
    whisper(other, one, b"hello")
    network.run_for(4)
    assert one.service.take_calls() == []
    network.run_for(2)
    (kind, late), message = sorted(one.service.take_calls(), reverse=True)
    assert (kind, round(late), message) == ("timeout", 4, ("message", "other", b"hello"))
    assert not one.is_asleep
    network.pause(one, 10)
    network.run_for(11)
    assert one.service.calls == other.service.calls == []
    network.pause(one, 50)
    network.run_for(9.9)
    assert (one.is_asleep, other.service.calls) == (True, [])
    network.run_for(50)
    assert one.service.calls == [("lost", "other")]
    assert other.service.calls == [("silent", "one"), ("entered", "one")]


# -- time --------------------------------------------------------------------------------------------------------------


def test_clocks_differ_and_drift():
    network, one, other = pair(drift=1e-3)
    before = one.now(), other.now()
    assert abs(before[0] - before[1]) > 1
    one.service.due = one.now() + 100
    network.run_for(100.2)
    ((_, late),) = one.service.calls
    assert 0 <= late < 1e-4
    elapsed = one.now() - before[0], other.now() - before[1]
    assert elapsed == pytest.approx((100.2, 100.2), abs=0.11)
    assert elapsed[0] != pytest.approx(elapsed[1], abs=1e-4)
    one.set_clock(7.0, speed=2.0)
    network.run_for(10)
    assert one.now() == pytest.approx(27)


def test_a_service_that_never_waits_is_reported():
    """A program with it would use a whole processor."""
    network, one, _ = pair()
    one.service.handle_timeout = lambda now: None
    one.service.due = 0.0
    with pytest.raises(RuntimeError, match="one would keep its processor busy"):
        network.run_for(1)


def test_calls_after_the_service_and_calls_of_the_test():
    network, one, other = pair()
    times, seen = [], []
    other.after = times.append
    network.on_message = lambda sender, receiver, frames: seen.append((sender, receiver, frames))
    network.call_later(3, whisper, one, other, b"later")
    network.run_for(2)
    assert not seen
    times.clear()
    network.run_for(1)
    assert network.messages == 1, "a call at the very end is made"
    network.run_for(1)
    assert seen == [(one, other, (b"later",))]
    assert times
    assert other.service.calls == [("message", "one", b"later")]
