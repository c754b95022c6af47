"""Fixtures for tests of the engine. A module that defines its own ``pair`` gets its nodes as ``alice`` and ``bob``."""

import socket

import pytest

from tests.engine.helpers import VirtualTime, close_engine
from tests.support.clusters import LabCluster
from tests.support.nodes import meeting
from tests.support.pairing import pairings_in
from zyre.engine import factory
from zyre.engine.background_thread import Engine


@pytest.fixture
def pair():
    """Two running nodes that know each other."""
    with meeting("alice", "bob") as nodes:
        yield nodes


@pytest.fixture
def alice(pair):
    return pair[0]


@pytest.fixture
def bob(pair):
    return pair[1]


@pytest.fixture
def unpair(monkeypatch, tmp_path_factory):
    """A function after which each new node has a key of its own. The nodes are then strangers, and do not encrypt."""
    return lambda: monkeypatch.setattr(factory, "shared_pairings", lambda: pairings_in(tmp_path_factory.mktemp("key")))


@pytest.fixture
def lab(tmp_path):
    return LabCluster(tmp_path)


@pytest.fixture
def engine():
    """A running engine for one test."""
    engine = Engine()
    engine.acquire()
    yield engine
    engine.release()
    close_engine(engine)


@pytest.fixture
def listener():
    """A socket that listens at a free port."""
    with socket.create_server(("127.0.0.1", 0)) as made:
        yield made


@pytest.fixture
def virtual(monkeypatch):
    """A function that gives some modules a common virtual time, and returns it."""

    def install(*modules):
        made = VirtualTime()
        for module in modules:
            for name in {"time", "clock"} & vars(module).keys():
                monkeypatch.setattr(module, name, made)
        return made

    return install
