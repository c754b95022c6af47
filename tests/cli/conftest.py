"""A separate beacon port on loopback for each test, and nodes on it."""

from contextlib import ExitStack

import pytest

import zyre
from tests.peers.harness import unused_port


@pytest.fixture
def port():
    return unused_port()


@pytest.fixture
def place(port):
    """Return the options that let a command find the test's nodes."""
    return ["--interface", "lo", "--port", str(port)]


@pytest.fixture
def make_node(port):
    with ExitStack() as stack:

        def make(name, *groups, **options):
            return stack.enter_context(zyre.Node(name, port=port, interface="lo", groups=groups, **options))

        yield make
