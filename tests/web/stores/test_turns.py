"""Turns and people of several gateways, on a network that delays and loses messages."""

import json
import random
from collections import deque
from itertools import permutations

import pytest

from zyre.identity import PeerId
from zyre.web.stores.gateway_machine import GatewayMachine
from zyre.web.stores.people import Person

IDS = [PeerId(digit * 32) for digit in "ABC"]


class Gateways:
    """State machines with a queue between each two of them."""

    def __init__(self):
        self.now = 0.0
        self.machines = {peer: GatewayMachine(peer, -10.0) for peer in IDS}
        self.queues = {pair: deque() for pair in permutations(IDS, 2)}
        self.sent = 0
        for one, other in self.queues:
            self.machines[one].peer_entered(other, "gateway", (), self.now)
        self.settle()

    def collect(self):
        for sender, machine in self.machines.items():
            if machine.next_timeout <= self.now:
                machine.handle_timeout(self.now)
            for receiver, frames in machine.outbox:
                self.queues[sender, receiver].append(frames)
            self.sent += len(machine.outbox)
            machine.outbox.clear()
        return [pair for pair, queue in self.queues.items() if queue]

    def deliver(self, pair):
        self.machines[pair[1]].receive(pair[0], self.queues[pair].popleft(), self.now)

    def settle(self, seconds=0.1):
        self.now += seconds
        while pairs := self.collect():
            self.deliver(pairs[0])

    def begin(self, peer):
        return self.machines[peer].turns.begin("GAME", self.now, lambda: None)


@pytest.mark.parametrize("seed", range(30))
def test_each_turn_knows_the_one_before_and_all_gateways_get_turns(seed):
    chance, net = random.Random(seed), Gateways()
    wanted = dict.fromkeys(IDS, 20)
    known = dict.fromkeys(IDS, 0)
    turns = 0
    for _ in range(50_000):
        net.now += 0.01
        pairs, peer = net.collect(), chance.choice(IDS)
        if pairs and chance.random() < 0.6:
            pair = chance.choice(pairs)
            net.queues[pair].popleft() if chance.random() < 0.05 else net.deliver(pair)
        elif wanted[peer] and (marks := net.begin(peer)) is not None:
            assert max(known[peer], *(time for _, time in marks)) == turns
            known[peer] = turns = turns + 1
            wanted[peer] -= 1
            net.machines[peer].turns.end("GAME", (1, turns))
        if turns == 60:
            break
    assert turns == 60


def test_a_gateway_keeps_its_turn_without_messages_and_does_not_wait_for_dead_ones():
    net, (first, second, third) = Gateways(), IDS
    assert net.begin(first) is None
    net.settle()
    sent = net.sent
    for _ in range(3):
        assert net.begin(first) is not None
        net.machines[first].turns.end("GAME", (1, 1))
        net.settle()
    assert net.sent == sent
    for dead in (first, third):
        assert net.begin(second) is None
        net.machines[second].peer_exited(dead, net.now)
    assert net.begin(second) == []


def test_a_new_gateway_waits_until_the_others_could_have_answered():
    machine = GatewayMachine(IDS[0], 100.0)
    assert [machine.turns.begin("GAME", now, lambda: None) for now in (100.0, 101.0)] == [None, []]
    for now, expected in ((102.0, None), (110.0, [])):
        machine.peer_entered(IDS[1], "perhaps a gateway", (), now)
        assert machine.turns.begin("GAME", now + 0.9, lambda: None) == expected


def test_the_guests_of_a_dead_gateway_are_away_until_they_return_or_are_forgotten():
    net, (first, second, third) = Gateways(), IDS
    people = net.machines[second].people
    for uuid, color in (("mia", 0), ("tom", 1)):
        net.machines[first].people.put(uuid, Person(uuid, color, 5.0, ("GAME",), shown='{"x":1}'), net.now)
    net.settle()
    assert people.present == net.machines[first].people.present
    assert [people.free_color(*wish) for wish in (("new", -1), ("new", 1), ("new", 7), ("tom", 1))] == [2, 2, 7, 1]
    net.machines[second].peer_exited(first, net.now)
    net.machines[third].people.put("mia", Person("mia", 0, 5.0), net.now)
    net.settle()
    assert {uuid: person.away for uuid, person in people.present.items()} == {"mia": False, "tom": True}
    net.settle(11)
    assert list(people.present) == ["mia"]


def test_lost_changes_of_people_are_repaired():
    net, (first, second, _) = Gateways(), IDS
    net.machines[first].people.put("mia", Person("Mia", 0, 5.0), net.now)
    net.settle()
    net.machines[first].people.put("mia", None, net.now)
    net.now += 1
    net.collect()
    net.queues[first, second].clear()
    net.machines[second].messages_lost(first, net.now)
    net.settle()
    assert net.machines[second].people.present == {}


@pytest.mark.parametrize("shown", ['1],["other","is",{}', "[1]", '{"x": NaN}', 5])
def test_the_fields_from_a_defective_gateway_never_reach_pages(shown):
    machine = GatewayMachine(IDS[0], 0.0)
    record = {"kind": "people", "whole": True, "people": {"mia": ["Mia", 0, 1.0, [], False, shown]}}
    machine.receive(IDS[1], (json.dumps(record).encode(),), 0.0)
    assert (machine.people.present, machine.refused) == ({}, 1)
