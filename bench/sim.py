"""Cost of the simulator, and its growth: python -m bench.sim [--nodes 50 100 200 400] [--seconds 20].

The nodes of each world meet by beacons on a network that loses a tenth of the datagrams. Then one node in a thousand
dies each second and restarts a second later (``--churn 10``: one in a hundred). Everything that arrives within a
hundredth of a second is delivered together (``--grain 0``: separately). With ``--faults``, a hundredth of the nodes
then crash at once, and another hundredth is cut off and comes back.

``--times zyre``, the default, uses the usual timeouts. ``--times libzyre`` uses those of libzyre: evasive after 5 s,
expired after 30 s, and beacons suffice as a sign of life.

Times are CPU seconds, because the machine may have other load; elapsed seconds are shown beside them.
"""

from __future__ import annotations

import argparse
import gc
import json
import math
import os
import resource
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass

from rich.console import Console
from rich.table import Table

from zyre.config import Limits, NodeConfig, Timing
from zyre.sim import Conditions, SimNode, Uniform, World

LATENCY, LOSS = Uniform(0.0005, 0.002), 0.1
#: Nodes that start in one second; but a small world takes a second, too.
STARTS = 2000
#: Simulated seconds after which nodes must agree.
PATIENCE = 60.0

TIMES = {
    "libzyre": Timing(ask=5.0, evasive=5.0, silent=10.0, expired=30.0, prove=1e6),
    "zyre": Timing(),
}
#: Peers up to which a node sends a beacon each second; libzyre has no such limit.
BEACONS = {"libzyre": 1_000_000, "zyre": Limits().beacons}


@dataclass(frozen=True)
class Plan:
    """One world. ``churn``: restarts per second for a thousand nodes."""

    nodes: int
    seconds: int
    churn: float
    times: str
    grain: float
    faults: bool = False


class Lap:
    """CPU time and elapsed time since it was made."""

    def __init__(self) -> None:
        self._processor, self._wall = time.process_time(), time.perf_counter()

    def seconds(self) -> tuple[float, float]:
        return time.process_time() - self._processor, time.perf_counter() - self._wall


def mesh(plan: Plan) -> World:
    """Start all nodes, and wait until they know each other."""
    world = World(1, Conditions(LATENCY, LOSS, grain=plan.grain), trace=False)
    config = NodeConfig(timing=TIMES[plan.times], limits=Limits(beacons=BEACONS[plan.times]))
    for number in range(plan.nodes):
        node = world.node(f"n{number}", groups=["G"], config=config, start=False)
        world.after(number / min(plan.nodes, STARTS), node.start)
    world.run_for(max(1.0, plan.nodes / STARTS))
    agree(world, world.alive)
    return world


def _known(node: SimNode) -> int:
    directory = node.machine.directory
    return len(directory.listed) + sum(1 for _ in directory.ready())


def agree(world: World, *sides: Sequence[SimNode]) -> float:
    """Wait until each node has as many peers as its side has other nodes. Returns the simulated seconds."""
    began = world.now()
    while not all(_known(node) == len(side) - 1 for side in sides for node in side):
        if world.now() > began + PATIENCE:
            raise SystemExit(f"the nodes do not agree after {PATIENCE:g} simulated seconds")
        world.run_for(0.1)
        for node in world.nodes:
            node.events.clear()  # ten thousand nodes have a hundred million events
    return world.now() - began


