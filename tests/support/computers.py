"""Real nodes of several users in the test process. Each ``Computer`` has its own key and its own pairings."""

import os
from contextlib import contextmanager, suppress
from itertools import permutations
from unittest.mock import patch

import zyre
from tests.support.nodes import until
from tests.support.pairing import pair
from zyre.core.host import Lifecycle
from zyre.engine.pairing.pairings import shared_pairings


class Computer:
    """The pairings in a directory. ``make`` starts nodes; see ``tests.support.nodes.maker``."""

    def __init__(self, directory, make):
        self.environment = {"ZYRE_PAIRINGS": str(directory)}
        """The variables for a child process on this computer."""
        self._make, self._nodes = make, []
        with self.logged_in():
            self.pairings = shared_pairings()

    @contextmanager
    def logged_in(self):
        """Nodes and processes that are created in this block belong to this computer."""
        with patch.dict(os.environ, self.environment):
            yield

    def node(self, name, **options):
        """Start a node, which stops at the end of the test."""
        with self.logged_in():
            self._nodes.append(node := self._make(name, **options))
        return node

    def pair(self, other, only=()):
        """Pair two computers, for everything or ``only`` for some names, as ``zyre pair`` does."""
        pair(self.pairings, other.pairings, only)
        self._await_pairings()
        other._await_pairings()

    def _await_pairings(self):
        """Wait until the running nodes have applied the present pairings."""
        for node in self._nodes:
            machine = node._host.machine
            if node._host.lifecycle is Lifecycle.RUNNING and machine.trust.grants:
                until(lambda trust=machine.trust: trust.grants == self.pairings.grants, "the change of the pairings")


def meet(*nodes):
    """Wait until the nodes know each other. Their events stay unread."""
    for node, other in permutations(nodes, 2):
        until(lambda node=node, other=other: other.uuid in node.peers, f"{node.name} sees {other.name}")


def unread(subscription):
    """The messages of a subscription that are available without waiting."""
    messages = []
    with suppress(zyre.WouldBlock):
        while True:
            messages.append(subscription.get_nowait())
    return messages


def overhear(lan, node):
    """Return a buffer that collects all bytes that arrive at a simulated node."""
    heard, transport = bytearray(), lan.sims(node)[0].transport

    def on_arrival(sender, target, messages):
        if target is transport:
            heard.extend(b"".join(bytes(frame) for frames in messages for frame in frames))

    lan.world.network.subscriber = on_arrival
    return heard
