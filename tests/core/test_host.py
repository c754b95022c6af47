"""The rules that both hosts share: errors of a node that does not run, and names of peers."""

import pytest

from zyre.core.host import Closed, Lifecycle, identify, require_started, why_ended, why_not
from zyre.errors import ForkedNodeError, InternalError, InvalidPeer, NodeNotStarted, NodeStopped
from zyre.sim import World


@pytest.mark.parametrize(
    ("life", "error"),
    [(Lifecycle.NEW, NodeNotStarted), (Lifecycle.STOPPED, NodeStopped), (Lifecycle.FORKED, ForkedNodeError)],
)
def test_a_call_is_told_why_the_node_does_not_run(life, error):
    assert type(why_not(life, "whisper")) is error
    assert life.over == (life is not Lifecycle.NEW)


@pytest.mark.parametrize(
    ("defect", "error"),
    [
        (None, NodeStopped),
        (ForkedNodeError("x"), ForkedNodeError),
        (SystemExit(), SystemExit),
        (KeyError(), InternalError),
    ],
)
def test_a_reader_is_told_why_the_events_have_ended(defect, error):
    assert type(why_ended(Closed(defect), "recv")) is error


def test_a_name_stands_for_a_peer_and_never_for_the_node_itself():
    world = World(1)
    alice, bob, namesake = (world.node(name) for name in ("alice", "bob", "bob"))
    world.run_for(1)
    assert [identify(bob.host, name) for name in ("alice", "bob")] == [alice.uuid, namesake.uuid]
    with pytest.raises(InvalidPeer, match="name of this node"):
        identify(alice.host, "alice")
    bob.stop()
    assert identify(bob.host, alice.uuid) == alice.uuid
    with pytest.raises(NodeStopped):
        identify(bob.host, "alice")


def test_a_host_needs_its_start_and_has_no_files_without_a_store():
    host = World(1).node("alice", start=False).host
    with pytest.raises(NodeNotStarted):
        require_started(host, "state")
    host.start()
    assert require_started(host, "state").beside_store(".state") is None
