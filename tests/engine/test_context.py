"""The libzmq context of a process."""

import pytest
import zmq

import zyre
from tests.support.nodes import expect, in_threads, until
from zyre.engine import context
from zyre.engine.context import shared_context


def test_all_threads_share_one_context_with_enough_sockets():
    contexts = in_threads(*[shared_context] * 4)
    assert all(one is contexts[0] for one in contexts)
    assert contexts[0].get(zmq.MAX_SOCKETS) >= 4096


def test_a_closed_context_is_replaced():
    """The application may have terminated the context. Its open nodes are lost, but new ones work."""
    kept, context._context = context._context, None
    try:
        first = shared_context()
        context.terminate_context()
        assert first.closed
        second = shared_context()
        assert not second.closed
        second.term()
        third = shared_context()
        assert third is not second
        third.term()
    finally:
        context._context = kept


def test_connections_to_an_absent_inproc_endpoint_are_freed():
    """Regression test: each attempt took a file descriptor for good. The check after each test finds those."""
    with zyre.Gossip("gossip") as gossip, zyre.Node("node", port=0, interface="lo") as node:
        gossip.connect("inproc://absent")
        node.connect("inproc://absent")
        until(lambda: gossip.statistics()["sent"] and node._host.endpoints[1])


def test_nodes_that_wait_for_one_inproc_endpoint_do_not_disturb_each_other():
    """Regression test: each new attempt of one node ended the connections of the others, until they tried again."""
    patient = zyre.NodeConfig(timing=zyre.Timing(handshake=3600.0))
    hasty = zyre.NodeConfig(timing=zyre.Timing(handshake=0.1, redial=0.05))
    with (
        zyre.Node("patient", port=0, interface="lo", config=patient) as one,
        zyre.Node("hasty", port=0, interface="lo", config=hasty) as other,
    ):
        for node in (one, other):
            node.connect("inproc://late")
        endpoints = other._host.transport.dealers.endpoints
        first = set(endpoints)
        until(lambda: endpoints.keys() - first, "the next attempt")
        with zyre.Node("late", port=0, config=zyre.NodeConfig(endpoint="inproc://late")) as late:
            expect(one, zyre.Enter, peer=late.uuid)
            expect(other, zyre.Enter, peer=late.uuid)


@pytest.mark.parametrize("end", [context.terminate_context, context.destroy_context])
@pytest.mark.parametrize("was_interrupted", [False, True])
def test_the_context_ends_unless_an_interrupted_call_may_have_left_a_socket(end, was_interrupted, monkeypatch):
    with zmq.Context() as own:
        monkeypatch.setattr(context, "_context", own)
        monkeypatch.setattr(context, "_bare", set())
        monkeypatch.setattr(context, "_unfinished", {"call"} if was_interrupted else set())
        end()
        end()
        assert own.closed != was_interrupted
