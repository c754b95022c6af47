"""The stage of the simulator: nodes in virtual time, without sockets or waiting."""

from dataclasses import replace

import zyre
from zyre.endpoint import Endpoint
from zyre.sim.checks.checkers import all_checkers
from zyre.sim.world import World

from .stage import TIMING, Actor, Sighting, Stage

ALMOST_ALL = 1 - 1e-12
"""A loss rate below 1, as the simulator requires, that no random number will exceed."""


class SimActor(Actor):
    """A simulated node."""

    def __init__(self, node):
        super().__init__(node.name, "ours", node.box)
        self.node = node
        self._events = []

    @property
    def events(self):
        self._events += map(_sighting, self.node.events[len(self._events) :])
        return self._events

    @property
    def fates(self):
        return self.node.host.statistics().fates

    def whisper(self, to, count=1):
        for _ in range(count):
            self.node.whisper(to.node.uuid, b"hello")

    def connect(self, to):
        node = to.node
        self.node.host.connect(Endpoint("tcp", node.address, node.transport.tcp_port), node.uuid)

    def stop(self):
        self.node.stop()

    def kill(self):
        self.node.kill()

    def freeze(self):
        self.node.stall()

    def thaw(self):
        self.node.resume()


def _sighting(event):
    return Sighting(type(event).__name__, event.name, getattr(event, "reason", ""), getattr(event, "missed", 0))


class ModelStage(Stage):
    """Runs scenarios in a simulated network with a fixed seed."""

    def __init__(self, seed=1):
        super().__init__()
        self.world = World(seed, checkers=all_checkers())

    def __enter__(self):
        return self

    def __exit__(self, kind, error, at):
        self.world.close()

    def host(self, *lans):
        return self.world.box(segments=lans)

    def cast(self, *names, hosts=(), tcp_port=None, one_interface=False):
        config = zyre.NodeConfig(timing=TIMING, peer_port=tcp_port)
        interface = "eth0" if one_interface else None
        places = list(hosts) or [self.host("lan") for _ in names]
        cast = [
            SimActor(self.world.node(name, box=box, interface=interface, config=config))
            for name, box in zip(names, places, strict=True)
        ]
        self.actors += cast
        return cast

    def happens(self, condition, within):
        end = self.world.now() + within
        try:
            self.world.run_until(condition, within)
        except TimeoutError:
            self.world.run_for(end - self.world.now())  # run until the end, not only until the last event before it
            return condition()
        return True

    def now(self):
        return self.world.now()

    def pass_time(self, seconds):
        self.world.run_for(seconds)

    def partition(self, one, other):
        left, right = [actor.host for actor in one], [actor.host for actor in other]
        self.world.network.block(left, right)
        self.world.network.block(right, left)

    def one_way(self, source, target):
        self.world.network.block([source], [target])

    def heal(self):
        self.world.network.unblock_all()

    def pull_cable(self, actor, number=0):
        actor.host.ports[f"eth{number}"].switch(False)

    def plug_cable(self, actor, number=0):
        actor.host.ports[f"eth{number}"].switch(True)

    def change_address(self, actor):
        self.world.change_address(actor.host)

    def add_address(self, host):
        first = next(iter(host.ports.values()))
        address = self.world.new_address(first.segment)
        self.world.network.plug_in(host.add_port(f"{first.name}:1", address, first.prefix, first.segment))

    def lose_datagrams(self, share):
        self.world.network.conditions = replace(self.world.network.conditions, loss=share)

    def drop_broadcasts(self):
        self.lose_datagrams(ALMOST_ALL)

    def reset(self, source, target):
        self.world.reset(source.node, target.node)
