"""A pair that leaves its relay for a direct path loses no message, in virtual time."""

import pytest

from zyre import Node
from zyre.events import Gap, Whisper
from zyre.sim import World, all_checkers
from zyre.sim.conditions import Conditions, LongTail

STEP = 0.004


class Pair:
    """Two nodes that have talked through a relay, and have just come into range."""

    def __init__(self, seed):
        self.world = world = World(seed, Conditions(LongTail(0.003)), checkers=all_checkers(), trace=False)
        a, self.relay, c = (world.node(name, start=False) for name in "abc")
        self.other, self.sent = {a: c, c: a}, {a: 0, c: 0}
        world.out_of_range([a.box], [c.box])
        for node in world.nodes:
            node.start()
        world.run_until(lambda: all(len(node.peers) == 2 for node in world.nodes), 15.0)
        self.talk_for(0.5)
        world.in_range([a.box], [c.box])

    def talk(self, pause):
        for sender, receiver in self.other.items():
            if not sender.host.stalled:
                sender.whisper(receiver.uuid, str(self.sent[sender]))
                self.sent[sender] += 1
        self.world.run_for(pause)

    def talk_for(self, seconds):
        for _ in range(round(seconds * 20)):
            self.talk(0.05)

    def talk_until(self, condition):
        deadline = self.world.now() + 15.0
        while not (result := condition()):
            assert self.world.now() < deadline
            self.talk(STEP)
        return result

    def direct_ends(self):
        return [node for node, other in self.other.items() if node.peers[other.name].relay is None]

    def moving_ends(self):
        return [node for node, other in self.other.items() if node.machine.directory.by_id[other.uuid].on_hold]

    def check(self):
        self.world.run_for(2.0)
        for sender, receiver in self.other.items():
            events = [event for event in receiver.events if type(event) in (Whisper, Gap)]
            assert [getattr(event, "text", event) for event in events] == list(map(str, range(self.sent[sender])))


@pytest.mark.parametrize("seed", [68, 86, 104])
def test_the_second_end_follows_at_once(seed):
    """Regression test: an end that was trying the path once more ignored the move, and lost its circuit later."""
    pair = Pair(seed)
    pair.talk_until(pair.direct_ends)
    pair.talk_for(0.5)
    assert len(pair.direct_ends()) == 2
    pair.check()


@pytest.mark.parametrize("seed", [0, 3, 4])
def test_the_circuit_outlasts_a_pause_during_the_move(seed):
    """Regression test: the first end closed the circuit on which the second asked what had arrived."""
    pair = Pair(seed)
    pair.talk_until(pair.moving_ends)[0].stall(7.0)
    pair.talk_for(9.0)
    assert len(pair.direct_ends()) == 2
    pair.check()


@pytest.mark.full
def test_many_moves_lose_nothing():
    for seed in range(200):
        test_the_second_end_follows_at_once(seed)


def test_the_relay_is_free_soon_after_both_ends_have_left():
    pair = Pair(0)
    pair.talk_until(lambda: len(pair.direct_ends()) == 2)
    pair.world.run_until(lambda: not pair.relay.machine.circuits.relayed_pairs(), 7.0)
    pair.check()


@pytest.mark.parametrize(("seed", "delay"), [(8, 0.0), (8, 0.005), (11, 0.01), (11, 0.04), (23, 0.0), (36, 0.003)])
def test_a_stop_during_the_move_loses_no_message(seed, delay):
    """Regression test: the last messages were lost on the old circuit, or on a connection that was not open yet."""
    pair = Pair(seed)
    sender = pair.talk_until(pair.moving_ends)[0]
    pair.world.run_for(delay)
    sender.whisper(pair.other[sender].uuid, str(pair.sent[sender]))
    Node.on_host(sender.host, sender.host.profile.config).stop()  # ``sender.stop()`` would not wait
    pair.world.run_for(2.0)
    arrived = [event.text for event in pair.other[sender].events if type(event) is Whisper]
    assert arrived == list(map(str, range(pair.sent[sender] + 1)))
