"""The tests share one process for each protocol, and start a new node in it for each test."""

from contextlib import ExitStack

import pytest

import zyre
from tests.compatibility.old_nodes.other_process import NOTICES, other_process
from tests.support.nodes import until


@pytest.fixture(scope="session", params=NOTICES, ids="protocol {}".format)
def process(request):
    with other_process(request.param) as started:
        yield started


@pytest.fixture
def secret():
    """The secret of both nodes. A test can replace it with a parameter."""
    return None


@pytest.fixture
def program():
    """Code that the other node runs before it meets the new one. Later changes of its headers, such as a new function,
    do not reach a plain peer. A test can replace the code with a parameter."""
    return "pass"


@pytest.fixture
def other(process, port, secret, program):
    """The process, in which the node "other" runs as a member of LAB."""
    with process.node(port=port, groups=["LAB"], secret=secret):
        process.run(program)
        yield process


@pytest.fixture
def new(other, port, secret):
    """The node "new" in this process. It and the other node know each other as members of LAB."""
    with ExitStack() as stack:
        node = zyre.Node("new", port=port, interface="lo", groups=["LAB"], secret=secret)
        node.start()
        stack.callback(node.stop, timeout=0.1)
        until(lambda: node.peers_in("LAB"))
        other.run("until(lambda: node.peers_in('LAB'))")
        yield node
