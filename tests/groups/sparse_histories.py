"""Random histories of leaders, locks and jobs in a group around ``Limits.mesh``, in which all run the same program.

More of them: ``python -m tests.groups.sparse_histories 100 1000``.
"""

import sys
from contextlib import closing, suppress
from random import Random

import zyre
from zyre.config import Limits, NodeConfig
from zyre.sim import Conditions, Uniform, all_checkers
from zyre.sim.checks.checkers import Checker
from zyre.testing import Lan

GROUP = "ALL"
LEASE = 3.0


class History(Checker):
    """Subclasses have the program, its rule, and the result that must follow the faults."""

    def __init__(self, seed):
        self.chance = chance = Random(f"decide {seed}")
        self.size, mesh = chance.choice(((9, 2), (10, 6), (11, 8), (12, 3), (12, 9), (19, 4)))
        self.config = NodeConfig(limits=Limits(mesh=mesh))
        weather = Conditions(Uniform(0.0005, chance.choice((0.002, 0.03))), grain=0.005)
        self.lan = Lan(seed, weather, [*all_checkers(), self])
        self.nodes, self.is_calm = [], False

    def add(self):
        box = self.lan.world.box(clock_rate=self.chance.uniform(0.98, 1.02))
        self.start(self.lan.node(f"n{len(self.lan.world.nodes)}", box=box, config=self.config))

    def start(self, node):
        self.nodes.append(node)
        self.lan.spawn(self.program, node)

    def victims(self, most):
        """Some nodes, often with the one that matters most."""
        others = self.chance.sample(self.nodes, self.chance.randint(1, max(1, most)))
        chief = [node for node in self.nodes if self.is_chief(node)][: self.chance.randint(0, 1)]
        return list(dict.fromkeys([*chief, *others]))[: len(others)]

    def grow(self):
        for _ in range(self.size - len(self.nodes)):
            self.add()

    def crash(self):
        for node in self.victims(len(self.nodes) // 3) if len(self.nodes) > 4 else ():
            self.nodes.remove(node)
            if self.chance.random() < 0.5:
                self.lan.kill(node)
            else:
                self.lan.world.power_off(self.lan.sims(node)[0].box)

    def restart(self):
        for node in self.victims(2):
            self.nodes.remove(node)
            self.start(self.lan.restart(node, same_identity=self.chance.random() < 0.5))

    def halve(self):
        self.lan.partition(self.chance.sample(self.nodes, len(self.nodes) // 2))

    def cut(self):
        self.lan.partition(self.victims(3))

    def deafen(self):
        deaf = self.victims(2)
        self.lan.one_way([node for node in self.nodes if node not in deaf], deaf)

    def pause(self):
        self.lan.stall(self.victims(1)[0], self.chance.uniform(1, 8))

    def run(self, seconds):
        for _ in range(round(2 * seconds)):
            self.lan.run_for(0.5)

    def play(self):
        with closing(self.lan):
            for _ in range(self.size - self.chance.choice((0, 2, 4))):
                self.add()
            self.run(self.chance.uniform(1, 6))
            steps = self.grow, self.crash, self.restart, self.halve, self.cut, self.deafen, self.pause, self.lan.heal
            for step in self.chance.sample(steps, 3):
                step()
                self.run(self.chance.choice((0.5, 1, 4, 4, 14)))
            self.lan.heal()
            self.grow()
            self.is_calm = True
            for _ in range(90):
                self.run(1)
                if self.is_done():
                    return
            self.fail(self.lan.world, "no result on a healed network")


class Lowest(History):
    rule = "the lowest candidate leads all, and the terms of a node never fall"

    def __init__(self, seed):
        super().__init__(seed)
        self.candidates, self.terms, self.share = set(), {}, self.chance.choice((0.4, 1))

    def program(self, node):
        node.join(GROUP)
        if self.chance.random() < self.share:
            self.contest(node)

    def contest(self, node):
        self.candidates.add(node)
        node.contest(GROUP)

    def is_chief(self, node):
        return node.leader(GROUP) == node.uuid

    def on_events(self, world, node, events):
        for event in events:
            if isinstance(event, zyre.Leader):
                if event.term < self.terms.get(node, 0):
                    self.fail(world, f"{node.name} got {event} after the term {self.terms[node]}")
                self.terms[node] = event.term
                if event.peer == node.uuid:
                    self.on_won(node, event.token)

    def on_won(self, node, token):
        pass

    def may_lead(self, candidates):
        return [min(candidates)]

    def is_done(self):
        candidates = [node.uuid for node in self.nodes if node in self.candidates]
        if not candidates:
            return self.contest(self.nodes[0])
        leaders = {node.leader(GROUP) for node in self.nodes}
        return len(leaders) == 1 and leaders.pop() in self.may_lead(candidates)


class Majority(Lowest):
    rule = "one leader at a time, with a rising token"
    token = 0

    def contest(self, node):
        self.candidates.add(node)
        node.group(GROUP).contest(size=self.size, lease=LEASE)

    def on_won(self, node, token):
        chiefs = [other.name for other in self.nodes if other.uuid != node.uuid and self.is_chief(other)]
        if chiefs or token <= self.token:
            self.fail(self.lan.world, f"{node.name} has the token {token} after {self.token}, beside {chiefs}")
        self.token = token

    def may_lead(self, candidates):
        return candidates


class Locks(Majority):
    rule = "one holder at a time, with a rising token, and each node gets its turn"

    def __init__(self, seed):
        super().__init__(seed)
        self.served = set()

    def lock(self, node):
        return node.group(GROUP).lock("door", size=self.size, lease=LEASE)

    def program(self, node):
        lock = self.lock(node)
        while node not in self.served:
            with suppress(zyre.Timeout):
                token = lock.acquire(self.chance.choice((2, 30)))
                if lock.held:  # a paused program may have lost it already
                    self.on_won(node, token)
                if self.is_calm:
                    self.served.add(node)
                else:
                    self.lan.sleep(self.chance.choice((0.01, 0.5, 6)))
                lock.release()

    def is_chief(self, node):
        return self.lock(node).held

    def is_done(self):
        return self.served.issuperset(self.nodes)


class Jobs(History):
    rule = "each job of a running issuer gets its own result"

    def __init__(self, seed):
        super().__init__(seed)
        self.tickets, self.issuers = {}, self.chance.choice((1, 1, 4))

    def program(self, node):
        jobs = node.jobs(GROUP)
        if sum(map(self.is_chief, self.nodes)) >= self.issuers:
            jobs.work(lambda job: self.lan.sleep(self.chance.choice((0.01, 1, 5))) or job.text)
            return
        tickets = self.tickets[node] = {}
        for _ in range(20):
            for _ in range(self.chance.choice((1, 12 // self.issuers))):
                text = f"{node.name} {len(tickets)}"
                tickets[text] = jobs.put(text)
            if self.is_calm:
                return
            self.lan.sleep(3)

    def is_chief(self, node):
        return node in self.tickets

    def is_done(self):
        tickets = [pair for node in self.nodes for pair in self.tickets.get(node, {}).items()]
        return all(ticket.finished and ticket.result().text == text for text, ticket in tickets)


def play(seed):
    (Lowest, Majority, Locks, Jobs)[seed % 4](seed).play()


if __name__ == "__main__":
    for number in range(int(sys.argv[1]), int(sys.argv[2])):
        try:
            play(number)
        except AssertionError as error:
            print(number, error)
