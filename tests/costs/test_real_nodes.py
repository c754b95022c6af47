"""The traffic of the services that need files or threads, and so cannot be simulated.

Threads make the counts vary, and a busy machine causes retries. So each cost is the lowest of several attempts.
"""

import itertools
import os
import threading
import time

import pytest

import zyre.recording
from tests.costs import figures
from tests.costs.traffic import MINUTE, Traffic, kind_of
from tests.share.hall import Hall, content, fill
from tests.support.nodes import until
from tests.support.patience import PATIENCE, patience
from zyre.config import chosen_extensions
from zyre.engine.transport.dealers import Dealers
from zyre.share import SharedFolder
from zyre.wire.state_sync import CHECK, CONFIRM

GROUP = "ROOM"
ATTEMPTS = 3
#: Seconds without a message after which an action has ended.
QUIET = 0.6


class Room(Hall):
    """Members that use one service. ``change`` and ``open`` return when they have had their effect."""

    def __init__(self, root, monkeypatch):
        super().__init__(root)
        self.nodes, self.traffic, self._numbers = [], Traffic(), itertools.count(100)
        send, lock = Dealers.send_by_zeromq, threading.Lock()

        def counted_send(dealers, link, frames):
            with lock:
                # The node checks the groups of its peers two seconds after a JOIN, when any action may be under way.
                self.traffic.add("presence" if frames[0][2] in (CHECK, CONFIRM) else kind_of(frames), frames)
            return send(dealers, link, frames)

        monkeypatch.setattr(Dealers, "send_by_zeromq", counted_send)
        monkeypatch.setenv("ZYRE_EXTENSIONS", ",".join(chosen_extensions() - {"direct", "memory"}))

    def new_path(self):
        return self._root / str(next(self._numbers))

    def add_node(self):
        self.nodes.append(node := self.node(f"node{next(self._numbers)}"))
        node.join(GROUP)
        until(lambda: all(len(one.peers_in(GROUP)) == len(self.nodes) - 1 for one in self.nodes))
        return node

    def total_at_rest(self):
        deadline, before = time.monotonic() + patience(30), None
        while before != (before := self.traffic.above(Traffic(), "work")):
            assert time.monotonic() < deadline, "the members do not stop sending"
            time.sleep(QUIET)
        return before

    def cost_of(self, action):
        before = self.total_at_rest()
        action()
        return [now - then for now, then in zip(self.total_at_rest(), before, strict=True)]

    def cost_of_newcomer(self):
        """Without the greetings of the node itself, which the simulated rows have."""
        node = self.add_node()
        cost = self.cost_of(lambda: self.open(node))
        self.nodes.pop().stop()
        return cost


class Files(Room):
    def open(self, node):
        node.files.receive(self.new_path(), accept="always")

    def change(self):
        (path := self.new_path()).write_bytes(os.urandom(2000))
        transfer = self.nodes[0].files.send(GROUP, path)
        until(lambda: list(transfer.results.values()) == ["done"] * (len(self.nodes) - 1))


class Share(Room):
    def open(self, node):
        files = {} if self.folders else {f"note {number}": b"%d" % number for number in range(20)}
        self.folders.append(self.enter_context(SharedFolder(node, fill(self.new_path(), files), "notes")))
        until(lambda: content(self.folders[-1].path) == content(self.folders[0].path))

    def change(self):
        name = self.new_path().name
        fill(self.folders[0].path, {name: name.encode()})
        until(lambda: all((folder.path / name).exists() for folder in self.folders))


class Recording(Room):
    def open(self, node):
        """Each node has its flight recorder from the start."""

    def change(self):
        path = self.new_path().with_suffix(".jsonl")
        assert not zyre.recording.collect(self.nodes[0], path, last=0.1, following=0, timeout=PATIENCE).missing


ROOMS = {"files": Files, "share": Share, "recording": Recording}


@pytest.fixture
def room(name, size, tmp_path, monkeypatch):
    with ROOMS[name](tmp_path, monkeypatch) as room:
        for _ in range(size):
            room.add_node()
        yield room


def lowest(measure):
    return map(min, *(measure() for _ in range(ATTEMPTS)))


@pytest.mark.slow
@pytest.mark.parametrize("size", [3, pytest.param(30, marks=pytest.mark.full)])
@pytest.mark.parametrize("name", ROOMS)
def test_a_change_and_a_newcomer_cost_no_more(name, size, room, monkeypatch):
    monkeypatch.setattr("zyre.share.folder._POLL_INTERVAL", 3600)  # the regular requests belong to the idle minute
    # A collector repeats its questions while a peer is slow or its clock is inexact, and both depend on the machine.
    constants = {
        "_MAX_CLOCK_ERROR": 0,
        "_MIN_POLL_INTERVAL": 1.0,
        "_RETRY_DELAY": PATIENCE,
        "_MAX_RETRY_DELAY": PATIENCE,
    }
    for constant, value in constants.items():
        monkeypatch.setattr(f"zyre.flight.collector.{constant}", value)
    for node in room.nodes:
        room.open(node)
    figures.check(f"{name} {size}", [*lowest(lambda: room.cost_of(room.change)), *lowest(room.cost_of_newcomer)])


@pytest.mark.full
@pytest.mark.timeout(MINUTE + patience(60))
@pytest.mark.parametrize("size", [3, 30])
@pytest.mark.parametrize("name", ROOMS)
def test_an_idle_minute_costs_no_more(name, size, room):
    for node in room.nodes:
        room.open(node)
    room.change()
    room.total_at_rest()
    before = room.traffic.copy()
    time.sleep(MINUTE)
    figures.check(f"idle {name} {size}", room.traffic.above(before, "work"))
