"""Real nodes of different users, which all find each other on the loopback interface."""

from contextlib import ExitStack
from itertools import count

import pytest

from tests.support.computers import Computer
from tests.support.nodes import maker


@pytest.fixture(autouse=True)
def without_devices_and_bridges(tmp_path_factory, monkeypatch):
    """Those of the developer would appear in ``zyre pair list``."""
    for variable in ("ZYRE_DEVICE_STORE", "ZYRE_BRIDGES"):
        monkeypatch.setenv(variable, str(tmp_path_factory.mktemp("keys")))


@pytest.fixture
def computer(tmp_path_factory, port):
    """``computer()`` returns a new ``Computer`` that is paired with nobody. Its nodes use the fixture ``port``."""
    folder, numbers = tmp_path_factory.mktemp("pairings"), count()
    with maker(port=port, interface="lo") as make, ExitStack() as ends:

        def start(name, **options):
            node = make(name, **options)
            # Data and jobs that strangers don't get are never taken, so an orderly end would raise Unfinished.
            ends.callback(node.stop, timeout=0.5)
            return node

        yield lambda: Computer(folder / str(next(numbers)), start)


@pytest.fixture
def home(computer, monkeypatch):
    """The user's own computer. Nodes and processes that the test creates by itself belong to it, too."""
    home = computer()
    monkeypatch.setenv("ZYRE_PAIRINGS", home.environment["ZYRE_PAIRINGS"])
    return home


@pytest.fixture
def own(home):
    """``own(name, **options)`` starts a node of the user."""
    return home.node


@pytest.fixture
def stranger(computer):
    """``stranger(name, **options)`` starts a node of a neighbour. All these nodes are on one computer."""
    return computer().node


@pytest.fixture
def friend(home, computer):
    """``friend(name, only, **options)`` starts a node on a new computer, which is paired with the user's for the names
    in ``only``."""

    def start(name, only, **options):
        other = computer()
        home.pair(other, only)
        return other.node(name, **options)

    return start
