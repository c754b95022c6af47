"""Which nodes are stopped when a program ends. tests/lifecycle tests real programs."""

import gc
import os
import sys
from unittest.mock import Mock

import pytest

import zyre
from zyre.core.host import Lifecycle
from zyre.engine import exit_and_fork
from zyre.engine.node_host import NodeHost
from zyre.engine.receiving.subscribers import Subscribers


class Host:
    endpoints = ([], [])

    def __init__(self):
        self.abandoned = False

    def stop(self, timeout): ...

    def abandon(self):
        self.abandoned = True


def test_running_nodes_are_stopped_at_exit():
    one, other = Host(), Host()
    exit_and_fork.register(one)
    exit_and_fork.register(other)
    exit_and_fork.register(other)
    assert {one, other} <= set(exit_and_fork._running)
    exit_and_fork.unregister(one)
    exit_and_fork.unregister(one)
    assert one not in set(exit_and_fork._running)
    count = len(exit_and_fork._running)
    del other
    gc.collect()
    assert len(exit_and_fork._running) == count - 1


def test_a_forked_child_abandons_the_nodes():
    kept = set(exit_and_fork._running)
    host = Host()
    exit_and_fork.register(host)
    exit_and_fork._running -= kept
    try:
        exit_and_fork._abandon_after_fork()
        assert host.abandoned
        assert not exit_and_fork._running
    finally:
        exit_and_fork._running |= kept


def test_libzmq_ends_only_after_the_last_node_has_said_goodbye(monkeypatch):
    steps = Mock()
    monkeypatch.setattr(exit_and_fork, "_running", [steps.node])
    monkeypatch.setattr(exit_and_fork, "shared_engine", lambda: steps.engine)
    monkeypatch.setattr(exit_and_fork, "destroy_context", steps.destroy)
    exit_and_fork._stop_all()
    assert [name for name, _, _ in steps.mock_calls] == ["engine.acquire", "node.stop_at_exit", "engine.call"]


def test_libzmq_ends_only_after_a_dropped_node_has_closed_its_sockets(monkeypatch):
    unclosed, seen = {"dropped"}, []
    monkeypatch.setattr(exit_and_fork, "_running", [])
    monkeypatch.setattr(exit_and_fork, "_unclosed", unclosed)
    monkeypatch.setattr(exit_and_fork, "time", Mock(monotonic=float, sleep=lambda seconds: unclosed.clear()))
    monkeypatch.setattr(exit_and_fork, "destroy_context", lambda: seen.append(set(unclosed)))
    exit_and_fork._stop_all()
    assert seen == [set()]


@pytest.mark.not_on_windows("has no fork")
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_gives_up_the_sockets_and_the_history_of_a_node(port):
    with zyre.Node(port=port, interface="lo") as node:
        host = node._host
        assert host.endpoints[0] == [node.endpoint, f"tcp://127.0.0.1:{host.transport.paired_port}"]
        if (child := os.fork()) == 0:
            is_clean = False
            try:
                is_clean = (
                    host.lifecycle is Lifecycle.FORKED
                    and host.transport.beacons.is_dead
                    and not host.flight_recorder.is_first
                )
                with pytest.raises(zyre.ForkedNodeError):
                    node.recv(0)
            finally:
                os._exit(0 if is_clean and sys.exception() is None else 1)
        assert os.waitpid(child, 0)[1] == 0


def test_all_optional_parts_of_a_node_are_given_up_after_a_fork():
    host = Mock()
    NodeHost.abandon(host)
    Subscribers(None, Mock(), Mock(), host.event_queue).abandon(None)
    parts = host._direct, host._recorder, host.flight_recorder, host._kept_identity, host.event_queue.interceptor
    assert [part.abandon.call_count for part in parts] == [1] * 5
