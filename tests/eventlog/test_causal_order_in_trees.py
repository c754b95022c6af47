"""In a large group, too, a reader of an event log gets no answer before its question."""

import json
from contextlib import closing
from random import Random

import pytest

from tests.services.tree.history import Group, Log
from tests.support.slow_links import SlowLinks
from zyre.testing import Lan

pytestmark = pytest.mark.slow


class Talker(Log):
    """Each record names the last record of each writer that its own writer had read."""

    def __init__(self, node):
        super().__init__(node)
        self.name, self.heard, self.faults = node.name, {}, []

    def listen(self):
        for record in self._reading:
            if missing := {name: number for name, number in record.json().items() if self.heard.get(name, 0) < number}:
                self.faults.append(f"{self.name} has record {record.number} of {record.name} before {missing}")
            self.heard[record.name] = record.number

    def read(self):
        assert not self.faults, self.faults[0]
        return [f"{name}-{number}" for name, number in sorted(self.heard.items())]

    def say(self, padding):
        self.shared.append(json.dumps(self.heard), bytes(padding))


class Talkers(Group):
    def open(self, node):
        super().open(node)
        self.copies[node].listen()


def talk(lan, group, chance, turns):
    for _ in range(turns):
        chance.choice(list(group.copies.values())).say(chance.choice((0, 0, 40_000)))
        lan.run_for(chance.choice((0.0005, 0.003, 0.02, 0.1)))


def play(seed, fault):
    chance = Random(seed)
    # The simulator's checkers do not follow messages in pieces.
    with pytest.MonkeyPatch.context() as patch, closing(Lan(seed, checkers=())) as lan:
        SlowLinks(patch, 20_000_000)  # otherwise, the messages of one sender would arrive at the same moment
        group = Talkers(lan, Talker)
        for _ in range(9):
            group.start()
        lan.run_for(6)
        assert all(copy.shared._replica.routes.is_tree for copy in group.copies.values())
        talk(lan, group, chance, 30)
        if fault == "newcomers":
            for _ in range(3):
                group.start()
                talk(lan, group, chance, 20)
        elif fault == "partition":
            lan.partition(chance.sample(group.nodes, 4))
            for _ in range(chance.choice((1, 15))):
                talk(lan, group, chance, 5)
                lan.run_for(1)
            lan.heal()
        elif fault == "crash":
            group.kill(min(group.nodes, key=lambda node: node.uuid))
        for _ in range(12):
            talk(lan, group, chance, 10)
            lan.run_for(0.2)
        group.wait(lambda: len({tuple(copy.read()) for copy in group.copies.values()}) == 1, 60)
        assert all(copy.heard for copy in group.copies.values())


@pytest.mark.parametrize(
    ("seed", "fault"),
    [(2, "none"), (2, "newcomers"), (0, "crash"), (1, "crash"), *((seed, "partition") for seed in (1, 4, 9, 11))],
)
def test_no_answer_comes_before_its_question(seed, fault):
    play(seed, fault)
