"""Leaders, locks and jobs in one simulated group: ``python -m tests.groups.thousand [--nodes 1000]``.

All nodes run the same program, with the default settings. Times are simulated ones.
"""

from __future__ import annotations

import argparse
import gc
from collections.abc import Callable
from contextlib import closing
from typing import Final

import zyre
from zyre.sim import Conditions, Uniform, World
from zyre.testing import Lan

_GROUP: Final = "all"
#: Number of nodes that get the lock, while all wait for it.
_TURNS: Final = 20


class Crowd:
    def __init__(self, lan: Lan, size: int) -> None:
        self._lan, self._size = lan, size
        self._nodes = [lan.node(f"n{number}", groups=[_GROUP, "lowest"]) for number in range(size)]
        lan.run_for(11.0)

    def _wait(self, what: str, is_done: Callable[[], object]) -> None:
        """Print the time until a condition holds, and its costs."""
        sims = self._lan.sims(self._nodes)
        began, before = self._lan.now, sum(sim.machine.counters.sent for sim in sims)
        while not is_done():
            if self._lan.now > began + 60:
                raise SystemExit(f"{what}: not within a minute")
            self._lan.run_for(0.2)
        sent = (sum(sim.machine.counters.sent for sim in sims) - before) / len(sims)
        links = sorted(sim.transport.link_count for sim in sims)
        costs = f"{sent:.0f} messages for each node; connections: median {links[len(links) // 2]}, most {links[-2:]}"
        print(f"{what}: {self._lan.now - began:.1f} s, {costs}", flush=True)

    def _elect_and_lock(self) -> None:
        for node in self._nodes:
            node.contest("lowest")
            node.group(_GROUP).contest(size=self._size)
        self._wait("all follow the leaders of both kinds", lambda: _agree(self._nodes))
        tokens: list[int] = []

        def program(node: zyre.Node) -> None:
            with node.group(_GROUP).lock("door", size=self._size) as token:
                tokens.append(token)
                self._lan.sleep(0.0 if len(tokens) < _TURNS else 3600.0)

        for node in self._nodes:
            self._lan.spawn(program, node)
        self._wait("all want a lock, and the first has it", lambda: tokens)
        self._wait(f"{_TURNS - len(tokens)} more have had it", lambda: len(tokens) == _TURNS)
        assert tokens == sorted(set(tokens))

    def play(self) -> None:
        lan, nodes = self._lan, self._nodes
        self._elect_and_lock()
        nodes.sort(key=lambda node: node.uuid in map(node.leader, (_GROUP, "lowest")))
        for node in nodes[1:]:
            lan.spawn(node.jobs(_GROUP).work, lambda job: lan.sleep(3.0), on=node)
        jobs = nodes[0].jobs(_GROUP)
        tickets = [jobs.put("job") for _ in nodes[1:]]
        self._wait("each worker has a job of 3 s", lambda: not jobs.count("waiting"))
        for _ in range(self._size // 10):
            lan.kill(nodes.pop())
        self._wait("the leaders and a tenth are killed: all follow new ones", lambda: _agree(nodes))
        self._wait("all jobs are done", lambda: jobs.count("done") == len(tickets))
        tickets += [jobs.put("job") for _ in nodes[1:]]
        lan.partition(*(halves := (nodes[::2], nodes[1::2])))
        self._wait("cut: no half has a majority", lambda: not any(node.leader(_GROUP) for node in nodes))
        self._wait("cut: each half follows its lowest node", lambda: all(map(_follow_lowest, halves)))
        lan.heal()
        self._wait("healed: all follow the leaders", lambda: _agree(nodes))
        self._wait("the jobs from before the cut are done", lambda: jobs.count("done") == len(tickets))


def _follow_lowest(nodes: list[zyre.Node]) -> bool:
    return {node.leader("lowest") for node in nodes} == {min(node.uuid for node in nodes)}


def _agree(nodes: list[zyre.Node]) -> bool:
    leaders = {node.leader(_GROUP) for node in nodes}
    return len(leaders) == 1 and leaders <= {node.uuid for node in nodes} and _follow_lowest(nodes)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.groups.thousand", description="Leaders, locks and jobs.")
    parser.add_argument("--nodes", type=int, default=1000)
    options = parser.parse_args()
    gc.disable()  # a collection among millions of live objects takes longer than a step
    with closing(Lan()) as lan:
        lan.world = World(1, Conditions(Uniform(0.0005, 0.002), grain=0.004), trace=False)  # without chart and checkers
        Crowd(lan, options.nodes).play()


if __name__ == "__main__":
    main()
