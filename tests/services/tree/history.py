"""Random histories of shared data in a large group: ``python -m tests.services.tree.history FIRST END``.

With a low ``Limits.mesh``, nine nodes form a tree. Each change is a word that its writer has numbered. The simulator's
checkers watch the nodes, and `History.check` the words.
"""

import sys
from importlib.util import find_spec
from random import Random

from zyre import Limits, NodeConfig
from zyre.sim.checks.checkers import check_agreement
from zyre.testing import simulated


class State:
    """Each word is a key, and counted. Another key of each writer is replaced by the next one."""

    def __init__(self, node):
        self.shared, self.last = node.state("ALL"), None

    def write(self, word):
        with self.shared.batch():
            self.shared[word] = self.shared.map("latest")[word] = 1
            self.shared.counter("words").add(1)
            if self.last is not None:
                del self.shared.map("latest")[self.last]
        self.last = word

    def read(self):
        words = sorted(self.shared)
        assert self.shared.counter("words").value == len(words)
        assert sorted(self.shared.map("latest")) == sorted({word[:3]: word for word in words}.values())
        return words


class Log:
    def __init__(self, node, **options):
        self.shared, self.words = node.eventlog("ALL", **options), []
        self.write, self._reading = self.shared.append, self.shared.read()

    def read(self):
        self.words += [record.text for record in self._reading.at_hand()]
        return sorted(self.words, key=lambda word: word[:3])


class Agreed(Log):
    def __init__(self, node):
        super().__init__(node, order="agreed", size=3 * (node.name < "n03"))

    def read(self):
        super().read()
        return list(self.words)


class Document:
    def __init__(self, node):
        self.shared = node.document("notes")

    def write(self, word):
        self.shared["text"].insert(len(self.shared["text"]), f"{word} ")

    def read(self):
        return str(self.shared["text"]).split()


class Timeline:
    """Each writer has a timeline, with the number of its words as the position."""

    def __init__(self, node):
        self.shared = {name: node.timeline(name) for name in (f"n{number:02}" for number in range(45))}

    def write(self, word):
        self.shared[word[:3]].pause(int(word[4:]) + 1)

    def read(self):
        return [f"{name}-{number:02}" for name, one in self.shared.items() for number in range(int(one.position))]


KINDS = (State, Log, Agreed, Document if find_spec("pycrdt") else State, Timeline)


class Group:
    """Nodes that share one kind of data."""

    def __init__(self, lan, kind, mesh=2):
        self.lan, self.kind, self.config = lan, kind, NodeConfig(limits=Limits(mesh=mesh))
        self.nodes, self.copies, self.written = [], {}, {}

    def start(self, uses=True, **options):
        number = len(self.written)
        has_vote = self.kind is Agreed and number < 3
        node = self.lan.node(f"n{number:02}", groups=["ALL"], config=self.config, store=has_vote, **options)
        self.nodes.append(node)
        self.written[node] = []
        if uses:
            self.lan.spawn(self.open, node)
        return node

    def open(self, node):
        copy = self.kind(node)
        first = copy.read()
        self.copies[node] = copy
        return first

    def write(self, node):
        self.written[node].append(f"{node.name}-{len(self.written[node]):02}")
        self.copies[node].write(self.written[node][-1])

    def kill(self, node):
        self.nodes.remove(node)
        self.copies.pop(node, None)
        self.lan.kill(node)

    def wait(self, condition, within):
        for _ in range(round(within / 0.25)):
            if condition():
                return
            self.lan.run_for(0.25)
        assert condition(), {node.name: " ".join(copy.read()) for node, copy in self.copies.items()}

    def agrees(self):
        first, *others = (copy.read() for copy in self.copies.values())
        is_whole = all(word in first for node in self.copies for word in self.written[node])
        return is_whole and all(words == first for words in others)


class History(Group):
    def __init__(self, lan):
        self.chance = Random(f"tree {lan.seed}")
        super().__init__(lan, KINDS[lan.seed % len(KINDS)], self.chance.choice((2, 2, 4)))
        self.seen, self.paused = {}, set()

    def play(self):
        for _ in range(7):
            self.start()
        idle = self.start(uses=False)
        self.wait(lambda: len(self.copies) == 7, 15)
        self.write(self.nodes[0])
        self.wait(self.agrees, 10)
        faults = [self.cut, self.crash, self.start, self.chance.choice((self.pause, self.break_links, self.reset))]
        for fault in self.chance.sample(faults, len(faults)):
            self.talk(0.001)
            fault()
            self.talk(self.chance.choice((0.01, 0.3, 0.3, 2.0)))
        self.talk(self.chance.choice((0.1, 0.1, 3.0, 13.0)))
        self.lan.heal()
        self.paused.clear()
        self.wait(self.have_met, 60)
        self.wait(lambda: {*self.copies, idle} == {*self.nodes} and self.agrees(), 30)
        self.talk(0.0)
        self.wait(self.agrees, 20)
        self.check()
        self.wait(self.have_met, 60)
        check_agreement(self.lan.world)

    def have_met(self):
        present = {node.uuid for node in self.nodes}
        return all({node.uuid, *(peer.uuid for peer in node.peers)} == present for node in self.nodes)

    def talk(self, seconds):
        for node in self.chance.sample([node for node in self.copies if node not in self.paused], 2):
            self.write(node)
            self.lan.run_for(seconds / 2)
        self.check()

    def check(self):
        """No copy loses a word, or has those of a writer twice, with a gap or out of order."""
        for node, copy in self.copies.items():
            if node not in self.paused:
                before, self.seen[node] = self.seen.get(node, ()), (words := copy.read())
                assert {*before} <= {*words}
                for writer, written in self.written.items():
                    found = [word for word in words if word.startswith(writer.name)]
                    assert found == written[: len(found)]
        if self.kind is Agreed:
            longest = max(self.seen.values(), key=len)
            assert all(words == longest[: len(words)] for words in self.seen.values())

    def victim(self):
        """Often the root of the tree."""
        users = list(self.copies)
        return self.chance.choice([*users, *[min(users, key=lambda node: node.uuid)] * 3])

    def cut(self):
        self.lan.partition(self.chance.sample(self.nodes, self.chance.choice((1, 2, 4))))

    def crash(self):
        self.kill(self.victim())

    def pause(self):
        self.paused.add(node := self.victim())
        self.lan.stall(node, 60)

    def break_links(self):
        node = self.victim()
        self.lan.one_way(node, self.chance.sample([other for other in self.nodes if other is not node], 3))

    def reset(self):
        node = self.victim()
        for other in self.nodes:
            if other is not node:
                self.lan.reset(node, other)


def play(seed):
    with simulated(seed) as lan:
        History(lan).play()


if __name__ == "__main__":
    for number in range(int(sys.argv[1]), int(sys.argv[2])):
        print(number, flush=True)
        play(number)
