"""Which nodes are stopped when a program ends. tests/lifecycle tests real programs."""

import gc

from zyre.engine import exit_and_fork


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