def suffer(world: World) -> dict[str, float]:
    """Let nodes crash, and cut others off. Returns the simulated seconds until all nodes know of each change."""
    world.run_for(2.0)
    agree(world, world.alive)
    count = max(1, len(world.alive) // 100)
    for node in world.alive[:count]:
        node.kill()
    crash = agree(world, world.alive)
    few, others = world.alive[:count], world.alive[count:]
    before = sum(node.machine.counters.exits.total() for node in world.alive)
    world.partition(few, others)
    cut = agree(world, few, others)
    world.heal()
    healed = agree(world, world.alive)
    exits = sum(node.machine.counters.exits.total() for node in world.alive) - before
    return {"crash_s": crash, "cut_s": cut, "healed_s": healed, "wrong_exits": exits - 2 * len(few) * len(others)}


def live(world: World, plan: Plan) -> int:
    """Let time pass, with churn; return the number of restarts."""
    due, restarts = 0.0, 0
    for _ in range(plan.seconds):
        due += plan.nodes * plan.churn / 1000
        for victim in world.entropy.sample(world.alive, int(due)):
            victim.kill()
            world.after(1.0, lambda victim=victim: world.restart(victim))
            restarts += 1
        due -= int(due)
        world.run_for(1.0)
    return restarts


def measure(plan: Plan) -> dict[str, float]:
    """Measure one world. Memory is the peak of the process, so the largest world must come last."""
    gc.collect()
    gc.disable()  # collecting millions of long-lived objects is not part of the cost
    pairs, meshing = plan.nodes * (plan.nodes - 1), Lap()
    world = mesh(plan)
    meshed, wall_meshed = meshing.seconds()
    missing = sum(plan.nodes - 1 - _known(node) for node in world.nodes)
    met = world.now()
    heard, done, living = world.network.datagrams, world.agenda.done, Lap()
    restarts = live(world, plan)
    lived, wall_lived = living.seconds()
    faults = suffer(world) if plan.faults else {}
    memory = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024
    gc.enable()
    return {
        "nodes": plan.nodes,
        "pairs_missing": missing,
        "restarts": restarts,
        "met_s": met,
        **faults,
        "mesh_s": meshed,
        "us_per_pair": meshed / pairs * 1e6,
        "us_per_datagram": lived / max(1, world.network.datagrams - heard) * 1e6,
        "us_per_action": lived / max(1, world.agenda.done - done) * 1e6,
        "ms_per_node_s": lived / plan.seconds / plan.nodes * 1e3,
        "s_per_simulated_s": lived / plan.seconds,
        "total_s": meshed + lived,
        "wall_s": wall_meshed + wall_lived,
        "kib_per_pair": memory / pairs / 1024,
        "memory_mib": memory / (1 << 20),
    }


COLUMNS = {
    "nodes": ("nodes", "{:.0f}"),
    "mesh_s": ("mesh, s", "{:.1f}"),
    "us_per_pair": ("us per pair", "{:.1f}"),
    "s_per_simulated_s": ("s per simulated s", "{:.3f}"),
    "ms_per_node_s": ("ms per node and s", "{:.3f}"),
    "us_per_datagram": ("us per datagram", "{:.2f}"),
    "us_per_action": ("us per event", "{:.1f}"),
    "total_s": ("total, s", "{:.1f}"),
    "wall_s": ("elapsed, s", "{:.1f}"),
    "memory_mib": ("MiB", "{:.0f}"),
}


def growth(found: list[dict[str, float]]) -> str:
    """Growth from the smallest world to the largest, as powers of the number of nodes."""
    small, large = found[0], found[-1]
    nodes = math.log(large["nodes"] / small["nodes"])
    powers = {
        what: math.log(large[key] / small[key]) / nodes
        for what, key in (("the mesh", "mesh_s"), ("a simulated second", "s_per_simulated_s"))
    }
    return ", ".join(f"{what} as the nodes to the power of {power:.2f}" for what, power in powers.items())


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench.sim", description="Cost of the simulator, and its growth.")
    parser.add_argument("--nodes", type=int, nargs="+", default=[50, 100, 200, 400])
    parser.add_argument("--seconds", type=int, default=20, help="simulated seconds after the mesh is complete")
    parser.add_argument("--churn", type=float, default=1.0, help="restarts per second for a thousand nodes")
    parser.add_argument("--times", choices=TIMES, default="zyre", help="timeouts of the nodes")
    parser.add_argument("--grain", type=float, default=0.01, help="seconds within which everything arrives together")
    parser.add_argument("--faults", action="store_true", help="end with a crash and a cut")
    parser.add_argument("--json", action="store_true", help="one JSON object per line")
    options = parser.parse_args()
    table, found, progress = Table(*(title for title, _ in COLUMNS.values())), [], Console(stderr=True)
    for nodes in sorted(options.nodes):
        progress.print(f"a world of {nodes} nodes, and {options.seconds} seconds in it")
        found.append(measure(Plan(nodes, options.seconds, options.churn, options.times, options.grain, options.faults)))
        if options.json:
            print(json.dumps(found[-1]), flush=True)
        table.add_row(*(form.format(found[-1][key]) for key, (_, form) in COLUMNS.items()))
    if not options.json:
        console = Console()
        console.print(table)
        restarts = sum(one["restarts"] for one in found)
        console.print(
            f"{options.seconds} simulated s after the mesh, a tenth of the datagrams lost, {restarts} restarts"
        )
        for one in found if options.faults else ():
            console.print(
                "{nodes} nodes: all know of the crash after {crash_s:.1f} s, of the cut after {cut_s:.1f} s, and of "
                "its end after {healed_s:.1f} s; {wrong_exits} wrong Exit events".format(**one)
            )
        if len(found) > 1:
            console.print(f"It grows: {growth(found)}.")


if __name__ == "__main__":
    main()
    sys.stdout.flush()
    os._exit(0)  # the interpreter would free a large world object by object, which takes seconds
