"""Real nodes of several users in the test process. Each ``Computer`` has its own key and its own pairings."""

import os
from contextlib import contextmanager
from itertools import permutations
from unittest.mock import patch

from tests.support.nodes import until
from zyre.engine.pairing.pairings import shared_pairings
from zyre.security.grants import Grant


class Computer:
    """The pairings in a directory. ``make`` starts nodes; see ``tests.support.nodes.maker``."""

    def __init__(self, directory, make):
        self.environment = {"ZYRE_PAIRINGS": str(directory)}
        """The variables for a child process on this computer."""
        self._make = make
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
            return self._make(name, **options)

    def pair(self, other, only=()):
        """Pair two computers, for everything or ``only`` for some names. Child processes do not learn of it."""
        for one, another in ((self, other), (other, self)):
            grant = Grant(not only, frozenset(only))
            one.pairings.grants = {**one.pairings.grants, another.pairings.keys.public: grant}


def meet(*nodes):
    """Wait until the nodes know each other. Their events stay unread."""
    for node, other in permutations(nodes, 2):
        until(lambda node=node, other=other: other.uuid in node.peers, f"{node.name} sees {other.name}")
